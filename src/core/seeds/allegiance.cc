#include "core/seeds/allegiance.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/printable.h"
#include "clusterkit/failure_detector.h"
#include "core/seeds/seed_dialer.h"
#include "engine/seeds/arbitration.h"
#include "engine/seeds/heritage.h"

namespace clusterkit::record {

Allegiance::Allegiance(const Platform& platform, const MetadataStore& metadata,
                       const Leases& leases)
    : Part(platform), platform_(platform), metadata_(metadata), leases_(leases) {}

void Allegiance::Greet(SeedGreeting& greeting) const {
  greeting.cluster = metadata_.applied().cluster;
  greeting.founded_at = metadata_.content().founded_at;
  greeting.generation = metadata_.content().generation.count;
  greeting.member = metadata_.admitted();
  greeting.leased = IsLeased();
  greeting.without_majority = !options_.group && !MayBeAtWork();
}

bool Allegiance::IsLeased() const {
  return options_.group && now_ < std::min(leases_.ends().serve, LeaseLimit());
}

// A voter may give another member a lease before it has one itself.
bool Allegiance::MayBeAtWork() const {
  if (IsLeased() || platform_.arbitration.enabled()) return IsLeased();
  return metadata_.newest().voters.IsQuorum([this](const Seat& voter) {
    if (voter.node == table_.self_id()) return voter == metadata_.seat();
    const Report* report = metadata_.ReportOf(voter.node);
    const std::optional<Instant> heard = platform_.detector.LastHeard(voter.node);
    return report != nullptr && report->seat == voter && heard &&
           now_ - *heard < options_.RoundLength();
  });
}

// --- A second cluster ----------------------------------------------------------------------------

void Allegiance::OnOtherCluster(const SeedGreeting& other, const std::string& host) {
  if (!other.member) return;
  SeedGreeting own;
  Greet(own);
  const bool elder = std::tie(other.founded_at, own.generation, other.cluster) <
                     std::tie(own.founded_at, other.generation, own.cluster);
  // A node that is left over from a lost cluster serves nothing, and must not stop this cluster.
  if (elder && other.without_majority) return;
  // If both groups yielded at once, both would end. After this long, no lease of this group is
  // left for which members of the younger one could still be yielding.
  const bool has_stopped = now_ - at_work_at_ >= 2 * options_.node_timeout;
  if (other.leased && (elder || has_stopped)) {
    if (platform_.shard.handover.goes()) return GiveUpLease(host);
    Heritage heritage = Known();
    // A later generation of this group, or an arbiter's takeover, is no second group.
    heritage.yielded =
        own.leased || (other.founded_at != own.founded_at && !platform_.arbitration.enabled());
    return Leave(
        {absl::StrCat("this node gives its group up for the group at ", PrintableAscii(host),
                      ", because ", own.leased ? "that one is older" : "its own gives out no slots",
                      "; the configuration of that group counts, if it has one"),
         heritage, own.cluster});
  }
  const bool known = sighting_ && now_ - sighting_->last < 2 * options_.HandshakeTimeout();
  if (known && sighting_->other.cluster_id == other.cluster) {
    sighting_->last = now_;
    return;
  }
  if (known && (sighting_->other.elder || !elder)) return;
  // A node that has missed a recovery follows the new generation by itself, unless it is refused.
  const bool may_follow = other.founded_at == own.founded_at;
  sighting_ = {{other.cluster, PrintableAscii(host), elder},
               may_follow ? now_ + options_.HandshakeTimeout() : now_,
               now_};
}

// A departing member joins no other group. Its guards and releases would give its slots two owners
// for a whole release timeout, which may be minutes.
void Allegiance::GiveUpLease(const std::string& host) {
  if (std::exchange(outranked_, true)) return;
  platform_.shard.serving.Revoke();
  journal_.Tell(
      {RecordEvent::Kind::kOtherCluster,
       absl::StrCat("this node is leaving, and owns no slots from now on because the group at ",
                    PrintableAscii(host), " gives them out")});
}

std::optional<OtherCluster> Allegiance::other_cluster() const {
  if (!sighting_ || sighting_->last < sighting_->shown_from) return std::nullopt;
  return sighting_->other;
}

// --- The arbiter ---------------------------------------------------------------------------------

// A node whose disk was restored must not serve by the mandate of members with another history.
void Allegiance::OnMandate(const Note& note, Instant sent) {
  const Version& own = *metadata_.agreement().state().committed;
  if (!note.mandate || !note.report || note.consensus->committed != own.stamp ||
      note.holds_committed != own.content->mark)
    return;
  platform_.arbitration.OnMandate(metadata_.applied().cluster, *note.mandate, sent);
}

Instant Allegiance::LeaseLimit() const {
  if (outranked_) return Instant::InfinitePast();
  return platform_.arbitration.LeaseLimit(metadata_.applied().cluster,
                                          metadata_.content().GreatestToken());
}

// --- Starting over -------------------------------------------------------------------------------

// A former member of a service has data, and an operator may have removed it.
bool Allegiance::HoldsNoPromise() const {
  return !metadata_.admitted() && (options_.group || metadata_.newcomer());
}

void Allegiance::OnCron() {
  if (sighting_ && now_ - sighting_->last >= 2 * options_.HandshakeTimeout()) {
    if (sighting_->told)
      journal_.Tell({RecordEvent::Kind::kOtherCluster, "the second cluster no longer answers"});
    sighting_.reset();
  }
  // In a sparse cluster, other nodes without a place may go on calling a dead member online.
  const auto is_reached = [this](const Member& member) {
    if (member.seat.node == table_.self_id() || !metadata_.Reaches(member.seat)) return false;
    const std::optional<Instant> heard = platform_.detector.LastHeard(member.seat.node);
    return heard && now_ - *heard < options_.HandshakeTimeout();
  };
  if (!platform_.seeds.has_seeds() || !HoldsNoPromise() ||
      std::ranges::any_of(metadata_.content().members, is_reached))
    in_touch_at_ = now_;
  if (now_ - in_touch_at_ < 2 * options_.HandshakeTimeout()) return;
  Leave({"this node is no member of its cluster and reaches none, so it forgets that cluster",
         Known()});
}

void Allegiance::Advance() {
  if (other_cluster() && !std::exchange(sighting_->told, true)) {
    journal_.Tell(
        {RecordEvent::Kind::kOtherCluster,
         absl::StrCat("the seeds also lead to a second cluster, ",
                      absl::Hex(sighting_->other.cluster_id, absl::kZeroPad16), " at ",
                      sighting_->other.host, ", which is ",
                      sighting_->other.elder ? "older" : "younger", " than this one",
                      options_.group ? ": the two groups are to merge"
                                     : ". Both have data, so they stay apart: stop the nodes of "
                                       "the one that you do not want, and empty their disks")});
  }
  if (!options_.group) return;
  outranked_ = outranked_ && platform_.shard.handover.goes();
  if (MayBeAtWork()) at_work_at_ = now_;
  if (platform_.arbitration.enabled()) AskArbiter();
}

void Allegiance::AskArbiter() {
  Arbitration& arbitration = platform_.arbitration;
  const auto lacks_arbiter = [this](const Member& member) {
    const Report* report = metadata_.ReportOf(member.seat.node);
    return report != nullptr && !report->has_arbiter && metadata_.Reaches(member.seat);
  };
  const bool lacks_mandate = now_ >= LeaseLimit();
  // A lease from before this version would cover tokens above the arbiter's ceiling.
  if (lacks_mandate && now_ < platform_.shard.serving.grant_lease()->until())
    platform_.shard.serving.Revoke();
  const std::optional<NodeId> controller = metadata_.agreement().consensus().controller();
  arbitration.Advance(
      {.cluster = metadata_.applied().cluster,
       .backed = now_ < leases_.ends().serve && controller,
       .controls = controller == table_.self_id(),
       .departs = platform_.shard.handover.goes(),
       .mixed = lacks_mandate && std::ranges::any_of(metadata_.content().members, lacks_arbiter),
       .known = Known(),
       .generation = metadata_.content().generation.count,
       .clock = platform_.process.Clock()},
      now_, platform_.process.rng);
  if (arbitration.won()) Leave({"this node gives its group up for the next generation", Known()});
}

Heritage Allegiance::Known() const {
  const Content& newest = *metadata_.agreement().state().accepted->content;
  return {std::min(newest.GreatestToken(), kGreatestToldToken), metadata_.content().config,
          metadata_.applied().cluster};
}

// To start over would call a departure off.
void Allegiance::Leave(FreshStart start) {
  if (fresh_start_ || platform_.shard.handover.goes()) return;
  const std::optional<Heritage>& earlier = metadata_.heritage();
  start.heritage = Combine(earlier, *start.heritage);
  // What stems from two groups is news to each of them.
  if (earlier && earlier->cluster != metadata_.applied().cluster)
    start.heritage = Heritage{start.heritage->token, start.heritage->config};
  if (!options_.group) start.heritage.reset();
  fresh_start_ = std::move(start);
}

}  // namespace clusterkit::record
