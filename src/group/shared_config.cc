#include "group/shared_config.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"

namespace clusterkit {

static_assert(Ownership::kMaxConfigBytes == metadata::kMaxConfigBytes);

absl::Status CheckSize(const metadata::ConfigRequest& request) {
  const size_t bytes = request.expected.name.size() +
                       std::max(request.value.bytes.size(), request.expected.value.bytes.size());
  if (bytes <= Ownership::kMaxConfigBytes) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(request.expected.name.empty() ? "a configuration of " : "a value of ", bytes,
                   " bytes, the limit is ", Ownership::kMaxConfigBytes,
                   ": keep the data elsewhere, and its name here"));
}

absl::Status SharedConfig::Add(metadata::ConfigRequest request, Done& done, Instant deadline) {
  CLUSTERKIT_RETURN_IF_ERROR(CheckSize(request));
  if (calls_.size() == Ownership::kMaxConfigRequests) {
    return absl::ResourceExhaustedError(absl::StrCat(
        calls_.size(), " changes of the configuration wait at this member: await their ends"));
  }
  calls_.push_back({std::move(request), std::move(done), deadline});
  return absl::OkStatus();
}

void SharedConfig::Advance(const metadata::Hosting* hosting, const NodeId& self, uint64_t durable,
                           Instant now, metadata::OwnerReport& report) {
  const metadata::Content* content = hosting != nullptr ? hosting->version->content.get() : nullptr;
  if (content != nullptr && content->config != nullptr &&
      content->config->VersionOfValue() > heard_) {
    heard_ = content->config->VersionOfValue();
    if (on_config_)
      dispatcher_.Post("on_config", [this, config = content->config] {
        on_config_(config->VersionOfValue(), config->value.bytes);
      });
  }
  const auto withdraw = [&] { report.config = report.named_value = std::nullopt; };
  if (calls_.empty()) return withdraw();
  const metadata::Member* member =
      content != nullptr && hosting->admitted ? content->Find(self) : nullptr;
  const metadata::ConfigAnswer answer =
      member != nullptr ? member->config_answer.value_or(metadata::ConfigAnswer())
                        : metadata::ConfigAnswer();
  if (answer.id != 0 && answer.id == calls_.front().request.id && answer.version <= durable) {
    Finish(ResultOf(answer));
  }
  while (!calls_.empty() && now >= calls_.front().deadline) {
    Finish(absl::DeadlineExceededError(
        "the change is not confirmed, and may still take effect: check that a majority of the "
        "voters runs, and that the arbiter answers, if there is one. Named values also wait "
        "for the upgrade of all members of release 0.4"));
  }
  if (member == nullptr) OnMembershipEnded();
  if (calls_.empty() || member == nullptr) return withdraw();
  metadata::ConfigRequest& next = calls_.front().request;
  if (next.id == 0) next.id = (hosting->process + 2 * ++sent_) | 1;
  next.after = answer.id;
  auto& request = next.expected.name.empty() ? report.config : report.named_value;
  if (request && request->id == next.id && request->after == next.after) return;
  withdraw();
  request = next;
}

absl::StatusOr<uint64_t> SharedConfig::ResultOf(const metadata::ConfigAnswer& answer) const {
  if (answer.version != 0) return answer.version;
  if (answer.too_long) {
    return absl::ResourceExhaustedError(absl::StrCat(
        "the configuration and up to ", metadata::kMaxNamedValues, " named values share ",
        metadata::kMaxConfigBytes, " bytes: set the values that you no longer need to empty"));
  }
  const metadata::ConfigRequest& request = calls_.front().request;
  if (!request.expected.name.empty()) return absl::AbortedError("the value is another by now");
  return absl::AbortedError(absl::StrCat("the configuration has version ", heard_,
                                         " by now, and not ", request.if_version.value_or(0)));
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
  calls_.front().done(std::move(result));
  calls_.pop_front();
}

}  // namespace clusterkit
