// The command line of clusterkit-sim, and of a program that runs its own service or workers.

#include "sim/campaign/campaign_main.h"

#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <system_error>
#include <thread>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "clusterkit/sim/campaign.h"
#include "clusterkit/sim/workload.h"
#include "sim/campaign/minimise.h"
#include "sim/checkers/checkers.h"
#include "sim/pods/setup.h"
#include "sim/pods/worker_campaign.h"
#include "sim/servers/setup.h"

namespace clusterkit::sim {
namespace {

constexpr char kUsage[] =
    R"(PROGRAM: random clusters, random faults, and whether every promise was kept

  PROGRAM --seeds 0-999
  PROGRAM --seeds 4711 --trace
  PROGRAM --replay failure.txt --trace

  --seeds A-B | N    the seeds to run; each is a cluster and a script of faults (0-99)
  --seconds S        virtual time with faults in each run (12)
  --chaos            all kinds of faults, alone and together; this is the default
  --faults A,B       only these kinds, together
  --list-faults      tells the kinds
  --rule NAME        only this rule counts
  --list-rules       tells the rules
  --for S            stop after S seconds of real time, whatever seeds are left
  --jobs N           threads, each with runs of its own (JOBS)
  --out DIR          where scripts of failed runs go (.); made if it is not there
  --no-minimise      leave them as long as they were drawn
  --print            print the scripts instead of running them
  --replay FILE      run this script
  --reaches TEXT     with --replay: fail unless a line of the trace has this text
  --trace            print each step and event of each run, events with their causes
MORE
A failed seed leaves <out>/seed-<n>.txt, with the fewest steps that still fail, and
<out>/seed-<n>.trace. Ends with status 1 if a run failed or too little was exercised, 2 for wrong
arguments or a faulty script. docs/simulation.md tells how to read a failure.
)";

constexpr char kToolUsage[] =
    R"(  --servers          run servers as they are shipped: seeds, many shards, clients, commands
  --groups           run the members of a group: grants, shares, load and configuration
  --pods             run them under an orchestrator, without an operator; odd seeds have an arbiter

Without these three the runs are of bare nodes, and these apply:
  --nodes N          usual greatest number of nodes (12)
  --no-large         not one seed in twenty with up to 50 shards
  --safe-writes      every cluster has safe writes (otherwise four in ten), and a replica
  --sparse           clusters with a record link as large ones do: to voters and own shards only
  --use-record       clusters without safe writes keep a record, too
  --decisions        with --trace: also what each node considered, and what it went by
  --no-coverage      do not fail for branches of the protocol that were never seen in 500 seeds
                     and more with all kinds of faults
)";

struct UsersWorkers {
  const std::function<absl::Status(CampaignRun&)>& test;
  const GroupOptions& options;
  PodSetup setup;
};

struct Arguments {
  uint64_t first = 0, last = 99;
  DrawOptions draw;
  int jobs = static_cast<int>(std::max(1u, std::thread::hardware_concurrency()));
  double limit_seconds = 0;
  std::string out = ".", replay, reaches, rule;
  bool trace = false, decisions = false, minimise = true, print = false, coverage = true;
  std::string program = "clusterkit-sim";
  bool servers = false, groups = false, pods = false;  // Each of the others implies the first.
  const SimulatedService* service = nullptr;
  const UsersWorkers* workers = nullptr;  // They imply `pods`.

  bool IsOfUser() const { return service != nullptr || workers != nullptr; }
  const std::vector<FaultKind>& Kinds() const {
    if (workers != nullptr) return WorkerFaultKinds(workers->setup.arbiter);
    if (pods) return PodFaultKinds();
    if (groups) return GroupFaultKinds();
    return servers ? ServerFaultKinds() : FaultKinds();
  }
  FaultScript Draw(uint64_t seed) const {
    if (workers != nullptr) return DrawWorkerScript(seed, draw, workers->setup);
    if (pods) return DrawPodScript(seed, draw);
    if (groups) return DrawGroupScript(seed, draw);
    return servers ? DrawServerScript(seed, draw) : DrawScript(seed, draw);
  }
};

