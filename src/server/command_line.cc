// The options of a Server from the arguments of a program.

#include <optional>
#include <string>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/loopback.h"
#include "clusterkit/server/server.h"

namespace clusterkit {
namespace {

constexpr char kArguments[] = R"( ADDRESS [ADDRESS OF EACH FOUNDER]... [OPTION]...
  an address is HOST:PORT, or a PORT of 127.0.0.1
  --copies=N           of each shard's data (2)
  --copies-port=PORT   where other nodes copy data from this one (any free port)
  --directory=PATH     for the files of this node (.)
  --listen=HOST        where to listen, if not at the HOST of the first address
  --node-timeout=TIME  a node that is silent for so long is replaced (15s; at 127.0.0.1 1s)
  --open-bus           trust every machine that reaches this one)";

bool ParsePort(absl::string_view text, uint16_t& port) {
  uint32_t number = 0;
  if (!absl::SimpleAtoi(text, &number) || number > UINT16_MAX) return false;
  port = static_cast<uint16_t>(number);
  return true;
}

std::optional<Endpoint> ParseAddress(absl::string_view text) {
  absl::string_view host = "127.0.0.1";
  if (const size_t colon = text.rfind(':'); colon != text.npos) {
    host = absl::StripSuffix(absl::StripPrefix(text.substr(0, colon), "["), "]");
    text.remove_prefix(colon + 1);
  }
  uint16_t port = 0;
  if (host.empty() || host.front() == '-' || !ParsePort(text, port)) return std::nullopt;
  return Endpoint{std::string(host), port};
}

// For the arguments after the node's own address. False: the argument is malformed.
bool TakeArgument(absl::string_view word, ServerOptions& options) {
  if (absl::ConsumePrefix(&word, "--copies=")) {
    return absl::SimpleAtoi(word, &options.copies) && options.copies > 0;
  }
  if (absl::ConsumePrefix(&word, "--copies-port=")) return ParsePort(word, options.copies_port);
  if (absl::ConsumePrefix(&word, "--node-timeout=")) {
    return absl::ParseDuration(word, &options.node.node_timeout);
  }
  if (absl::ConsumePrefix(&word, "--directory=")) {
    options.directory = std::string(word);
  } else if (absl::ConsumePrefix(&word, "--listen=")) {
    options.listen_host = std::string(word);
  } else if (word == "--open-bus") {
    options.node.open_bus = true;
  } else if (const std::optional<Endpoint> founder = ParseAddress(word)) {
    options.founders.push_back(*founder);
  } else {
    return false;
  }
  return !word.empty();
}

}  // namespace

absl::StatusOr<ServerOptions> ServerOptions::FromCommandLine(int argc, const char* const* argv) {
  const auto refuse = [&](const std::string& why) {
    return absl::InvalidArgumentError(
        absl::StrCat(why, "\nusage: ", argc > 0 ? argv[0] : "server", kArguments));
  };
  const std::optional<Endpoint> own = argc > 1 ? ParseAddress(argv[1]) : std::nullopt;
  if (!own) return refuse("the first argument must be the address of this node");
  ServerOptions options;
  options.host = own->host;
  options.port = own->port;
  if (IsLoopback(own->host)) options.node = Options::Loopback();
  for (int i = 2; i < argc; ++i) {
    if (!TakeArgument(argv[i], options)) return refuse(absl::StrCat("bad argument: ", argv[i]));
  }
  return options;
}

}  // namespace clusterkit
