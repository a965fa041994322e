#include "server/single/founders.h"

#include <netdb.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <set>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/loopback.h"
#include "base/status_macros.h"
#include "clusterkit/describe.h"
#include "server/seeds.h"

namespace clusterkit {
namespace {

// Empty if the name has no address yet.
std::set<std::string> AddressesOf(const std::string& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (getaddrinfo(host.c_str(), nullptr, &hints, &found) != 0) return {};
  std::set<std::string> addresses;
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    std::array<char, NI_MAXHOST> text{};
    const int error = getnameinfo(one->ai_addr, one->ai_addrlen, text.data(), text.size(), nullptr,
                                  0, NI_NUMERICHOST);
    if (error == 0) addresses.insert(text.data());
  }
  freeaddrinfo(found);
  return addresses;
}

bool SameMachine(const std::string& a, const std::string& b) {
  if (absl::EqualsIgnoreCase(a, b)) return true;
  const std::set<std::string> first = AddressesOf(a), second = AddressesOf(b);
  return std::any_of(first.begin(), first.end(),
                     [&](const std::string& address) { return second.contains(address); });
}

bool IsOnThisMachine(const std::string& host) {
  if (IsLoopback(host) || absl::EqualsIgnoreCase(host, "localhost")) return true;
  const std::set<std::string> addresses = AddressesOf(host);
  return !addresses.empty() && std::all_of(addresses.begin(), addresses.end(), IsLoopback);
}

}  // namespace

absl::StatusOr<std::vector<Endpoint>> FounderBuses(const ServerOptions& options) {
  CLUSTERKIT_RETURN_IF_ERROR(CheckPort(options.port));
  const Endpoint own{options.host, options.port};
  const std::vector<Endpoint>& founders = options.founders;
  const bool listed = std::ranges::contains(founders, own);
  const bool closed = options.security == nullptr && !options.node.open_bus;
  std::vector<Endpoint> buses;
  for (Endpoint founder : founders) {
    CLUSTERKIT_RETURN_IF_ERROR(CheckPort(founder.port));
    if (!listed && founder.port == own.port && SameMachine(founder.host, own.host)) founder = own;
    if (std::ranges::contains(buses, BusOf(founder))) {
      return absl::InvalidArgumentError(
          absl::StrCat("the founder ", Describe(founder), " is named twice: list each one once"));
    }
    if (closed && founder != own && !IsOnThisMachine(founder.host)) {
      return absl::FailedPreconditionError(absl::StrCat(
          "a founder is at ", founder.host, ", and this node takes links from loopback addresses",
          " only: use TLS (ServerOptions::security), or trust the network (--open-bus)"));
    }
    buses.push_back(BusOf(founder));
  }
  return buses;
}

}  // namespace clusterkit
