// clusterkit-ctl config and set-config.

#include <unistd.h>

#include <cstdint>
#include <iostream>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "admin/commands/commands.h"
#include "admin/overview/overview_json.h"
#include "base/status_macros.h"
#include "ctl/flags.h"
#include "ctl/input.h"
#include "ctl/terminal.h"
#include "metadata/group_content.h"

namespace clusterkit::ctl {
namespace {

absl::StatusOr<std::string> ValueFromInput() {
  CLUSTERKIT_ASSIGN_OR_RETURN(
      std::string value,
      ReadInput(metadata::kMaxConfigBytes, admin::CheckConfigSize(metadata::kMaxConfigBytes + 1)));
  if (!value.empty()) return value;
  // A command that fails before the pipe must not wipe the configuration.
  return absl::InvalidArgumentError(
      "the input is empty, so nothing was changed: for an empty value say set-config ''");
}

void PrintValue(const std::string& value) {
  if (isatty(STDOUT_FILENO) == 0) {
    std::cout << value << std::flush;
  } else if (!value.empty()) {
    for (const absl::string_view line : absl::StrSplit(absl::StripSuffix(value, "\n"), '\n'))
      Say(std::string(line));
  }
}

}  // namespace

Exit ShowConfig(Session& session, const Arguments& /*arguments*/) {
  const absl::StatusOr<HeardConfig> heard = GetConfig(session);
  if (!heard.ok()) {
    ExplainInJson(heard.status());
    return Fail(heard.status());
  }
  const v1::GroupConfig& config = heard->config;
  if (WantsJson()) {
    std::cout << admin::ConfigJson(config) << std::endl;
  } else {
    Remark(absl::StrCat("version ", config.version(),
                        config.version() == 0 ? ": no configuration was ever set" : ""));
    PrintValue(config.value());
  }
  if (heard->may_be_stale) Remark("this member reaches no majority, so a newer version may exist");
  // A script that saves the value must not go on with a part of it.
  return std::cout ? Exit::kDone : Fail(absl::DataLossError("cannot write to standard output"));
}

Exit ChangeConfig(Session& session, const Arguments& arguments) {
  std::optional<uint64_t> if_version;
  if (const std::string text = flags().if_version;
      !text.empty() && !absl::SimpleAtoi(text, &if_version.emplace())) {
    Fail(absl::InvalidArgumentError(absl::StrCat(
        "bad value '", text, "' of --if-version: give the number that the command config prints")));
    return Exit::kUsage;
  }
  absl::StatusOr<std::string> value = arguments.empty() ? ValueFromInput() : arguments[0];
  if (!value.ok()) return Fail(value.status());
  const absl::StatusOr<uint64_t> version = SetConfig(session, *std::move(value), if_version);
  if (!version.ok()) return Fail(version.status());
  Say(absl::StrCat("the configuration has version ", *version));
  return Exit::kDone;
}

}  // namespace clusterkit::ctl
