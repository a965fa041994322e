#include "clusterkit/sim/campaign.h"

#include <algorithm>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "clusterkit/sim/workload.h"
#include "sim/campaign/former_words.h"
#include "sim/campaign/syntax.h"
#include "sim/pods/setup.h"
#include "sim/servers/setup.h"

namespace clusterkit::sim {
namespace {

constexpr size_t kMostShownBytes = 1000;

// A line without a comment, tabs, and blanks at its ends.
std::string WithoutLayout(absl::string_view raw) {
  const std::string line = " " + absl::StrReplaceAll(raw, {{"\t", " "}});
  return std::string(absl::StripAsciiWhitespace(line.substr(0, line.find(" #"))));
}

// Makes visible what an editor does not show, such as a no-break space.
std::string Shown(absl::string_view text) {
  return absl::CHexEscape(text.substr(0, kMostShownBytes));
}

}  // namespace

std::string FormatScript(const FaultScript& script) {
  std::string text = script.cluster + "\n";
  for (const FaultScript::Step& step : script.steps) {
    absl::StrAppendFormat(&text, "+%.6fs %s\n", absl::ToDoubleSeconds(step.at), step.line);
  }
  return text;
}

absl::StatusOr<FaultScript> ParseScript(const std::string& text) {
  FaultScript script;
  Topology nodes;
  std::optional<PodSetup> pods;
  int number = 0;
  const std::string lines = absl::StrReplaceAll(text, {{"\r\n", "\n"}, {"\r", "\n"}});
  for (const absl::string_view raw : absl::StrSplit(lines, '\n')) {
    ++number;
    const std::string line = InPresentWords(WithoutLayout(raw), script);
    if (line.empty()) continue;
    const auto wrong = [&](absl::string_view why) {
      return absl::InvalidArgumentError(
          absl::StrCat("line ", number, ": ", Shown(why), ": ", Shown(line)));
    };
    if (!absl::ascii_isascii(static_cast<unsigned char>(line.front())) || line.contains('\0'))
      return wrong("this is not ASCII, so save the script as UTF-8 without a byte order mark");
    if (script.cluster.empty() && IsOfServers({line, {}})) {
      if (const auto setup = ReadServerSetup(line, {}); !setup.ok())
        return wrong(setup.status().message());
      script.cluster = line;
      continue;
    }
    if (script.cluster.empty() && IsOfPods({line, {}})) {
      const absl::StatusOr<PodSetup> setup = ReadPodSetup(line);
      if (!setup.ok()) return wrong(setup.status().message());
      pods = *setup;
      script.cluster = line;
      continue;
    }
    if (script.cluster.empty()) {
      if (Command::Parse(line).name() != "cluster")
        return wrong("expected cluster ... or servers ... or pods ...");
      const absl::StatusOr<Topology> asked = CheckClusterLine(line);
      if (!asked.ok()) return wrong(asked.status().message());
      nodes = *asked;
      script.cluster = line;
      continue;
    }
    const std::pair<std::string, std::string> parts = absl::StrSplit(line, absl::MaxSplits(' ', 1));
    if (!absl::StartsWith(parts.first, "+") || parts.second.empty()) {
      return wrong("expected +TIME and an action");
    }
    const absl::StatusOr<absl::Duration> at = ParseTime(parts.first.substr(1));
    if (!at.ok()) return wrong(at.status().message());
    if (*at < absl::ZeroDuration() || *at == absl::InfiniteDuration()) {
      return wrong("the time must be finite and not negative");
    }
    const absl::Status fits = pods                  ? CheckPodStep(parts.second, *pods)
                              : IsOfServers(script) ? CheckServerStep(parts.second)
                                                    : CheckStep(parts.second, nodes);
    if (!fits.ok()) return wrong(fits.message());
    script.steps.push_back({*at, std::string(absl::StripLeadingAsciiWhitespace(parts.second))});
  }
  if (script.cluster.empty()) return absl::InvalidArgumentError("there is no line cluster ...");
  if (const auto fits = IsOfServers(script) ? CheckServerScript(script) : absl::OkStatus();
      !fits.ok())
    return fits;
  std::stable_sort(script.steps.begin(), script.steps.end(),
                   [](const auto& a, const auto& b) { return a.at < b.at; });
  return script;
}

absl::StatusOr<std::vector<FaultKind>> KindsOf(const FaultScript& script) {
  std::vector<FaultKind> kinds;
  const std::string named = Command::Parse(script.cluster).Named("faults", "");
  for (const std::string& name :
       std::vector<std::string>(absl::StrSplit(named, ',', absl::SkipEmpty()))) {
    std::vector<FaultKind> all = FaultKinds();
    if (IsOfServers(script)) all = IsOfGroup(script) ? GroupFaultKinds() : ServerFaultKinds();
    if (IsOfPods(script)) all = PodFaultKinds();
    const auto kind =
        std::find_if(all.begin(), all.end(), [&](const FaultKind& k) { return k.name == name; });
    if (kind == all.end()) {
      return absl::InvalidArgumentError(absl::StrCat("there is no kind of fault ", name));
    }
    kinds.push_back(*kind);
  }
  return kinds;
}

}  // namespace clusterkit::sim
