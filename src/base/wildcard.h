// The addresses that stand for all addresses of a machine.

#ifndef CLUSTERKIT_SRC_BASE_WILDCARD_H_
#define CLUSTERKIT_SRC_BASE_WILDCARD_H_

#include <string_view>

namespace clusterkit {

// A socket can listen at such a host, but whoever dials it reaches their own machine. Resolvers
// take many spellings: 0.0.0.0, 0, 0x0, ::, 0:0:0:0:0:0:0:0 and ::ffff:0.0.0.0.
inline bool IsWildcard(std::string_view host) {
  if (host == "*") return true;
  host = host.substr(0, host.find('%'));
  if (host.starts_with("::ffff:") || host.starts_with("::FFFF:")) {
    host.remove_prefix(7);
    if (host.find_first_of(".:") == host.npos) return false;
  }
  const std::string_view zeros = host.starts_with("0x") ? "0.x" : "0.:[]";
  return !host.empty() && host.find_first_not_of(zeros) == host.npos;
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_BASE_WILDCARD_H_
