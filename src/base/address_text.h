// An address as a person types it on a command line.

#ifndef CLUSTERKIT_SRC_BASE_ADDRESS_TEXT_H_
#define CLUSTERKIT_SRC_BASE_ADDRESS_TEXT_H_

#include <algorithm>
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

// Whether `text` has the shape of an IPv6 address, with or without the name of an interface.
inline bool LooksLikeIpv6(absl::string_view text) {
  text = text.substr(0, text.find('%'));
  const auto fits = [](char c) { return absl::ascii_isxdigit(c) || c == ':' || c == '.'; };
  const bool shortened = absl::StrContains(text, "::");
  const auto colons = std::ranges::count(text, ':');
  const int whole = absl::StrContains(text, '.') ? 6 : 7;
  return std::ranges::all_of(text, fits) && (shortened || colons == whole) &&
         (!absl::EndsWith(text, ":") || absl::EndsWith(text, "::"));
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
  if (absl::StrContains(host, ':') && !LooksLikeIpv6(host))
    return refuse("say HOST:PORT, and for IPv6 [ADDRESS]:PORT");
  uint32_t number = 0;
  if (!absl::SimpleAtoi(port, &number) || number > UINT16_MAX)
    return refuse("say HOST:PORT or PORT, up to port 65535");
  return Endpoint{std::string(host), static_cast<uint16_t>(number)};
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_BASE_ADDRESS_TEXT_H_
