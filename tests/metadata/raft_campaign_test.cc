// Raft and NextVoters under random faults, without an operator. CLUSTERKIT_SEEDS=A-B chooses
// other seeds than the usual ones.

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "metadata/content.h"
#include "metadata/raft.h"
#include "metadata/voter_choice.h"
#include "support/catch.h"
#include "support/seeds.h"
#include "support/view_builder.h"

namespace clusterkit::metadata {
namespace {

using absl::Milliseconds;
using absl::Seconds;

class BallotBox {
 public:
  explicit BallotBox(uint64_t seed)
      : rng_(seed), machines_(3 + rng_.Below(5)), max_voters_(3 + 2 * rng_.Below(2)) {
    std::vector<MemberId> ids;
    ids.reserve(machines_.size());
    for (size_t n = 0; n < machines_.size(); ++n) ids.push_back({IdOf(n), rng_.Next()});
    chain_.push_back(
        std::make_shared<const Version>(Version{1, {}, {ids[0], ids[1], ids[2]}, nullptr}));
    for (size_t n = 0; n < machines_.size(); ++n) {
      machines_[n].disk = Raft::Join(ids[n], chain_.front());
      Start(n);
    }
  }

  void Storm() {
    loss_ = static_cast<uint32_t>(rng_.Below(200));
    for (int step = 0; step < 40; ++step) {
      Strike(rng_.Below(machines_.size()));
      Run(rng_.Between(Milliseconds(1), Milliseconds(rng_.Chance(500) ? 30 : 600)));
    }
  }
  void Calm() {
    loss_ = 0;
    for (size_t n = 0; n < machines_.size(); ++n) {
      Machine& machine = machines_[n];
      machine.side = 0;
      machine.slow = false;
      if (!machine.process) Start(n);
    }
    Run(Seconds(8));
  }
  void Run(absl::Duration time) {
    for (const Instant end = now_ + time; now_ < end;) {
      now_ = now_ + Milliseconds(5);
      while (!agenda_.empty() && agenda_.begin()->first <= now_)
        agenda_.extract(agenda_.begin()).mapped()();
      for (size_t n = 0; n < machines_.size(); ++n) Advance(n);
    }
  }
  void Kill(size_t n) { machines_[n].process.reset(); }

  // A list that is committed, or may become so, has lost the disks of a majority.
  bool MajorityIsLost() const {
    const auto lost = [&](const Machine& machine) {
      const Version& version = *machine.disk.accepted;
      return version.stamp >= chain_.back()->stamp && !HasMajorities(version.voters, LivingSeats());
    };
    // A sole voter takes its last version with it, so that no disk has that version.
    return !HasMajorities(chain_.back()->voters, LivingSeats()) ||
           std::ranges::any_of(machines_, lost);
  }
  // The list is as long as it can be, and names only present disks.
  bool ListIsFull() const {
    const Version& version = *chain_.back();
    const size_t most = std::min(max_voters_, machines_.size());
    return version.voters.size() == most - (most + 1) % 2 &&
           Living(version) == version.voters.size();
  }
  size_t commits() const { return chain_.size() - 1; }
  size_t swaps() const {
    return std::ranges::count_if(chain_,
                                 [](auto& version) { return version->voters.swap.has_value(); });
  }
  size_t terms() const { return controllers_.size(); }
  size_t controller() const { return IndexOf(controllers_.rbegin()->second.node); }
  const std::string& broken() const { return broken_; }

 private:
  struct Machine {
    Raft::State disk;
    std::optional<Raft> process;
    uint64_t run = 0;  // Counts its processes.
    uint64_t side = 0;
    bool slow = false;  // Its disk and its links.
    Instant saved_by;
    std::map<NodeId, MemberId> heard;
  };

