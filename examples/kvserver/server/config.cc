#include "kvserver/server/config.h"

#include <glob.h>

#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "kvserver/data/glob.h"
#include "kvserver/data/redis_version.h"
#include "kvserver/data/text.h"

namespace kv {
namespace {

constexpr size_t kMaxIncludeDepth = 16;
constexpr size_t kMaxQuotedLine = 256;  // in an error

// The words of a directive's value as one text, so that SplitWords gives them back.
std::string JoinWords(absl::Span<const std::string> words) {
  std::string joined;
  for (const std::string& word : words) {
    if (!joined.empty()) joined += ' ';
    joined += QuoteIfNeeded(word);
  }
  return joined;
}

// In alphabetical order. As in Redis, a pattern may match nothing.
std::vector<std::string> FilesMatching(const std::string& pattern) {
  if (pattern.find_first_of("*?[") == std::string::npos) return {pattern};
  glob_t found = {};
  const int error = glob(pattern.c_str(), 0, nullptr, &found);
  std::vector<std::string> paths;
  if (error == 0) paths.assign(found.gl_pathv, found.gl_pathv + found.gl_pathc);
  globfree(&found);
  return paths;
}

std::string_view Trim(std::string_view line) {
  constexpr std::string_view kBlanks = " \t\r\n";
  const size_t first = line.find_first_not_of(kBlanks);
  if (first == std::string_view::npos) return {};
  return line.substr(first, line.find_last_not_of(kBlanks) - first + 1);
}

class Parser {
 public:
  Parser(Config& config, std::vector<std::string>& warnings, ConfigError* error)
      : config_(config), warnings_(warnings), error_(error) {}

  bool ParseText(std::string_view text) {
    int number = 0;
    for (size_t begin = 0; begin <= text.size();) {
      const size_t end = std::min(text.find('\n', begin), text.size());
      ++number;
      std::string cause;
      const std::string_view line = Trim(text.substr(begin, end - begin));
      if (!ParseLine(line, &cause)) {
        // A fault in an included file has been described already.
        if (cause.empty()) return false;
        *error_ = {number, std::string(line.substr(0, kMaxQuotedLine)), cause,
                   open_files_.empty() ? "" : open_files_.back()};
        return false;
      }
      begin = end + 1;
    }
    return true;
  }

 private:
  // False: `*cause` says why, or is empty if `*error_` is set.
  bool ParseLine(std::string_view line, std::string* cause) {
    if (line.empty() || line[0] == '#') return true;
    auto words = SplitWords(line);
    if (!words.has_value()) {
      *cause = "Unbalanced quotes in configuration line";
      return false;
    }
    if (words->empty()) return true;
    (*words)[0] = ToLower((*words)[0]);
    if ((*words)[0] == "include" && words->size() == 2) return Include((*words)[1], cause);
    MergeSave(&*words);
    std::string warning;
    const absl::Status status = ApplyDirective(config_, *words, &warning);
    if (!status.ok()) {
      *cause = std::string(status.message());
      return false;
    }
    if (!warning.empty()) warnings_.push_back(warning);
    return true;
  }

  bool Include(const std::string& pattern, std::string* cause) {
    const std::vector<std::string> paths = FilesMatching(pattern);
    if (paths.empty()) {
      warnings_.push_back(absl::StrCat("WARNING: no file matches 'include ", pattern, "'"));
    }
    return std::all_of(paths.begin(), paths.end(),
                       [&](const std::string& path) { return IncludeFile(path, cause); });
  }

  bool IncludeFile(const std::string& path, std::string* cause) {
    const auto same = [&path](const std::string& open) {
      std::error_code unknown;
      return std::filesystem::equivalent(open, path, unknown);
    };
    std::string text;
    if (!ReadConfigFile(path, &text, error_)) return false;
    included_bytes_ += text.size();
    if (std::any_of(open_files_.begin(), open_files_.end(), same)) {
      *cause = absl::StrCat("The file '", path, "' includes itself");
    } else if (open_files_.size() == kMaxIncludeDepth) {
      *cause = "Too many nested includes";
    } else if (++includes_ > kMaxConfigIncludes || included_bytes_ > kMaxConfigBytes) {
      *cause = absl::StrCat("Too much is included: at most ", kMaxConfigIncludes, " files with ",
                            kMaxConfigBytes >> 20, " MiB in all");
    }
    if (!cause->empty()) return false;
    open_files_.push_back(path);
    const bool ok = ParseText(text);
    open_files_.pop_back();
    return ok;
  }

  // Each line adds its save points, if it has any, except `save ""`, which drops what came before;
  // the first one also drops the defaults.
  void MergeSave(std::vector<std::string>* words) {
    if ((*words)[0] != "save") return;
    const bool first = !std::exchange(save_seen_, true);
    if (first || (words->size() > 1 && (*words)[1].empty())) return;
    const auto before = SplitWords(config_.save);
    words->insert(words->begin() + 1, before->begin(), before->end());
  }

