#include "sim/pods/world.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "clusterkit/describe.h"
#include "clusterkit/wire/protobuf_codec.h"
#include "process/core/settings.h"
#include "sim/addresses.h"
#include "sim/pods/process.h"

namespace clusterkit::sim {
namespace {

constexpr absl::Duration kWallAtOrigin = absl::Seconds(1'700'000'000);

}  // namespace

std::optional<metadata::Saved> Pod::Saved() const {
  const absl::StatusOr<PersistentState> state = machine->disk().Load();
  return state.ok() ? metadata::DecodeSaved(state->record) : std::nullopt;
}

std::shared_ptr<const metadata::Hosting> Pod::Metadata() const {
  if (!Runs()) return nullptr;
  const std::shared_ptr<const ClusterView> view = machine->node()->view();
  return view->record() != nullptr ? view->record()->hosting : nullptr;
}

PodWorld::PodWorld(const PodSetup& setup, RunResult& result, bool trace)
    : setup_(setup), result_(result), tracing_(trace) {
  network = std::make_unique<Network>(&scheduler, rng_.Next());
  network->ChangeFaults([&](FaultTable& faults) { faults.SetDefault(setup.links); });
  codec = std::make_unique<ProtobufCodec>();
  tap = &tap_;
  thorough = setup.seed % 16 < 2;
}

absl::Time PodWorld::TrueWallClock() const {
  return absl::UnixEpoch() + kWallAtOrigin + now().since_origin;
}

absl::Time PodWorld::WallClock(const Pod& pod) const {
  return TrueWallClock() + (pod.wrong_clock ? setup_.wall_error : absl::ZeroDuration());
}

void PodWorld::After(absl::Duration delay, std::function<void()> then) {
  timers_.emplace(++timers_made_, std::move(then));
  scheduler.At(scheduler.now_ns() + absl::ToInt64Nanoseconds(delay), this, timers_made_);
}

void PodWorld::OnScheduled(uint64_t what, uint64_t /*which*/) { timers_.extract(what).mapped()(); }

void PodWorld::Advance(absl::Duration time) {
  for (Pod* pod : living_[0]) {
    if (pod->frozen || pod->side_until == Instant::InfiniteFuture()) Trouble(*pod, time);
  }
  const int64_t until_ns = scheduler.now_ns() + absl::ToInt64Nanoseconds(time);
  while (scheduler.RunNext(until_ns)) graveyard_.clear();
  scheduler.RunUntil(until_ns);
}

// --- Pods --------------------------------------------------------------------------------------

Pod& PodWorld::Create(int app) {
  const Pod* former = TakeFormerHolder(app);
  Pod& pod = pods_.emplace_back();
  pod.number = pods_.size() - 1;
  pod.app = app;
  pod.name = absl::StrCat(app == 0 ? "a" : "b", pod.number);
  pod.address = former != nullptr ? former->address : HostAddress(pod.number);
  pod.created_at = changed_at_[app] = now();
  const HostId host = network->AddHost(pod.address);
  pod.machine = std::make_unique<Machine>(static_cast<Machine::World*>(this), pod.name, host,
                                          NodeOptionsOf(OptionsOfPod(setup_, pod)), rng_.Next());
  DrawHabits(pod);
  if (now() < late_until_) {
    pod.side = late_side_;
    pod.side_until = pod.troubled_until = late_until_;
  }
  living_[app].push_back(&pod);
  Trace(pod.name, absl::StrCat("is created at ", pod.address, pod.proxied ? ", with a proxy" : "",
                               pod.wrong_clock ? ", with a wrong clock" : "", "; its name lags by ",
                               absl::FormatDuration(pod.name_lag)));
  // The new holder's kernel knows nothing of the connections to its address.
  if (former != nullptr) ResetLinks(*former, pod.side);
  Rewire();
  Publish(app);
  return pod;
}

void PodWorld::DrawHabits(Pod& pod) {
  const auto up_to = [this](absl::Duration most) {
    const uint64_t lot = rng_.Below(3);
    return lot == 0 ? most : rng_.Between({}, lot == 1 ? most : most / 20);
  };
  pod.name_lag = up_to(setup_.name_lag);
  pod.gained_takes = up_to(setup_.gained);
  pod.release_takes = up_to(setup_.release);
  pod.proxied = rng_.Chance(10 * setup_.proxied);
  if (pod.proxied) network->SetProxied(pod.machine->host());
  pod.wrong_clock = setup_.wall_error != absl::ZeroDuration() && rng_.Chance(500) &&
                    std::ranges::none_of(living_[pod.app], &Pod::wrong_clock);
  pod.machine->SetWallOffset(WallClock(pod) - absl::UnixEpoch() - now().since_origin);
  const auto drift = static_cast<int64_t>(rng_.Below(2 * setup_.drift_ppm + 1)) - setup_.drift_ppm;
  pod.machine->SetClock(absl::ZeroDuration(), drift);
}

const Pod* PodWorld::TakeFormerHolder(int app) {
  if (!setup_.reuse || freed_.empty() || rng_.Chance(200)) return nullptr;
  const auto place = freed_.end() - 1 - (rng_.Chance(500) ? 0 : rng_.Below(freed_.size()));
  const Pod* former = *place;
  if (former->app != app && !MayPassOn(*former)) return nullptr;
  freed_.erase(place);
  return former;
}

// Without cluster names no node can tell the applications apart by a stale name whose addresses
// mostly belong to the other application, or by two stale names that lead to each other. So the
// addresses that stale answers may still list pass only as far as the documents promise.
bool PodWorld::MayPassOn(const Pod& former) const {
  if (setup_.named) return true;
  const std::vector<Listing>& name = names_[former.app];
  const Instant stale_since = now() - setup_.name_lag - 2 * node_timeout_;
  const auto is_foreign = [&](const std::string& address) {
    return address == former.address ||
           std::ranges::contains(living_[1 - former.app], address, &Pod::address);
  };
  for (size_t i = 0; i + 1 < name.size(); ++i) {
    const std::vector<std::string>& addresses = name[i].addresses;
    if (name[i + 1].at < stale_since || !std::ranges::contains(addresses, former.address)) continue;
    if (addresses.size() == 1) return false;
    if (setup_.alike && (former.app != 0 ||
                         2 * std::ranges::count_if(addresses, is_foreign) > std::ssize(addresses)))
      return false;
  }
  return true;
}

void PodWorld::Start(Pod& pod) {
  if (!pod.exists || pod.terminating || pod.Runs()) return;
  pod.started_at = changed_at_[pod.app] = now();
  if (const absl::Status status = pod.machine->Start(); !status.ok())
    return Break("members-run", absl::StrCat(pod.name, " does not start: ", status.message()));
  Trace(pod.name, "starts as " + pod.machine->node()->view()->self().id.ToHex());
  pod.process->Start();
}

std::unique_ptr<Observer> PodWorld::MakeHost(const Name& name) {
  Pod& pod = *std::ranges::find(pods_, name, &Pod::name);
  std::unique_ptr<PodProcess> process = make_process(pod);
  pod.process = process.get();
  return process;
}

void PodWorld::Remove(Pod& pod) {
  Trace(pod.name, "is gone");
  pod.machine->Crash(/*lose_unsynced=*/true, /*host_gone=*/true);
  network->ChangeFaults([&](FaultTable& faults) { faults.SetGone(pod.machine->host(), true); });
  pod.exists = false;
  changed_at_[pod.app] = now();
  std::erase(living_[pod.app], &pod);
}

void PodWorld::EndProcesses() {
  for (Pod& pod : pods_) pod.machine->Crash(/*lose_unsynced=*/true, /*host_gone=*/true);
  graveyard_.clear();
}

void PodWorld::Unlist(Pod& pod) {
  pod.listed = false;
  freed_.push_back(&pod);
  Publish(pod.app);
}

// --- The network -------------------------------------------------------------------------------

void PodWorld::Trouble(Pod& pod, absl::Duration time) {
  pod.troubled_until = std::max(pod.troubled_until, now() + time);
}

void PodWorld::Hang(Pod& pod, absl::Duration time) {
  Trace(pod.name, "has an executor that hangs");
  if (pod.hung_until <= now()) pod.hung_since = now();
  pod.hung_until = std::max(pod.hung_until, now() + time);
  Trouble(pod, time);
}

void PodWorld::Cut(const std::vector<Pod*>& pods, absl::Duration time) {
  ++sides_;
  for (Pod* pod : pods) {
    pod->side = sides_;
    pod->side_until = now() + time;
    Trouble(*pod, time);
  }
  Rewire();
  After(time, [this] { Rewire(); });
}

void PodWorld::CutUntilHealed(const std::vector<Pod*>& pods) {
  ++sides_;
  for (Pod* pod : pods) {
    Trace(pod->name, "is cut off");
    pod->side = sides_;
    pod->side_until = Instant::InfiniteFuture();
  }
  Rewire();
}

void PodWorld::Heal() {
  Trace("", "# the cuts of the test are healed");
  for (Pod& pod : pods_) {
    if (pod.side_until == Instant::InfiniteFuture()) pod.side_until = now();
  }
  Rewire();
}

void PodWorld::DelayRoutes(absl::Duration time) {
  late_side_ = ++sides_;
  late_until_ = now() + time;
  After(time, [this] { Rewire(); });
}

void PodWorld::Reject(Pod& pod, absl::Duration time, bool outwards, bool pod_closes) {
  pod.no_way_in_until = now() + time;
  if (outwards) pod.no_way_out_until = now() + time;
  Trouble(pod, time);
  Rewire();
  if (!pod_closes) {
    ResetLinks(pod, pod.side);
  } else if (pod.IsAwake()) {
    Node& node = *pod.machine->node();
    const std::shared_ptr<const ClusterView> view = node.view();
    for (const auto& peer : view->nodes()) node.KillLinks(peer->id, LinksWith::kAll).IgnoreError();
  }
  After(time, [this] { Rewire(); });
}

void PodWorld::ResetLinks(const Pod& pod, uint32_t side) {
  for (const std::vector<Pod*>& peers : living_) {
    for (const Pod* peer : peers) {
      if (peer->side == side) network->ResetLinks(pod.machine->host(), peer->machine->host());
    }
  }
}

void PodWorld::Rewire() {
  std::vector<Pod*> all = living_[0];
  all.insert(all.end(), living_[1].begin(), living_[1].end());
  LinkFaults refused = setup_.links;
  refused.refused = true;
  network->ChangeFaults([&](FaultTable& faults) {
    faults.Heal();
    std::vector<std::vector<HostId>> sides(sides_);
    for (Pod* pod : all) {
      const HostId host = pod->machine->host();
      if (now() >= pod->side_until) pod->side = 0;
      if (pod->side != 0) sides[pod->side - 1].push_back(host);
      for (const Pod* peer : all) {
        if (now() < pod->no_way_out_until || now() < peer->no_way_in_until)
          faults.Set(host, peer->machine->host(), refused);
      }
    }
    faults.Partition(sides);
  });
}

bool PodWorld::Tap::OnFrameSent(HostId /*from*/, HostId /*to*/, const std::string& frame) {
  RunResult& result = world_.result_;
  ++result.frames;
  const auto at = static_cast<uint64_t>(world_.scheduler.now_ns());
  result.digest = (result.digest ^ at ^ frame.size() << 44) * 0x100000001b3;
  return true;
}

// --- Names -------------------------------------------------------------------------------------

// A name lists each pod from its creation on, whether it is ready or not.
void PodWorld::Publish(int app) {
  Listing& listing = names_[app].emplace_back(Listing{now(), {}});
  for (const Pod& pod : pods_) {
    if (pod.app == app && pod.listed) listing.addresses.push_back(pod.address);
  }
}

std::vector<std::string> PodWorld::LookUp(Pod& pod) {
  const std::vector<Listing>& name = names_[pod.app];
  const auto later = std::ranges::upper_bound(name, now() - pod.name_lag, {}, &Listing::at);
  return later != name.begin() ? std::prev(later)->addresses : std::vector<std::string>();
}

bool PodWorld::Reach(const Pod& one, const Pod& other) const {
  return one.IsAwake() && other.IsAwake() && one.side == other.side &&
         now() >= std::max(one.no_way_in_until, other.no_way_in_until);
}

Instant PodWorld::InTouchSince(const Pod& one, const Pod& other) {
  return std::max({one.started_at, one.troubled_until, other.started_at, other.troubled_until});
}

Instant PodWorld::ListedSince(const Pod& viewer, const Pod& listed) {
  return listed.created_at + viewer.name_lag;
}

Instant PodWorld::CalmSince(int app) const {
  Instant since = changed_at_[app];
  for (const Pod* pod : living_[app])
    since =
        std::max({since, pod->troubled_until, pod->terminating || !pod->Runs() ? now() : since});
  return since;
}

Instant PodWorld::ListIsTrueSince(int app) const {
  if (names_[app].empty()) return {};
  const Listing& last = names_[app].back();
  return last.addresses.size() == living_[app].size() ? last.at : now();
}

Instant PodWorld::NameIsTrueSince(int app) const {
  if (names_[app].empty()) return {};
  const Listing& last = names_[app].back();
  if (last.addresses.size() != living_[app].size()) return now();
  Instant since = last.at;
  for (const Pod* pod : living_[app]) since = std::max(since, last.at + pod->name_lag);
  return since;
}

// --- Telling -----------------------------------------------------------------------------------

void PodWorld::OnEvent(Machine& machine, const StampedEvent& stamped) {
  if (tracing_) Trace(machine.name(), Describe(stamped.event));
}

void PodWorld::OnRecordEvent(Machine& machine, const RecordEvent& event) {
  if (!event.IsWarning()) Trace(machine.name(), event.text);  // A warning is a notice, too.
}

void PodWorld::Trace(const Name& name, const std::string& text) {
  if (!tracing_) return;
  absl::StrAppendFormat(&result_.trace, "+%.6f %-4s %s\n",
                        absl::ToDoubleSeconds(now().since_origin), name, text);
}

void PodWorld::Break(const char* rule, const std::string& text) {
  if (!result_.violations.empty()) return;
  result_.violations.push_back(
      {rule, absl::StrFormat("at +%.3f %s", absl::ToDoubleSeconds(now().since_origin), text)});
  Trace("", absl::StrCat("# broken: ", rule));
}

}  // namespace clusterkit::sim
