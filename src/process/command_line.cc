// The options of a Server or a Group from the arguments of a program.

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "admin/overview/address_text.h"
#include "base/loopback.h"
#include "base/status_macros.h"
#include "clusterkit/server/group.h"
#include "clusterkit/server/options.h"
#include "process/flags.h"
#include "process/seeds.h"

namespace clusterkit {
namespace {

constexpr char kServiceUsage[] = R"( ADDRESS --seeds=ADDRESS,... [OPTION]...
  The first ADDRESS is where clients reach this node: HOST:PORT, or a PORT of 127.0.0.1. Other
  nodes also use the port 10000 above it. Defaults are in parentheses.
)";
constexpr char kGroupUsage[] = R"( ADDRESS --seeds=ADDRESS,... [OPTION]...
  The first ADDRESS is where clients reach this member: HOST:PORT, or a PORT of 127.0.0.1. Other
  members also use the port 10000 above it. Defaults are in parentheses.
)";

std::optional<bool> ReadSwitch(absl::string_view value) {
  bool on = absl::EqualsIgnoreCase(value, "on");
  if (on || absl::EqualsIgnoreCase(value, "off") || absl::SimpleAtob(value, &on)) return on;
  return std::nullopt;
}

absl::Status BadArgument(absl::string_view word, const auto&... why) {
  return absl::InvalidArgumentError(absl::StrCat("bad argument: ", word, ": ", why...));
}

// Reads one command line.
class ArgumentReader {
 public:
  enum class Program : uint8_t { kService, kGroup };

  // With `others`, the arguments that this kind of program does not use are put there.
  ArgumentReader(Program program, int argc, const char* const* argv,
                 std::vector<std::string>* others = nullptr)
      : group_(program == Program::kGroup),
        words_(argv, argv + std::max(argc, 0)),
        others_(others) {}

  absl::StatusOr<Group::Options> Read(absl::string_view own_usage = {}) && {
    const auto asks = [](const std::string& word) { return word == "--help" || word == "-h"; };
    if (std::ranges::any_of(words_, asks)) return absl::CancelledError(Usage(own_usage));
    const absl::Status read = TakeAll();
    if (read.ok()) return std::move(options_);
    return absl::InvalidArgumentError(absl::StrCat(read.message(), "\n", Usage(own_usage)));
  }

 private:
  absl::string_view HelpOf(const Flag& flag) const {
    return group_ ? flag.for_group : flag.for_service;
  }

  std::string Usage(absl::string_view own_usage) const {
    std::string usage = absl::StrCat("usage: ", words_.empty() ? "server" : words_.front(),
                                     group_ ? kGroupUsage : kServiceUsage);
    constexpr int kNameWidth = 24;
    const std::string next_line = "\n" + std::string(kNameWidth + 3, ' ');
    const auto add = [&](absl::string_view name, absl::string_view help) {
      absl::StrAppendFormat(&usage, "\n  %-*s %s", kNameWidth, name,
                            absl::StrReplaceAll(help, {{"\n", next_line}}));
    };
    for (const Flag& flag : ServerFlags()) {
      if (HelpOf(flag).empty()) continue;
      add(absl::StrCat(flag.name, flag.value.empty() ? "" : "=", flag.value), HelpOf(flag));
    }
    add("--help", "print this");
    own_usage = absl::StripTrailingAsciiWhitespace(own_usage);
    if (!own_usage.empty()) absl::StrAppend(&usage, "\n", own_usage);
    return usage;
  }

  absl::Status TakeAll() {
    CLUSTERKIT_RETURN_IF_ERROR(TakeOwnAddress());
    while (next_ < words_.size()) CLUSTERKIT_RETURN_IF_ERROR(TakeNext());
    ServerOptions& server = options_.server;
    if (group_ && server.seeds.empty()) {
      return absl::InvalidArgumentError(
          "a group finds its members by seeds: give --seeds, which may name this member too");
    }
    return server.export_to.empty() ? CheckSeedOptions(server) : absl::OkStatus();
  }

  absl::Status TakeOwnAddress() {
    const absl::StatusOr<Endpoint> own = ReadAddress(words_.size() > 1 ? words_[1] : "");
    if (!own.ok()) {
      return absl::InvalidArgumentError(
          absl::StrCat("the first argument must be the address of this ",
                       group_ ? "member" : "node", ", and no other; ", own.status().message()));
    }
    ServerOptions& server = options_.server;
    server.host = own->host;
    server.port = own->port;
    const bool loopback = IsLoopback(own->host) || own->host == "localhost";
    if (!group_) server.node = loopback ? Options::Loopback() : Options::Lan();
    return absl::OkStatus();
  }

  absl::Status TakeNext() {
    const std::string& word = words_[next_++];
    const std::span<const Flag> flags = ServerFlags();
    const auto flag = std::ranges::find(flags, word.substr(0, word.find('=')), &Flag::name);
    if (flag != flags.end() && !HelpOf(*flag).empty()) return Take(*flag, word);
    if (others_ != nullptr) {
      others_->push_back(word);
      return absl::OkStatus();
    }
    if (flag != flags.end()) {
      if (!group_) return BadArgument(word, "only a group has this option, and this is a service");
      // Members have always taken a service's flags. Group::Start says that they have no effect.
      return Take(*flag, word);
    }
    if (absl::StartsWith(word, "-")) return BadArgument(word, "there is no such option");
    return BadArgument(word, "join the addresses of ", group_ ? "members" : "nodes",
                       " by commas in --seeds");
  }

  absl::Status Take(const Flag& flag, std::string word) {
    if (word == flag.name && next_ < words_.size()) {
      const std::string& next = words_[next_];
      // The next word would pass for an argument of its own, and "--open-bus 0" would open the bus.
      if (flag.value.empty() && ReadSwitch(next))
        return BadArgument(absl::StrCat(word, " ", next), "write ", word, "=", next);
      if (!flag.value.empty() && !absl::StartsWith(next, "--"))
        absl::StrAppend(&word, "=", words_[next_++]);
    }
    std::string value = word.substr(std::min(word.size(), flag.name.size() + 1));
    if (flag.value.empty()) {
      const std::optional<bool> on = word == flag.name ? true : ReadSwitch(value);
      if (!on) return BadArgument(word, flag.name, " takes true or false");
      value = *on ? "on" : "off";
    }
    const absl::Status taken = flag.take(value, options_);
    return taken.ok() ? taken : BadArgument(word, flag.name, " ", taken.message());
  }

  const bool group_;
  const std::vector<std::string> words_;
  std::vector<std::string>* const others_;
  size_t next_ = 2;  // After the program and its address.
  Group::Options options_;
};

}  // namespace

absl::StatusOr<ServerOptions> ServerOptions::FromCommandLine(int argc, const char* const* argv) {
  CLUSTERKIT_ASSIGN_OR_RETURN(
      Group::Options options,
      ArgumentReader(ArgumentReader::Program::kService, argc, argv).Read());
  return std::move(options.server);
}

absl::StatusOr<Group::Options> Group::Options::FromCommandLine(int argc, const char* const* argv,
                                                               std::vector<std::string>* others,
                                                               std::string_view own_usage) {
  return ArgumentReader(ArgumentReader::Program::kGroup, argc, argv, others)
      .Read({own_usage.data(), own_usage.size()});
}

}  // namespace clusterkit
