// clusterkit-ctl owner.

#include <iostream>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "admin/commands/commands.h"
#include "admin/overview/overview_json.h"
#include "base/status_macros.h"
#include "ctl/input.h"
#include "ctl/terminal.h"

namespace clusterkit::ctl {
namespace {

// A key counts byte for byte, so no text is converted here.
absl::StatusOr<SlotId> SlotOfInput() {
  constexpr size_t kMostMiB = 512;
  const absl::Status too_long = absl::InvalidArgumentError(
      absl::StrCat("the input has more than ", kMostMiB, " MiB: give a file with the key alone"));
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::string key, ReadInput(kMostMiB << 20, too_long));
  if (key.ends_with('\n'))
    Remark("the input ends with a line break, which counts as part of the key; use printf %s KEY");
  return SlotForKey(key);
}

void SayOwner(const admin::SlotOwner& owner) {
  const auto say = [](const char* label, const auto&... value) {
    Say(absl::StrFormat("%-11s%s", label, absl::StrCat(value...)));
  };
  say("slot", owner.slot.value);
  if (owner.partition) say("partition", *owner.partition);
  if (!owner.shard.empty()) say("shard", admin::ShortId(owner.shard));
  if (owner.id.empty()) return;
  say(owner.shard.empty() ? "owner" : "primary", owner.address);
  say("id", admin::ShortId(owner.id));
  if (owner.token) say("token", *owner.token);
  for (const auto& [key, value] : owner.metadata) say("metadata", key, "=", value);
  if (!owner.note.empty()) Remark(owner.note);
}

}  // namespace

Exit ShowOwner(Session& session, const Arguments& arguments) {
  const absl::StatusOr<SlotId> slot = arguments.empty() ? SlotOfInput() : SlotForKey(arguments[0]);
  const absl::StatusOr<admin::SlotOwner> owner =
      slot.ok() ? FindOwner(session, *slot) : slot.status();
  if (!owner.ok()) {
    ExplainInJson(owner.status());
    return Fail(owner.status());
  }
  if (WantsJson()) {
    std::cout << admin::OwnerJson(*owner) << "\n";
  } else {
    SayOwner(*owner);
  }
  return owner->trouble.empty() ? Exit::kDone : Fail(absl::FailedPreconditionError(owner->trouble));
}

}  // namespace clusterkit::ctl