class Wrong {
 public:
  explicit Wrong(std::string why) : why_(std::move(why)) {}
  const std::string& why() const { return why_; }

 private:
  std::string why_;
};

std::optional<Wrong> ParseSeeds(const std::string& text, Arguments& arguments) {
  const std::pair<std::string, std::string> ends = absl::StrSplit(text, absl::MaxSplits('-', 1));
  if (!absl::SimpleAtoi(ends.first, &arguments.first)) return Wrong(text + " is no seed");
  arguments.last = arguments.first;
  if (!ends.second.empty() && !absl::SimpleAtoi(ends.second, &arguments.last)) {
    return Wrong(text + " is no range of seeds");
  }
  if (arguments.last < arguments.first) return Wrong(text + " is an empty range");
  return std::nullopt;
}

std::optional<Wrong> ParseKinds(const std::string& text, Arguments& arguments) {
  arguments.draw.kinds = absl::StrSplit(text, ',', absl::SkipEmpty());
  for (const std::string& name : arguments.draw.kinds) {
    const auto& kinds = arguments.Kinds();
    if (std::none_of(kinds.begin(), kinds.end(), [&](const auto& k) { return k.name == name; })) {
      return Wrong(absl::StrCat("there is no kind of fault ", name, "; see --list-faults"));
    }
  }
  return std::nullopt;
}

// Those of the checkers, of the data plane, and of the run itself.
std::vector<std::string> Rules(const Arguments& arguments) {
  if (arguments.pods) {
    std::vector<std::string> rules = PodRules();
    if (arguments.workers != nullptr) rules.emplace_back(kUsersRule);
    return rules;
  }
  const bool servers = arguments.servers;
  std::vector<std::string> rules = {"commands-work", "forms",
                                    "heals",         "heals-in-spite-of-faults",
                                    "moves-end",     "safe-writes-kept",
                                    "script",        "starts",
                                    "stays-whole",   "writes-kept"};
  if (servers) {
    rules = {"backup-restores",
             "comes-to-rest",
             "controller-stays",
             "copies-agree",
             "exact-counts",
             "heals",
             "history-checked",
             "linearizable",
             "one-chain",
             "one-cluster",
             "pause-is-short",
             "recovers",
             "script",
             "serves",
             "commands-work",
             "latency-returns",
             "only-slow-nodes-go",
             "errors-stay",
             "time-is-agreed",
             "data-ends",
             "tokens-grow",
             "two-zones",
             "one-owner",
             "grants-end-once",
             "slots-are-owned",
             "release-first",
             "config-agrees",
             "slots-stay",
             "waiters-wait",
             "pages-are-whole",
             "reads-are-committed",
             "commits-are-told"};
  }
  const Checkers checkers;
  for (const auto* checker : checkers.all()) {
    // Only the data of bare nodes tells these rules the truth.
    if (!servers || !checker->rule().starts_with("candidate-")) rules.push_back(checker->rule());
  }
  std::sort(rules.begin(), rules.end());
  return rules;
}

std::optional<Wrong> ParseRule(const std::string& name, Arguments& arguments) {
  arguments.rule = name;
  const std::vector<std::string> rules = Rules(arguments);
  if (std::ranges::contains(rules, name)) return std::nullopt;
  return Wrong(absl::StrCat("there is no rule ", name, "; see --list-rules"));
}

bool TakesValue(const std::string& flag) {
  const auto flags = {"--seeds", "--nodes", "--seconds", "--faults", "--rule",
                      "--for",   "--jobs",  "--out",     "--replay", "--reaches"};
  return std::ranges::contains(flags, flag);
}

