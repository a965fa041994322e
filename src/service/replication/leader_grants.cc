#include "service/replication/leader_grants.h"

#include <algorithm>
#include <utility>

#include "slots/slot_sets.h"

namespace clusterkit {

void LeaderGrants::Advance(const ShardAssignment& assigned) {
  const Instant now = context_.Now();
  const GrantHandlers& handlers = dispatcher_.handlers();
  const Instant until = handlers.wait_for_leases ? assigned.serve_until() : assigned.safe_until();
  changed_ = !grants_.Renew(assigned.lease, until, now) || changed_;
  changed_ = grants_.Collect(now) || changed_;
  // The slots of a move that stands still are better off with an owner.
  if (now - asked_at_ > absl::Seconds(1)) {
    asked_at_ = Instant::InfiniteFuture();
    leaving_ = {};
    changed_ = true;
  }
  if (ledger_.has_entries() && ledger_.away() != away_) {
    away_ = ledger_.away();
    leaving_.Remove(away_);
    changed_ = true;
  }
  const std::tuple seen(assigned.version, assigned.leadership.pause != 0, grants_.leased());
  if (std::exchange(seen_, seen) == seen && !changed_) return;
  changed_ = false;
  token_ = assigned.token;
  SlotSet kept = assigned.slots;
  kept.Remove(away_);
  const SlotSet leaving = assigned.leadership.pause != 0 ? kept : Common(kept, leaving_);
  kept.Remove(leaving);
  grants_.Assign(kept, leaving, token_, now + handlers.release_timeout);
  // All waiting writes take a new grant's token together. The grant may end between their commits,
  // and the host's store would refuse a later write with the former token.
  for (Write& write : uncommitted_) {
    if (write.token == 0) write.token = token_;
    write.token = std::max(write.token, grants_.TokenOf(write.slot));
  }
  OnCommit(commit_index_);
}

bool LeaderGrants::Release(SlotId slot) {
  asked_at_ = context_.Now();
  changed_ = changed_ || !leaving_.Contains(slot);
  leaving_.Add(slot);
  if (!dispatcher_.handlers().revoked) grants_.Lose(SlotSet::Of({slot, slot}));
  return !grants_.held().Contains(slot);
}

void LeaderGrants::OnWritten(uint64_t offset, SlotId slot, std::string_view record,
                             std::string_view answer) {
  if (!context_.options().on_committed) return;
  // Only fast writes go on while nothing commits.
  if (uncommitted_bytes_ > context_.options().max_log_bytes) {
    dropped_ = true;
    return;
  }
  // A greater token than that of the grant would have the host's store refuse the grant's.
  const uint64_t granted = grants_.TokenOf(slot), token = granted != 0 ? granted : token_;
  uncommitted_bytes_ +=
      uncommitted_
          .emplace_back(Write{offset, token, slot, std::string(record), std::string(answer)})
          .bytes();
}

void LeaderGrants::OnCommit(uint64_t commit_index) {
  commit_index_ = commit_index;
  if (token_ == 0) return;
  if (std::exchange(dropped_, false)) {
    dispatcher_.Say(absl::ResourceExhaustedError(
        "on_committed misses writes, because more than max_log_bytes of them wait for a commit: "
        "bring the shard's copies back, or use safe writes"));
  }
  for (; !uncommitted_.empty() && uncommitted_.front().offset <= commit_index;
       uncommitted_.pop_front()) {
    Write& write = uncommitted_.front();
    uncommitted_bytes_ -= write.bytes();
    dispatcher_.Post("on_committed",
                     [&hear = *context_.process().on_committed, write = std::move(write)] {
                       hear({write.slot, write.record, write.answer, write.token});
                     });
  }
}

}  // namespace clusterkit
