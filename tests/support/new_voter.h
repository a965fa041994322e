// A VoterAdmission, and the voters that the test speaks for.

#ifndef CLUSTERKIT_TESTS_SUPPORT_NEW_VOTER_H_
#define CLUSTERKIT_TESTS_SUPPORT_NEW_VOTER_H_

#include <cstdint>
#include <optional>

#include "bare_node/gossip/voter_admission.h"
#include "support/view_builder.h"

namespace clusterkit {

// Primaries 1 to n vote; we are 2.
struct NewVoter {
  static constexpr Epoch kCurrent{20};

  VoterSets sets;
  ViewBuilder nodes;
  VoterAdmission admission{sets, {}};

  explicit NewVoter(int primaries = 3) : nodes(primaries) {}

  std::optional<Epoch> Look(absl::Duration t = {}) {
    sets.Follow(*nodes.As(2));
    return admission.OnView(*nodes.As(2), kCurrent, At(t));
  }
  void Restart() {
    admission = VoterAdmission(sets, admission.memory());
    Look();
  }
  // `from` gives all its slots to a new primary of another shard.
  void Swap(uint8_t from, uint8_t to) {
    nodes[to].id = TestNode(to);
    nodes[to].shard = TestShard(to);
    nodes[to].slot_count = nodes[from].slot_count;
    nodes.slots().MoveAll(TestNode(from), TestNode(to));
  }
  static Header Newcomer(uint8_t voter) {
    Header header = Settled(voter);
    header.abstaining = true;
    return header;
  }
  // Led our shard before, and has not said that it knows of us.
  void AddPredecessor() {
    NodeView& node = nodes[9];
    node.id = TestNode(9);
    node.shard = TestShard(2);
  }
  static Header Settled(uint8_t voter) {
    Header header;
    header.sender = TestNode(voter);
    return header;
  }
  std::optional<Epoch> Answer(const Header& header, bool confirms = true, absl::Duration t = {}) {
    return admission.OnAnswer(*nodes.As(2), header, confirms, At(t), kCurrent);
  }
  std::optional<Epoch> Answer(uint8_t voter) { return Answer(Settled(voter)); }
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_TESTS_SUPPORT_NEW_VOTER_H_
