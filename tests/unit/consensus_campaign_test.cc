// Consensus and NextVoters under random faults, without an operator. CLUSTERKIT_SEEDS=A-B chooses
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
#include "engine/record/consensus.h"
#include "engine/record/voter_choice.h"
#include "model/record_content.h"
#include "support/catch.h"
#include "support/seeds.h"
#include "support/view_builder.h"

namespace clusterkit::record {
namespace {

using absl::Milliseconds;
using absl::Seconds;

class BallotBox {
 public:
  explicit BallotBox(uint64_t seed)
      : rng_(seed), machines_(3 + rng_.Below(5)), max_voters_(3 + 2 * rng_.Below(2)) {
    std::vector<Seat> seats;
    for (size_t n = 0; n < machines_.size(); ++n) seats.push_back({IdOf(n), rng_.Next()});
    chain_.push_back(
        std::make_shared<const Version>(Version{1, {}, {seats[0], seats[1], seats[2]}, nullptr}));
    for (size_t n = 0; n < machines_.size(); ++n) {
      machines_[n].disk = Consensus::Join(seats[n], chain_.front());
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
    Consensus::State disk;
    std::optional<Consensus> process;
    uint64_t run = 0;  // Counts its processes.
    uint64_t side = 0;
    bool slow = false;  // Its disk and its links.
    Instant saved_by;
    std::map<NodeId, Seat> heard;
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
  std::set<Seat> LivingSeats() const {
    std::set<Seat> seats;
    for (const Machine& machine : machines_) seats.insert(machine.disk.self);
    return seats;
  }
  // The rule of joint consensus, counted without the code under test.
  static bool HasMajorities(const VoterList& voters, const std::set<Seat>& seats) {
    const auto without = [&](const Seat& left_out) {
      std::vector<Seat> list = voters.seats;
      std::erase(list, left_out);
      const auto there =
          std::ranges::count_if(list, [&](auto seat) { return seats.contains(seat); });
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
      machine.disk = Consensus::Join({IdOf(n), rng_.Next()}, chain_[rng_.Below(chain_.size())]);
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
    const Consensus::Decision decision = machine.process->Advance({online, now_}, rng_);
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
    for (const auto& [to, note] : decision.notes) {
      if (!rng_.Chance(loss_)) Send(machine, machines_[IndexOf(to)], note);
      if (rng_.Chance(loss_ / 4)) Send(machine, machines_[IndexOf(to)], note);
    }
  }

  void Send(const Machine& from, Machine& to, const Consensus::Note& note) {
    const absl::Duration late =
        rng_.Chance(loss_ / 8) ? rng_.Between(Seconds(0), Seconds(2)) : Seconds(0);
    agenda_.emplace(now_ + Delay(from) + late, [this, &to, note] {
      if (!to.process) return;
      to.heard[note.from.node] = note.from;
      if (!to.process->OnNote(note, now_).ok()) broken_ = "a note was refused";
    });
  }

  void Propose(size_t n, const std::vector<NodeId>& online) {
    Consensus& controller = *machines_[n].process;
    const Consensus::State& state = controller.state();
    std::vector<Contender> members = {{state.self, std::to_string(n)}};
    for (size_t other = 0; other < machines_.size(); ++other) {
      if (other == n) continue;
      const NodeId id = IdOf(other);
      Contender member{{id}, std::to_string(other), health::Condition::kAway};
      for (const Seat& seat : state.committed->voters) {
        if (seat.node == id) member.seat = seat;
      }
      if (machines_[n].heard.contains(id)) member.seat = machines_[n].heard[id];
      if (controller.UpToDate(id) == member.seat) member.condition = health::Condition::kHealthy;
      if (std::ranges::find(online, id) == online.end())
        member.condition = health::Condition::kFailed;
      members.push_back(member);
    }
    const VoterList& voters = state.committed->voters;
    const auto next = NextVoters(voters, members, state.self, {max_voters_});
    if (next || rng_.Chance(100))
      controller.Propose(next.value_or(voters), std::make_shared<Content>());
  }

  void Check(const Consensus& process) {
    const Consensus::State& state = process.state();
    if (process.role() == Consensus::Role::kController) {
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
  uint32_t loss_ = 0;  // Per mille of the notes.
  std::multimap<Instant, std::function<void()>> agenda_;

  std::map<uint64_t, Seat> controllers_;  // By term.
  std::vector<VersionPtr> chain_;         // The committed versions.
  std::map<VersionPtr, VersionPtr> parents_;
  std::map<VersionPtr, std::set<Seat>> saved_at_;
  std::map<Seat, VersionPtr> last_held_;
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

// Voter 1 of three, which holds version 4 of term 2, and a note of voter 2.
struct OneVoter {
  static Seat SeatOf(uint8_t n) { return {TestNode(n), n}; }
  static VersionPtr VersionAt(Stamp stamp) {
    return std::make_shared<const Version>(
        Version{1, stamp, {SeatOf(1), SeatOf(2), SeatOf(3)}, nullptr});
  }
  OneVoter() {
    note.cluster = 1;
    note.from = SeatOf(2);
  }
  const Consensus::State& Hear() {
    REQUIRE(voter.OnNote(note, Instant()).ok());
    return voter.state();
  }
  // Becomes the controller by the vote of node 2, and has not saved its first version yet.
  void Win(Rng& rng) {
    const std::vector<NodeId> online = {TestNode(2)};
    note.pre_vote = true;
    note.vote = SeatOf(1);
    for (int notes = 0; notes < 3; ++notes) {
      voter.OnSaved(voter.state());
      note.term = voter.state().term;
      Hear();
      voter.Advance({online, Instant()}, rng);
    }
    REQUIRE(voter.role() == Consensus::Role::kController);
  }

  const Options options = Options::Loopback();
  Consensus voter{options, Consensus::Join(SeatOf(1), VersionAt({2, 4})), Instant()};
  Consensus::Note note;
};

TEST_CASE("a note of another cluster is refused, and changes nothing") {
  OneVoter f;
  f.note.cluster = 2;
  f.note.term = 9;
  CHECK(absl::IsFailedPrecondition(f.voter.OnNote(f.note, Instant())));
  CHECK(f.voter.state().term == 2);
}

TEST_CASE("a voter votes for no candidate with an older record, and then accepts no older term") {
  OneVoter f;
  f.note.role = Consensus::Role::kCandidate;
  f.note.term = 3;
  f.note.accepted = {2, 3};
  CHECK_FALSE(f.Hear().vote);
  f.note.accepted = {2, 4};
  CHECK(f.Hear().vote == OneVoter::SeatOf(2));

  f.note.from = OneVoter::SeatOf(3);
  f.note.role = Consensus::Role::kController;
  f.note.term = 2;
  f.note.proposal = OneVoter::VersionAt({2, 5});
  CHECK(f.Hear().accepted->stamp == Stamp{2, 4});
}

TEST_CASE("a voter votes once in a term") {
  OneVoter f;
  f.note.role = Consensus::Role::kCandidate;
  f.note.term = 3;
  f.note.accepted = {2, 4};
  REQUIRE(f.Hear().vote == OneVoter::SeatOf(2));
  f.note.from = OneVoter::SeatOf(3);
  CHECK(f.Hear().vote == OneVoter::SeatOf(2));
}

TEST_CASE("the vote of a node that has lost its disk does not count for its former seat") {
  OneVoter f;
  Rng rng(1);
  const std::vector<NodeId> online = {TestNode(2)};
  const uint64_t life = GENERATE(2, 7);
  f.note.from.life = life;
  f.note.term = 2;
  f.note.pre_vote = true;
  f.voter.Advance({online, Instant()}, rng);
  f.Hear();
  f.voter.Advance({online, Instant()}, rng);
  CHECK((f.voter.role() == Consensus::Role::kCandidate) == (life == 2));
}

TEST_CASE("a pre-vote counts only for the round that it answers") {
  OneVoter f;
  Rng rng(1);
  const std::vector<NodeId> online = {TestNode(2)};
  const auto stands = [&](uint64_t term, uint64_t round) {
    f.note.term = term;
    f.note.pre_vote = true;
    f.note.answered_round = round;
    for (int notes = 0; notes < 2; ++notes) {
      f.Hear();
      f.voter.Advance({online, Instant()}, rng);
    }
    return f.voter.role() == Consensus::Role::kCandidate;
  };
  REQUIRE(stands(2, 1));
  CHECK_FALSE(stands(6, 1));
  CHECK(stands(6, f.voter.NoteTo(TestNode(2)).round));
}

TEST_CASE("a voter that has waited long for its pre-votes asks once more before it stands") {
  using Role = Consensus::Role;
  OneVoter f;
  Rng rng(1);
  const std::vector<NodeId> online = {TestNode(2)};
  Instant now;
  const auto hear = [&] {
    REQUIRE(f.voter.OnNote(f.note, now).ok());
    f.voter.Advance({online, now}, rng);
  };
  const auto hear_late_pre_vote = [&] {
    now = now + 2 * f.options.RankUnit();
    f.note.answered_round = f.voter.NoteTo(TestNode(2)).round;
    hear();
  };
  f.voter.Advance({online, now}, rng);
  const uint64_t term = f.note.term = f.voter.state().term;
  f.note.pre_vote = true;
  hear_late_pre_vote();
  hear();  // A repetition of the same answer counts no more.
  REQUIRE(f.voter.role() == Role::kPreCandidate);

  SECTION("and does not depose the controller that was elected meanwhile") {
    f.note.term = term + 1;
    f.note.role = Role::kController;
    f.note.pre_vote = false;
    hear();
    CHECK(f.voter.state().term == term + 1);
    CHECK(f.voter.controller() == TestNode(2));
  }
  SECTION("and stands however late the second answer comes") {
    hear_late_pre_vote();
    CHECK(f.voter.role() == Role::kCandidate);
  }
}

TEST_CASE("a voter that asks for pre-votes itself answers each new request at once") {
  OneVoter f;
  Rng rng(1);
  const std::vector<NodeId> online = {TestNode(2)};
  f.note.term = f.voter.state().term;
  f.note.role = Consensus::Role::kPreCandidate;
  const auto answers = [&](uint64_t round) {
    f.note.round = round;
    f.Hear();
    return !f.voter.Advance({online, Instant()}, rng).notes.empty();
  };
  REQUIRE(answers(1));
  REQUIRE(f.voter.role() == Consensus::Role::kPreCandidate);
  CHECK_FALSE(answers(1));
  CHECK(answers(2));
}

TEST_CASE("a voter stands once in a round, however many pre-votes of an older release arrive") {
  OneVoter f;
  Rng rng(1);
  const std::vector<NodeId> online = {TestNode(2)};
  const auto stands = [&](uint64_t term, Instant now) {
    f.note.term = term;
    f.note.pre_vote = true;
    for (int notes = 0; notes < 2; ++notes) {
      REQUIRE(f.voter.OnNote(f.note, now).ok());
      f.voter.Advance({online, now}, rng);
    }
    return f.voter.role() == Consensus::Role::kCandidate;
  };
  REQUIRE(stands(2, Instant()));
  CHECK_FALSE(stands(6, Instant() + f.options.RoundLength() / 2));
  CHECK(stands(6, Instant() + f.options.RoundLength()));
}

TEST_CASE("a voter stands as soon as its candidate has won and resigned, unless it resigned too") {
  using Role = Consensus::Role;
  OneVoter f;
  Rng rng(1);
  const std::vector<NodeId> online = {TestNode(2)};
  const auto hear = [&](Role role, uint64_t term) {
    f.note.role = role;
    f.note.term = term;
    f.note.accepted = f.voter.state().accepted->stamp;
    f.Hear();
    f.voter.Advance({online, Instant()}, rng);
    f.voter.OnSaved(f.voter.state());
  };
  const bool resigned = GENERATE(false, true);
  if (resigned) {
    f.note.pre_vote = true;
    f.note.vote = OneVoter::SeatOf(1);
    for (int notes = 0; notes < 3; ++notes) hear(Role::kFollower, f.voter.state().term);
    REQUIRE(f.voter.role() == Role::kController);
    f.voter.Resign(Instant());
  }
  const Role last = GENERATE(Role::kFollower, Role::kCandidate);
  for (const Role role : {Role::kCandidate, Role::kController, last}) hear(role, 8);
  CHECK((f.voter.role() == Role::kPreCandidate) == (last == Role::kFollower && !resigned));
  f.voter.Advance({online, Instant() + f.options.RoundLength()}, rng);
  CHECK((f.voter.role() == Role::kPreCandidate) == (last == Role::kFollower));
}

TEST_CASE("a controller that has heard no majority lets the other voters stand first") {
  using Role = Consensus::Role;
  OneVoter f;
  Rng rng(1);
  const std::vector<NodeId> online = {TestNode(2)};
  f.Win(rng);
  f.voter.StepDown(Instant());
  f.voter.Advance({online, Instant() + f.options.StallTimeout() / 2}, rng);
  CHECK(f.voter.role() == Role::kFollower);
  f.voter.Advance({online, Instant() + f.options.StallTimeout()}, rng);
  CHECK(f.voter.role() == Role::kPreCandidate);
}

TEST_CASE("a controller resigns when a commit waits for its own disk alone") {
  OneVoter f;
  Rng rng(1);
  const std::vector<NodeId> online = {TestNode(2)};
  f.Win(rng);
  const bool other_has_saved = GENERATE(false, true);
  if (other_has_saved) f.note.accepted = f.voter.state().accepted->stamp;
  f.Hear();
  f.voter.Advance({online, Instant() + f.options.StallTimeout()}, rng);
  CHECK((f.voter.role() == Consensus::Role::kController) == !other_has_saved);
}

TEST_CASE("a voter's rest ends with its candidate's win, so a winner that hangs is replaced") {
  using Role = Consensus::Role;
  OneVoter f;
  Rng rng(1);
  f.note.term = 8;
  f.note.accepted = f.voter.state().accepted->stamp;
  const Role last = GENERATE(Role::kCandidate, Role::kController);
  for (const Role role : {Role::kCandidate, last}) {
    f.note.role = role;
    f.Hear();
  }
  const std::vector<NodeId> without_the_winner = {TestNode(3)};
  f.voter.Advance({without_the_winner, Instant()}, rng);
  CHECK((f.voter.role() == Role::kPreCandidate) == (last == Role::kController));
}

TEST_CASE("a candidate that a rival has overtaken sits out its round") {
  using Role = Consensus::Role;
  OneVoter f;
  Rng rng(1);
  const std::vector<NodeId> online = {TestNode(2)};
  f.voter.Advance({online, Instant()}, rng);
  f.note.term = f.voter.state().term;
  f.note.pre_vote = true;
  f.Hear();
  f.voter.Advance({online, Instant()}, rng);
  REQUIRE(f.voter.role() == Role::kCandidate);
  f.note.role = Role::kController;
  f.note.term = f.voter.state().term - 1;
  f.note.commit = OneVoter::VersionAt({f.note.term, 5});
  f.note.committed = f.note.commit->stamp;
  f.Hear();
  f.voter.Advance({online, Instant()}, rng);
  CHECK(f.voter.role() == Role::kFollower);
  f.voter.Advance({online, Instant() + f.options.RoundLength()}, rng);
  CHECK(f.voter.role() == Role::kPreCandidate);
}

TEST_CASE("the voters stand in order after a controller that a later term has deposed") {
  using Role = Consensus::Role;
  const Options options = Options::Loopback();
  const auto self = GENERATE(as<uint8_t>(), 2, 3);
  const uint8_t other = self == 2 ? 3 : 2;
  const std::vector<NodeId> online = {TestNode(1), TestNode(other)};
  Consensus voter(options, Consensus::Join(OneVoter::SeatOf(self), OneVoter::VersionAt({2, 4})),
                  Instant());
  const auto hear = [&](uint8_t from, Role role, uint64_t term) {
    Consensus::Note note;
    note.cluster = 1;
    note.from = OneVoter::SeatOf(from);
    note.role = role;
    note.term = term;
    REQUIRE(voter.OnNote(note, Instant()).ok());
  };
  hear(1, Role::kController, 2);
  hear(other, Role::kFollower, 3);
  Rng rng(1);
  const Instant turn = Instant() + options.RankUnit() * (self - 1);
  voter.Advance({online, turn + Milliseconds(-1)}, rng);
  CHECK_FALSE(voter.controller());
  CHECK(voter.role() == Role::kFollower);
  voter.Advance({online, turn}, rng);
  CHECK(voter.role() == Role::kPreCandidate);
}

TEST_CASE("a deposed controller asks for pre-votes as soon as the later term is durable") {
  using Role = Consensus::Role;
  OneVoter f;
  Rng rng(1);
  const std::vector<NodeId> online = {TestNode(2)};
  f.Win(rng);
  ++f.note.term;
  f.note.vote.reset();
  f.note.pre_vote = false;
  f.Hear();
  f.voter.Advance({online, Instant()}, rng);
  f.voter.OnSaved(f.voter.state());
  const Consensus::Decision decision = f.voter.Advance({online, Instant()}, rng);
  REQUIRE(decision.notes.size() == 1);
  CHECK(decision.notes.front().second.role == Role::kPreCandidate);
}

TEST_CASE("two voters never stand in the same term") {
  const Options options = Options::Loopback();
  const std::vector<NodeId> online = {TestNode(1), TestNode(2), TestNode(3)};
  Rng rng(1);
  std::set<uint64_t> terms;
  for (uint8_t n = 1; n <= 3; ++n) {
    Consensus voter(options, Consensus::Join(OneVoter::SeatOf(n), OneVoter::VersionAt({2, 4})),
                    Instant());
    const Instant later = Instant() + options.node_timeout;
    voter.Advance({online, later}, rng);
    Consensus::Note note;
    note.cluster = 1;
    note.from = OneVoter::SeatOf(n == 1 ? 2 : 1);
    note.term = 2;
    note.pre_vote = true;
    REQUIRE(voter.OnNote(note, later).ok());
    voter.Advance({online, later}, rng);
    REQUIRE(voter.role() == Consensus::Role::kCandidate);
    terms.insert(voter.state().term);
  }
  CHECK(terms == std::set<uint64_t>{3, 4, 5});
}

}  // namespace
}  // namespace clusterkit::record
