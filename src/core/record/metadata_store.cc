#include "core/record/metadata_store.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/outbox.h"

namespace clusterkit::record {

MetadataStore::MetadataStore(const Platform& platform, Saved saved,
                             std::unique_ptr<Agreement> agreement, bool loaded)
    : Part(platform),
      platform_(platform),
      saved_(std::move(saved)),
      agreement_(std::move(agreement)) {
  if (agreement_ == nullptr) {
    agreement_ = std::make_unique<Agreement>(platform, *saved_.consensus, loaded);
  }
  saved_.consensus.reset();
  applied_ = agreement_->state().committed;
  index_.Follow(applied_->content);
}

const Row* MetadataStore::own_row() const {
  const Row* row = saved_.anew ? nullptr : content().RowOf(table_.self_id());
  if (row == nullptr || self().voting != Voting::kWitness) return row;
  // The node may have become a witness while a request for slots was under way.
  return row->primary == table_.self_id() && row->slots.Empty() ? row : nullptr;
}

const Report* MetadataStore::ReportOf(const NodeId& peer) const {
  const auto found = peers_.find(peer);
  return found == peers_.end() ? nullptr : &found->second.report;
}

std::optional<uint64_t> MetadataStore::ClockOf(const NodeId& peer) const {
  const auto found = peers_.find(peer);
  if (found == peers_.end() || !found->second.clock) return std::nullopt;
  return found->second.clock->Read(now_);
}

bool MetadataStore::Reaches(const Seat& peer) const {
  if (peer.node == table_.self_id()) return peer == seat();
  const Report* report = ReportOf(peer.node);
  return report != nullptr && report->seat == peer &&
         table_.Find(peer.node)->health == Health::kOnline;
}

bool MetadataStore::ReachesMajority() const {
  const auto reached = [this](const Seat& voter) { return Reaches(voter); };
  // A list counts from when it is accepted, even if it is never committed.
  return agreement_->state().accepted->voters.IsQuorum(reached);
}

void MetadataStore::OnNote(const NodeId& from, const Note& note) {
  const Consensus::State& own = agreement_->state();
  const bool went_back = note.seen_term > own.term || note.seen_accepted > own.accepted->stamp;
  if (note.seen_life == own.self.life && went_back) {
    Recover("the state of this node went back in time, by damage or a restored backup");
  }
  if (inviter_ == from) {
    inviter_.reset();
    invited_as_of_ = note.consensus->committed;
  }
  Peer& peer = peers_[from];
  const Report& report = *note.report;
  if (peer.report.seat != report.seat) {
    peer = Peer();
    if (report.recovering || recovering()) agreement_->Tell(from);
  }
  // A restart may have taken commits with it that the peer had not saved.
  if (peer.report.process != report.process && peer.serial != 0)
    agreement_->consensus().Untrack(from);
  if (peer.report.process != report.process || note.serial > peer.serial) {
    peer.serial = note.serial;
    peer.report = report;
    if (note.clock) peer.clock = TokenClock{*note.clock, now_};
    if (report.requests.any()) {
      requesting_.insert(from);
    } else {
      requesting_.erase(from);
    }
    if (report.hosting != nullptr) {
      hosting_.insert(from);
    } else {
      hosting_.erase(from);
    }
  }
  peer.term = std::max(peer.term, note.consensus->term);
  peer.accepted = std::max(peer.accepted, note.consensus->accepted);
  if (recovering() && note.newest != nullptr && note.seen_life == seat().life &&
      agreement_->IsPlausible(note.newest_term)) {
    peer.informed = true;
    newest_term_ = std::max(newest_term_, note.newest_term);
    if (newest_ == nullptr || note.newest->stamp > newest_->stamp) newest_ = note.newest;
  }
  agreement_->OnNote(*note.consensus);
}

void MetadataStore::OnInvited(const NodeId& by) {
  inviter_ = by;
  if (!admitted() && !std::exchange(saved_.invited, true)) platform_.outbox.SaveLater();
}

// Only a copy notes the refusal: the original may be refused after a long pause.
void MetadataStore::OnTwin() {
  if (!recovering()) return;
  saved_.twin = true;
  platform_.outbox.SaveFirst();
}

void MetadataStore::Recover(const std::string& why) {
  if (saved_.admitted) saved_.former_life = seat().life;
  saved_.invited = saved_.invited || saved_.admitted;
  recovering_since_ = now_;
  BeginLife(agreement_->state(), DrawLife(platform_.process.rng));
  journal_.Tell(
      {RecordEvent::Kind::kReadmitting, why + ": it does not vote until it is readmitted"});
}

void MetadataStore::BeginLife(Consensus::State state, uint64_t life) {
  state.self.life = life;
  agreement_ = std::make_unique<Agreement>(platform_, std::move(state), /*loaded=*/false);
  saved_.admitted = false;
  renewed_ = true;
  for (auto& [id, peer] : peers_) peer.informed = false;
}

void MetadataStore::Resume() {
  // A group changes its members so often that only the seeds may lead to those who know better.
  if (options_.group && now_ - recovering_since_ < options_.HandshakeTimeout()) return;
  Consensus::State state = agreement_->state();
  const VersionPtr newest =
      newest_ != nullptr && newest_->stamp > state.accepted->stamp ? newest_ : state.accepted;
  const Seat former{table_.self_id(), saved_.former_life};
  const Member* own = newest->content->Find(former.node);
  const auto has_told = [&](const Member& member) {
    const auto peer = peers_.find(member.seat.node);
    return &member == own || (peer != peers_.end() && peer->second.informed);
  };
  if (own == nullptr || own->seat != former) return;
  const SharedList<Member>& members = newest->content->members;
  if (const auto silent = std::ranges::find_if_not(members, has_told); silent != members.end()) {
    if (now_ - recovering_since_ < 2 * options_.node_timeout || std::exchange(told_wait_, true))
      return;
    return journal_.Tell(
        {RecordEvent::Kind::kReadmitting,
         absl::StrCat("no majority readmits this node, so it waits for all members: start node ",
                      silent->seat.node.ToHex(), ", or recover the cluster")});
  }
  if (newest->HasVoter(former)) state.accepted = newest;
  state.term = std::max(state.term, newest_term_);
  state.vote = former;  // The node may have voted in that term.
  if (newest->content->members.size() > 1) leases_from_ = now_ + SurelyOver(options_.ServeLease());
  BeginLife(std::move(state), std::exchange(saved_.former_life, 0));
}

bool MetadataStore::Advance() {
  const uint64_t store = *platform_.process.store;
  if (std::exchange(saved_.store, store) != store) Recover("the state of this node is a copy");
  if (recovering()) Resume();
  agreement_->Advance();
  const VersionPtr& committed = agreement_->state().committed;
  if (committed->stamp == applied_->stamp && !renewed_) return false;
  applied_ = committed;
  index_.Follow(applied_->content);
  JudgeStanding();
  renewed_ = false;
  return true;
}

void MetadataStore::JudgeStanding() {
  const Member* member = content().Find(table_.self_id());
  if (member != nullptr && member->seat == seat()) {
    saved_.admitted = true;
    saved_.invited = saved_.anew = saved_.newcomer = false;
    if (saved_.heritage && HasInherited(content(), applied_->cluster, *saved_.heritage))
      saved_.heritage.reset();
    saved_.former_life = 0;
    saved_.slots = {};
    return;
  }
  if (!saved_.admitted && (member != nullptr || !recovering())) return;
  const Departed* departed = content().FindDeparted(table_.self_id());
  // A node that was away hears of its removal only after the invitation that was to undo it.
  saved_.invited = member != nullptr || (departed != nullptr && departed->retired) ||
                   applied_->stamp <= invited_as_of_;
  saved_.former_life = 0;
  BeginLife(agreement_->state(), DrawLife(platform_.process.rng));
}

std::optional<JoinRequest> MetadataStore::RequestToJoin() const {
  if (admitted() || !saved_.invited || !agreement_->durable()) return std::nullopt;
  // To resume the former life changes no voter. A twin is refused in this time.
  if (recovering() && now_ - recovering_since_ < options_.RoundLength()) return std::nullopt;
  const Member* member = content().Find(table_.self_id());
  return JoinRequest{member == nullptr ? 0 : member->seat.life,
                     self().shard,
                     IsPrimary(),
                     saved_.anew,
                     saved_.slots,
                     epoch_.value()};
}

void MetadataStore::Address(Note& note, const NodeId& peer) const {
  note.consensus = agreement_->NoteTo(peer);
  const auto found = peers_.find(peer);
  if (found == peers_.end()) return;
  note.seen_life = found->second.report.seat.life;
  note.seen_term = found->second.term;
  note.seen_accepted = found->second.accepted;
  if (!found->second.report.recovering) return;
  note.newest_term = agreement_->state().term;
  note.newest = agreement_->state().accepted;
}

Saved MetadataStore::ToSave() const {
  Saved saved = saved_;
  saved.consensus = agreement_->state();
  return saved;
}

}  // namespace clusterkit::record
