// clusterkit-ctl: the operator's tool for every Server. Its manual is
// docs/operating_a_group.md and docs/operating_a_service.md.

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "admin/commands/commands.h"
#include "base/status_macros.h"
#include "ctl/flags.h"
#include "ctl/terminal.h"
#ifdef CLUSTERKIT_CTL_TLS
#include "clusterkit/tls/tls.h"
#endif

namespace clusterkit::ctl {
namespace {

constexpr char kForAll[] = "for any cluster:", kForGroups[] = "for a group:",
               kForServices[] = "for a service:";

struct Command {
  const char* section;
  std::string name, arguments;  // An argument in brackets may be left out.
  std::vector<std::string> flags;
  std::string help;
  Exit (*run)(Session&, const Arguments&);
};

Exit Misused(const absl::Status& why, const char* hint) {
  ExplainInJson(why);
  Fail(absl::InvalidArgumentError(absl::StrCat(why.message(), hint)));
  return Exit::kUsage;
}

Exit RunBootstrap(Session& session, const Arguments& /*arguments*/) {
  BootstrapOrder order{.expect = flags().expect};
  const std::vector<std::string> without =
      absl::StrSplit(flags().without, absl::ByAnyChar(", "), absl::SkipEmpty());
  for (const std::string& text : without) {
    const absl::StatusOr<Endpoint> address = ParseAddress(text);
    if (!address.ok()) return Misused(address.status(), "; see --without");
    order.without.push_back(*address);
  }
  return ExitOf(Bootstrap(session, order));
}
Exit RunRemove(Session& session, const Arguments& arguments) {
  return ExitOf(Remove(session, arguments[0]));
}
Exit RunRebalance(Session& session, const Arguments& /*arguments*/) {
  return ExitOf(Rebalance(session, flags().dry_run));
}
template <bool Paused>
Exit RunPause(Session& session, const Arguments& /*arguments*/) {
  return ExitOf(SetPaused(session, Paused));
}
std::optional<std::string> NodeIn(const Arguments& arguments) {
  return arguments.empty() ? std::nullopt : std::optional(arguments[0]);
}
Exit RunHandOver(Session& session, const Arguments& arguments) {
  return ExitOf(HandOver(session, NodeIn(arguments)));
}
template <bool Yields>
Exit RunYield(Session& session, const Arguments& arguments) {
  return ExitOf(Yield(session, NodeIn(arguments), Yields));
}
Exit RunBackUp(Session& session, const Arguments& arguments) {
  return ExitOf(BackUp(session, arguments[0]));
}
Exit RunRecover(Session& session, const Arguments& /*arguments*/) {
  return ExitOf(Recover(session));
}

std::vector<Command> Commands() {
  return {
      {kForAll,
       "bootstrap",
       "",
       {"expect", "without"},
       "begin a new cluster of the nodes that wait; for a first start only",
       RunBootstrap},
      {kForAll,
       "status",
       "",
       {"json"},
       "show the nodes, their shares, and what is wrong",
       ShowStatus},
      {kForAll,
       "owner",
       "[KEY]",
       {"file", "json"},
       "show a key's slot, and who serves it",
       ShowOwner},
      {kForAll,
       "remove",
       "NODE",
       {},
       "empty a node and let it leave, or forget one that is gone",
       RunRemove},
      {kForAll,
       "recover",
       "",
       {},
       "go on without nodes that are lost; may give up data",
       RunRecover},
      {kForGroups,
       "config",
       "",
       {"json"},
       "print the configuration, and its version to standard error",
       ShowConfig},
      {kForGroups,
       "set-config",
       "[VALUE]",
       {"file", "if-version"},
       "replace the configuration, with 16 KiB at most",
       ChangeConfig},
      {kForGroups,
       "yield",
       "[NODE]",
       {},
       "move the slots of a member to others, and keep it a member",
       RunYield<true>},
      {kForGroups,
       "take",
       "[NODE]",
       {},
       "let a member that yields take its share again",
       RunYield<false>},
      {kForServices,
       "rebalance",
       "",
       {"dry-run"},
       "wait until copies and primaries are spread",
       RunRebalance},
      {kForServices, "pause", "", {}, "let no move or repair begin", RunPause<true>},
      {kForServices, "resume", "", {}, "end the pause", RunPause<false>},
      {kForServices,
       "handover",
       "[NODE]",
       {},
       "move the primaries of a node to others",
       RunHandOver},
      {kForServices,
       "backup",
       "DIR",
       {},
       "save all data in a new folder, for --restore=DIR",
       RunBackUp},
  };
}

std::vector<std::string> CommonFlags() {
  return {"yes", "timeout", "pem", "ca", "certificate", "key", "peer-name"};
}

// The words are single strings, because CLI11 would split a list's item that looks like [1,2].
void Declare(CLI::App& app) {
  Flags& to = flags();
  const auto not_empty = [](const std::string& value) {
    return value.empty() ? std::string("the value is empty") : "";
  };
  const auto text = [&](const char* name, std::string& value, const char* help) {
    return app.add_option(name, value, help)->check(not_empty);
  };
  app.set_help_flag();
  for (const char* word : {"first", "second", "third"}) app.add_option(word);
  app.add_flag("--yes", to.yes, "do not ask before a step that does harm");
  app.add_flag("--json", to.json, "print JSON, whatever the exit status");
  app.add_flag("--dry-run", to.dry_run, "print the steps and their bytes, and change nothing");
  app.add_option("--expect", to.expect, "so many nodes suffice, whatever their own --expect says")
      ->check(not_empty);
  // A time of zero would pass for the default.
  app.add_option_function<std::string>(
      "--timeout",
      [&to](const std::string& value) {
        if (!absl::ParseDuration(value, &to.timeout) || to.timeout <= absl::ZeroDuration())
          throw CLI::ValidationError("bad value '" + value +
                                     "' of --timeout: say a time above zero");
      },
      "how long to wait for the end: above zero, as 90s, 2h or inf");
  text("--without", to.without, "addresses, joined by commas, at which no member will ever run");
  text("--file", to.file, "read the argument from this file");
  text("--if-version", to.if_version, "only if the configuration has this version; 0: none is set");
  text("--pem", to.pem, "one PEM file for the next three; the default is $CLUSTER_PEM");
  text("--ca", to.ca, "the PEM file of the cluster's CA");
  text("--certificate", to.certificate, "the PEM file of a node's certificate");
  text("--key", to.key, "the PEM file of its key");
  text("--peer-name", to.peer_name, "a DNS name that the certificate of each node must bear");
}

std::string Usage(const CLI::App& app) {
  std::string text =
      "usage: clusterkit-ctl ADDRESS COMMAND [OPTION]...\n"
      "       clusterkit-ctl merge EXPORT... BACKUP\n"
      "       clusterkit-ctl --version\n"
      "  ADDRESS is the one that a node was started with: HOST:PORT, or a PORT of 127.0.0.1\n"
      "  NODE is an address, or at least four digits of an id\n"
      "  EXPORT is a folder that --export has filled at a stopped node with one shard\n"
      "  - reads a KEY or a VALUE from standard input; put -- before one that begins with a dash\n";
  const auto line = [&](const std::string& what, const std::string& help) {
    absl::StrAppendFormat(&text, "  %-22s%s\n", what, help);
  };
  const auto flag_line = [&](const char* indent, const std::string& name) {
    const CLI::Option& flag = *app.get_option("--" + name);
    const char* const value = name == "file" ? "=PATH" : name == "if-version" ? "=N" : "=VALUE";
    line(absl::StrCat(indent, "--", name, flag.get_expected() == 0 ? "" : value),
         flag.get_description());
  };
  const char* section = nullptr;
  for (const Command& command : Commands()) {
    if (std::exchange(section, command.section) != command.section)
      absl::StrAppend(&text, "\n", section, "\n");
    line(absl::StrCat(command.name, " ", command.arguments), command.help);
    for (const std::string& name : command.flags) flag_line("  ", name);
  }
  text += "\nfor any command:\n";
  for (const std::string& name : CommonFlags()) flag_line("", name);
  return text +
         "\nexit status: 0 done, or the cluster is ok; 1 refused, failed, or the cluster is "
         "degraded;\n"
         "  2 bad usage; 3 no answer; 4 the time is up; 5 the cluster is down\n";
}

struct CommandLine {
  Arguments words;
  std::vector<std::string> flags;
};

absl::StatusOr<CommandLine> Parse(CLI::App& app, Arguments all) {
  std::replace(all.begin(), std::ranges::find(all, "--"), std::string("-"),
               std::string("--file=-"));
  std::ranges::reverse(all);  // CLI11 takes them from the end.
  try {
    app.parse(all);
  } catch (const CLI::Error& error) {
    return absl::InvalidArgumentError(error.what());
  }
  CommandLine parsed;
  for (const CLI::Option* option : app.get_options()) {
    if (option->empty()) continue;
    if (option->get_positional()) {
      parsed.words.push_back(option->results().front());
    } else {
      parsed.flags.push_back(option->get_lnames().front());
    }
  }
  // Most tools take the command first.
  const std::vector<Command> commands = Commands();
  if (parsed.words.size() >= 2 && std::ranges::contains(commands, parsed.words[0], &Command::name))
    std::swap(parsed.words[0], parsed.words[1]);
  return parsed;
}

absl::StatusOr<Command> FindCommand(const CommandLine& line) {
  if (line.words.size() < 2) return absl::InvalidArgumentError("say an address and a command");
  const std::vector<Command> commands = Commands();
  const auto command = std::ranges::find(commands, line.words[1], &Command::name);
  if (command == commands.end())
    return absl::InvalidArgumentError("there is no command " + line.words[1]);
  const std::vector<std::string> wanted =
      absl::StrSplit(command->arguments, ' ', absl::SkipEmpty());
  const size_t given = line.words.size() - 2;
  if (given > wanted.size() || (given < wanted.size() && !wanted[given].starts_with("["))) {
    return absl::InvalidArgumentError(absl::StrCat(
        command->name, " takes ", wanted.empty() ? "no argument" : command->arguments));
  }
  // So that nothing is done for real that was meant as a dry run.
  for (const std::string& flag : line.flags) {
    if (std::ranges::count(command->flags, flag) + std::ranges::count(CommonFlags(), flag) == 0)
      return absl::InvalidArgumentError(absl::StrCat(command->name, " has no option --", flag));
  }
  if (std::ranges::contains(command->flags, "file") &&
      std::ssize(line.words) - 2 + std::ranges::count(line.flags, "file") != 1) {
    const std::string& what = command->arguments;
    return absl::InvalidArgumentError(absl::StrCat(
        command->name, " takes one of ", what.substr(1, what.size() - 2), ", --file=PATH and -"));
  }
  return *command;
}

// Null: no file is named, and connections are plain.
absl::StatusOr<std::unique_ptr<SecureChannels>> LoadSecurity() {
  std::string pem = flags().pem;
  if (const char* usual = std::getenv("CLUSTER_PEM"); pem.empty() && usual != nullptr) pem = usual;
  const auto file = [&](const std::string& named) { return named.empty() ? pem : named; };
  const std::string ca = file(flags().ca), certificate = file(flags().certificate),
                    key = file(flags().key);
  const std::string peer_name = flags().peer_name;
  if (ca.empty() && certificate.empty() && key.empty() && peer_name.empty()) return nullptr;
  if (ca.empty() || certificate.empty() || key.empty()) {
    return absl::InvalidArgumentError("TLS needs --pem, or all of --ca, --certificate and --key");
  }
#ifdef CLUSTERKIT_CTL_TLS
  return tls::Channels::Load({ca, certificate, key, {}, {}, peer_name});
#else
  return absl::UnimplementedError(
      "clusterkit was built without TLS: install OpenSSL 3, and build anew");
#endif
}

Exit Run(const Arguments& all) {
  const auto has_option = [&](const char* option) {
    return std::ranges::find(all, option) < std::ranges::find(all, "--");
  };
  CLI::App app;
  Declare(app);
  if (has_option("--help") || has_option("-h")) {
    std::cout << Usage(app);
    return Exit::kDone;
  }
  // Beside a command it may be a slip for --if-version, and must not pass for success.
  if (all == Arguments{"--version"}) {
    Say("clusterkit-ctl " CLUSTERKIT_CTL_VERSION);
    return Exit::kDone;
  }
  if (!all.empty() && all[0] == "merge") {
    const auto is_option = [](const std::string& word) { return word.starts_with("-"); };
    if (all.size() >= 3 && std::ranges::none_of(all, is_option))
      return Merge({all.begin() + 1, all.end()});
    return Misused(absl::InvalidArgumentError("merge takes EXPORT... BACKUP, and no option"), "");
  }
  const absl::StatusOr<CommandLine> parsed = Parse(app, all);
  if (!parsed.ok()) flags().json = has_option("--json");
  const absl::StatusOr<Command> command = parsed.ok() ? FindCommand(*parsed) : parsed.status();
  if (!command.ok()) return Misused(command.status(), "; see clusterkit-ctl --help for the usage");
  const CommandLine& line = *parsed;
  const absl::StatusOr<Endpoint> address = ParseAddress(line.words[0]);
  if (!address.ok()) return Misused(address.status(), "");
  const absl::StatusOr<std::unique_ptr<SecureChannels>> security = LoadSecurity();
  if (!security.ok()) return Misused(security.status(), "");
  const std::unique_ptr<Console> terminal = OpenTerminal(security->get());
  Session session(*terminal, *address, flags().timeout);
  return command->run(session, {line.words.begin() + 2, line.words.end()});
}

}  // namespace
}  // namespace clusterkit::ctl

int main(int argc, char** argv) {
  return static_cast<int>(clusterkit::ctl::Run({argv + std::min(argc, 1), argv + argc}));
}
