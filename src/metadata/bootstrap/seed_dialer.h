// SeedDialer dials each address of the seeds at which this node knows nobody.

#ifndef CLUSTERKIT_METADATA_BOOTSTRAP_SEED_DIALER_H_
#define CLUSTERKIT_METADATA_BOOTSTRAP_SEED_DIALER_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "clusterkit/message.h"
#include "membership/links.h"
#include "membership/part.h"
#include "metadata/bootstrap/seed_book.h"

namespace clusterkit::metadata {

// Members dial too, so that a node which has lost its disk begins no second cluster, and a second
// cluster is found. The dialler introduces itself only if the peer's hello passes the SeedBook. So
// nodes of two applications never hear of each other's peers.
class SeedDialer : private Part {
 public:
  explicit SeedDialer(const Parts& parts);

  bool has_seeds() const { return book_.seeds().has_value(); }
  const SeedBook& book() const { return book_; }
  void OnSeeds(const Seeds& seeds);
  bool TakeLookupWish() { return std::exchange(wants_lookup_, false); }
  // Call it on each cron.
  void Advance();

  // For the hello on this link. `dialler` is null unless that hello answers another.
  std::optional<SeedGreeting> Greet(const Link& link, const NodeId* dialler) const;
  // Returns false if the link is to be closed.
  bool OnHello(const Link& link, const Hello& hello);
  void OnOwnHello(const Hello& hello);
  // The metadata no longer names this known node. Its process may answer at a seed for a moment
  // longer, and is not met again for a handshake timeout.
  void OnRemoved(const NodeId& node);
  // This node has forgotten all peers. It keeps away from that cluster for a while, unless that is
  // 0.
  void StartOver(uint64_t shunned);
  bool Shuns(uint64_t cluster) const { return cluster == shunned_ && now_ < shuns_until_; }

 private:
  struct Dials {
    Instant last = Instant::InfinitePast(), next = Instant::InfinitePast();
    std::optional<LinkId> link = {};  // That has not answered yet.
    bool told_silence = false;
  };

  SeedGreeting OwnGreeting() const;
  std::vector<Endpoint> LostMembers();
  // Whether the node keeps its own link to this peer, or needs none.
  bool IsInTouchWith(const NodeId& peer) const;
  // Returns whether the address is to be dialled.
  bool FollowDial(const Endpoint& bus, const SeedBook::Address& address, Dials& dials);
  void OnUnknownCaller();
  bool JudgeAnswer(const Link& link, const Hello& hello);
  // Returns whether the caller has had an answer from this node before.
  bool NoteCaller(const NodeId& caller);
  bool WasRemoved(const NodeId& node) const;

  Connections& connections_;
  const std::unique_ptr<Protocol>& protocol_;
  const Arbitration& arbitration_;
  SeedBook book_;
  std::map<Endpoint, Dials> dials_;
  std::deque<NodeId> callers_;  // The last unknown nodes whose seeds have led here.
  // The incarnation of each removed process, and when that process may be met again.
  std::map<uint64_t, Instant> ending_;
  const Instant began_ = now_;
  bool wants_lookup_ = false;
  uint64_t shunned_ = 0;
  Instant shuns_until_ = Instant::InfinitePast();
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_BOOTSTRAP_SEED_DIALER_H_
