// What a node may conclude from what it was told: owners, failures, members.

#include <algorithm>
#include <functional>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "clusterkit/describe.h"
#include "metadata/hosting.h"
#include "sim/checkers/checkers.h"

namespace clusterkit::sim {
namespace {

// The node of a service leads many shards, and holds each slot under the epoch of its shard.
Epoch EpochOf(SlotId slot, const NodeView& owner, const ClusterView& view) {
  if (!metadata::HasHostedShards(view)) return owner.config_epoch;
  for (const metadata::ShardDescriptor& shard : view.record()->hosting->version->content->shards) {
    if (shard.slots.Contains(slot)) return shard.config_epoch;
  }
  return {};
}

}  // namespace

void SlotsMoveUp::OnRebound(const NodeId& observer, const SlotsRebound& rebound,
                            const ClusterView& before, const ClusterView& after) {
  std::set<std::pair<NodeId, NodeId>> checked;
  for (const SlotRebind& change : rebound.changes) {
    const NodeId* held = before.slots().OwnerOf(change.slot);
    if (held == nullptr || *held == change.to) continue;
    // The node of a service saves no slots, and binds them anew from the version on its disk. Its
    // former process may have applied a later one.
    if (!change.from && metadata::HasHostedShards(after)) continue;
    if (before.slots().unclaimed().Contains(change.slot)) continue;
    if (SlotSet& told = told_[{observer, change.to}]; told.Contains(change.slot)) {
      told.Remove(change.slot);
      continue;
    }
    if (*held == observer)
      continue;  // It may have been told to give it away. Others are asked, too.
    if (!checked.insert({*held, change.to}).second) continue;
    const NodeView* from = before.Find(*held);
    const NodeView* to = after.Find(change.to);
    // A replica holds nothing under an epoch of its own.
    if (from == nullptr || from->role != Role::kPrimary || to == nullptr) continue;
    // It became a replica first, so that nobody owned the slot for a moment. That is rarely seen:
    // who came back with an old state file does not know that it was elected.
    const NodeView* left = after.Find(*held);
    if (!change.from && left != nullptr && left->role == Role::kReplica) continue;
    Saw();
    // Within a shard the later term leads, whatever the config epochs are.
    const bool leads = to->shard == from->shard && to->term > from->term;
    const Epoch was = EpochOf(change.slot, *from, before), is = EpochOf(change.slot, *to, after);
    if (leads || is > was) continue;
    Report(absl::StrCat("at ", Who(observer), " slot ", change.slot.value, " moved from ",
                        Who(*held), " epoch ", was.value, " to ", Who(change.to), " epoch ",
                        is.value));
  }
}

void FailNeedsMajority::OnReport(const NodeId& observer, const NodeId& reporter,
                                 const NodeId& subject, bool suspected, Instant now) {
  auto& reports = heard_[observer].reports;
  if (suspected) {
    reports[{subject, reporter}] = now;
  } else {
    reports.erase({subject, reporter});
  }
}

void FailNeedsMajority::OnVerdict(const NodeId& observer, const NodeId& reporter,
                                  const NodeId& subject, Instant now) {
  heard_[observer].verdicts[{subject, reporter}] = now;
}

void FailNeedsMajority::OnNotice(const NodeId& observer, const FailNotice& notice, Instant now) {
  heard_[observer].notices[notice.subject].push_back(
      {now, {notice.reporters.begin(), notice.reporters.end()}});
}

void FailNeedsMajority::OnConcluded(const NodeId& observer, const NodeId& subject,
                                    absl::Duration validity, Instant now) {
  Heard& heard = heard_[observer];
  std::set<NodeId>& fresh = heard.concluded[subject];
  for (const auto& [of, at] : heard.reports) {
    if (of.first == subject && now - at <= validity) fresh.insert(of.second);
  }
  for (const auto& [of, at] : heard.verdicts) {
    if (of.first == subject && now - at <= absl::Milliseconds(500)) fresh.insert(of.second);
  }
}

void FailNeedsMajority::OnHeld(const NodeId& observer, const NodeId& subject, Instant since) {
  Heard::Held& held = heard_[observer].held[subject];
  // A second proof must not disown the notes that were sent on the first, and are still under way.
  held.since = held.until == Instant::InfiniteFuture() ? std::min(held.since, since) : since;
  held.until = Instant::InfiniteFuture();
  held.renewed = std::max(held.renewed, since);
}

void FailNeedsMajority::OnCleared(const NodeId& observer, const NodeId& subject, Instant decided,
                                  Instant now) {
  auto& held = heard_[observer].held;
  const auto found = held.find(subject);
  // A notice may have come while the event waited for the disk. Notes have waited with it.
  if (found != held.end() && found->second.renewed <= decided) found->second.until = now;
}

void FailNeedsMajority::OnMessageSent(const NodeId& sender, std::string_view note, Instant now) {
  auto& held = heard_[sender].held;
  std::erase_if(held, [&](const auto& entry) { return entry.second.until < now; });
  Sent& sent = under_way_[std::hash<std::string_view>()(note)] = {{}, now};
  for (const auto& [subject, times] : held) sent.failed.push_back(subject);
}

// A node cannot read each bulletin at once, so a FAIL outlasts its end at the sender for a while.
void FailNeedsMajority::OnMessageHeard(const NodeId& observer, const NodeId& sender,
                                    std::string_view note, absl::Duration validity, Instant now) {
  std::map<NodeId, Instant>& told = heard_[observer].told[sender];
  for (auto& [subject, denied_since] : told) denied_since = std::min(denied_since, now);
  if (const auto sent = under_way_.extract(std::hash<std::string_view>()(note))) {
    for (const NodeId& subject : sent.mapped().failed) told[subject] = Instant::InfiniteFuture();
    // The only voter may have nobody to send a notice to, and its event waits for the disk.
    for (const auto& [subject, times] : heard_[sender].held) {
      if (times.since <= sent.mapped().at && sent.mapped().at <= times.until)
        told[subject] = Instant::InfiniteFuture();
    }
  }
  std::erase_if(told, [&](const auto& entry) { return entry.second + validity < now; });
}

bool FailNeedsMajority::Proves(const std::set<NodeId>& reporters,
                               const std::vector<std::vector<NodeId>>& electorates) {
  const auto reports = [&](const NodeId& id) { return reporters.contains(id); };
  return std::ranges::any_of(electorates, [&](const std::vector<NodeId>& voters) {
    return static_cast<size_t>(std::ranges::count_if(voters, reports)) > voters.size() / 2;
  });
}

void FailNeedsMajority::OnFail(const NodeId& observer, const HealthChanged& change,
                               const std::vector<std::vector<NodeId>>& electorates) {
  Saw();
  const bool by_bulletin = change.needed == 0 && change.reporters.size() == 1;
  Heard& heard = heard_[observer];
  if (by_bulletin && heard.told[change.reporters.front()].contains(change.id)) return;
  std::vector<std::set<NodeId>> proofs;
  if (change.cause == HealthChanged::Cause::kReports) {
    std::set<NodeId>& fresh = heard.concluded[change.id];
    fresh.insert(observer);
    proofs.emplace_back();
    std::set_intersection(fresh.begin(), fresh.end(), change.reporters.begin(),
                          change.reporters.end(),
                          std::inserter(proofs.back(), proofs.back().end()));
    heard.concluded.erase(change.id);
  } else {
    for (const auto& notice : heard.notices[change.id]) proofs.push_back(notice.reporters);
  }
  for (const std::set<NodeId>& proof : proofs) {
    if (Proves(proof, electorates)) return;
  }
  Report(absl::StrCat(
      Who(observer), " takes ", Who(change.id), " as FAIL",
      change.cause == HealthChanged::Cause::kReports
          ? absl::StrCat(" with ", proofs[0].size(), " fresh reports, needs ", change.needed)
          : std::string(" without a notice that proves it")));
}

void FailNeedsMajority::OnOnline(const NodeId& observer, const NodeId& subject, Instant now) {
  constexpr absl::Duration kMoment = absl::Seconds(5);
  std::erase_if(heard_[observer].notices[subject],
                [&](const auto& notice) { return now - notice.at > kMoment; });
}

void FailNeedsMajority::OnStart(const NodeId& observer) { heard_.erase(observer); }

void ForgottenStay::OnForgotten(const NodeId& observer, const NodeId& node, absl::Duration ban,
                                Instant now) {
  bans_[{observer, node}] = {now, now + ban};
}

void ForgottenStay::OnAdded(const NodeId& observer, const NodeAdded& added, Instant now) {
  const auto found = bans_.find({observer, added.id});
  if (found == bans_.end() || now <= found->second.since) return;
  Saw();
  const Instant until = found->second.until;
  if (added.by == NodeAdded::By::kMeet || now >= until) {
    bans_.erase(found);
    return;
  }
  Report(absl::StrCat(Who(observer), " knows ", Who(added.id), " again, ",
                      absl::FormatDuration(until - now), " before the end of its ban"));
}

void ForgottenStay::OnInvited(const NodeId& node) {
  std::erase_if(bans_, [&](const auto& entry) {
    return entry.first.first == node || entry.first.second == node;
  });
}

void ForgottenStay::OnStart(const NodeId& observer) {
  std::erase_if(bans_, [&](const auto& entry) { return entry.first.first == observer; });
}

}  // namespace clusterkit::sim
