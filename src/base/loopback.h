// Peers on this machine.

#ifndef CLUSTERKIT_SRC_BASE_LOOPBACK_H_
#define CLUSTERKIT_SRC_BASE_LOOPBACK_H_

#include <string_view>

namespace clusterkit {

// `host`: an address as transports write it.
inline bool IsLoopback(std::string_view host) { return host.starts_with("127.") || host == "::1"; }

// For a seed, which a user has spelled.
inline bool NamesLoopback(std::string_view host) {
  const bool is_address = host.find_first_not_of("0123456789.:") == std::string_view::npos;
  return host == "localhost" || (is_address && IsLoopback(host));
}

// Whether the addresses that a seed stands for can change.
inline bool IsDnsName(std::string_view host) {
  return host != "localhost" && !host.contains(':') &&
         host.find_first_not_of("0123456789.") != std::string_view::npos;
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_BASE_LOOPBACK_H_
