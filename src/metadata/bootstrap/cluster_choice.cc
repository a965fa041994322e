#include "metadata/bootstrap/cluster_choice.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/printable.h"
#include "clusterkit/failure_detector.h"
#include "membership/own_departure.h"
#include "metadata/bootstrap/arbitration.h"
#include "metadata/bootstrap/carry_over.h"
#include "metadata/bootstrap/seed_dialer.h"

namespace clusterkit::metadata {

ClusterChoice::ClusterChoice(const Parts& parts, const MetadataStore& metadata,
                             const Leases& leases)
    : Part(parts), parts_(parts), metadata_(metadata), leases_(leases) {}

void ClusterChoice::Greet(SeedGreeting& greeting) const {
  greeting.cluster = metadata_.applied().cluster;
  greeting.founded_at = metadata_.content().founded_at;
  greeting.generation = metadata_.content().generation.count;
  greeting.member = metadata_.admitted();
  greeting.leased = IsLeased();
  greeting.without_majority = !options_.group && !MayBeAtWork();
}

bool ClusterChoice::IsLeased() const {
  return options_.group && now_ < std::min(leases_.ends().serve, LeaseLimit());
}

// A voter may give another member a lease before it has one itself.
bool ClusterChoice::MayBeAtWork() const {
  if (IsLeased() || parts_.arbitration.enabled()) return IsLeased();
  return metadata_.newest().voters.IsQuorum([this](const MemberId& voter) {
    if (voter.node == table_.self_id()) return voter == metadata_.id();
    const Report* report = metadata_.ReportOf(voter.node);
    const std::optional<Instant> heard = parts_.detector.LastHeard(voter.node);
    return report != nullptr && report->id == voter && heard &&
           now_ - *heard < options_.RoundLength();
  });
}

// --- A second cluster ----------------------------------------------------------------------------

void ClusterChoice::OnOtherCluster(const SeedGreeting& other, const std::string& host) {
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
    if (parts_.departure.goes()) return GiveUpLease(host);
    CarryOver carry_over = Known();
    // A later generation of this group, or an arbiter's takeover, is no second group.
    carry_over.yielded =
        own.leased || (other.founded_at != own.founded_at && !parts_.arbitration.enabled());
    return Leave(
        {absl::StrCat("this node gives its group up for the group at ", PrintableAscii(host),
                      ", because ", own.leased ? "that one is older" : "its own gives out no slots",
                      "; the configuration of that group counts, if it has one"),
         carry_over, own.cluster});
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
void ClusterChoice::GiveUpLease(const std::string& host) {
  if (std::exchange(outranked_, true)) return;
  serving_.Revoke();
  telemetry_.Tell(
      {RecordEvent::Kind::kOtherCluster,
       absl::StrCat("this node is leaving, and owns no slots from now on because the group at ",
                    PrintableAscii(host), " gives them out")});
}

std::optional<OtherCluster> ClusterChoice::other_cluster() const {
  if (!sighting_ || sighting_->last < sighting_->shown_from) return std::nullopt;
  return sighting_->other;
}

// --- The arbiter ---------------------------------------------------------------------------------

// A node whose disk was restored must not serve by the mandate of members with another history.
void ClusterChoice::OnMandate(const ControlMessage& message, Instant sent) {
  const Version& own = *metadata_.raft_driver().state().committed;
  if (!message.mandate || !message.report || message.raft->committed != own.stamp ||
      message.holds_committed != own.content->mark)
    return;
  parts_.arbitration.OnMandate(metadata_.applied().cluster, *message.mandate, sent);
}

Instant ClusterChoice::LeaseLimit() const {
  if (outranked_) return Instant::InfinitePast();
  return parts_.arbitration.LeaseLimit(metadata_.applied().cluster,
                                       metadata_.content().GreatestToken());
}

// --- Starting over -------------------------------------------------------------------------------

// A former member of a service has data, and an operator may have removed it.
bool ClusterChoice::HoldsNoPromise() const {
  return !metadata_.admitted() && (options_.group || metadata_.newcomer());
}

void ClusterChoice::OnCron() {
  if (sighting_ && now_ - sighting_->last >= 2 * options_.HandshakeTimeout()) {
    if (sighting_->told)
      telemetry_.Tell({RecordEvent::Kind::kOtherCluster, "the second cluster no longer answers"});
    sighting_.reset();
  }
  // In a sparse cluster, other nodes without a place may go on calling a dead member online.
  const auto is_reached = [this](const Member& member) {
    if (member.id.node == table_.self_id() || !metadata_.Reaches(member.id)) return false;
    const std::optional<Instant> heard = parts_.detector.LastHeard(member.id.node);
    return heard && now_ - *heard < options_.HandshakeTimeout();
  };
  if (!parts_.seeds.has_seeds() || !HoldsNoPromise() ||
      std::ranges::any_of(metadata_.content().members, is_reached))
    in_touch_at_ = now_;
  if (now_ - in_touch_at_ < 2 * options_.HandshakeTimeout()) return;
  Leave({"this node is no member of its cluster and reaches none, so it forgets that cluster",
         Known()});
}

void ClusterChoice::Advance() {
  if (other_cluster() && !std::exchange(sighting_->told, true)) {
    telemetry_.Tell(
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
  outranked_ = outranked_ && parts_.departure.goes();
  if (MayBeAtWork()) at_work_at_ = now_;
  if (parts_.arbitration.enabled()) AskArbiter();
}

void ClusterChoice::AskArbiter() {
  Arbitration& arbitration = parts_.arbitration;
  const auto lacks_arbiter = [this](const Member& member) {
    const Report* report = metadata_.ReportOf(member.id.node);
    return report != nullptr && !report->has_arbiter && metadata_.Reaches(member.id);
  };
  const bool lacks_mandate = now_ >= LeaseLimit();
  // A lease from before this version would cover tokens above the arbiter's ceiling.
  if (lacks_mandate && now_ < serving_.grant_lease()->until()) serving_.Revoke();
  const std::optional<NodeId> controller = metadata_.raft_driver().raft().controller();
  arbitration.Advance(
      {.cluster = metadata_.applied().cluster,
       .backed = now_ < leases_.ends().serve && controller,
       .controls = controller == table_.self_id(),
       .departs = parts_.departure.goes(),
       .mixed = lacks_mandate && std::ranges::any_of(metadata_.content().members, lacks_arbiter),
       .known = Known(),
       .generation = metadata_.content().generation.count,
       .clock = parts_.process.Clock(),
       .leased = IsLeased()},
      now_, parts_.process.rng);
  if (arbitration.won()) Leave({"this node gives its group up for the next generation", Known()});
}

CarryOver ClusterChoice::Known() const {
  const Content& newest = *metadata_.raft_driver().state().accepted->content;
  return {std::min(newest.GreatestToken(), kGreatestToldToken), metadata_.content().config,
          metadata_.applied().cluster};
}

// To start over would call a departure off.
void ClusterChoice::Leave(FreshStart start) {
  if (fresh_start_ || parts_.departure.goes()) return;
  const std::optional<CarryOver>& earlier = metadata_.carry_over();
  start.carry_over = Combine(earlier, *start.carry_over);
  // What stems from two groups is news to each of them.
  if (earlier && earlier->cluster != metadata_.applied().cluster)
    start.carry_over = CarryOver{start.carry_over->token, start.carry_over->config};
  if (!options_.group) start.carry_over.reset();
  fresh_start_ = std::move(start);
}

}  // namespace clusterkit::metadata
