// A small record for tests: node 1 leads a shard with the replicas 2 and 3, and node 4 leads
// another.

#ifndef CLUSTERKIT_TESTS_METADATA_TEST_METADATA_H_
#define CLUSTERKIT_TESTS_METADATA_TEST_METADATA_H_

#include <cstdint>
#include <memory>

#include "controller/proposal.h"
#include "metadata/control_message.h"

namespace clusterkit::metadata::test {

template <typename Id>
Id IdOf(uint8_t number) {
  Id id;
  id.bytes.back() = number;
  return id;
}
inline NodeId Node(uint8_t number) { return IdOf<NodeId>(number); }
inline ShardId Shard(uint8_t number) { return IdOf<ShardId>(number); }
inline MemberId SeatOf(uint8_t number) { return {Node(number), 10U + number}; }
inline SlotSet Slots(uint16_t first, uint16_t last) {
  return SlotSet::Of({SlotId{first}, SlotId{last}});
}
// Each node has one copy, and one process, with the node's number.
inline CopyId CopyOf(uint8_t number) { return {Node(number), number}; }

inline Version TwoShards() {
  auto content = std::make_shared<Content>();
  content->epoch = {5};
  for (uint8_t n = 1; n <= 4; ++n)
    content->members.Insert({SeatOf(n), Shard(n < 4 ? 1 : 4), {}, {}});
  content->shards.Insert(
      {Shard(1), Node(1), {4}, {4}, Slots(0, 99), {{4}, 2, {CopyOf(1), CopyOf(2)}}, 1, 1});
  content->shards.Insert(
      {Shard(4), Node(4), {5}, {5}, Slots(100, 199), {{5}, 1, {CopyOf(4)}}, 4, 4});
  return {7, {1, 10}, {SeatOf(1), SeatOf(2), SeatOf(4)}, content};
}

// The version after `last`, with the changes that `change` makes to a proposal.
template <typename Change>
Version After(const Version& last, Change change) {
  Proposal proposal(last);
  change(proposal);
  Version next{last.cluster, {last.stamp.term, last.stamp.number + 1}, proposal.voters(), nullptr};
  next.content = proposal.Take();
  return next;
}

inline const ShardDescriptor& ShardOf(const Version& version, uint8_t shard) {
  return *version.content->Find(Shard(shard));
}

inline Report ReportOf(uint8_t node, uint64_t told = 0) {
  Report report;
  report.id = SeatOf(node);
  report.process = node;
  report.told = told;
  return report;
}

inline ElectRequest Elect(uint8_t node, uint64_t term = 4) {
  return {ElectRequest::Cause::kPrimaryFailed, Node(node), node, node, {term}};
}

}  // namespace clusterkit::metadata::test

#endif  // CLUSTERKIT_TESTS_METADATA_TEST_METADATA_H_
