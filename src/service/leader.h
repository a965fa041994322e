// A primary while it leads: it executes requests, feeds its followers, and advances the commit
// index.

#ifndef CLUSTERKIT_SERVICE_LEADER_H_
#define CLUSTERKIT_SERVICE_LEADER_H_

#include <cstdint>
#include <string>

#include "service/copy_feed.h"
#include "service/peer_links.h"
#include "service/replies.h"
#include "service/shard_copy.h"
#include "service/slot_moves.h"

namespace clusterkit {

struct Request {
  bool write = false;
  SlotId slot;
  std::string data;
  Safety safety = Safety::kSafe;
  Service::Done done;
  Instant until;
};

class Leader {
 public:
  // All references must outlive this object. `copy` has written the first record of `term`.
  Leader(ServiceHost& host, PeerLinks& links, Replies& replies, ShardCopy& copy, Epoch term);

  // Returns false if the request has to wait.
  bool Takes(const Request& request) const;
  void Execute(Request& request);
  // Commits what all in-sync replicas have, and answers. True if the commit index has advanced.
  bool AdvanceCommitIndex(const ClusterView& view);
  uint64_t commit_index() const { return commit_index_; }
  // Sends the messages that the feed has queued for the followers.
  void SendRecords();
  // Closes the links, and fails the answers that wait.
  void Stop();

  CopyFeed& feed() { return feed_; }
  const CopyFeed& feed() const { return feed_; }
  SlotMoves& moves() { return moves_; }
  const SlotMoves& moves() const { return moves_; }

 private:
  PeerLinks& links_;
  Replies& replies_;
  ShardCopy& copy_;
  CopyFeed feed_;
  SlotMoves moves_;
  uint64_t commit_index_ = 0;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_LEADER_H_