  static NodeId IdOf(size_t n) { return TestNode(static_cast<uint8_t>(n + 1)); }
  size_t IndexOf(const NodeId& id) const {
    size_t n = 0;
    while (IdOf(n) != id) ++n;
    return n;
  }
  size_t Living(const Version& version) const {
    return static_cast<size_t>(std::ranges::count_if(
        machines_, [&](const Machine& machine) { return version.HasVoter(machine.disk.self); }));
  }
  std::set<MemberId> LivingSeats() const {
    std::set<MemberId> ids;
    for (const Machine& machine : machines_) ids.insert(machine.disk.self);
    return ids;
  }
  // The rule of joint consensus, counted without the code under test.
  static bool HasMajorities(const VoterList& voters, const std::set<MemberId>& ids) {
    const auto without = [&](const MemberId& left_out) {
      std::vector<MemberId> list = voters.ids;
      std::erase(list, left_out);
      const auto there =
          std::ranges::count_if(list, [&](auto member_id) { return ids.contains(member_id); });
      return 2 * there > std::ssize(list);
    };
    const VoterSwap swap = voters.swap.value_or(VoterSwap());
    return without(swap.outgoing) && without(swap.incoming);
  }
  absl::Duration Delay(const Machine& machine) {
    return rng_.Between(Milliseconds(1), Milliseconds(machine.slow ? 400 : 8));
  }

  void Start(size_t n) {
    Machine& machine = machines_[n];
    ++machine.run;
    machine.heard.clear();
    machine.process.emplace(options_, machine.disk, now_);
    last_held_[machine.disk.self] = machine.disk.accepted;
  }

  void Strike(size_t n) {
    Machine& machine = machines_[n];
    const uint64_t fault = rng_.Below(20);
    if (fault < 3) {
      Kill(n);
    } else if (fault < 7) {
      for (size_t other = 0; other < machines_.size(); ++other) {
        if (other == n || !machines_[other].process) Start(other);
      }
    } else if (fault < 11) {
      for (Machine& any : machines_) any.side = rng_.Below(2);
    } else if (fault < 15) {
      for (Machine& any : machines_) any.side = 0;
    } else if (fault < 17) {
      machine.slow = !machine.slow;
    } else if (fault < 19) {
      if (machine.process) machine.process->Resign(now_);
    } else if (Living(*chain_.back()) == chain_.back()->voters.size()) {
      // The disk is lost, or comes back as it was at any earlier time.
      machine.disk = Raft::Join({IdOf(n), rng_.Next()}, chain_[rng_.Below(chain_.size())]);
      Start(n);
    }
  }

  void Advance(size_t n) {
    Machine& machine = machines_[n];
    if (!machine.process) return;
    std::vector<NodeId> online;
    for (size_t other = 0; other < machines_.size(); ++other) {
      const Machine& peer = machines_[other];
      if (other != n && peer.process && peer.side == machine.side) online.push_back(IdOf(other));
    }
    std::ranges::sort(online);
    if (machine.process->MayPropose() && rng_.Chance(300)) Propose(n, online);
    const Raft::Decision decision = machine.process->Advance({online, now_}, rng_);
    Check(*machine.process);
    if (decision.save) {
      machine.saved_by = std::max(machine.saved_by, now_ + Delay(machine));
      agenda_.emplace(machine.saved_by,
                      [this, &machine, run = machine.run, state = *decision.save] {
                        if (!machine.process || machine.run != run) return;
                        machine.disk = state;
                        saved_at_[state.accepted].insert(state.self);
                        machine.process->OnSaved(state);
                      });
    }
    for (const auto& [to, message] : decision.messages) {
      if (!rng_.Chance(loss_)) Send(machine, machines_[IndexOf(to)], message);
      if (rng_.Chance(loss_ / 4)) Send(machine, machines_[IndexOf(to)], message);
    }
  }

  void Send(const Machine& from, Machine& to, const Raft::Message& message) {
    const absl::Duration late =
        rng_.Chance(loss_ / 8) ? rng_.Between(Seconds(0), Seconds(2)) : Seconds(0);
    agenda_.emplace(now_ + Delay(from) + late, [this, &to, message] {
      if (!to.process) return;
      to.heard[message.from.node] = message.from;
      if (!to.process->OnMessage(message, now_).ok()) broken_ = "a note was refused";
    });
  }