  Config& config_;
  std::vector<std::string>& warnings_;
  ConfigError* error_;
  std::vector<std::string> open_files_;  // included ones, the innermost last
  size_t includes_ = 0;
  size_t included_bytes_ = 0;
  bool save_seen_ = false;
};

}  // namespace

std::string QuoteIfNeeded(std::string_view word) {
  const std::string quoted = Quote(word);
  const bool plain = !word.empty() && quoted.size() == word.size() + 2 &&
                     word.find_first_of(" '#") == std::string_view::npos;
  return plain ? std::string(word) : quoted;
}

const Directive* FindDirective(std::string_view name) {
  for (const Directive& directive : Directives()) {
    if (directive.name == name || (!directive.alias.empty() && directive.alias == name)) {
      return &directive;
    }
  }
  return nullptr;
}

absl::Status ApplyDirective(Config& config, absl::Span<const std::string> words,
                            std::string* warning) {
  const std::string& name = words[0];
  const absl::Span<const std::string> args = words.subspan(1);
  const Directive* directive = FindDirective(name);
  if (directive == nullptr) {
    if (!std::ranges::all_of(name, absl::ascii_isascii)) {
      return absl::InvalidArgumentError(
          absl::StrCat("Bad directive ", Quote(name.substr(0, kMaxQuotedLine)),
                       ": type it in ASCII, and save the file without a byte order mark"));
    }
    if (!IsRedisDirective(name) || args.empty()) {
      return absl::InvalidArgumentError("Bad directive or wrong number of arguments");
    }
    if (absl::Status status = CheckMayBeIgnored(name, args); !status.ok()) return status;
    config.without_effect[name] = JoinWords(args);
    *warning = absl::StrCat("WARNING: the directive '", name, "' has no effect in kvserver");
    return absl::OkStatus();
  }
  if (args.size() != 1 && !directive->many_arguments) {
    return absl::InvalidArgumentError("wrong number of arguments");
  }
  // A list may come as one quoted word: --save "3600 1 300 100".
  std::vector<std::string> list;
  absl::Span<const std::string> values = args;
  if (directive->many_arguments && args.size() == 1 && !args[0].empty()) {
    auto split = SplitWords(args[0]);
    if (!split.has_value()) return absl::InvalidArgumentError("Unbalanced quotes");
    list = *std::move(split);
    values = list;
  }
  return directive->set(config, values);
}

std::vector<std::pair<std::string, std::string>> MatchDirectives(
    const Config& config, absl::Span<const std::string_view> patterns) {
  std::vector<std::pair<std::string, std::string>> pairs;
  const auto add_if_matching = [&](std::string_view name, const auto& value) {
    for (const std::string_view pattern : patterns) {
      if (!GlobMatches(pattern, name, /*ignore_case=*/true)) continue;
      // A name that was spelled out comes back as it was spelled.
      const bool spelled = EqualsIgnoreCase(pattern, name);
      pairs.emplace_back(std::string(spelled ? pattern : name), value());
      return;
    }
  };
  for (const Directive& directive : Directives()) {
    for (const std::string_view name : {directive.name, directive.alias}) {
      if (!name.empty()) add_if_matching(name, [&] { return directive.get(config); });
    }
  }
  for (const auto& [name, value] : config.without_effect) {
    add_if_matching(name, [&text = value] { return text; });
  }
  return pairs;
}

std::string ConfigError::ToString() const {
  std::string text = absl::StrCat("\n*** FATAL CONFIG FILE ERROR (kvserver ",
                                  std::string(kRedisVersion), ") ***\n");
  if (line > 0) {
    absl::StrAppend(&text, "Reading the configuration file", file.empty() ? "" : " ", file,
                    ", at line ", line, "\n>>> '", this->text, "'\n");
  }
  return absl::StrCat(text, cause, "\n");
}

bool ParseConfigText(std::string_view text, Config& config, std::vector<std::string>& warnings,
                     ConfigError* error) {
  return Parser(config, warnings, error).ParseText(text);
}

bool HasFlag(absl::Span<const std::string> args, std::string_view flag, std::string_view letter) {
  bool value_due = false;
  for (const std::string& arg : args) {
    if (!value_due && (arg == flag || arg == letter)) return true;
    value_due = !value_due && arg.starts_with("--") && arg.find_first_of(" =") == std::string::npos;
  }
  return false;
}

std::string ArgumentsToConfigText(absl::Span<const std::string> args, std::string* config_file) {
  size_t i = 0;
  if (!args.empty() && args[0].rfind('-', 0) != 0) *config_file = args[i++];
  std::string text;
  // A word with dashes is a value if it follows a directive that has none yet ("--pidfile --x").
  bool has_value = true;
  for (; i < args.size(); ++i) {
    const std::string& arg = args[i];
    if (!has_value || arg.rfind("--", 0) != 0) {
      text += Quote(arg) + " ";
      has_value = true;
      continue;
    }
    if (!text.empty()) text += "\n";
    if (const size_t end = arg.find_first_of(" ="); end != std::string::npos && arg[end] == '=') {
      text += arg.substr(2, end - 2) + " " + Quote(arg.substr(end + 1)) + " ";  // "--port=7000"
      continue;
    }
    text += arg.substr(2) + " ";
    const auto words = SplitWords(arg);
    has_value = words.has_value() && words->size() > 1;  // "--port 7000" in one argument
    // "--save" without a value is short for --save "".
    if (EqualsIgnoreCase(arg, "--save") &&
        (i + 1 == args.size() || args[i + 1].rfind("--", 0) == 0)) {
      text += "\"\"";
      has_value = true;
    }
  }
  return text;
}

}  // namespace kv
