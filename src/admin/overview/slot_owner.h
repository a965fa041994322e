// The answer of `clusterkit-ctl owner`.

#ifndef CLUSTERKIT_ADMIN_OVERVIEW_SLOT_OWNER_H_
#define CLUSTERKIT_ADMIN_OVERVIEW_SLOT_OWNER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "clusterkit/slot.h"

namespace clusterkit::admin {

// Its texts come from peers, and need not be printable.
struct SlotOwner {
  SlotId slot;
  std::optional<int> partition = {};  // In a group with partitions.
  std::string shard = {};             // In a service.
  std::string id = {}, address = {};  // Of the owner, or of the primary. Empty: there is none.
  std::optional<uint64_t> token = {};
  std::map<std::string, std::string> metadata = {};  // As MemberInfo::metadata.
  std::string note = {};                             // Why the token of an owner is not known.
  std::string trouble = {};  // Why nobody serves the slot now, with the way out. Empty: one does.
};

}  // namespace clusterkit::admin

#endif  // CLUSTERKIT_ADMIN_OVERVIEW_SLOT_OWNER_H_
