// The overview: the state of a cluster, as one value for operators.
//
// Each node can describe the cluster as it sees it, in the message Overview of operator.proto.
// `clusterkit-ctl status`, the status page, the metrics and the readiness probe are all made from
// that one value, so they cannot contradict each other. assessment.h says what it means.
//
// This header has the simple questions to an overview. An overview may come from a peer, so nothing
// in it is trusted.

#ifndef CLUSTERKIT_ADMIN_OVERVIEW_OVERVIEW_H_
#define CLUSTERKIT_ADMIN_OVERVIEW_OVERVIEW_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "clusterkit/slot.h"
#include "clusterkit/types.h"
#include "clusterkit/v1/operator.pb.h"

namespace clusterkit::admin {

using v1::Overview;
using SlotBounds = google::protobuf::RepeatedField<uint32_t>;

// The nodes of an overview by their ids.
class Roster {
 public:
  // `overview` must outlive this, and stay as it is.
  explicit Roster(const Overview& overview);

  const Overview::Node* Find(const std::string& id) const;
  bool IsOnline(const std::string& id) const;
  // The printable address of a node, or else the beginning of its id.
  std::string NameOf(const std::string& id) const;
  // The copy is in sync, on a node that is online.
  bool Lives(const Overview::Copy& copy) const;
  // A copy whose data is gone is behind, whatever its in-sync set says.
  Overview::Copy::State StateOf(const Overview::Copy& copy) const {
    return lost_.contains(&copy) ? Overview::Copy::BEHIND : copy.state();
  }
  int CountLiving(const Overview::Shard& shard) const;
  // The copy lives, or is on a far node and would enter the in-sync set if it were needed.
  bool IsUsable(const Overview::Copy& copy) const;
  int CountUsable(const Overview::Shard& shard) const;

  struct Load {
    int primaries = 0, copies = 0;
    uint64_t bytes = 0;
  };
  Load LoadOf(const std::string& id) const;

 private:
  std::map<std::string, const Overview::Node*> nodes_;
  std::map<std::string, Load> loads_;
  std::set<const Overview::Copy*> lost_;  // By the word of their nodes.
};

inline bool IsOnline(const Overview::Node& node) { return node.health() == Overview::Node::ONLINE; }
// The node whose overview it is has an arbiter, and so has each other node that has answered.
bool HasArbiter(const Overview& overview);
Endpoint AddressOf(const Overview::Node& node);

void PutSlots(const SlotSet& slots, SlotBounds& bounds);
SlotSet SlotsIn(const SlotBounds& bounds);  // Without ranges that are none.

// Takes over what only the node `theirs.self()` knows: of itself, and of the shards that it leads.
void Merge(const Overview& theirs, Overview& overview);

// UTF-8 that cannot control a terminal or turn a line around. Other bytes become \xNN.
std::string Printable(std::string_view text);
std::string ShortId(std::string_view id);
std::string ClusterIdText(uint64_t id);                                 // 16 hex digits.
std::string MetadataText(const Overview::Node& node);                   // "port=8000 release=2"
std::string Counted(int64_t count, const char* one, const char* many);  // "1 copy", "2 copies"
std::string RangesText(const SlotBounds& bounds);                       // "0-99,200"
const char* Word(Overview::Node::Health health);
const char* Word(Overview::Copy::State state);

}  // namespace clusterkit::admin

#endif  // CLUSTERKIT_ADMIN_OVERVIEW_OVERVIEW_H_
