// clusterkit-ctl owner.

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "admin/commands/commands.h"
#include "admin/overview/group_summary.h"
#include "base/status_macros.h"

namespace clusterkit::ctl {
namespace {

// Only the owner knows its token. But it may take no operator from this machine, and the metadata
// is known to all members.
void AskForDetails(const Session& session, const Overview& overview, const Overview::Node& node,
                   admin::SlotOwner& owner) {
  v1::OperatorRequest request;
  request.mutable_describe_owner()->set_owner(node.id());
  request.mutable_describe_owner()->set_slot(owner.slot.value);
  const bool is_first = node.id() == overview.self();
  absl::StatusOr<v1::OperatorResponse> answer =
      is_first ? session.AskFirst(overview, request)
               : session.Ask(node, request, Session::kForOtherNodes);
  if (!answer.ok()) {
    owner.note = absl::StrCat("the owner has not told its token: ", answer.status().message());
    if (!is_first) answer = session.AskFirst(overview, request);
  } else if (answer->owner().token() != 0) {
    owner.token = answer->owner().token();
  } else {
    owner.trouble = "the owner does not hold the slot just now: ask again, or see " +
                    admin::CommandLine(overview, "status");
  }
  if (!answer.ok()) return;
  for (const v1::OwnerDetails::Pair& pair : answer->owner().metadata())
    owner.metadata[pair.key()] = pair.value();
}

// Null: a node serves the slot, as far as the overview tells.
const char* WhyUnserved(const Overview& overview, const Overview::Node* node) {
  if (overview.spare_voters() < 0) return "no majority of the voters is within reach";
  if (node == nullptr) return "it is assigned to nobody";
  return admin::IsOnline(*node) ? nullptr : "the node that had it is away";
}

}  // namespace

absl::StatusOr<admin::SlotOwner> FindOwner(const Session& session, SlotId slot) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const Overview overview, session.Glance());
  admin::SlotOwner owner{slot};
  if (overview.group()) {
    const Partitions partitions = admin::SummaryOfGroup(overview).partitions;
    if (partitions.stated() != 0) owner.partition = partitions.Of(slot);
  }
  const auto shard = std::ranges::find_if(overview.shards(), [slot](const Overview::Shard& each) {
    return admin::SlotsIn(each.slots()).Contains(slot);
  });
  const bool assigned = shard != overview.shards().end();
  if (assigned && !overview.group()) owner.shard = shard->id();
  const admin::Roster roster(overview);
  const Overview::Node* node = assigned ? roster.Find(shard->primary()) : nullptr;
  if (const char* why = WhyUnserved(overview, node)) {
    owner.trouble = absl::StrCat("nobody serves slot ", slot.value, " now, because ", why, ": see ",
                                 admin::CommandLine(overview, "status"));
    return owner;
  }
  owner.id = node->id();
  owner.address = roster.NameOf(node->id());
  if (overview.group()) AskForDetails(session, overview, *node, owner);
  return owner;
}

}  // namespace clusterkit::ctl
