// The log: what happens to a node, in sentences for an operator.
//
// A failover causes hundreds of events, which nobody wants to read. So the log does not print
// events. It takes a picture of the cluster from time to time (Scene), and says what differs from
// the last one. Narrator makes those sentences, and ServerLog decides when to look.

#ifndef CLUSTERKIT_ADMIN_LOG_NARRATOR_H_
#define CLUSTERKIT_ADMIN_LOG_NARRATOR_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "admin/log/scene.h"
#include "admin/log/words.h"
#include "base/repeat_filter.h"
#include "clusterkit/event.h"
#include "clusterkit/record.h"
#include "clusterkit/time.h"

namespace clusterkit {

// Tells of voters, the controller and shards, once they have come to rest.
//
// A failover or a move changes many shards in several steps, and takes a line or two this way.
class OutlineTeller {
 public:
  static constexpr absl::Duration kRest = absl::Seconds(1);
  static constexpr absl::Duration kLongestWait = absl::Seconds(10);  // For that rest.
  // A node of a service that is not ready so long after it has joined is worth a warning.
  static constexpr absl::Duration kSlowStart = absl::Seconds(30);

  OutlineTeller(bool group, LogWriter write)
      : nouns_(LogNouns::Of(group)), write_(std::move(write)), awaits_readiness_(!group) {}

  // Call it for each new scene, and a few times a second.
  void See(const Scene& scene, Instant now);
  // This node is the controller, and has begun to move something.
  void OnStep(const std::string& text, Instant now);
  // Does not wait for the rest.
  void Flush(const Scene& scene);
  bool was_ready() const { return was_ready_; }

 private:
  void NoteChange(Instant now);
  void TellVoters(const Scene& scene) const;
  void TellSteps();
  void TellShards(const Scene& scene) const;
  void Say(LogLevel level, const auto&... words) const;

  const LogNouns nouns_;
  const LogWriter write_;
  bool awaits_readiness_;
  std::optional<Instant> first_seen_;
  Outline seen_, told_;
  bool was_ready_ = false;               // Until then, the shards are only being set up.
  std::optional<Instant> first_change_;  // That is not told yet.
  Instant last_change_;
  size_t steps_ = 0;
  std::string first_step_;
};

// Most lines are the difference between two scenes, so whatever happens between them is folded, and
// events only add the causes. It has no clock, and does no I/O.
class Narrator {
 public:
  struct Setup {
    bool group = false;
    bool partitions = false;  // Grants count partitions, and not slots.
    std::string address = {};
    std::vector<std::string> seeds = {};
    bool loopback = false;  // So the whole cluster runs on one machine, on purpose.
  };
  enum class GrantChange : uint8_t { kGained, kRevoked, kLost };

  // A loop that has stood still for so long is worth a warning.
  static constexpr absl::Duration kLongPause = absl::Seconds(1);
  // So is a bootstrap that has waited for so long. A healthy one takes a few node timeouts.
  static constexpr absl::Duration kLongBootstrap = absl::Minutes(1);

  Narrator(Setup setup, const LogWriter& write);

  void OnStart();
  // Tells what has changed, and all that waits for a scene.
  void See(Scene scene, Instant now);
  // The same, if the scene is still the last one. Call one of the two a few times a second.
  void Tick(Instant now);
  void OnEvent(const Event& event, Instant now);
  void OnRecordEvent(const RecordEvent& event, Instant now);
  void OnNotice(std::string_view text, Instant now);
  // It is told with the next scene, which shows its cause.
  void OnGrant(GrantChange change, size_t count, uint64_t token);
  void OnPause(absl::Duration pause);
  void OnStop();
  void OnEnd(bool failed);

  std::string NameOf(const NodeId& id) const;

 private:
  struct GrantNews {
    GrantChange change;
    size_t count;
    uint64_t least_token, greatest_token;
  };

  // A warning only if its trouble lasts until it is due.
  struct HeldNotice {
    std::string text;
    Instant due = Instant::InfinitePast();
  };

  void TellJoin();
  void TellMembers();
  void TellFailures();
  void TellOwnPart();
  void TellGrant(const GrantNews& news);
  void TellGrants();
  void TellWhatLasts(Instant now);
  void TellRefusal(const PeerRefused& refused, Instant now);
  void TellShardNotices();
  void TellLostMajority(const std::string& text);
  // Replaces the ids of members.
  std::string WithAddresses(std::string_view text) const;
  void Say(LogLevel level, const auto&... words) const;

  const Setup setup_;
  const LogNouns nouns_;
  const LogWriter write_;
  OutlineTeller outline_;
  Scene scene_;
  std::optional<Scene> told_;  // Empty: the log has not said that this node has joined.
  bool lacks_majority_ = false, stopping_ = false, left_ = false;
  size_t owned_ = 0;
  RepeatFilter refusals_, removals_;  // Apart, because strangers can fill the first.
  HeldNotice too_few_copies_, slow_start_;

  // These wait for the next scene.
  std::map<NodeId, HealthChanged::Cause> suspicions_;  // Until the member fails, or answers.
  std::vector<NodeId> failures_;
  std::vector<GrantNews> grants_;

  // Shards that have the same trouble tell of it within moments, and share a line.
  std::map<std::string, std::vector<std::string>> shards_by_notice_;
  Instant shard_notices_due_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_ADMIN_LOG_NARRATOR_H_
