#include "top/arguments.h"

#include <CLI/CLI.hpp>

#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "admin/overview/address_text.h"

namespace clusterkit_top {
namespace {

// A thread asks each.
constexpr size_t kMostAddresses = 64;
constexpr double kShortest = 0.1, kLongest = 60;

}  // namespace

absl::StatusOr<Address> ParseAddress(const std::string& text) {
  absl::StatusOr<clusterkit::Endpoint> address = clusterkit::ReadAddress(text);
  if (!address.ok()) return address.status();
  if (address->port == 0)
    return absl::InvalidArgumentError(absl::StrCat("'", text, "' is no address: its port is 0"));
  return Address{std::move(address->host), address->port};
}

std::string Describe(const Address& address) {
  const bool v6 = address.host.find(':') != std::string::npos;
  return absl::StrCat(v6 ? "[" : "", address.host, v6 ? "]:" : ":", address.port);
}

absl::StatusOr<Arguments> ParseArguments(const std::vector<std::string>& words) {
  Arguments arguments;
  double seconds = absl::ToDoubleSeconds(arguments.interval);
  std::vector<std::string> addresses;
  CLI::App app;
  app.set_help_flag();
  app.add_flag("--once", arguments.once);
  app.add_flag("--no-color{false}", arguments.color);
  app.add_flag("-h,--help", arguments.help);
  app.add_option("--interval", seconds);
  app.add_option("addresses", addresses);
  try {
    app.parse(std::vector<std::string>(words.rbegin(), words.rend()));
  } catch (const CLI::Error& error) {
    return absl::InvalidArgumentError(error.what());
  }
  if (!(seconds >= kShortest && seconds <= kLongest))
    return absl::InvalidArgumentError("--interval needs a number of seconds: 0.1 to 60");
  arguments.interval = absl::Seconds(seconds);
  for (const std::string& text : addresses) {
    absl::StatusOr<Address> address = ParseAddress(text);
    if (!address.ok()) return address.status();
    arguments.addresses.push_back(*std::move(address));
  }
  if (arguments.addresses.empty() && !arguments.help) {
    return absl::InvalidArgumentError(
        "no address: give the metrics-port of a node, or its --http-port");
  }
  if (arguments.addresses.size() > kMostAddresses) {
    return absl::InvalidArgumentError(absl::StrCat("more than ", kMostAddresses, " addresses"));
  }
  return arguments;
}

}  // namespace clusterkit_top
