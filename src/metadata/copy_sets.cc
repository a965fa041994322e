#include "metadata/copy_sets.h"

#include <algorithm>
#include <utility>

#include "health/thresholds.h"

namespace clusterkit {

void CopySets::OnNewRole() {
  term_.reset();
  copies_by_id_.clear();
  agreed_.reset();
  proposed_.reset();
  before_ = {};
  begins_at_.reset();
}

void CopySets::OnElected(Epoch term, const SafeWritesBefore& before) {
  OnNewRole();
  term_ = term;
  before_ = before;
  last_version_ = 0;
}

void CopySets::OnCommitted(const CopySet& set) {
  committed_ = proposed_ && CopySet::Compare(set, *proposed_) == 0;
}

// The copy is still where it was, and its node still copies from this one.
bool CopySets::Exists(const Situation& situation, const CopyId& id) const {
  const ShardMembers::Replica* node = members_->Find(id.node);
  if (node == nullptr || node->primary != members_->self.id) return false;
  const auto& confirmed = situation.replication.confirmed;
  return std::none_of(confirmed.begin(), confirmed.end(), [&](const ConfirmedCopy& told) {
    return told.copy.node == id.node && told.copy.number != id.number && told.term == *term_;
  });
}

bool CopySets::IsOnline(const CopyId& id) const {
  const ShardMembers::Replica* node = members_->Find(id.node);
  return node != nullptr && node->health == Health::kOnline;
}

bool CopySets::SpansZones(const Situation& situation, const CopyId& id) const {
  if (situation.min_zones <= 1) return true;
  const ShardMembers::Replica* node = members_->Find(id.node);
  return node != nullptr && !node->zone.empty() && !members_->self.zone.empty() &&
         node->zone != members_->self.zone;
}

// While a safe write waits for a copy, time counts against that copy. While none waits, a copy that
// does not answer may still be elected, and costs nothing.
void CopySets::JudgeLag(const Situation& situation, const CopyId& id, Copy& copy,
                        uint64_t confirmed) {
  if (copy.lag && confirmed >= copy.lag->offset) {
    copy.lag.reset();
    copy.left_behind = false;
  }
  const std::optional<uint64_t>& waits = situation.replication.safe_write_waits;
  if (!copy.lag && waits && confirmed < *waits) copy.lag = Copy::Lag{*waits, situation.now};
  if (!copy.lag || copy.left_behind) return;
  if (!waits) {
    copy.lag.reset();
    return;
  }
  const absl::Duration longest =
      situation.hosted ? health::HostedCopyTimeout(*options_) : options_->CopyTimeout();
  copy.left_behind = !IsOnline(id) || situation.now - copy.lag->since >= longest;
}

bool CopySets::HasSet(const Situation& situation) const {
  return before_.any || !situation.accepted.open() || (agreed_ && !agreed_->open());
}

// Safe writes begin when all voters have them switched on, and all nodes of the shard, for the copy
// of a node without them cannot have safe writes. Once a shard has safe writes, only its own
// primary can end that. A setting that one node lost in a restart must not make the writes of
// others fast.
bool CopySets::AllHaveSafeWrites(const ClusterView& view) {
  const auto agrees = [&](const NodeView* node) {
    const bool asked = node->shard == view.self().shard || view.IsVoter(node->id);
    // With a record, a node that has failed before it spoke here is known to have them.
    const bool known = view.record() != nullptr && node->health == Health::kFail;
    return node->safe_writes || !asked || known;
  };
  return std::ranges::all_of(view.shard_nodes(), agrees) &&
         std::ranges::all_of(view.voters(), agrees,
                             [&](const NodeId& voter) { return view.Find(voter); });
}

void CopySets::Follow(const Situation& situation) {
  const ReplicationStatus& replication = situation.replication;
  if (situation.now - sampled_at_ >= options_->CopyTimeout()) {
    offset_before_ = std::exchange(offset_, replication.progress.offset);
    sampled_at_ = situation.now;
  }
  // In an earlier role this node may have had data that had come further.
  offset_before_ = std::min(offset_before_, replication.progress.offset);
  const auto stays = [&](const auto& entry) {
    return !situation.leaving(entry.first.node) && IsOnline(entry.first) &&
           entry.second.caught_up && !entry.second.left_behind && Exists(situation, entry.first);
  };
  const auto stay = std::ranges::count_if(copies_by_id_, stays);
  const bool spread = SpansZones(situation, Own(situation)) ||
                      std::ranges::any_of(copies_by_id_, [&](const auto& entry) {
                        return stays(entry) && SpansZones(situation, entry.first);
                      });
  // Others will do.
  const auto may_go = [&](const CopyId& id) {
    return spread && stay + 1 >= members_->MinCopies(*options_) && situation.leaving(id.node);
  };
  for (const ConfirmedCopy& told : replication.confirmed) {
    if (told.term != *term_ || told.copy.number == 0 || copies_by_id_.contains(told.copy)) continue;
    if (may_go(told.copy)) continue;
    // A copy that is far behind would only keep safe writes waiting.
    if (told.offset < offset_before_ || copies_by_id_.size() + 1 >= kMaxCopies) continue;
    if (Exists(situation, told.copy)) copies_by_id_.emplace(told.copy, Copy());
  }
  for (auto& [id, copy] : copies_by_id_) {
    if (!copy.from && copy.number != 0 && replication.obeys_copies >= copy.number) {
      copy.from = replication.progress.offset;
    }
    uint64_t confirmed = 0;
    for (const ConfirmedCopy& told : replication.confirmed) {
      if (told.copy == id && told.term == *term_) confirmed = told.offset;
    }
    copy.caught_up = copy.caught_up || (copy.from && confirmed >= *copy.from);
    JudgeLag(situation, id, copy, confirmed);
  }
  absl::erase_if(copies_by_id_, [&](const auto& entry) {
    const auto& [id, copy] = entry;
    return !copy.proposed && (copy.left_behind || may_go(id) || !Exists(situation, id));
  });
}

std::vector<CopyId> CopySets::Wanted(const Situation& situation, Cause& cause) const {
  std::vector<CopyId> members{Own(situation)}, leaving;
  cause = Cause::kCaughtUp;
  for (const auto& [id, copy] : copies_by_id_) {
    if (!Exists(situation, id)) {
      cause = Cause::kGone;
    } else if (copy.left_behind) {
      cause = Cause::kLeftBehind;
    } else if (copy.caught_up) {
      (situation.leaving(id.node) ? leaving : members).push_back(id);
    }
  }
  // A copy whose node is down is on the list, and does not make up for one that goes.
  const auto living = std::count_if(members.begin(), members.end(), [&](const CopyId& id) {
    return id.node == members_->self.id || IsOnline(id);
  });
  const auto spans = [&](const CopyId& id) { return SpansZones(situation, id); };
  if (living < members_->MinCopies(*options_) || std::ranges::none_of(members, spans)) {
    members.insert(members.end(), leaving.begin(), leaving.end());
  } else if (!leaving.empty()) {
    cause = Cause::kGone;
  }
  if (!agreed_) cause = Cause::kElected;
  std::sort(members.begin(), members.end());
  return members;
}

void CopySets::Propose(std::vector<CopyId> members, Cause cause) {
  const bool tainted = before_.tainted && !members.empty();
  proposed_ = CopySet{*term_, ++last_version_, std::move(members), tainted};
  proposed_for_ = cause;
  for (const CopyId& id : proposed_->members) {
    if (const auto copy = copies_by_id_.find(id); copy != copies_by_id_.end()) {
      copy->second.proposed = true;
    }
  }
  committed_ = false;
}

bool CopySets::Commit(const Situation& situation) {
  if (!committed_) return false;
  // A copy that has missed the first set of a term may stand still, as that of a former primary
  // with a hung disk does. Writes wait for it only after it has come as far as that set.
  if (!agreed_ && situation.hosted) {
    offset_ = offset_before_ = situation.replication.progress.offset;
    absl::erase_if(copies_by_id_, [](const auto& entry) {
      return !entry.second.proposed && !entry.second.caught_up;
    });
  }
  agreed_ = std::exchange(proposed_, std::nullopt);
  if (agreed_->open()) before_ = {};
  absl::erase_if(copies_by_id_, [this](const auto& entry) {
    return entry.second.proposed &&
           !std::binary_search(agreed_->members.begin(), agreed_->members.end(), entry.first);
  });
  return true;
}

// Before the voters have agreed to a first set clients wait. They do not wait for ever, nor for
// copies that the shard does not have.
CopySets::State CopySets::Beginning(const Situation& situation) {
  if (!begins_at_) begins_at_ = situation.now;
  const bool hopeless = members_->CountOnline() < members_->MinCopies(*options_) ||
                        situation.now - *begins_at_ >= options_->node_timeout;
  return hopeless ? State::kTooFew : State::kBeginning;
}

bool CopySets::LeftOut(const NodeId& replica) const {
  if (!switched_on_) return true;
  const auto is_there = [&](const auto& entry) { return entry.first.node == replica; };
  return agreed_ && !agreed_->open() && !proposed_ && !agreed_->AdmitsCopyAt(replica) &&
         std::none_of(copies_by_id_.begin(), copies_by_id_.end(), is_there);
}

CopySets::Decision CopySets::Advance(const ClusterView& view, const Situation& situation) {
  if (std::exchange(view_version_, view.version()) != view.version()) {
    viewed_ = ShardMembers::Of(view);
    all_agree_.reset();
  }
  members_ = &viewed_;
  if (!all_agree_ && options_->safe_writes && !HasSet(situation))
    all_agree_ = AllHaveSafeWrites(view);
  return Decide(situation, all_agree_.value_or(false));
}

CopySets::Decision CopySets::Advance(const ShardMembers& members, const Situation& situation) {
  members_ = &members;
  return Decide(situation, /*all_agree=*/true);
}

CopySets::Decision CopySets::Decide(const Situation& situation, bool all_agree) {
  Decision decision;
  switched_on_ = options_->safe_writes && (HasSet(situation) || all_agree);
  const uint64_t copy = situation.replication.copy;
  // Other data than that which was elected.
  const uint64_t before = std::exchange(own_copy_, copy);
  if (before != 0 && before != copy) OnNewRole();
  // Switched off, the shard still has a set, which would keep good copies from being elected.
  const bool releasing = proposed_ && proposed_->open();
  const bool release = !options_->safe_writes && (releasing || HasSet(situation));
  const bool possible = situation.leads && copy != 0 && switched_on_;
  if (!possible && !(release && situation.leads)) {
    Publish(situation, State::kOff, std::nullopt, decision);
    return decision;
  }
  // The node may have restarted, and move slots before its election.
  before_.tainted = before_.tainted || situation.accepted.tainted;
  decision.stand = !term_ || situation.term > *term_;
  if (!term_) {
    Publish(situation, Beginning(situation), std::nullopt, decision);
    return decision;
  }
  Follow(situation);
  std::optional<Cause> news;
  if (proposed_ && Commit(situation)) news = proposed_for_;

  Cause cause = Cause::kCommand;
  std::vector<CopyId> members;
  if (!release) members = Wanted(situation, cause);
  const size_t least = static_cast<size_t>(members_->MinCopies(*options_));
  const auto spans = [&](const CopyId& id) { return SpansZones(situation, id); };
  const bool enough = release || (members.size() >= least && std::ranges::any_of(members, spans));
  const CopySet* last = proposed_ ? &*proposed_ : agreed_ ? &*agreed_ : nullptr;
  // One that enters can wait for the set before; safe writes wait for one that is to leave.
  const bool urgent = last != nullptr && !std::includes(members.begin(), members.end(),
                                                        last->members.begin(), last->members.end());
  const bool other_members = last == nullptr || last->members != members;
  const bool newly_tainted = last != nullptr && !release && before_.tainted && !last->tainted;
  if (newly_tainted) cause = Cause::kCommand;
  const bool waits = situation.replication.data_unverified && last == nullptr;
  if (enough && !waits && (other_members || newly_tainted) && (!proposed_ || urgent)) {
    Propose(std::move(members), cause);
  }

  // Those that are about to enter will do, too: a safe write can wait for them.
  size_t following = 1;
  bool spread = spans(Own(situation));
  for (const auto& [id, other] : copies_by_id_) {
    if (other.left_behind || !Exists(situation, id)) continue;
    ++following;
    spread = spread || spans(id);
  }
  State state = following < least || !spread ? State::kTooFew : State::kReady;
  if (release) {
    state = State::kOff;
  } else if (!agreed_ || agreed_->open()) {
    state = Beginning(situation);
  }
  Publish(situation, state, news, decision);
  return decision;
}

void CopySets::Publish(const Situation& situation, State state, std::optional<Cause> news,
                       Decision& decision) {
  ShardCopies next;
  next.state = state;
  next.number = last_number_;
  const ShardMembers::Replica& self = members_->self;
  const auto* primary = self.primary ? members_->Find(*self.primary) : &self;
  // What is confirmed to a primary that was replaced must not look as if its successor had it.
  if (primary != nullptr && primary->term == self.term) next.term = self.term;
  if (state != State::kOff) {
    next.must_have.push_back(Own(situation));
    for (const auto& [id, copy] : copies_by_id_) next.must_have.push_back(id);
    std::sort(next.must_have.begin(), next.must_have.end());
    if (agreed_) next.agreed = *agreed_;
    next.agreed.tainted = before_.tainted;  // Said at once, even if there will be no set.
  }
  const bool fresh = std::any_of(copies_by_id_.begin(), copies_by_id_.end(),
                                 [](const auto& entry) { return entry.second.number == 0; });
  if (fresh || next.must_have != copies_->must_have) {
    next.number = ++last_number_;
    for (auto& [id, copy] : copies_by_id_) {
      if (copy.number == 0) copy.number = next.number;
    }
  }
  if (next == *copies_) return;
  if (!news && next.state != copies_->state) {
    // Back from too few, or switched.
    if (next.state == State::kReady) news = Cause::kCaughtUp;
    if (next.state == State::kOff && copies_->state != State::kBeginning) news = Cause::kCommand;
    if (next.state == State::kTooFew) news = Cause::kTooFew;
  }
  decision.events.push_back(CopiesChanged{news.value_or(Cause::kPending), next.state, next.agreed});
  copies_ = std::make_shared<ShardCopies>(std::move(next));
  decision.changed = true;
}

CopyId CopySets::Own(const Situation& situation) const {
  return {members_->self.id, situation.replication.copy};
}

}  // namespace clusterkit
