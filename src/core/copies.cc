// Safe writes: what CopySets decides, carried out, and what this node answers as a voter.

#include <utility>
#include <variant>

#include "core/impl.h"

namespace clusterkit {

// Whether the copy here has all safe writes, as far as this node knows.
DataGuard::SafeWrites NodeCore::Impl::SafeWritesHere() {
  using SafeWrites = DataGuard::SafeWrites;
  const uint64_t copy = copy_.status().copy;
  // A host that names no copy tells by itself whether its data is there. Who was elected knows it
  // from more voters than this one.
  if (!IsPrimary() || copy == 0 || !copy_.reported() || copy_sets_.elected()) {
    return SafeWrites::kThere;
  }
  // An operator had this node take over. Nobody has told it yet which copies there are.
  if (votes_ && coordinator_.InheritsVote() && options_.safe_writes) return SafeWrites::kUnknown;
  const bool there = ledger().CopiesOf(self().shard).Admits({table_.self_id(), copy});
  return there ? SafeWrites::kThere : SafeWrites::kMissing;
}

// Whether safe writes may depend on the copy of this replica.
bool NodeCore::Impl::HasSafeCopy() const {
  return options_.safe_writes && copy_.status().copy != 0 && self().term.value != 0 &&
         copy_.progress().synced;
}

// Whether this node may drop its copy now. If not, it has asked its primary.
bool NodeCore::Impl::MayDropCopy() {
  const bool led = self().primary && table_.Find(*self().primary) != nullptr;
  if (!HasSafeCopy() || !led) return true;
  announce_ = announce_ || !copy_exit_.Asks(now_);
  return copy_exit_.MayGo(now_);
}

// An operator has told this node to follow another primary.
void NodeCore::Impl::FollowNextPrimary() {
  if (!copy_exit_.next_primary()) return;
  const NodeId next = *copy_exit_.next_primary();
  const KnownNode* primary = table_.Find(next);
  if (primary == nullptr || primary->role != Role::kPrimary) {
    copy_exit_.Follow(std::nullopt);
  } else if (primary->shard == self().shard || MayDropCopy()) {
    BecomeReplica(next, RoleChanged::Cause::kCommand);
  }
}

void NodeCore::Impl::AdvanceCopies() {
  const std::shared_ptr<const ClusterView> view = SharedView();
  const ShardId shard = self().shard;
  // Before the first slot arrives, its keys do.
  const bool has_data = !table_.OwnSlots().Empty() || !slot_marks_.open()->HasNoMarks();
  const bool leads = IsPrimary() && has_data && !data_guard_.active();
  const auto leaving = [this](const NodeId& id) {
    return table_.Find(id) != nullptr && table_.facts(id).leaves_shard;
  };
  const CopySets::Decision decision =
      copy_sets_.Advance({*view, voter_sets_, copy_.status(), ledger().VotedIn(shard),
                          ledger().CopiesOf(shard), leaving, leads, now_});
  for (const Event& event : decision.events) Emit(event);
  // The voters know this copy now. An operator's word was for the one before.
  const CopySet& agreed = copy_sets_.copies()->agreed;
  if (decision.changed && !agreed.open() && data_guard_.overruled()) {
    data_guard_.OnCopyAccepted();
  }
  if (decision.changed) {
    for (const NodeId& peer : table_.Peers()) {
      if (leaving(peer) && copy_sets_.LeftOut(peer)) Ping(peer);  // It waits for this.
    }
  }
  if (decision.propose) {
    const VoteLedger::Acceptance own =
        coordinator_.ConsiderCopies(*view, shard, table_.self_id(), *decision.propose);
    // The request leaves when this is durable, and so does each view that rests on it.
    if (own.changed) saves_.Want(/*sync=*/true);
    if (view->IsVoter(table_.self_id())) {
      copy_sets_.OnAnswer(table_.self_id(), voter_sets_.own(),
                          {shard, decision.propose->term, decision.propose->version, own.refusal});
    }
    RefreshFacts();
    for (const NodeId& voter : view->voters()) {
      if (voter != table_.self_id())
        SendTo(voter, CopiesProposal{*decision.propose}, Path::kDurable);
    }
  }
  if (decision.stand) StandForOwnPlace();
}

void NodeCore::Impl::OnCopiesProposal(Link& link, const Header& header,
                                      const CopiesProposal& proposal) {
  const CopySet& set = proposal.set;
  const VoteLedger::Acceptance acceptance =
      coordinator_.ConsiderCopies(View(), header.shard, header.sender, set);
  if (acceptance.changed) saves_.Want(/*sync=*/true);
  RefreshFacts();
  const bool accepted = acceptance.refusal == CopiesRefusal::kNone;
  SendBody(link, CopiesAnswer{header.shard, set.term, set.version, acceptance.refusal},
           accepted ? Path::kDurable : Path::kPrompt);
}

void NodeCore::Impl::OnCopiesAnswer(const Header& header, const CopiesAnswer& answer) {
  if (answer.shard != self().shard) return;
  copy_sets_.OnAnswer(header.sender, header.voters_digest, answer);
  if (!voter_sets_.Knows(header.voters_digest)) Ping(header.sender);  // The answer names them.
}

}  // namespace clusterkit
