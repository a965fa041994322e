#include "metadata/store.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "membership/outbox.h"

namespace clusterkit::metadata {

MetadataStore::MetadataStore(const Parts& parts, Saved saved,
                             std::unique_ptr<RaftDriver> raft_driver, bool loaded)
    : Part(parts), parts_(parts), saved_(std::move(saved)), raft_driver_(std::move(raft_driver)) {
  if (raft_driver_ == nullptr) {
    raft_driver_ = std::make_unique<RaftDriver>(parts, *saved_.raft, loaded);
  }
  saved_.raft.reset();
  applied_ = raft_driver_->state().committed;
  index_.Follow(applied_->content);
}

const ShardDescriptor* MetadataStore::own_shard() const {
  const ShardDescriptor* shard = saved_.anew ? nullptr : content().ShardOf(table_.self_id());
  if (shard == nullptr || self().voting != Voting::kWitness) return shard;
  // The node may have become a witness while a request for slots was under way.
  return shard->primary == table_.self_id() && shard->slots.Empty() ? shard : nullptr;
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

bool MetadataStore::Reaches(const MemberId& peer) const {
  if (peer.node == table_.self_id()) return peer == id();
  const Report* report = ReportOf(peer.node);
  return report != nullptr && report->id == peer &&
         table_.Find(peer.node)->health == Health::kOnline;
}

bool MetadataStore::ReachesMajority() const {
  const auto reached = [this](const MemberId& voter) { return Reaches(voter); };
  // A list counts from when it is accepted, even if it is never committed.
  return raft_driver_->state().accepted->voters.IsQuorum(reached);
}

void MetadataStore::OnMessage(const NodeId& from, const ControlMessage& message) {
  const Raft::State& own = raft_driver_->state();
  const bool went_back =
      message.seen_term > own.term || message.seen_accepted > own.accepted->stamp;
  if (message.seen_storage_id == own.self.storage_id && went_back) {
    Recover("the state of this node went back in time, by damage or a restored backup");
  }
  if (inviter_ == from) {
    inviter_.reset();
    invited_as_of_ = message.raft->committed;
  }
  Peer& peer = peers_[from];
  const Report& report = *message.report;
  if (peer.report.id != report.id) {
    peer = Peer();
    if (report.recovering || recovering()) raft_driver_->Tell(from);
  }
  // A restart may have taken commits with it that the peer had not saved.
  if (peer.report.process != report.process && peer.serial != 0) raft_driver_->raft().Untrack(from);
  if (peer.report.process != report.process || message.serial > peer.serial) {
    peer.serial = message.serial;
    peer.report = report;
    if (message.clock) peer.clock = TokenClock{*message.clock, now_};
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
  peer.term = std::max(peer.term, message.raft->term);
  peer.accepted = std::max(peer.accepted, message.raft->accepted);
  if (recovering() && message.newest != nullptr && message.seen_storage_id == id().storage_id &&
      raft_driver_->IsPlausible(message.newest_term)) {
    peer.informed = true;
    newest_term_ = std::max(newest_term_, message.newest_term);
    if (newest_ == nullptr || message.newest->stamp > newest_->stamp) newest_ = message.newest;
  }
  raft_driver_->OnMessage(*message.raft);
}

void MetadataStore::OnInvited(const NodeId& by) {
  inviter_ = by;
  if (!admitted() && !std::exchange(saved_.invited, true)) parts_.outbox.SaveLater();
}

// Only a copy notes the refusal: the original may be refused after a long pause.
void MetadataStore::OnTwin() {
  if (!recovering()) return;
  saved_.twin = true;
  parts_.outbox.SaveFirst();
}

void MetadataStore::Recover(const std::string& why) {
  if (saved_.admitted) saved_.former_storage_id = id().storage_id;
  saved_.invited = saved_.invited || saved_.admitted;
  recovering_since_ = now_;
  BeginStorageId(raft_driver_->state(), DrawStorageId(parts_.process.rng));
  telemetry_.Tell(
      {RecordEvent::Kind::kReadmitting, why + ": it does not vote until it is readmitted"});
}

void MetadataStore::BeginStorageId(Raft::State state, uint64_t storage_id) {
  state.self.storage_id = storage_id;
  raft_driver_ = std::make_unique<RaftDriver>(parts_, std::move(state), /*loaded=*/false);
  saved_.admitted = false;
  renewed_ = true;
  for (auto& [id, peer] : peers_) peer.informed = false;
}

void MetadataStore::Resume() {
  // A group changes its members so often that only the seeds may lead to those who know better.
  if (options_.group && now_ - recovering_since_ < options_.HandshakeTimeout()) return;
  Raft::State state = raft_driver_->state();
  const VersionPtr newest =
      newest_ != nullptr && newest_->stamp > state.accepted->stamp ? newest_ : state.accepted;
  const MemberId former{table_.self_id(), saved_.former_storage_id};
  const Member* own = newest->content->Find(former.node);
  const auto has_told = [&](const Member& member) {
    const auto peer = peers_.find(member.id.node);
    return &member == own || (peer != peers_.end() && peer->second.informed);
  };
  if (own == nullptr || own->id != former) return;
  const SharedList<Member>& members = newest->content->members;
  if (const auto silent = std::ranges::find_if_not(members, has_told); silent != members.end()) {
    if (now_ - recovering_since_ < 2 * options_.node_timeout || std::exchange(told_wait_, true))
      return;
    return telemetry_.Tell(
        {RecordEvent::Kind::kReadmitting,
         absl::StrCat("no majority readmits this node, so it waits for all members: start node ",
                      silent->id.node.ToHex(), ", or recover the cluster")});
  }
  if (newest->HasVoter(former)) state.accepted = newest;
  state.term = std::max(state.term, newest_term_);
  state.vote = former;  // The node may have voted in that term.
  if (newest->content->members.size() > 1) leases_from_ = now_ + SurelyOver(options_.ServeLease());
  BeginStorageId(std::move(state), std::exchange(saved_.former_storage_id, 0));
}

bool MetadataStore::Advance() {
  const uint64_t store = *parts_.process.store;
  if (std::exchange(saved_.store, store) != store) Recover("the state of this node is a copy");
  if (recovering()) Resume();
  raft_driver_->Advance();
  const VersionPtr& committed = raft_driver_->state().committed;
  if (committed->stamp == applied_->stamp && !renewed_) return false;
  applied_ = committed;
  index_.Follow(applied_->content);
  JudgeStanding();
  renewed_ = false;
  return true;
}

void MetadataStore::JudgeStanding() {
  const Member* member = content().Find(table_.self_id());
  if (member != nullptr && member->id == id()) {
    saved_.admitted = true;
    saved_.invited = saved_.anew = saved_.newcomer = false;
    if (saved_.carry_over && HasInherited(content(), applied_->cluster, *saved_.carry_over))
      saved_.carry_over.reset();
    saved_.former_storage_id = 0;
    saved_.slots = {};
    return;
  }
  if (!saved_.admitted && (member != nullptr || !recovering())) return;
  const Departed* departed = content().FindDeparted(table_.self_id());
  // A node that was away hears of its removal only after the invitation that was to undo it.
  saved_.invited = member != nullptr || (departed != nullptr && departed->retired) ||
                   applied_->stamp <= invited_as_of_;
  saved_.former_storage_id = 0;
  BeginStorageId(raft_driver_->state(), DrawStorageId(parts_.process.rng));
}

std::optional<JoinRequest> MetadataStore::RequestToJoin() const {
  if (admitted() || !saved_.invited || !raft_driver_->durable()) return std::nullopt;
  // To resume the former storage id changes no voter. A twin is refused in this time.
  if (recovering() && now_ - recovering_since_ < options_.RoundLength()) return std::nullopt;
  const Member* member = content().Find(table_.self_id());
  return JoinRequest{member == nullptr ? 0 : member->id.storage_id,
                     self().shard,
                     IsPrimary(),
                     saved_.anew,
                     saved_.slots,
                     epoch_.value()};
}

void MetadataStore::Address(ControlMessage& message, const NodeId& peer) const {
  message.raft = raft_driver_->MessageTo(peer);
  const auto found = peers_.find(peer);
  if (found == peers_.end()) return;
  message.seen_storage_id = found->second.report.id.storage_id;
  message.seen_term = found->second.term;
  message.seen_accepted = found->second.accepted;
  if (!found->second.report.recovering) return;
  message.newest_term = raft_driver_->state().term;
  message.newest = raft_driver_->state().accepted;
}

Saved MetadataStore::ToSave() const {
  Saved saved = saved_;
  saved.raft = raft_driver_->state();
  return saved;
}

}  // namespace clusterkit::metadata
