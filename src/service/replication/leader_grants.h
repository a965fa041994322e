// What a leader tells its host: the slots that it gains and gives up, and the writes that commit.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_LEADER_GRANTS_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_LEADER_GRANTS_H_

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <tuple>

#include "group/grants.h"
#include "service/context.h"
#include "service/storage/slot_ledger.h"

namespace clusterkit {

// The slots end with this object. Calls to the host wait at the process's GrantDispatcher.
class LeaderGrants {
 public:
  // Both outlive this.
  LeaderGrants(ServiceContext& context, const SlotLedger& ledger)
      : context_(context), ledger_(ledger) {}

  void Advance(const ShardAssignment& assigned);
  bool changed() const { return changed_; }  // Advance() is due.
  // Has the host release a slot that is to be handed off. Returns whether it has. Ask until then.
  bool Release(SlotId slot);
  // A handover has to wait for the host.
  bool AwaitsRelease() const { return dispatcher_.handlers().revoked && !grants_.held().Empty(); }

  // This changes nothing outside the shard, and so may run on another thread.
  void OnWritten(uint64_t offset, SlotId slot, std::string_view record, std::string_view answer);
  void OnCommit(uint64_t commit_index);

 private:
  struct Write {
    uint64_t offset, token;
    SlotId slot;
    std::string record, answer;

    size_t bytes() const { return sizeof(Write) + record.size() + answer.size(); }
  };

  ServiceContext& context_;
  const SlotLedger& ledger_;
  GrantDispatcher& dispatcher_ = *context_.process().grants;
  Grants grants_{dispatcher_};
  // What the grants go by: the assignment's version, its pause, and whether the lease holds.
  std::tuple<uint64_t, bool, bool> seen_;
  uint64_t token_ = 0, commit_index_ = 0;
  SlotSet away_, leaving_;
  bool changed_ = true;
  // For the last release, while some slots are `leaving_`.
  Instant asked_at_ = Instant::InfiniteFuture();
  std::deque<Write> uncommitted_;
  size_t uncommitted_bytes_ = 0;
  bool dropped_ = false;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_LEADER_GRANTS_H_
