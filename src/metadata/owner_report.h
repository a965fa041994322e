// What a member of a group tells the controller.

#ifndef CLUSTERKIT_METADATA_OWNER_REPORT_H_
#define CLUSTERKIT_METADATA_OWNER_REPORT_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/time/time.h"
#include "clusterkit/slot.h"
#include "metadata/group_content.h"

namespace clusterkit::metadata {

// The load of the sender's slots after the piece before, up to `last`.
struct LoadPiece {
  SlotId last;
  float load = 0;
  friend bool operator==(const LoadPiece&, const LoadPiece&) = default;
};
inline constexpr size_t kMostLoadPieces = 80;

struct LoadReport {
  Epoch measured_in;  // The config epoch that the sender's shard had all the while. Zero: several.
  std::vector<LoadPiece> pieces;
  friend bool operator==(const LoadReport&, const LoadReport&) = default;
};

struct ConfigRequest {
  uint64_t id = 0;
  uint64_t after = 0;  // The id in Member::config_answer, so that the request counts once.
  std::optional<uint64_t> if_version;
  ConfigValue value;
  NamedValue expected = {};  // In OwnerReport::named_value: which one, and what it must be now.
  friend bool operator==(const ConfigRequest&, const ConfigRequest&) = default;
};

// `state`, `released` and `kept` count only while the shard has `term`, so a report may come late
// or twice.
struct OwnerReport {
  enum class State : uint8_t {
    kAsks,      // For a new term, in which this process gets greater tokens than it has had.
    kUnleased,  // The process has the term, and no lease.
    kHolds,     // It has told its host of all slots that the shard had in `config_epoch`.
    kResigned,  // It has released all slots, and gains none in this term.
  } state = State::kAsks;
  Epoch term = {}, config_epoch = {};
  uint64_t released = 0;  // Revocation::at.
  uint64_t weight = 1;
  absl::Duration release_timeout = {};
  bool waits_for_leases = true;
  std::optional<LoadReport> load = {};
  std::optional<ConfigRequest> config = {};
  // The member has answered this revocation, except for these slots, which have guards. `released`
  // does not name it then, because a controller of release 0.4 would free all its slots.
  std::optional<Revocation> kept = {};
  std::vector<Succession> successions = {};  // Of the slots that the member has released.
  // A controller of release 0.4 would take this request for a new configuration if it were in
  // `config`, and would drop all named values.
  std::optional<ConfigRequest> named_value = {};
  bool keeps_named_values = false;

  // These two are not sent. The member's view stops showing its slots before the controller hears
  // of their release, so that AuthorityFor never answers at two nodes.
  Revocation released_slots = {};  // With the slots that are released.
  std::optional<Epoch> resigned_term = {};
  bool lingers = false;  // Not sent either. Other members still owe it answers, or need its state.

  bool Holds(Epoch shard_term) const { return state == State::kHolds && term == shard_term; }
  friend bool operator==(const OwnerReport&, const OwnerReport&) = default;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_OWNER_REPORT_H_
