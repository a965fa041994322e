// What an Overview means to an operator. Pure functions; docs/operating_a_service.md explains them.

#ifndef CLUSTERKIT_ADMIN_OVERVIEW_ASSESSMENT_H_
#define CLUSTERKIT_ADMIN_OVERVIEW_ASSESSMENT_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "admin/overview/overview.h"

namespace clusterkit::admin {

// All text is printable.
struct Assessment {
  enum class State : uint8_t {
    kOk,
    kDegraded,  // Something is broken, but all slots have what safe writes need.
    kDown,
  };
  struct Finding {
    State level = State::kOk;  // With kOk it is a note.
    std::string text;
    std::string remedy = {};   // In words. Empty: there is nothing to do.
    std::string command = {};  // That the remedy ends with, or empty.
  };
  struct Move {
    const char* kind = "";  // copy, split, handover, or slots.
    std::string shard, text;
    std::optional<int> percent = {};
  };

  State state = State::kOk;  // The gravest level of the findings.
  // So many more nodes may fail at once, whichever they are, and all slots still take safe writes
  // after a failover, or in a group have an owner. -1: the state is kDown.
  int survives = -1;
  std::optional<bool> survives_zone;  // The same for any one zone. Empty: a node has no zone.
  bool group = false, paused = false;
  std::vector<Finding> findings;  // The gravest first.
  std::vector<Move> moves;
};

Assessment Assess(const Overview& overview);
const char* Word(Assessment::State state);
std::vector<Assessment::Move> MovesIn(const Overview& overview);

// One sentence for each folder in which a node keeps a damaged database.
std::vector<std::string> DamagedFoldersIn(const Overview& overview);
inline constexpr char kHowToSalvage[] = "create a file named SALVAGE in it, and restart its node";

// FailedPrecondition, with the way out: without that node data would be lost, or safe writes would
// lack copies or voters. NotFound: there is no such node.
absl::Status CheckRemoval(const Overview& overview, const std::string& node);
// FailedPrecondition: a shard that the node leads has no successor.
absl::Status CheckHandOver(const Overview& overview, const std::string& node);

// The answer to a command about data or placement, at a group.
absl::Status NotForGroups();
// The answers to the commands of a group, at a service.
absl::Status NoConfigInService();
absl::Status NoYieldInService();
// InvalidArgument, with the limit.
absl::Status CheckConfigSize(size_t bytes);
// FailedPrecondition: the node is no member, or reaches no majority, so no change would be agreed.
absl::Status CheckGroupDecides(const Overview& overview);

// "clusterkit-ctl ADDRESS words", with the address of the node whose overview it is.
std::string CommandLine(const Overview& overview, const std::string& words);

}  // namespace clusterkit::admin

#endif  // CLUSTERKIT_ADMIN_OVERVIEW_ASSESSMENT_H_
