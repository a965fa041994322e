#include "metadata/command_queue.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/strings.h"

namespace clusterkit::metadata {
namespace {

using Kind = MetadataCommand::Kind;

std::string_view NameOf(Kind kind) {
  constexpr std::array<std::string_view, 10> kNames = {
      "add slots", "remove slots",  "take slots",      "finish an import",     "give slots away",
      "replicate", "forget a node", "recover a shard", "set the config epoch", "recover slots"};
  return kNames[static_cast<size_t>(kind)];
}

}  // namespace

CommandQueue::CommandQueue(const Parts& parts, MetadataStore& metadata)
    : Part(parts), process_(parts.process), metadata_(metadata) {}

absl::Status CommandQueue::Add(MetadataCommand command, From from) {
  if (command.node.IsZero()) command.node = table_.self_id();
  const MetadataCommand* last = waiting_.empty() ? nullptr : &waiting_.back().command;
  const bool alike = last != nullptr && last->kind == command.kind && last->node == command.node &&
                     last->shard == command.shard && last->number == command.number;
  if (alike && last->slots == command.slots) return absl::OkStatus();
  if (alike && waiting_.size() > 1) {
    waiting_.back().command.slots.Add(command.slots);  // Only the first command has been sent.
    return absl::OkStatus();
  }
  if (waiting_.size() == kMostWaiting) {
    return absl::ResourceExhaustedError(absl::StrCat(
        kMostWaiting, " commands wait for the voters: check that a majority of them is running"));
  }
  command.id = process_.rng.Next() | 1;
  // To forget a voter, the controller may have to wait until the leases have run out.
  const absl::Duration patience = 2 * options_.node_timeout + options_.manual_failover_timeout;
  waiting_.push_back({std::move(command), from, now_ + patience});
  return absl::OkStatus();
}

std::vector<Kind> CommandQueue::EndFinished() {
  std::vector<Kind> ended;
  const Member* member = metadata_.content().Find(table_.self_id());
  while (!waiting_.empty()) {
    const Waiting& first = waiting_.front();
    const bool done = member != nullptr && member->last_command == first.command.id;
    if (!done && now_ < first.until) break;
    const std::string why =
        done ? member->refusal : "no answer came in time, and the command may still take effect";
    if (!why.empty() && first.from == From::kOperator) {
      telemetry_.Tell({RecordEvent::Kind::kRefused,
                       absl::StrCat("the voters did not let this node ",
                                    Av(NameOf(first.command.kind)), ": ", absl::CHexEscape(why))});
    }
    ended.push_back(first.command.kind);
    waiting_.pop_front();
  }
  return ended;
}

std::optional<MetadataCommand> CommandQueue::Next() const {
  if (waiting_.empty() || !metadata_.admitted()) return std::nullopt;
  MetadataCommand first = waiting_.front().command;
  // A node that was just introduced is about to become a member.
  if (table_.Find(first.node) != nullptr && metadata_.content().Find(first.node) == nullptr)
    return std::nullopt;
  first.after = metadata_.content().Find(table_.self_id())->last_command;
  return first;
}

void CommandQueue::Withdraw(Kind kind) {
  std::erase_if(waiting_, [&](const Waiting& one) {
    return one.command.kind == kind && one.from == From::kNode;
  });
}

bool CommandQueue::Awaited() const {
  const auto awaited = [](const Waiting& waiting) { return waiting.from == From::kOperator; };
  return std::ranges::any_of(waiting_, awaited);
}

SlotSet CommandQueue::SlotsWaiting(Kind kind) const {
  SlotSet slots;
  for (const Waiting& one : waiting_) {
    if (one.command.kind == kind) slots.Add(one.command.slots);
  }
  return slots;
}

bool CommandQueue::Has(Kind kind) const {
  return std::ranges::any_of(waiting_,
                             [&](const Waiting& one) { return one.command.kind == kind; });
}

}  // namespace clusterkit::metadata