std::optional<Wrong> ParseArguments(int argc, char** argv, Arguments& arguments) {
  for (int i = 1; i < argc; ++i) {
    const std::string word = argv[i];
    const size_t equals = word.find('=');
    const bool joined = equals != std::string::npos && TakesValue(word.substr(0, equals));
    const std::string flag = joined ? word.substr(0, equals) : word;
    const auto of_nodes = {"--nodes",  "--no-large",   "--safe-writes",
                           "--sparse", "--use-record", "--decisions"};
    if (arguments.servers && std::ranges::contains(of_nodes, flag))
      return Wrong(flag + " is for runs of bare nodes, and not of servers");
    if (flag == "--servers" || (flag == "--groups" && arguments.groups)) continue;
    if (flag == "--pods" && arguments.pods) continue;
    if (flag == "--chaos") {
      arguments.draw.kinds.clear();
    } else if (flag == "--no-large") {
      arguments.draw.large = false;
    } else if (flag == "--safe-writes") {
      arguments.draw.safe_writes = true;
    } else if (flag == "--sparse") {
      arguments.draw.sparse = true;
    } else if (flag == "--use-record") {
      arguments.draw.use_record = true;
      arguments.coverage = false;
    } else if (flag == "--trace") {
      arguments.trace = true;
    } else if (flag == "--decisions") {
      arguments.decisions = true;
    } else if (flag == "--no-minimise") {
      arguments.minimise = false;
    } else if (flag == "--no-coverage") {
      arguments.coverage = false;
    } else if (flag == "--print") {
      arguments.print = true;
    } else if (!TakesValue(flag)) {
      return Wrong(absl::StrCat("unknown argument ", flag));
    } else if (!joined && i + 1 == argc) {
      return Wrong(absl::StrCat(flag, ": its value is missing"));
    } else {
      const std::string value = joined ? word.substr(equals + 1) : argv[++i];
      const auto number = [&](auto& field, int64_t low) -> std::optional<Wrong> {
        int64_t parsed = 0;
        if (!absl::SimpleAtoi(value, &parsed) || parsed < low || parsed > 1'000'000) {
          return Wrong(absl::StrCat(flag, " ", value, ": not a number from ", low, " to 1000000"));
        }
        field = static_cast<std::decay_t<decltype(field)>>(parsed);
        return std::nullopt;
      };
      std::optional<Wrong> wrong;
      int64_t seconds = 0;
      if (flag == "--seeds") {
        wrong = ParseSeeds(value, arguments);
      } else if (flag == "--nodes") {
        wrong = number(arguments.draw.most_nodes, 1);
      } else if (flag == "--seconds") {
        wrong = number(seconds, 1);
        arguments.draw.length = absl::Seconds(seconds);
      } else if (flag == "--faults") {
        wrong = ParseKinds(value, arguments);
      } else if (flag == "--rule") {
        wrong = ParseRule(value, arguments);
      } else if (flag == "--for") {
        wrong = number(arguments.limit_seconds, 1);
      } else if (flag == "--jobs") {
        wrong = number(arguments.jobs, 1);
      } else if (flag == "--out") {
        arguments.out = value;
      } else if (flag == "--reaches") {
        arguments.reaches = value;
      } else {
        arguments.replay = value;
        if (value.empty()) wrong = Wrong("--replay: the name of the script is empty");
      }
      if (wrong) return wrong;
    }
  }
  return std::nullopt;
}

// --- One run -----------------------------------------------------------------------------------

RunResult RunOne(const Arguments& arguments, const FaultScript& script, RunOptions options) {
  options.service = arguments.service;
  const UsersWorkers* workers = arguments.workers;
  RunResult result = workers != nullptr
                         ? RunWorkers(script, options.trace, workers->options, workers->test)
                         : RunScript(script, options);
  std::erase_if(result.violations, [&](const Violation& violation) {
    // A script that makes no sense has shown nothing about any rule.
    return !arguments.rule.empty() && violation.rule != arguments.rule &&
           violation.rule != "script";
  });
  return result;
}

