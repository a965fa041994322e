#include "service/leader.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/statusor.h"

namespace clusterkit {

Leader::Leader(ServiceHost& host, PeerLinks& links, Replies& replies, ShardCopy& copy, Epoch term)
    : links_(links),
      replies_(replies),
      copy_(copy),
      feed_(&copy, term, host.silence()),
      moves_(
          &copy, [&links] { return links.NewId(); }, host.node().options().min_copies,
          host.node().options().CopyTimeout()) {
  feed_.OnInSync({});
  feed_.LimitSnapshots(host.snapshot_rate());
}

bool Leader::Takes(const Request& request) const {
  if (request.write && (copy_.backlogged() || feed_.Holds(request.slot))) return false;
  // A slot that was handed off waits for its new owner.
  return copy_.ledger().Serves(request.slot);
}

void Leader::Execute(Request& request) {
  absl::StatusOr<std::string> answer = request.write
                                           ? copy_.Execute(request.slot, std::move(request.data))
                                           : copy_.Read(request.slot, request.data);
  Replies::Pending pending{copy_.applied().offset, request.write, "", std::move(request.done),
                           request.until};
  if (!answer.ok()) return replies_.Fail(pending, "the data of this node is damaged");
  pending.answer = *std::move(answer);
  replies_.Add(std::move(pending), request.safety, commit_index_);
}

void Leader::SendRecords() {
  for (CopyFeed::Outgoing& out : feed_.Take()) {
    if (out.message) {
      links_.Send(out.link, *out.message);
    } else {
      links_.Close(out.link);
    }
  }
}

bool Leader::AdvanceCommitIndex(const ClusterView& view) {
  const uint64_t before = commit_index_;
  const ShardCopies& copies = view.copies();
  if (copies.state == ShardCopies::State::kReady && copies.term == feed_.term()) {
    const auto safe = copies.SafeUpTo(view.self().id, copy_.kept(), feed_.Confirmed()).value_or(0);
    commit_index_ = std::max(commit_index_, safe);
    copy_.Commit(commit_index_);
    feed_.OnSafe(commit_index_);
    feed_.OnInSync(copies.agreed.members);
  }
  replies_.OnCommit(commit_index_);
  if (copies.state == ShardCopies::State::kTooFew)
    replies_.FailAll("too few copies of the data are there");
  return commit_index_ > before;
}

void Leader::Stop() {
  for (const CopyFeed::Progress& replica : feed_.ProgressOfAll()) links_.Close(replica.link);
  for (const LinkId link : moves_.departures.links()) links_.Close(link);
  replies_.FailAll("another node has taken over");
}

}  // namespace clusterkit
