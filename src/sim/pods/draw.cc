// Draws the Deployments and the faults of a run of pods from its seed.

#include <algorithm>
#include <array>
#include <initializer_list>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "sim/pods/setup.h"

namespace clusterkit::sim {
namespace {

class PodDrawing {
 public:
  // A kind either adds steps, or colours the whole run by a key of the first line, or does both.
  struct Kind {
    const char* name;
    const char* what;
    void (PodDrawing::*draw)();
    enum Need : uint8_t { kNothing, kArbiter, kNoUser, kArbiterAndNoUser } need = kNothing;

    bool needs_arbiter() const { return need == kArbiter || need == kArbiterAndNoUser; }
    bool Suits(bool arbiter, bool user) const {
      return (arbiter || !needs_arbiter()) && (!user || need == kNothing || need == kArbiter);
    }
  };
  static const std::vector<Kind>& Kinds();

  // `user` is the setup of a user's workers, or null. All arguments outlive this.
  PodDrawing(uint64_t seed, const DrawOptions& options, const PodSetup* user);
  FaultScript Script();

 private:
  template <typename T>
  T OneOf(std::initializer_list<T> all) {
    return all.begin()[rng_.Below(all.size())];
  }
  int Between(int least, int most) {
    return least + static_cast<int>(rng_.Below(most - least + 1));
  }
  // Begins a step. Its parts are chained, because arguments would be drawn in any order.
  PodDrawing& Step(const std::string& words) {
    steps_.push_back({absl::Milliseconds(at_ms_), words + (other_ ? " other" : "")});
    return *this;
  }
  PodDrawing& Word(const std::string& word, uint32_t per_mille = 1000) {
    if (rng_.Chance(per_mille)) absl::StrAppend(&steps_.back().line, " ", word);
    return *this;
  }
  PodDrawing& Count(const char* key, int least, int most) {
    return Word(absl::StrCat(key, "=", Between(least, most)));
  }
  PodDrawing& Time(const char* key, std::initializer_list<int> most_ms) {
    const int most = OneOf(most_ms);
    return Word(absl::StrCat(key, "=", Between(most / 2, most), "ms"));
  }
  PodDrawing& Victims();
  PodDrawing& Grace() { return Word(OneOf({"grace=1s", "grace=5s"}), 150); }
  void Wait(int least_ms, int most_ms) { at_ms_ += Between(least_ms, most_ms); }
  void Set(const char* key, const std::string& value) { keys_.try_emplace(key, value); }
  int& replicas() { return replicas_[other_ ? 1 : 0]; }
  void ScaleTo(int count);

  void RollOut();
  void DeleteAll();
  void Evict() { Step("delete").Victims().Grace().Time("replaced", {0, 0, 3000}); }
  void LoseMachine();
  void LoseInTurn();
  void LeaveOneSurvivor();
  void Restart() { Step("crash").Victims().Word("power", 300).Time("for", {200, 2000, 12000}); }
  void Scale() { ScaleTo(std::max(1, replicas() + OneOf({-4, -2, -1, -1, 1, 1, 2, 4}))); }
  void ScaleToZero();
  void AddNeighbour();
  void LagName();
  void DelayRoutes();
  void Partition() { Step("cut").Victims().Time("for", {1000, 4000, 10000, 20000}); }
  void Pause();
  void EndProxy();
  void Restore();
  void MisleadClock();
  void SlowHandlers();
  void ChangeConfig();
  void TroubleArbiter();
  void CutFromArbiter();
  void UseApiServer();
  void SetForeignValue() { Step("foreign-value").Time("for", {2000, 8000, 20000}); }
  void HoldGuards();
  void UsePartitions();
  void ChangePartitions();
  void Yield();
  void ReportLoad();
  void MoveSlots();
  int NumberOfPartitions() { return OneOf({1, 2, 3, 6, 6, 7, 16, 64, 100, Between(1, 300)}); }