std::string Told(const RunResult& result) {
  std::string text;
  for (const Violation& violation : result.violations) {
    absl::StrAppend(&text, "  ", violation.rule, ": ", violation.text, "\n");
  }
  return text;
}

void Write(const std::string& path, const std::string& text) {
  std::ofstream file(path);
  file << text;
  if (!file.flush()) std::cerr << "cannot write " << path << "\n";
}

// Leaves what is needed to repeat a failure, shortened.
void Keep(const Arguments& arguments, const std::string& name, FaultScript script,
          const RunResult& result) {
  const std::string rule = result.violations.front().rule;
  const size_t drawn = script.steps.size();
  if (arguments.minimise && rule != "script") {
    const auto run = [&](const FaultScript& one) { return RunOne(arguments, one, {}); };
    script = MinimiseWith(run, script, rule, [&](size_t steps, int attempts) {
      if (attempts % 20 == 0) {
        std::cerr << "  " << name << ": minimising, " << steps << " steps left\n";
      }
      return attempts < 2000;
    });
  }
  RunOptions traced;
  traced.trace = true;
  const RunResult last = RunOne(arguments, script, traced);
  const std::string path = absl::StrCat(arguments.out, "/", name);
  Write(path + ".txt", absl::StrCat("# breaks ", rule, ", ", script.steps.size(), " of ", drawn,
                                    " steps\n", FormatScript(script)));
  Write(path + ".trace", last.trace + Told(last));
  std::cout << "  " << script.steps.size() << " of " << drawn << " steps are enough: " << path
            << ".txt, trace in " << path << ".trace\n"
            << "  repeat with " << arguments.program << " --replay " << path << ".txt --trace\n"
            << std::flush;
}

absl::StatusOr<FaultScript> ReadScript(const std::string& path) {
  constexpr size_t kMaxBytes = size_t{16} << 20;
  std::ifstream file(path, std::ios::binary);
  std::string text(kMaxBytes + 1, '\0');
  if (file) file.read(text.data(), static_cast<std::streamsize>(text.size()));
  if (!file && !file.eof()) {
    return absl::InvalidArgumentError("cannot read: " + std::generic_category().message(errno));
  }
  text.resize(static_cast<size_t>(file.gcount()));
  if (text.size() > kMaxBytes) return absl::InvalidArgumentError("a script has at most 16 MiB");
  return ParseScript(text);
}

int Replay(const Arguments& arguments) {
  const absl::StatusOr<FaultScript> script = ReadScript(arguments.replay);
  if (!script.ok()) {
    std::cerr << arguments.replay << ": " << script.status().message() << "\n";
    return 2;
  }
  if (arguments.service != nullptr && !IsOfServers(*script)) {
    std::cerr << arguments.replay << ": this script is of "
              << (IsOfPods(*script) ? "pods" : "bare nodes") << ": run it with clusterkit-sim\n";
    return 2;
  }
  if (arguments.workers != nullptr && !IsOfPods(*script)) {
    std::cerr << arguments.replay << ": this script is not of pods: run it with clusterkit-sim\n";
    return 2;
  }
  for (const std::string& notice : script->notices)
    std::cerr << arguments.replay << ": " << notice << "\n";
  RunOptions options;
  options.trace = arguments.trace || !arguments.reaches.empty();
  options.decisions = arguments.decisions;
  const RunResult result = RunOne(arguments, *script, options);
  std::cout << (arguments.trace ? result.trace : "") << Told(result);
  for (const Violation& violation : result.violations) {
    if (violation.rule != "script") continue;
    std::cerr << arguments.replay << ": " << violation.text << "\n";
    return 2;
  }
  for (const std::string& excuse : result.excuses) std::cout << "  excused: " << excuse << "\n";
  for (const std::string& step : result.left_out) std::cout << "  left out: " << step << "\n";
  if (result.repaired) std::cout << "  repaired by the operator\n";
  std::cout << (result.violations.empty() ? "no rule is broken; whole again " : "last seen ")
            << result.healed_after << " after the last fault; digest "
            << absl::StrFormat("%016x", result.digest) << "\n";
  if (!result.trace.contains(arguments.reaches)) {
    std::cout << "the run has not reached \"" << arguments.reaches
              << "\", so the script may test nothing: see --trace\n";
    return 1;
  }
  return result.violations.empty() ? 0 : 1;
}

