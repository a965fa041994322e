#ifndef KVSERVER_REPLICATION_SAFE_WRITES_H_
#define KVSERVER_REPLICATION_SAFE_WRITES_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "clusterkit/cluster_view.h"
#include "clusterkit/replication_status.h"
#include "kvserver/replication/primary.h"
#include "kvserver/replication/state.h"
#include "kvserver/server/client.h"
#include "kvserver/server/command_gate.h"

namespace kv {

class Server;

// The ids of the nodes that hold these copies, with commas between them.
std::string MembersText(const clusterkit::CopySet& set);

// Answers to writes that no failover may lose. Such an answer leaves when every copy of the data
// that could be elected has the write. Which copies these are the cluster says.
//
// Of a primary; a replica only names what it confirms. Data thread only.
class SafeWrites {
 public:
  SafeWrites(Server& server, ReplicationPrimary& primary, const DataState& data)
      : server_(server), primary_(primary), data_(data) {}

  // What the cluster says now. Call it when that has changed. True if the node has to hear that
  // this host goes by it.
  bool Follow(const clusterkit::ClusterView& view);
  // Whether the node knows no other, and has no metadata. Call it before each command.
  void set_alone(bool alone) { alone_ = alone; }

  // Whether all writes are to be safe, and the cluster has not switched that on for this shard.
  bool AwaitsCluster(const Client& client) const;
  // Whether a client's writes are to be safe, but cannot be now or soon: too few replicas follow.
  // `arrives`, here and below: the keys come from another node.
  bool Impossible(const Client& client, bool arrives) const;
  // Whether what this client writes now is to be safe before it gets an answer.
  bool Covers(const Client& client, bool arrives) const;
  // May the replies go that acknowledge the client's writes? It is released later if not.
  Acknowledgement Judge(const Client& client);
  // Replicas have confirmed something.
  void OnAck();
  void Forget(ClientId id);
  // Copies are still to enter. That goes faster if they are asked often how far they have come.
  bool lacks_copies() const {
    return copies_.state == clusterkit::ShardCopies::State::kBeginning ||
           copies_.state == clusterkit::ShardCopies::State::kTooFew;
  }
  bool any_waits() const { return !waiting_.empty(); }
  // Nobody waits, and all copies are there.
  bool at_rest() const;

  void Report(clusterkit::ReplicationStatus& status) const;
  // "off", "beginning", "ready" or "too_few_copies".
  std::string_view StateText() const;
  const clusterkit::ShardCopies& copies() const { return copies_; }

 private:
  bool WantedBy(const Client& client, bool arrives) const;
  std::vector<clusterkit::ConfirmedCopy> Confirmed() const;
  void ReleaseUpTo(uint64_t offset);

  Server& server_;
  ReplicationPrimary& primary_;
  const DataState& data_;
  clusterkit::ShardCopies copies_;
  bool alone_ = false;
  clusterkit::NodeId self_;
  uint64_t safe_ = 0;                          // offset
  uint64_t asked_ = 0;                         // offset up to which replicas were asked to confirm
  std::multimap<uint64_t, ClientId> waiting_;  // by the offset that has to be safe
  std::set<ClientId> waiters_;                 // those in `waiting_`, each once
};

// The number of the data of a server that ended with a complete snapshot. Whoever takes it up takes
// it away: after a crash the snapshot is not complete any more.
void KeepCopyNumber(const std::string& path, const DataState& data);
uint64_t TakeCopyNumber(const std::string& path, std::string_view stream_id, uint64_t offset);
// Whether that file is whole, and is about the data at this position. The file stays.
bool HasCopyNumber(const std::string& path, std::string_view stream_id, uint64_t offset);
// FailedPrecondition: a newer release wrote that file.
absl::Status CheckCopyFormat(const std::string& path);

}  // namespace kv

#endif  // KVSERVER_REPLICATION_SAFE_WRITES_H_
