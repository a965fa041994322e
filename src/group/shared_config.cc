#include "group/shared_config.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace clusterkit {

static_assert(Ownership::kMaxConfigBytes == metadata::kMaxConfigBytes);

absl::Status SharedConfig::Add(std::string value, std::optional<uint64_t> if_version, Done done,
                               Instant deadline) {
  if (value.size() > Ownership::kMaxConfigBytes) {
    return absl::InvalidArgumentError(
        absl::StrCat("a configuration of ", value.size(), " bytes, the limit is ",
                     Ownership::kMaxConfigBytes, ": keep the data elsewhere, and its name here"));
  }
  if (calls_.size() == Ownership::kMaxConfigRequests) {
    return absl::ResourceExhaustedError(absl::StrCat(
        calls_.size(), " changes of the configuration wait at this member: await their ends"));
  }
  calls_.push_back({{0, 0, if_version, {std::move(value)}}, std::move(done), deadline});
  return absl::OkStatus();
}

void SharedConfig::Advance(const metadata::Hosting* hosting, const NodeId& self, uint64_t durable,
                           Instant now, std::optional<metadata::ConfigRequest>& request) {
  const metadata::Content* content = hosting != nullptr ? hosting->version->content.get() : nullptr;
  if (content != nullptr && content->config != nullptr && content->config->version > heard_) {
    heard_ = content->config->version;
    if (on_config_)
      dispatcher_.Post("on_config", [this, config = content->config] {
        on_config_(config->version, config->value.bytes);
      });
  }
  if (calls_.empty()) return request.reset();
  const metadata::Member* member =
      content != nullptr && hosting->admitted ? content->Find(self) : nullptr;
  const metadata::ConfigAnswer answer =
      member != nullptr ? member->config_answer.value_or(metadata::ConfigAnswer())
                        : metadata::ConfigAnswer();
  if (answer.id != 0 && answer.id == calls_.front().request.id && answer.version <= durable) {
    Finish(answer.version != 0 ? absl::StatusOr<uint64_t>(answer.version)
                               : absl::AbortedError(absl::StrCat(
                                     "the configuration has version ", heard_, " by now, and not ",
                                     calls_.front().request.if_version.value_or(0))));
  }
  while (!calls_.empty() && now >= calls_.front().deadline) {
    Finish(absl::DeadlineExceededError(
        "the change is not confirmed, and may still take effect: check that a majority of the "
        "voters runs, and that the arbiter answers, if there is one"));
  }
  if (member == nullptr) OnMembershipEnded();
  if (calls_.empty() || member == nullptr) return request.reset();
  metadata::ConfigRequest& next = calls_.front().request;
  if (next.id == 0) next.id = (hosting->process + 2 * ++sent_) | 1;
  next.after = answer.id;
  if (!request || request->id != next.id || request->after != next.after) request = next;
}

void SharedConfig::OnMembershipEnded() {
  if (calls_.empty() || calls_.front().request.id == 0) return;
  Finish(
      absl::UnknownError("this node is no member any more, and the change may have taken effect"));
}

void SharedConfig::FailAll(const absl::Status& why) {
  while (!calls_.empty()) Finish(why);
}

void SharedConfig::Finish(absl::StatusOr<uint64_t> result) {
  if (Done& done = calls_.front().done) {
    dispatcher_.Post("of SetConfig",
                     [done = std::move(done), result = std::move(result)]() mutable {
                       done(std::move(result));
                     });
  }
  calls_.pop_front();
}

}  // namespace clusterkit