// --- Many --------------------------------------------------------------------------------------

class Campaign {
 public:
  explicit Campaign(const Arguments& arguments)
      : arguments_(arguments), next_(arguments.first), start_(Clock::now()), told_(start_) {}

  int Run() {
    std::vector<std::thread> threads;
    threads.reserve(static_cast<size_t>(arguments_.jobs));
    for (int i = 0; i < arguments_.jobs; ++i) threads.emplace_back([this] { Work(); });
    for (std::thread& thread : threads) thread.join();
    for (const Failure& failure : kept_) {
      std::cout << "seed " << failure.seed << ":\n" << Told(failure.result);
      Keep(arguments_, absl::StrCat("seed-", failure.seed), failure.script, failure.result);
    }
    std::cout << "\n" << report_.Table();
    if (!arguments_.servers)
      std::cout << "\nbranches of the protocol\n" << report_.coverage().Table();
    for (const auto& [rule, seeds] : failures_) {
      std::cout << "\nbroken: " << rule << ", seeds " << absl::StrJoin(seeds, " ") << "\n";
    }
    const std::vector<std::string> missing = report_.coverage().Missing();
    const bool enough = report_.runs() >= kEnoughRuns && arguments_.draw.kinds.empty();
    if (arguments_.coverage && !arguments_.servers && enough && !missing.empty()) {
      std::cout << "\ntoo little was exercised; never seen: " << absl::StrJoin(missing, ", ")
                << "\n";
      return 1;
    }
    return failures_.empty() ? 0 : 1;
  }

 private:
  using Clock = std::chrono::steady_clock;

  double Seconds() const { return std::chrono::duration<double>(Clock::now() - start_).count(); }

  void Work() {
    RunOptions options;
    options.trace = arguments_.trace;
    options.decisions = arguments_.decisions;
    for (;;) {
      const uint64_t seed = next_.fetch_add(1);
      if (seed > arguments_.last) return;
      if (arguments_.limit_seconds > 0 && Seconds() > arguments_.limit_seconds) return;
      const FaultScript script = arguments_.Draw(seed);
      const RunResult result = RunOne(arguments_, script, options);
      std::lock_guard lock(mutex_);
      Add(seed, script, result);
    }
  }

  void Add(uint64_t seed, const FaultScript& script, const RunResult& result) {
    report_.Add(script, result);
    if (arguments_.trace) std::cout << "seed " << seed << ":\n" << result.trace;
    if (!result.violations.empty()) {
      failures_[result.violations.front().rule].push_back(seed);
      std::cout << "seed " << seed << ":\n" << Told(result) << std::flush;
      // To be shortened when the other seeds are through.
      if (kept_.size() < kMostKept) kept_.push_back({seed, script, result});
    }
    if (Clock::now() - told_ < std::chrono::seconds(5)) return;
    told_ = Clock::now();
    std::cerr << absl::StrFormat("%d of %d seeds, %.1f/s, %d failed\n", report_.runs(),
                                 arguments_.last - arguments_.first + 1,
                                 static_cast<double>(report_.runs()) / Seconds(), report_.failed());
  }

