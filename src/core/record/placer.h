// Placer is the controller's part for shards whose replicas are hosted.

#ifndef CLUSTERKIT_CORE_RECORD_PLACER_H_
#define CLUSTERKIT_CORE_RECORD_PLACER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "core/part.h"
#include "core/record/absences.h"
#include "core/record/metadata_store.h"
#include "core/record/relay.h"
#include "engine/hosted/reports.h"
#include "engine/hosted/vacancies.h"

namespace clusterkit::record {

// Hosted replicas do not stand for election. Their hosts report them, and the controller chooses.
class Placer : private Part {
 public:
  Placer(const Platform& platform, const MetadataStore& metadata, const Absences& absences,
         const Relay& relay)
      : Part(platform),
        rng_(platform.process.rng),
        detector_(platform.detector),
        metadata_(metadata),
        absences_(absences),
        relay_(relay) {}

  void OnReport(const NodeId& host) { reported_.insert(host); }
  // The next Advance() looks at all shards.
  void LookAnew() {
    seen_ = nullptr;
    vacancies_.Restart();
  }
  bool AtRest() const { return vacancies_.shards().empty(); }
  void Advance(HostHeard reached, Proposal& proposal);

 private:
  // What keeps placement from trusting a host that is online.
  struct Doubt {
    std::optional<Instant> away_since;  // Short returns do not end an absence.
    Instant away_at = Instant::InfinitePast();
    // Its primaries have stepped down, or it has not taken one over.
    Instant backoff_until = Instant::InfinitePast();
    int backoffs = 0;
  };

  std::vector<ShardId> ShardsToLookAt(const Content& content);
  void BackOff(const NodeId& host);
  void Grant(const ShardId& shard, HostHeard heard, Proposal& proposal);
  void FailOver(const ShardId& shard, HostHeard heard, Proposal& proposal);
  void WatchHandOver(const ShardId& shard, HostHeard heard, Proposal& proposal);
  bool HasFailed(const NodeId& host);
  void EvictLeavers(const std::vector<ShardId>& shards, HostHeard heard, Proposal& proposal);
  void FollowPause(HostHeard heard, Proposal& proposal);
  void AgreeOnCopies(const HostReport& own, HostHeard heard, Proposal& proposal);
  void Found(const HostReport& own, HostHeard heard, Proposal& proposal);
  void Place(const HostReport& own, HostHeard heard, Proposal& proposal);
  std::vector<placement::Member> Nodes(const Content& content, HostHeard heard);
  // Tells each line that was not among those of the last call.
  void Warn(absl::btree_set<std::string> lines);

  Rng& rng_;
  FailureDetector& detector_;
  const MetadataStore& metadata_;
  const Absences& absences_;
  const Relay& relay_;
  // The content and NodeTable::edits() at the last Advance(), and the hosts that have reported
  // since.
  std::shared_ptr<const Content> seen_;
  uint64_t edits_ = 0;
  absl::btree_set<NodeId> reported_;
  size_t next_row_ = 0;
  Vacancies vacancies_{options_};
  absl::btree_map<NodeId, Doubt> doubts_;
  Instant placed_at_ = Instant::InfinitePast();
  absl::btree_set<std::string> warnings_;
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_CORE_RECORD_PLACER_H_
