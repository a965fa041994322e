// The kinds of fault that a run of servers can draw.

#ifndef CLUSTERKIT_SRC_SIM_SERVERS_KINDS_H_
#define CLUSTERKIT_SRC_SIM_SERVERS_KINDS_H_

#include <span>
#include <string_view>

namespace clusterkit::sim {

struct ServerKind {
  const char* name;
  const char* what;
  // The step, in which N is the victim and M another node. Empty: Drawing::Other() makes the steps.
  const char* step;
  // That this fault alone may cause with the default timeouts, in seconds. Zero: it is not
  // measured.
  double pause;
};

std::span<const ServerKind> AllServerKinds();
// REQUIRES: there is such a kind.
const ServerKind& KindNamed(std::string_view name);
// Whether the kind can strike a group, or else a service.
bool Applies(const ServerKind& kind, bool group);
// The longest time without an owner that this fault alone may cause in a group, in seconds.
double GapOf(std::string_view kind);

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_SERVERS_KINDS_H_