  // A campaign of so many must have seen everything.
  static constexpr uint64_t kEnoughRuns = 500;
  static constexpr size_t kMostKept = 10;
  struct Failure {
    uint64_t seed = 0;
    FaultScript script;
    RunResult result;
  };
  const Arguments& arguments_;
  std::atomic<uint64_t> next_;
  const Clock::time_point start_;
  Clock::time_point told_;
  std::mutex mutex_;
  CampaignReport report_;
  std::map<std::string, std::vector<uint64_t>> failures_;
  std::vector<Failure> kept_;
};

int Main(int argc, char** argv, Arguments arguments) {
  for (int i = 1; i < argc; ++i) {
    const std::string flag = argv[i];
    arguments.groups = arguments.groups || (flag == "--groups" && !arguments.IsOfUser());
    arguments.pods = arguments.pods || (flag == "--pods" && !arguments.IsOfUser());
    arguments.servers =
        arguments.servers || arguments.groups || arguments.pods || flag == "--servers";
  }
  for (int i = 1; i < argc; ++i) {
    const std::string flag = argv[i];
    if (flag == "--help" || flag == "-h") {
      const bool own = arguments.IsOfUser();
      std::cout << absl::StrReplaceAll(kUsage, {{"PROGRAM", arguments.program},
                                                {"JOBS", own ? "1" : "all cores"},
                                                {"MORE", own ? "" : kToolUsage}});
      return 0;
    }
    if (flag == "--list-rules") {
      std::cout << absl::StrJoin(Rules(arguments), "\n") << "\n";
      return 0;
    }
    if (flag == "--list-faults") {
      for (const auto& kind : arguments.Kinds()) {
        std::cout << absl::StrFormat("%-18s %s\n", kind.name, kind.what);
      }
      return 0;
    }
  }
  if (const std::optional<Wrong> wrong = ParseArguments(argc, argv, arguments)) {
    std::cerr << arguments.program << ": " << wrong->why() << "\n"
              << arguments.program << " --help tells more\n";
    return 2;
  }
  if (!arguments.replay.empty()) return Replay(arguments);
  if (arguments.print) {
    for (uint64_t seed = arguments.first; seed <= arguments.last; ++seed) {
      std::cout << FormatScript(arguments.Draw(seed)) << "\n";
    }
    return 0;
  }
  // Failures are written at the end: whether they can be is seen to before.
  std::error_code error;
  std::filesystem::create_directories(arguments.out, error);
  if (!error && access(arguments.out.c_str(), W_OK | X_OK) != 0) {
    error.assign(errno, std::generic_category());
  }
  if (error) {
    std::cerr << arguments.program << ": --out: cannot write to " << arguments.out << ": "
              << error.message() << "\n";
    return 2;
  }
  return Campaign(arguments).Run();
}

Arguments ArgumentsOfUser(int argc, char** argv) {
  Arguments arguments;
  if (argc > 0) arguments.program = std::filesystem::path(argv[0]).filename();
  arguments.jobs = 1;
  arguments.servers = true;
  return arguments;
}

}  // namespace

int ToolMain(int argc, char** argv) { return Main(argc, argv, {}); }

int CampaignMain(int argc, char** argv, const SimulatedService& service) {
  Arguments arguments = ArgumentsOfUser(argc, argv);
  arguments.service = &service;
  return Main(argc, argv, std::move(arguments));
}

int GroupCampaignMain(int argc, char** argv, const std::function<absl::Status(CampaignRun&)>& test,
                      const GroupOptions& options) {
  Arguments arguments = ArgumentsOfUser(argc, argv);
  const absl::StatusOr<PodSetup> setup =
      test ? SetupOfWorkers(options) : absl::InvalidArgumentError("the test is null");
  if (!setup.ok()) {
    std::cerr << arguments.program << ": " << setup.status().message() << "\n";
    return 2;
  }
  const UsersWorkers workers{test, options, *setup};
  arguments.pods = true;
  arguments.workers = &workers;
  return Main(argc, argv, std::move(arguments));
}

}  // namespace clusterkit::sim