  const uint64_t seed_;
  const DrawOptions& options_;
  const PodSetup* const user_;
  Rng rng_;
  // The group is sparse, and its run costs as much as twenty.
  const bool large_ = user_ != nullptr ? user_->replicas > 9 : rng_.Chance(12);
  bool arbiter_ = user_ != nullptr ? user_->arbiter : seed_ % 2 == 1;
  std::vector<const Kind*> kinds_;
  std::map<std::string, std::string> keys_;
  std::vector<FaultScript::Step> steps_;
  int at_ms_ = 0;
  std::array<int, kApplications> replicas_ = {};
  bool other_ = false;  // The next steps are for the second application.
};

const std::vector<PodDrawing::Kind>& PodDrawing::Kinds() {
  using D = PodDrawing;
  static const auto* const kinds = new std::vector<Kind>{
      {"rollout", "all pods are replaced, with any surge and unavailability", &D::RollOut},
      {"delete-all", "all pods get SIGTERM, and their successors start", &D::DeleteAll},
      {"evict", "some pods get SIGTERM, and are replaced", &D::Evict},
      {"lost-machine", "pods vanish, and stay in the name for a while", &D::LoseMachine},
      {"losses-in-turn", "one pod after the other vanishes, and is replaced", &D::LoseInTurn},
      {"survivor", "all pods but one vanish, and may never be replaced", &D::LeaveOneSurvivor},
      {"restart", "containers are killed, and return with their disks", &D::Restart},
      {"scale", "the number of replicas changes", &D::Scale},
      {"scale-to-zero", "the Deployment has no replicas for a while", &D::ScaleToZero},
      {"neighbour", "another application gets the addresses of former pods", &D::AddNeighbour,
       Kind::kNoUser},
      {"name-lag", "the name lags, differently for each pod", &D::LagName},
      {"late-routes", "new pods reach only each other at first", &D::DelayRoutes},
      {"partition", "some pods reach only each other", &D::Partition},
      {"pause", "SIGSTOP", &D::Pause},
      {"proxy", "a living member's proxy ends, or a firewall rejects its links", &D::EndProxy},
      {"restore", "disks are restored from snapshots", &D::Restore, Kind::kNoUser},
      {"clock", "one pod has a wrong wall clock", &D::MisleadClock, Kind::kNoUser},
      {"slow-handlers", "handlers and releases take seconds", &D::SlowHandlers, Kind::kNoUser},
      {"config", "members change the configuration", &D::ChangeConfig, Kind::kNoUser},
      {"guards", "requests hold guards while slots move, and some never end", &D::HoldGuards,
       Kind::kNoUser},
      {"partitions", "the slots form partitions, perhaps fewer than members", &D::UsePartitions,
       Kind::kNoUser},
      {"other-partitions", "some or all pods get another number of partitions",
       &D::ChangePartitions, Kind::kNoUser},
      {"yield", "members give up their slots, and may take a share again", &D::Yield,
       Kind::kNoUser},
      {"load", "members report loads with hot slots", &D::ReportLoad, Kind::kNoUser},
      {"arbiter", "the arbiter is slow, hangs, fails, loses answers or applies a swap late",
       &D::TroubleArbiter, Kind::kArbiter},
      {"arbiter-cut", "some pods are cut off, and only they reach the arbiter", &D::CutFromArbiter,
       Kind::kArbiter},
      {"foreign-value", "the arbiter holds another program's value", &D::SetForeignValue,
       Kind::kArbiterAndNoUser},
      // This kind stays the last, and is never drawn by chance.
      {"api-server", "the arbiter knows which pods have ended, and is away for minutes",
       &D::UseApiServer, Kind::kArbiterAndNoUser},
  };
  return *kinds;
}

PodDrawing::PodDrawing(uint64_t seed, const DrawOptions& options, const PodSetup* user)
    : seed_(seed), options_(options), user_(user), rng_(seed ^ 0x706f6473) {
  for (const Kind& kind : Kinds()) {
    if (!std::ranges::contains(options.kinds, kind.name)) continue;
    kinds_.push_back(&kind);
    arbiter_ = arbiter_ || kind.needs_arbiter();
  }
  // The API server alone comes with the usual mix of faults.
  const bool api_server_alone = kinds_.size() == 1 && kinds_[0] == &Kinds().back();
  if (!kinds_.empty() && !api_server_alone) return;
  if (kinds_.empty() && user_ == nullptr && seed % 4 == 3) kinds_.push_back(&Kinds().back());
  const auto named = [](std::string_view name) {
    return &*std::ranges::find(Kinds(), name,
                               [](const Kind& kind) -> std::string_view { return kind.name; });
  };
  if (arbiter_ && rng_.Chance(500)) kinds_.push_back(named("arbiter"));
  if (!arbiter_ && rng_.Chance(150)) kinds_.push_back(named("late-routes"));
  if (user_ != nullptr) {
    kinds_.push_back(named("pause"));
  } else {
    for (const char* often : {"config", "guards", "partitions"}) {
      if (rng_.Chance(250)) kinds_.push_back(named(often));
    }
  }
  for (const size_t count = kinds_.size() + (large_ ? 1 : OneOf({1, 1, 2, 2, 3}));
       kinds_.size() < count;) {
    const Kind& kind = Kinds()[rng_.Below(Kinds().size() - 1)];
    if (kind.Suits(arbiter_, user_ != nullptr) && !std::ranges::contains(kinds_, &kind))
      kinds_.push_back(&kind);
  }
}

PodDrawing& PodDrawing::Victims() {
  if (rng_.Chance(100)) return Word("all");
  Word(OneOf({"any", "any", "controller", "controller", "voter", "oldest", "newest"}));
  return rng_.Chance(600) ? *this : Count("count", 1, std::max(1, replicas() - 1));
}

void PodDrawing::ScaleTo(int count) {
  replicas() = std::min(count, large_ ? 24 : 9);
  Step(absl::StrCat("scale replicas=", replicas())).Grace();
}

// A large Deployment goes in large steps, as with the usual 25 percent.
void PodDrawing::RollOut() {
  const int all = std::max(1, replicas()), least = (all + 3) / 4;
  const int surge = OneOf({0, least, least, Between(least, all), all});
  const int unavailable = OneOf({0, 0, least, Between(least, all), all});
  Step(absl::StrCat("rollout surge=", surge,
                    " unavailable=", surge == 0 ? std::max(least, unavailable) : unavailable))
      .Time("wait", {0, 2000, 8000})
      .Grace();
}

void PodDrawing::DeleteAll() {
  if (user_ == nullptr && rng_.Chance(600)) Set("release", OneOf({"1s", "4s", "8s"}));
  Step("delete all").Grace().Time("replaced", {0, 1000, 2000, 6000});
}

void PodDrawing::LoseMachine() {
  Step("lose").Victims().Time("listed", {0, 5000, 20000}).Time("replaced", {0, 3000, 10000});
}

void PodDrawing::LoseInTurn() {
  const char* victim = OneOf({"lose oldest", "lose voter", "lose controller"});
  for (int left = Between(2, 4); left > 0; --left) {
    Wait(13000, 16000);
    Step(victim).Time("listed", {0, 5000}).Time("replaced", {0, 2000});
  }
}

void PodDrawing::LeaveOneSurvivor() {
  const bool for_good = rng_.Chance(500);
  Step(for_good ? "lose all-but-one for-good" : "lose all-but-one").Time("listed", {0, 20000});
  if (for_good) replicas() = 1;
}

void PodDrawing::ScaleToZero() {
  const int before = std::max(1, replicas());
  ScaleTo(0);
  Wait(500, 12000);
  ScaleTo(rng_.Chance(700) ? before : Between(1, 5));
}

// The first application frees addresses, and the second then needs some.
void PodDrawing::AddNeighbour() {
  Set("reuse", "on");
  Set("alike", rng_.Chance(500) ? "on" : "off");
  Set("named", rng_.Chance(250) ? "on" : "off");
  if (rng_.Chance(500)) Set("name-lag", OneOf({"2s", "5s", "15s"}));
  other_ = false;
  Step(rng_.Chance(600) ? "lose any" : "delete any").Count("count", 1, (replicas() + 1) / 2);
  Word("replaced=8s", 800);
  Wait(200, 6000);
  other_ = true;
  if (replicas() > 0) return RollOut();
  ScaleTo(Between(1, 4));
}

// A name lags behind changes only.
void PodDrawing::LagName() {
  Set("name-lag", OneOf({"1s", "5s", "5s", "10s", "30s"}));
  (this->*OneOf({&PodDrawing::RollOut, &PodDrawing::DeleteAll, &PodDrawing::Scale}))();
}

void PodDrawing::DelayRoutes() {
  Step("late-routes").Time("for", {4000, 12000, 18000});
  Wait(1, 500);
  if (rng_.Chance(200)) return RollOut();
  ScaleTo(2 * replicas() + OneOf({-1, 0, 1, 1, 2}));
  // Only an operator's mistake makes a second group of them, which then has to merge.
  if (arbiter_ || rng_.Chance(500)) return;
  Wait(3000, 7000);
  Step("bootstrap newest");
}

void PodDrawing::Pause() {
  if (user_ == nullptr || rng_.Chance(500))
    Step("pause").Victims().Time("for", {1000, 4000, 16000});
  for (int left = user_ != nullptr ? 3 : 0; left > 0; --left) {
    Step("freeze-request").Time("for", {4000, 8000, 8000});
    Wait(4000, 14000);
  }
}

void PodDrawing::EndProxy() {
  if (rng_.Chance(500)) {
    Step("reject").Victims().Word("in", 300).Word("closes", 500).Time("for", {500, 4000, 10000});
    return;
  }
  Set("proxied", OneOf({"50", "100"}));
  Step("end-proxy").Victims().Word("in", 300).Time("for", {500, 4000, 10000});
}

// A single voter that has forgotten its promises, and cannot tell, is beyond what consensus allows.
void PodDrawing::Restore() {
  Step("snapshot");
  Wait(100, 2000);
  (this->*OneOf({&PodDrawing::Evict, &PodDrawing::Restart, &PodDrawing::Scale, &PodDrawing::RollOut,
                 &PodDrawing::ChangeConfig}))();
  Wait(2000, 12000);
  const bool all = rng_.Chance(700);
  Step(all ? "restore all" : "restore one").Word("same-identity", all || arbiter_ ? 500 : 0);
}

// A clock counts at a founding and at an election.
void PodDrawing::MisleadClock() {
  Set("wall", OneOf({"1h", "-1h", "8760h"}));
  Step("crash controller").Time("for", {4000});
  Wait(3000, 8000);
  (this->*OneOf({&PodDrawing::RollOut, &PodDrawing::ScaleToZero, &PodDrawing::Restore}))();
}

void PodDrawing::SlowHandlers() {
  Set("gained", OneOf({"1s", "3s", "6s"}));
  Set("release", OneOf({"1s", "4s", "12s"}));
  (this->*OneOf({&PodDrawing::RollOut, &PodDrawing::Evict, &PodDrawing::Scale}))();
}

void PodDrawing::ChangeConfig() {
  for (int left = Between(1, 4); left > 0; --left) {
    Step("config").Word(OneOf({"any", "any", "newest", "controller"})).Word("if", 300);
    Wait(0, OneOf({20, 3000}));
  }
  if (arbiter_ && rng_.Chance(200)) Step("lose all");
}

void PodDrawing::TroubleArbiter() {
  Step("arbiter").Word(OneOf(
      {"slow", "hangs", "fails", "loses-answers", "applies-late", "unreachable", "unreachable"}));
  (rng_.Chance(500) ? Word("all") : Victims()).Time("for", {3000, 12000, 25000});
}

// A minority then takes the group over, while the majority is still at work.
void PodDrawing::CutFromArbiter() {
  const int all = std::max(2, replicas()), cut = Between(1, all / 2);
  Step(absl::StrCat("cut newest count=", cut)).Time("for", {16000, 30000});
  Wait(0, OneOf({0, 3000}));
  Step(absl::StrCat("arbiter ", OneOf({"unreachable", "hangs"}), " oldest count=", all - cut))
      .Time("for", {16000, 30000});
}

// A long outage makes a run several times as costly.
void PodDrawing::UseApiServer() {
  Set("api-server", "on");
  if (rng_.Chance(600)) return;
  Step("arbiter unreachable all").Time("for", {large_ || rng_.Chance(900) ? 40000 : 240000});
}

void PodDrawing::MoveSlots() {
  (this->*OneOf({&PodDrawing::RollOut, &PodDrawing::Evict, &PodDrawing::Scale, &PodDrawing::Scale,
                 &PodDrawing::Yield}))();
}

// A second move may begin while the first one waits.
void PodDrawing::HoldGuards() {
  Set("guards", OneOf({"0s", "300ms", "3s", "9s"}));
  for (int left = Between(1, 2); left > 0; --left) {
    Step("hold all");
    rng_.Chance(200) ? Word("for=1h") : Time("for", {2000, 6000, 9500, 9500});
    Wait(1, 500);
    MoveSlots();
    Wait(1000, 6000);
  }
}

// The greatest number makes a run several times as costly.
void PodDrawing::UsePartitions() {
  Set("partitions", absl::StrCat(rng_.Chance(20) ? Between(3000, 4096) : NumberOfPartitions()));
  rng_.Chance(300) ? ReportLoad() : MoveSlots();
}

// Only a rollout gives the number to all pods.
void PodDrawing::ChangePartitions() {
  if (rng_.Chance(800)) Set("partitions", absl::StrCat(NumberOfPartitions()));
  Step(absl::StrCat("flags partitions=", rng_.Chance(200) ? 0 : NumberOfPartitions()));
  Wait(1, 100);
  (this->*OneOf({&PodDrawing::RollOut, &PodDrawing::RollOut, &PodDrawing::Evict,
                 &PodDrawing::Restart, &PodDrawing::Scale}))();
}

void PodDrawing::Yield() {
  for (int left = OneOf({1, 1, 2, 5}); left > 0; --left) {
    Step("yield").Victims();
    Wait(1, OneOf({5, 500, 8000}));
    if (rng_.Chance(750)) Step(OneOf({"take all", "take all", "take any"}));
    Wait(1, OneOf({5, 2000}));
  }
}

void PodDrawing::ReportLoad() {
  if (rng_.Chance(500)) Set("partitions", absl::StrCat(NumberOfPartitions()));
  Step(absl::StrCat("load hot=", OneOf({0, 1, 3, 10, 50})));
  Wait(0, 8000);
  if (rng_.Chance(500)) MoveSlots();
}

FaultScript PodDrawing::Script() {
  replicas_[0] =
      large_ ? Between(17, 21) : OneOf({1, 1, 2, 2, 2, 3, 3, 3, 3, 3, 3, 4, 4, 5, 5, 6, 7});
  if (user_ != nullptr) {
    replicas_[0] = user_->replicas;
    Set("partitions", absl::StrCat(user_->partitions));
  }
  const int replicas = replicas_[0];
  // A group that waits for an arbiter's term has its first owner later.
  const int founded_ms = arbiter_ ? 14000 : 5000;
  at_ms_ = rng_.Chance(150) ? Between(0, founded_ms) : founded_ms + Between(0, 9000);
  std::vector<const Kind*> turns = kinds_;
  const int64_t seconds = absl::ToInt64Seconds(options_.length);
  for (int64_t more = (large_ ? 0 : Between(0, 1)) + seconds / 4 - 3; more > 0; --more)
    turns.push_back(kinds_[rng_.Below(kinds_.size())]);
  for (size_t i = 1; i < turns.size(); ++i) std::swap(turns[i], turns[rng_.Below(i + 1)]);
  for (const Kind* kind : turns) {
    other_ = replicas_[1] > 0 && rng_.Chance(300);
    (this->*kind->draw)();
    Wait(0, OneOf({300, 3000, 8000, 16000}));
  }
  if (rng_.Chance(300))
    Set("expect", absl::StrCat(OneOf({replicas / 2 + 1, std::min(replicas, 3)})));
  if (!arbiter_) Set("bootstrap", seed_ / 2 % 4 == 3 ? "automatic" : "manual");
  if (rng_.Chance(300)) Set("reuse", "on");
  if (rng_.Chance(300)) Set("name-lag", "1s");
  if (rng_.Chance(100)) Set("proxied", "100");
  if (rng_.Chance(300)) Set("drift", absl::StrCat(rng_.Below(10000)));
  if (user_ == nullptr) Set("release", OneOf({"0s", "200ms"}));
  Set("start", OneOf({"0s", "500ms", "2s", "5s"}));
  Set("latency", OneOf({"100us", "100us", "500us", "2ms"}));
  Set("jitter", OneOf({"0s", "100us", "1ms", "3ms"}));
  if (user_ == nullptr && rng_.Chance(500)) Set("metadata", "on");
  if (user_ == nullptr && rng_.Chance(500)) Set("zones", OneOf({"2", "3", "3"}));
  // Pods with state take their own guards, and release at once.
  if (user_ == nullptr && seed_ % 3 == 2 && !keys_.contains("guards") &&
      !keys_.contains("gained")) {
    Set("state", "on");
    for (FaultScript::Step& step : steps_) {
      if (step.line.starts_with("pause ") && rng_.Chance(400)) step.line.replace(0, 5, "hang");
    }
  }
  const auto name_of = [](std::string* out, const Kind* kind) { *out += kind->name; };
  return {absl::StrCat("pods seed=", seed_, " replicas=", replicas,
                       " arbiter=", arbiter_ ? "on " : "off ",
                       absl::StrJoin(keys_, " ", absl::PairFormatter("=")),
                       " faults=", absl::StrJoin(kinds_, ",", name_of)),
          steps_};
}

const std::vector<FaultKind>* ListPodKinds(bool arbiter, bool user) {
  auto* all = new std::vector<FaultKind>;
  for (const PodDrawing::Kind& kind : PodDrawing::Kinds()) {
    if (kind.Suits(arbiter, user)) all->push_back({kind.name, kind.what});
  }
  return all;
}

}  // namespace

const std::vector<FaultKind>& PodFaultKinds() {
  static const auto* const kinds = ListPodKinds(/*arbiter=*/true, /*user=*/false);
  return *kinds;
}

FaultScript DrawPodScript(uint64_t seed, const DrawOptions& options) {
  return PodDrawing(seed, options, nullptr).Script();
}

const std::vector<FaultKind>& WorkerFaultKinds(bool arbiter) {
  static const auto* const with = ListPodKinds(/*arbiter=*/true, /*user=*/true);
  static const auto* const without = ListPodKinds(/*arbiter=*/false, /*user=*/true);
  return arbiter ? *with : *without;
}

FaultScript DrawWorkerScript(uint64_t seed, const DrawOptions& options, const PodSetup& setup) {
  return PodDrawing(seed, options, &setup).Script();
}

}  // namespace clusterkit::sim
