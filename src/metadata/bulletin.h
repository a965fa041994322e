// What a voter tells a node about the members to which that node has no link.
//
// None of it is in the metadata, so it needs no majority and no disk.

#ifndef CLUSTERKIT_METADATA_BULLETIN_H_
#define CLUSTERKIT_METADATA_BULLETIN_H_

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "membership/node_table.h"
#include "metadata/content.h"
#include "metadata/version.h"

namespace clusterkit::metadata {

// What a node says of itself in its headers, as far as views show it.
struct Profile {
  NodeId id;
  Endpoint bus, client;
  Voting voting = Voting::kWithSlots;
  bool safe_writes = false, no_failover = false;
  uint32_t replica_priority = 0;
  NodeDetails details;
  friend bool operator==(const Profile&, const Profile&) = default;
};
Profile ProfileOf(const KnownNode& node);
bool IsSound(const Profile& profile);

enum class Condition : uint8_t { kWell, kUnlinked, kPfail, kFail };
using Unwell = absl::btree_map<NodeId, Condition>;  // Without those that are well.

// Two bits for each member in turn, without the zeros at the end. Other nodes are left out.
std::vector<uint8_t> PackConditions(const Unwell& unwell, const SharedList<Member>& members);
Unwell UnpackConditions(const std::vector<uint8_t>& bits, const SharedList<Member>& members);

// What a node holds of the bulletins of the voter that is to inform it.
struct Subscription {
  uint64_t source = 0;      // Whose numbers the next two are. Zero: nobody's.
  uint64_t profiles = 0;    // The last change of a profile.
  uint64_t conditions = 0;  // The last change of the conditions.
  uint64_t digest = 0;      // Of all profiles, if the node had them all then.
};

struct Bulletin {
  uint64_t source = 0;
  // The profiles that have changed after `after`, up to the change `upto`.
  uint64_t after = 0, upto = 0;
  std::vector<Profile> profiles;
  uint64_t digest = 0;      // See Subscription. Zero: more profiles follow.
  uint64_t conditions = 0;  // Zero: `bits` is left out.
  Stamp members_of;         // The version by whose members the bulletin goes.
  std::vector<uint8_t> bits;
};

// What a voter knows of the members, with a number for each change. Thread-compatible.
class BulletinSource {
 public:
  explicit BulletinSource(uint64_t name) : name_(name) {}  // Unique, and not zero.

  void Post(const KnownNode& member, bool self);
  void Remove(const NodeId& member);
  void OnOtherMembers() { ++conditions_; }

  uint64_t changes() const { return profiles_ + conditions_; }  // Only grows.
  bool HasNewsFor(const Subscription& held) const;
  bool HasTaken(const Subscription& held) const { return held.source == name_; }
  // The profiles end with the first that exceeds `most_bytes`. `held` becomes what the receiver
  // will hold. `table` has the members that were posted.
  Bulletin Write(Subscription& held, const NodeTable& table, const Version& version,
                 size_t most_bytes);

 private:
  struct Posted {
    uint64_t digest = 0, change = 0;
  };
  void Withdraw(const NodeId& member);

  uint64_t name_;
  uint64_t profiles_ = 0, conditions_ = 1, digest_ = 0;
  absl::btree_map<NodeId, Posted> posted_;
  absl::btree_map<uint64_t, NodeId> by_change_;
  Unwell unwell_;
  std::pair<uint64_t, std::vector<uint8_t>> packed_;  // As of that change of the conditions.
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_BULLETIN_H_
