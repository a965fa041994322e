// The links to the leaders of the shards that slots go to.

#ifndef CLUSTERKIT_SRC_SERVICE_MOVES_MOVE_TARGETS_H_
#define CLUSTERKIT_SRC_SERVICE_MOVES_MOVE_TARGETS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "service/moves/move_effects.h"
#include "service/replication/assignment.h"

namespace clusterkit {

// Thread-compatible.
class MoveTargets {
 public:
  // An offer, a question or a dial that had no effect is repeated.
  static constexpr absl::Duration kRepeat = absl::Milliseconds(200);

  struct Peer {
    LinkId link;
    NodeId node;
    Endpoint address;
    enum class State : uint8_t { kDialling, kUp, kDown } state = State::kDialling;
    Instant since = {};
    uint64_t looked_up = 0;  // The version of the assignment in which this was the leader.
    PartsMessage next = {};  // That is about to be sent.
    size_t next_bytes = 0;
    uint64_t sent = 0;                  // Messages with parts.
    std::deque<size_t> under_way = {};  // The sizes of those that are not confirmed.
    size_t bytes_under_way = 0;
    bool asked = false;  // Since its last word.
    Instant heard = {};  // Or when nothing was to be said.

    uint64_t confirmed() const { return sent - under_way.size(); }
    bool HasRoom() const;
  };

  // `effects` outlives this. `on_lost` hears that what was on its way to a shard may not have
  // arrived. `patience`: for a target that answers nothing.
  MoveTargets(MoveEffects* effects, std::function<LinkId()> new_link,
              std::function<void(const ShardId&)> on_lost, absl::Duration patience)
      : effects_(effects),
        new_link_(std::move(new_link)),
        on_lost_(std::move(on_lost)),
        patience_(patience) {}

  // The leader of the other shard, and the link to it. Null: it is not known, or not up yet.
  Peer* Reach(const ShardAssignment& assigned, const ShardId& shard, Instant now);
  // Null: no link to that shard was dialled.
  const Peer* Of(const ShardId& shard) const;
  // Null: the link is not up.
  Peer* Find(LinkId link, ShardId* shard = nullptr);
  std::vector<LinkId> links() const;
  absl::Duration patience() const { return patience_; }

  void Add(Peer& peer, PartsMessage::Part part);
  void FlushAll();
  void OnLinkUp(LinkId link);
  void OnLinkDown(LinkId link);
  // Returns false if the link is none of these.
  bool OnConfirm(LinkId link, const ConfirmMessage& confirm, Instant now);
  void GiveUpSilent(Instant now);

 private:
  void Lose(const ShardId& shard, Peer& peer, Instant since);
  void Flush(Peer& peer);

  MoveEffects* effects_;
  std::function<LinkId()> new_link_;
  std::function<void(const ShardId&)> on_lost_;
  const absl::Duration patience_;
  std::map<ShardId, Peer> peers_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_MOVES_MOVE_TARGETS_H_
