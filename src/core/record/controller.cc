#include "core/record/controller.h"

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

#include "base/sweep.h"
#include "clusterkit/failure_detector.h"
#include "core/heartbeats.h"
#include "core/own_shard.h"
#include "core/record/pace.h"
#include "model/guest.h"
#include "model/zone.h"

namespace clusterkit::record {

Controller::Controller(const Platform& platform, Keeper& keeper, const Absences& absences,
                       const Relay& relay)
    : Part(platform),
      process_(platform.process),
      detector_(platform.detector),
      heartbeats_(platform.heartbeats),
      shard_(platform.shard),
      keeper_(keeper),
      absences_(absences),
      relay_(relay),
      placer_(platform, keeper, absences, relay) {}

void Controller::OnApplied() {
  const Content& content = keeper_.content();
  if (voters_changed_.first != content.voters_at) voters_changed_ = {content.voters_at, now_};
  if (removed_.first != content.removed_at) removed_ = {content.removed_at, now_};
  applied_at_ = now_;
  Wake();
}

void Controller::OnReport(const Report* before, const Report& report) {
  if (keeper_.agreement().consensus().role() != Consensus::Role::kController) return;
  const auto state = [](const Report& of) {
    return std::tuple(of.process, of.departs, of.leaves, of.host != nullptr);
  };
  const bool same = before != nullptr && state(*before) == state(report);
  if (!same || before->copy != report.copy) renewed_.insert(report.seat.node);
  const bool hosts = report.host != nullptr || (before != nullptr && before->host != nullptr);
  if (!hosts || (same && *before->host == *report.host)) return;
  placer_.OnReport(report.seat.node);
  Wake();
}

void Controller::Advance(const Report& own) {
  put_off_ = false;
  Consensus& consensus = keeper_.agreement().consensus();
  if (!consensus.MayPropose() || !keeper_.agreement().durable() || !keeper_.admitted()) return;
  if (consensus.state().committed->stamp != keeper_.applied().stamp) return;
  own_ = &own;
  // No wish tells that the host of a primary has failed.
  if (!keeper_.content().hosted.empty() &&
      std::exchange(view_version_, View().version()) != View().version())
    Wake();
  if (now_ < rests_until_) {
    put_off_ = awake_ || own.wishes.any() || !keeper_.wishing().empty();
    return;
  }
  const std::vector<const Report*> wishing = Wishing();
  if (!std::exchange(awake_, false) && wishing.empty()) return;
  rests_until_ = now_ + DraftPause(keeper_.content());
  // What this node has drafted in an earlier term may never have been committed.
  if (std::exchange(term_, consensus.state().term) != consensus.state().term) {
    edits_.reset();
    keeper_.ForEachReport([this](const Report& report) { renewed_.insert(report.seat.node); });
    placer_.LookAnew();
  }
  Draft draft(keeper_.applied());
  if (keeper_.content().phase == Content::Phase::kProvisional) {
    if (LeasesAreOver(voters_changed_.second)) draft.Edit().phase = Content::Phase::kInForce;
  } else {
    must_go_ = own.departs;
    // Once slots are on their way to a shard, its set stays as it is.
    renewed_.insert(table_.self_id());
    for (const NodeId& id : std::exchange(renewed_, {})) {
      const Member* member = draft.content().members.Find(id);
      if (member == nullptr) continue;
      OpenIdleSet(*member, draft);
      // A node that has restarted speaks before it counts as online, or is readmitted.
      if (Heard(*member) == nullptr) renewed_.insert(id);
    }
    Grant(wishing, draft);
    const auto heard = [&](const NodeId& host) -> const Report* {
      const Member* member = draft.content().Find(host);
      if (member == nullptr) return nullptr;
      const Report* relayed = relay_.ReportOf(host);
      return relayed != nullptr && relayed->seat == member->seat ? relayed : Heard(*member);
    };
    placer_.Advance(heard, draft);
    if (!draft.changes_voters() && !PassVoteOn(draft)) ChooseVoters(draft);
    Tidy(draft);
  }
  keeper_.agreement().Wake();
  if (!draft.changed() || !consensus.MayPropose()) return;
  NoteAddresses(draft);
  draft.Edit().mark = DrawMark(process_);
  const Version next{keeper_.applied().cluster, keeper_.applied().stamp, draft.voters(),
                     draft.Take()};
  // Only a false peer can have brought an epoch so far that no node would read this version.
  if (IsSound(next, keeper_.content(), &keeper_.index()))
    consensus.Propose(next.voters, next.content);
}

const Report* Controller::Heard(const Member& member) const {
  if (!keeper_.Reaches(member.seat)) return nullptr;
  return member.seat.node == table_.self_id() ? own_ : keeper_.ReportOf(member.seat.node);
}

// --- Requests ------------------------------------------------------------------------------------

std::vector<const Report*> Controller::Wishing() const {
  std::vector<const Report*> wishing = relay_.Wishing();
  if (own_->wishes.any()) wishing.push_back(own_);
  for (const NodeId& peer : keeper_.wishing()) {
    const Report* report = keeper_.ReportOf(peer);
    if (keeper_.Reaches(report->seat) && relay_.ReportOf(peer) == nullptr)
      wishing.push_back(report);
  }
  return wishing;
}

void Controller::Grant(const std::vector<const Report*>& wishing, Draft& draft) {
  const auto admitted = [&](const Report* report) {
    const Member* member = draft.content().Find(report->seat.node);
    return member != nullptr && member->seat == report->seat;
  };
  // Exports and sets come first, because orders and elections are judged by them.
  for (const Report* report : wishing) {
    const Wishes& wishes = report->wishes;
    if (wishes.join) {
      const KnownNode& node = *table_.Find(report->seat.node);
      draft.Join({report->seat, {}, node.bus, node.client, node.voting == Voting::kWitness},
                 *wishes.join, options_.max_nodes);
    }
    if (!admitted(report)) continue;
    if (wishes.in_sync) draft.SetInSync(*report, *wishes.in_sync);
    if (wishes.exports) draft.SetExports(report->seat.node, *wishes.exports);
  }
  for (const Report* report : wishing) {
    const Wishes& wishes = report->wishes;
    if (!admitted(report)) continue;
    if (wishes.elect && MayElect(*report, *wishes.elect, draft.content()))
      draft.Elect(*wishes.elect);
    if (!wishes.order || !draft.IsDue(report->seat.node, *wishes.order)) continue;
    if (wishes.order->kind == Order::Kind::kForget && !Unseat(wishes.order->node, draft)) continue;
    draft.Execute(report->seat.node, *wishes.order);
  }
}

bool Controller::MayElect(const Report& sender, const ElectWish& wish, const Content& content) {
  const Row& row = *content.RowOf(sender.seat.node);
  if (wish.cause == ElectWish::Cause::kHandOver) {
    return sender.seat.node == row.primary && content.RowOf(wish.candidate) == &row;
  }
  if (wish.candidate != sender.seat.node) return false;
  const KnownNode* primary = table_.Find(row.primary);
  if (wish.cause > ElectWish::Cause::kPrimaryAsked || primary == nullptr) return true;
  if (primary == &self()) return shard_.data_guard.active();
  // A primary that only this node still hears gets no lease.
  const auto reporters = static_cast<int>(detector_.Reporters(View(), row.primary, now_).size());
  return primary->health == Health::kFail || reporters >= View().Quorum() ||
         table_.facts(row.primary).data_missing;
}

// --- Voters --------------------------------------------------------------------------------------

bool Controller::LeasesAreOver(Instant since) const {
  absl::Duration longest = options_.ServeLease();
  if (now_ < since + SurelyOver(longest)) return false;
  keeper_.ForEachReport([&](const Report& report) { longest = std::max(longest, report.lease); });
  return now_ >= since + SurelyOver(longest);
}

// Two changes apart, lists may have majorities without a common voter. So a list changes only when
// no lease rests on the list before it.
bool Controller::MayChangeVoters(const Draft& draft) const {
  if (draft.changes_voters()) return false;
  if (LeasesAreOver(voters_changed_.second)) return true;
  const auto covered = [this](const Member& member) {
    const Report* report = Heard(member);
    if (report != nullptr) return report->covered >= voters_changed_.first;
    return detector_.ProcessGone(member.seat.node);
  };
  return LeasesAreOver(removed_.second) && std::ranges::all_of(keeper_.content().members, covered);
}

bool Controller::Unseat(const NodeId& node, Draft& draft) {
  if (!draft.Votes(node)) return true;
  must_go_ = must_go_ || node == table_.self_id();
  if (node == table_.self_id() || !MayChangeVoters(draft)) return false;
  std::vector<Seat> rest = draft.voters();
  std::erase_if(rest, [&](const Seat& voter) { return voter.node == node; });
  return ChangeVoters(std::move(rest), draft);
}

// A list without a living majority would commit nothing, not even its own repair. A voter may have
// died unnoticed, so a majority of the new list first has to accept a version that changes nothing.
// Other nodes pass commits on, but no proposals, so that majority also has to answer a ping.
bool Controller::ChangeVoters(std::vector<Seat> voters, Draft& draft) {
  const auto majority = [&](auto counts) {
    return 2 * static_cast<size_t>(std::ranges::count_if(voters, counts)) > voters.size();
  };
  if (!majority([this](const Seat& voter) { return keeper_.Reaches(voter); })) return false;
  if (!probe_ || now_ - probe_->second > options_.node_timeout) {
    probe_ = {keeper_.applied().stamp.number + 1, now_};
    draft.Edit();
    for (const Seat& voter : voters) heartbeats_.Ping(voter.node);
  }
  const auto answered = [this](const Seat& voter) {
    return voter == keeper_.seat() ||
           (keeper_.Reaches(voter) &&
            keeper_.agreement().consensus().AcceptedBy(voter).number >= probe_->first &&
            table_.facts(voter.node).answered_ping_of >= probe_->second);
  };
  if (keeper_.applied().stamp.number < probe_->first || !majority(answered)) return false;
  probe_.reset();
  draft.SetVoters(std::move(voters));
  return true;
}

bool Controller::IsReady(const Member& member) const {
  if (member.seat == keeper_.seat()) return true;
  const Report* report = Heard(member);
  const Consensus& consensus = keeper_.agreement().consensus();
  // In a sparse cluster a node is in no hurry to save a version, until it votes.
  const NodeId& id = member.seat.node;
  return report != nullptr && (keeper_.content().sparse ? consensus.Informed(id)
                                                        : consensus.UpToDate(id)) == member.seat;
}

bool Controller::MayVote(const Member& member) const {
  const KnownNode* node = table_.Find(member.seat.node);
  return node == nullptr || !HostOfGuest(node->details);
}

bool Controller::IsGone(const Member& member) const {
  const KnownNode* node = table_.Find(member.seat.node);
  return node != nullptr && node->health == Health::kFail && absences_.Gone(node->id);
}

// Whoever stops a node may stop the next one soon, so its vote does not wait for its return.
bool Controller::HasStopped(const Member& member) const {
  const Report* last = keeper_.ReportOf(member.seat.node);
  return last != nullptr && last->departs && table_.Find(member.seat.node)->health == Health::kFail;
}

// The controller cannot remove itself, so it resigns. If it is the only voter, it first adds its
// successor. Of two nodes the primary votes, so that the cluster survives the loss of the replica.
// Returns whether the list is left alone for that.
bool Controller::PassVoteOn(Draft& draft) {
  const Content& content = draft.content();
  const auto serves = [&](const NodeId& id) {
    const Row* row = content.RowOf(id);
    return row != nullptr && row->primary == id && !row->slots.Empty();
  };
  const auto is_third = [this, found = 0](const Member& member) mutable {
    return MayVote(member) && ++found == 3;
  };
  const bool lone = content.max_voters < 3 || std::ranges::none_of(content.members, is_third);
  if (!must_go_ && (!lone || serves(table_.self_id()))) return false;
  if (!MayChangeVoters(draft)) return true;
  const Member* heir = nullptr;
  for (const Member& member : content.members) {
    const Report* report = Heard(member);
    if (report == nullptr || report == own_ || report->departs || !MayVote(member)) continue;
    if (!must_go_ && !serves(member.seat.node)) continue;
    if (heir == nullptr || std::ranges::binary_search(draft.voters(), member.seat)) heir = &member;
  }
  if (heir == nullptr) return false;
  std::vector<Seat> voters = draft.voters();
  if (std::ranges::binary_search(voters, heir->seat)) {
    // Requests that were granted above are committed first.
    if (!draft.changed()) keeper_.agreement().consensus().Resign(now_);
  } else if (voters.size() > 1) {
    return false;
  } else if (IsReady(*heir)) {
    voters.insert(std::ranges::lower_bound(voters, heir->seat), heir->seat);
    ChangeVoters(std::move(voters), draft);
  }
  return true;
}

// Of many members a slice stands beside the voters, and the next one when that has none to offer.
void Controller::ChooseVoters(Draft& draft) {
  const std::vector<Seat>& voters = draft.voters();
  const SharedList<Member>& members = draft.content().members;
  std::vector<Contender> contenders;
  const auto contend = [&](const Member& member) {
    if (!MayVote(member)) return;
    const bool votes = draft.Votes(member.seat.node);
    // One of only three voters stays until its successor has come.
    const bool stopped = HasStopped(member);
    if ((stopped || IsGone(member)) && (!votes || voters.size() > 3)) return;
    const KnownNode* node = table_.Find(member.seat.node);
    const Report* report = Heard(member);
    using Standing = Contender::Standing;
    // A voter that is merely slow must not go, or it would come back and go again without end.
    Standing standing =
        (votes ? report != nullptr : IsReady(member)) ? Standing::kReady : Standing::kAway;
    if (report != nullptr && report->departs && !votes) standing = Standing::kAway;
    if (stopped || absences_.Failed(member.seat.node)) standing = Standing::kFailed;
    Contender& contender = contenders.emplace_back(Contender{member.seat, {}, standing});
    if (node == nullptr) return;
    contender.host = node->bus.host;
    contender.zone = ZoneKey(node->details);
  };
  for (const Seat& voter : voters) contend(*members.Find(voter.node));
  const uint64_t most = draft.content().max_voters;
  size_t looked_at = 0;
  for (; looked_at < members.size() && contenders.size() < std::min(most, kMaxMembers) + kSlice;
       ++looked_at) {
    const Member& member = members.At((first_spare_ + looked_at) % members.size());
    if (!draft.Votes(member.seat.node)) contend(member);
  }
  const auto next = NextVoters(voters, contenders, keeper_.seat(), most);
  if (!next) {
    first_spare_ += looked_at;
  } else if (MayChangeVoters(draft)) {
    ChangeVoters(*next, draft);
  }
}

// --- Members and settings ------------------------------------------------------------------------

void Controller::NoteAddresses(Draft& draft) {
  const std::optional<uint64_t> since = std::exchange(edits_, table_.edits());
  std::optional<std::vector<NodeId>> edited = since ? table_.EditedSince(*since) : std::nullopt;
  for (const NodeId& id : edited ? *std::move(edited) : table_.Ids()) {
    const KnownNode* node = table_.Find(id);
    const Member* noted = draft.content().members.Find(id);
    if (node == nullptr || noted == nullptr) continue;
    const bool witness = node->voting == Voting::kWitness;
    if (noted->bus == node->bus && noted->client == node->client && noted->witness == witness)
      continue;
    Member& member = *draft.Edit().members.Find(id);
    member.bus = node->bus;
    member.client = node->client;
    member.witness = witness;
  }
}

void Controller::OpenIdleSet(const Member& member, Draft& draft) const {
  const Report* report = Heard(member);
  if (report != nullptr && report->copy != 0) draft.OpenIdleSet({member.seat.node, report->copy});
}

// These changes are not urgent, so each draft looks at a slice of the members.
void Controller::Tidy(Draft& draft) {
  const SharedList<Member>& members = draft.content().members;
  std::vector<NodeId> gone;
  for (size_t left = std::min(members.size(), kSlice); left > 0; --left) {
    const Member& member = members.At(next_tidied_++ % members.size());
    if (IsGone(member)) gone.push_back(member.seat.node);
    OpenIdleSet(member, draft);
  }
  std::ranges::sort(gone);
  for (const NodeId& node : gone) {
    if (!draft.Votes(node) && !draft.HoldsData(node)) draft.Remove(node, /*retired=*/true);
  }
  const auto agrees = [this](const Member& member) {
    const Report* report = Heard(member);
    return report == nullptr || report->max_voters == own_->max_voters;
  };
  if (draft.content().max_voters != own_->max_voters && std::ranges::all_of(members, agrees))
    draft.Edit().max_voters = own_->max_voters;
  const bool sparse = draft.content().sparse;
  const size_t most = options_.max_mesh_nodes - (sparse ? options_.max_mesh_nodes / 4 : 0);
  if (sparse != (draft.content().members.size() > most)) draft.Edit().sparse = !sparse;
}

}  // namespace clusterkit::record
