// A member of a group that prints the group's configuration, which no example does. Each line of
// its input, `VERSION VALUE`, replaces the configuration of that version. Values have C escapes.

#include <cstdint>
#include <iostream>
#include <string>
#include <string_view>

#include "absl/strings/escaping.h"
#include "clusterkit/server/group.h"

int main(int argc, char** argv) {
  const auto server = clusterkit::ServerOptions::FromCommandLine(argc, argv);
  if (!server.ok()) return std::cerr << server.status() << "\n", 2;
  clusterkit::Group::Options options{*server};
  options.on_config = [](uint64_t version, std::string_view value) {
    std::cout << "config " << version << " " << absl::CEscape(std::string(value)) << std::endl;
  };
  const auto group = clusterkit::Group::Start(options);
  if (!group.ok()) return std::cerr << group.status() << "\n", 1;

  uint64_t version = 0;
  for (std::string text, value; std::getline(std::cin >> version >> std::ws, text);) {
    if (!absl::CUnescape(text, &value)) return std::cerr << "wrong escapes in " << text << "\n", 2;
    const absl::StatusOr<uint64_t> set = (*group)->SetConfig(value, version);
    if (!set.ok()) std::cerr << set.status() << "\n";
  }
  return (*group)->Wait();
}
