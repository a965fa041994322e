#include "group/grant_dispatcher.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/guarded.h"
#include "group/grants.h"

namespace clusterkit {

absl::Status CheckHandlers(const GrantHandlers& handlers) {
  const absl::Duration timeout = handlers.release_timeout;
  if (timeout >= absl::Milliseconds(1) && timeout <= absl::Hours(1)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "release_timeout is ", absl::FormatDuration(timeout), ": 1ms to 1h are allowed"));
}

absl::Status CallHandler(const char* name, absl::AnyInvocable<void()> call) {
  absl::Status thrown = Guarded([&call] {
    call();
    return absl::OkStatus();
  });
  if (thrown.ok()) return thrown;
  return absl::InternalError(absl::StrCat("the handler ", name, " has ended in an ",
                                          thrown.message(),
                                          "; the node goes on as if it had returned"));
}

GrantDispatcher::GrantDispatcher(GrantHandlers handlers, Ports ports,
                                 std::shared_ptr<TokenTable> table)
    : handlers_(std::move(handlers)), ports_(std::move(ports)), table_(std::move(table)) {
  waker_->Connect(ports_.wake);
}

GrantDispatcher::~GrantDispatcher() { waker_->Connect(nullptr); }

TokenTable::Holder GrantDispatcher::Enter(Grants* holder) {
  auto place = std::ranges::find(holders_, nullptr);
  if (place == holders_.end()) place = holders_.emplace(place);
  *place = holder;
  CLUSTERKIT_CHECK(holders_.size() <= TokenTable::kHolders);  // A cluster has half as many copies.
  return static_cast<TokenTable::Holder>(place - holders_.begin());
}

void GrantDispatcher::LoseAll() {
  for (Grants* holder : holders_) {
    if (holder != nullptr) holder->LoseAll();
  }
}

void GrantDispatcher::Post(const char* name, absl::AnyInvocable<void()> call) {
  last_lost_ = nullptr;
  calls_.push_back({name, std::move(call)});
}

void GrantDispatcher::Gained(const Grant& grant) {
  last_lost_ = nullptr;
  if (handlers_.gained) Post("gained", [this, grant] { handlers_.gained(grant); });
}

std::shared_ptr<GrantDispatcher::Release> GrantDispatcher::Revoked(const Grant& grant,
                                                                   TokenTable::Holder holder) {
  auto released = std::make_shared<Release>(table_, holder, grant.slots);
  Post("revoked", [this, grant, released] {
    handlers_.revoked(grant, [released, waker = waker_] {
      released->Give();
      waker->Ring();
    });
  });
  return released;
}

void GrantDispatcher::Lost(const Grant& grant) {
  if (!handlers_.lost) return;
  if (last_lost_ != nullptr && last_lost_->token == grant.token)
    return last_lost_->slots.Add(grant.slots);
  auto lost = std::make_shared<Grant>(grant);
  Post("lost", [this, lost] { handlers_.lost(*lost); });
  last_lost_ = std::move(lost);
}

bool GrantDispatcher::DeliverAll() {
  constexpr absl::Duration kSlow = absl::Milliseconds(100);
  delivering_ = true;
  while (!calls_.empty()) {
    Call call = std::move(calls_.front());
    calls_.pop_front();
    if (calls_.empty()) last_lost_ = nullptr;
    const Instant began = ports_.now();
    if (const absl::Status thrown = CallHandler(call.name, std::move(call.run)); !thrown.ok())
      Say(thrown);
    if (ports_.now() - began < kSlow) continue;
    Say(absl::DeadlineExceededError(absl::StrCat(
        "the handler ", call.name, " has held the node's thread for more than ",
        absl::FormatDuration(kSlow),
        ", and a node that is silent loses its slots: do such work on another thread")));
  }
  delivering_ = false;
  return true;
}

}  // namespace clusterkit