  void Propose(size_t n, const std::vector<NodeId>& online) {
    Raft& controller = *machines_[n].process;
    const Raft::State& state = controller.state();
    std::vector<Contender> members = {{state.self, std::to_string(n)}};
    for (size_t other = 0; other < machines_.size(); ++other) {
      if (other == n) continue;
      const NodeId id = IdOf(other);
      Contender member{{id}, std::to_string(other), health::Condition::kAway};
      for (const MemberId& member_id : state.committed->voters) {
        if (member_id.node == id) member.id = member_id;
      }
      if (machines_[n].heard.contains(id)) member.id = machines_[n].heard[id];
      if (controller.UpToDate(id) == member.id) member.condition = health::Condition::kHealthy;
      if (std::ranges::find(online, id) == online.end())
        member.condition = health::Condition::kFailed;
      members.push_back(member);
    }
    const VoterList& voters = state.committed->voters;
    const auto next = NextVoters(voters, members, state.self, {max_voters_});
    if (next || rng_.Chance(100))
      controller.Propose(next.value_or(voters), std::make_shared<Content>());
  }

  void Check(const Raft& process) {
    const Raft::State& state = process.state();
    if (process.role() == Raft::Role::kController) {
      if (controllers_.try_emplace(state.term, state.self).first->second != state.self) {
        broken_ = absl::StrCat("term ", state.term, " has two controllers");
      }
    }
    // A version is first seen at the node that has made it, which held its predecessor until then.
    parents_.try_emplace(state.accepted, std::exchange(last_held_[state.self], state.accepted));
    if (state.committed->stamp <= chain_.back()->stamp) {
      if (!std::ranges::binary_search(chain_, state.committed->stamp, {}, &Version::stamp)) {
        broken_ = "an old version was committed beside the chain";
      }
      return;
    }
    VersionPtr ancestor = state.committed;
    while (ancestor != nullptr && ancestor != chain_.back()) ancestor = parents_[ancestor];
    if (ancestor == nullptr) broken_ = "a committed version does not follow the one before it";
    if (!HasMajorities(state.committed->voters, saved_at_[state.committed])) {
      broken_ = "a version was committed before a majority had saved it";
    }
    chain_.push_back(state.committed);
  }

  const Options options_ = Options::Loopback();
  Rng rng_;
  std::vector<Machine> machines_;
  const size_t max_voters_;
  Instant now_;
  uint32_t loss_ = 0;  // Per mille of the messages.
  std::multimap<Instant, std::function<void()>> agenda_;

  std::map<uint64_t, MemberId> controllers_;  // By term.
  std::vector<VersionPtr> chain_;             // The committed versions.
  std::map<VersionPtr, VersionPtr> parents_;
  std::map<VersionPtr, std::set<MemberId>> saved_at_;
  std::map<MemberId, VersionPtr> last_held_;
  std::string broken_;
};

TEST_CASE("committed versions form one chain, and lost disks are replaced without an operator") {
  // About 3 % of the runs lose a majority. In fewer runs, chance alone would exceed the bound.
  const SeedRange seeds = SeedsToRun(899);
  size_t commits = 0, terms = 0, lost = 0, swaps = 0;
  for (uint64_t seed = seeds.first; seed <= seeds.last; ++seed) {
    INFO("repeat with CLUSTERKIT_SEEDS=" << seed << "-" << seed);
    BallotBox cluster(seed);
    cluster.Storm();
    commits += cluster.commits();
    terms += cluster.terms();
    swaps += cluster.swaps();
    cluster.Calm();
    const size_t before = cluster.commits();
    cluster.Run(Seconds(4));
    INFO(cluster.broken());
    REQUIRE(cluster.broken().empty());
    if (cluster.MajorityIsLost()) {
      ++lost;
      continue;
    }
    REQUIRE(cluster.commits() > before);
    REQUIRE(cluster.ListIsFull());
  }
  const uint64_t runs = seeds.last - seeds.first + 1;
  SUCCEED(runs << " runs: " << commits << " commits and " << terms << " terms under faults, "
               << lost << " lost a majority");
  if (runs < 100) return;
  CHECK(terms > 2 * runs);
  CHECK(swaps > runs / 2);
  CHECK(lost < runs / 20);
}

TEST_CASE("the death of the controller costs no timeout") {
  BallotBox cluster(GENERATE(range(0, 60)));
  cluster.Calm();
  const size_t terms = cluster.terms();
  cluster.Kill(cluster.controller());
  cluster.Run(Options::Loopback().RoundLength() / 2);
  CHECK(cluster.terms() > terms);
}

}  // namespace
}  // namespace clusterkit::metadata
