// An address as a person types it on a command line.

#ifndef CLUSTERKIT_ADMIN_OVERVIEW_ADDRESS_TEXT_H_
#define CLUSTERKIT_ADMIN_OVERVIEW_ADDRESS_TEXT_H_

#include <arpa/inet.h>

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "clusterkit/types.h"

namespace clusterkit {

// With or without the name of an interface.
inline bool IsIpv6(absl::string_view text) {
  in6_addr address;
  return inet_pton(AF_INET6, std::string(text.substr(0, text.find('%'))).c_str(), &address) == 1;
}

// Takes HOST:PORT, [IPV6]:PORT, IPV6:PORT, or a PORT of 127.0.0.1. The port may be 0.
inline absl::StatusOr<Endpoint> ReadAddress(absl::string_view text) {
  const auto refuse = [text](const auto&... why) {
    return absl::InvalidArgumentError(absl::StrCat("'", text, "' is no address: ", why...));
  };
  absl::string_view host = "127.0.0.1", port = absl::StripAsciiWhitespace(text);
  if (const size_t scheme = port.find("://"); scheme != port.npos)
    return refuse("leave out ", port.substr(0, scheme + 3));
  if (const size_t colon = port.rfind(':'); colon != port.npos) {
    host = absl::StripSuffix(absl::StripPrefix(port.substr(0, colon), "["), "]");
    port.remove_prefix(colon + 1);
  }
  if (host.empty() || host.front() == '-' || host.find_first_of(" \t,;/@=[]\"'") != host.npos)
    return refuse("say HOST:PORT or PORT, for one node");
  if (absl::StrContains(host, ':') && !IsIpv6(host))
    return refuse("say HOST:PORT, and for IPv6 [ADDRESS]:PORT");
  uint32_t number = 0;
  if (!absl::SimpleAtoi(port, &number) || number > UINT16_MAX)
    return refuse("say HOST:PORT or PORT, up to port 65535");
  return Endpoint{std::string(host), static_cast<uint16_t>(number)};
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_ADMIN_OVERVIEW_ADDRESS_TEXT_H_
