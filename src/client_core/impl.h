// The state of a ClientCore. client_core.cc has its inputs, and attempts.cc what Poll() begins.

#ifndef CLUSTERKIT_SRC_CLIENT_CORE_IMPL_H_
#define CLUSTERKIT_SRC_CLIENT_CORE_IMPL_H_

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client_core/backoff.h"
#include "client_core/directory.h"
#include "client_core/last_answers.h"
#include "clusterkit/client_core.h"

namespace clusterkit {
namespace client {

struct OpenCall {
  ClientCore::Call call;
  std::optional<LinkId> link = {};  // Where the attempt is whose answer is awaited.
  std::vector<LinkId> left = {};    // Where earlier attempts are that have no answer yet.
  // With a link: when that attempt was sent. Without: when the next one may be.
  Instant at = Instant::InfinitePast();
  std::optional<absl::Time> since = {};  // Of a write that counts once, while it must not change.
  bool in_doubt = false;                 // An earlier attempt may have been executed.
  bool to_leader = false;                // Of a read with a `max_age`: it is the leader's turn.
  size_t attempts = 0, copies_tried = 0;
  Instant spent_at = Instant::InfiniteFuture();  // When the node gives the last attempt up.
  // Of a read that waits: the links whose nodes watch it, and when a node last found no change.
  std::vector<LinkId> watchers = {};
  Instant renewed_at = Instant::InfinitePast();
  Instant untimely_at = Instant::InfiniteFuture();  // The first kUntimely while in doubt.
  int hops = 0;
  Backoff backoff = {};
  std::string reason = {};  // Why the last attempt has failed.
};

struct OpenCalls {
  void SweepBy(Instant at) { sweep_at = std::min(sweep_at, at); }
  Instant next_sweep() const { return std::max(sweep_at, sweep_after); }

  std::map<uint64_t, OpenCall> by_number;
  size_t bytes = 0;
  Instant sweep_at = Instant::InfinitePast();  // Before this, no older call needs a look.
  Instant sweep_after = Instant::InfinitePast();
};

inline size_t BytesOf(const ClientCore::Call& call) {
  return call.data.size() + (call.until_not ? call.until_not->size() : 0);
}

}  // namespace client

class ClientCore::Impl {
  using KnownNode = client::KnownNode;
  using OpenCall = client::OpenCall;
  using Calls = std::map<uint64_t, OpenCall>;

 public:
  Impl(const std::vector<Endpoint>& seeds, const ClientCoreOptions& options, uint64_t random)
      : options_(options),
        rng_(random),
        id_(std::max<uint64_t>(rng_.Next(), 1)),
        directory_(seeds) {
    // Clients with the same seeds do not all begin with the same one.
    for (uint64_t skip = rng_.Below(seeds.size()); skip > 0; --skip) directory_.NextInTurn();
  }

  absl::StatusOr<CallId> Submit(Call& call);
  void Cancel(CallId call);
  void OnAnswers(LinkId link, client::Answers answers, Instant now);
  void OnBytes(LinkId link, Instant now) {
    KnownNode* const node = directory_.Find(link);
    if (node != nullptr && node->ready()) node->awaited_since = std::max(node->awaited_since, now);
  }
  void OnLinkDown(LinkId link, const absl::Status& why, Instant now) {
    if (KnownNode* node = directory_.Find(link)) Lose(*node, why, now);
  }
  void Shutdown(Instant now);
  Effects Poll(Instant now);
  absl::Status contact() const;

 private:
  struct Batch {
    size_t send = 0;  // An index of Effects::sends.
    size_t bytes = 0;
  };
  struct Hint {
    absl::Time clock_origin;
    Instant until;
  };

  absl::Status CheckHello(const client::Hello& hello);
  // FailedPrecondition: the node is of another cluster than the first that has shown its id.
  absl::Status Pin(const std::optional<client::Version>& version);
  std::optional<Calls::iterator> Find(uint64_t number);
  // `behind`: the node's redirections are older than what this client knows.
  void OnAnswer(KnownNode& node, client::Answer& answer, bool behind, Instant now);
  void NoteSeen(const OpenCall& open, const KnownNode& node, client::Answer::Kind kind,
                Instant now);
  void Retry(Calls::iterator entry, std::string reason, bool at_once, Instant now);
  void Finish(Calls::iterator entry, Result result);
  void Fail(Calls::iterator entry, absl::StatusCode code, const std::string& why);
  bool IsWatched(const OpenCall& open, Instant now) const;
  void Expire(Calls::iterator entry, Instant now);
  void Lose(KnownNode& node, const absl::Status& why, Instant now);

  void Advance(client::OpenCalls& calls, Instant now);
  void SweepLinks(Instant now);
  void Advance(Calls::iterator entry, Instant now);
  void Suspect(Calls::iterator entry, KnownNode& node, Instant now);
  bool IsPrompt(const KnownNode& node, Instant now) const {
    return node.trouble.ok() && now < node.awaited_since + options_.suspect_after;
  }
  KnownNode* NextNode(const OpenCall& open, Instant now);
  KnownNode* NextCopy(const OpenCall& open, Instant now);
  void SendCancels(Instant now);
  void Attempt(Calls::iterator entry, KnownNode& node, Instant now);
  client::Requests& FrameFor(KnownNode& node, size_t bytes, Instant now);
  void Dial(KnownNode& node, Instant now);
  void AskForTable(Instant now);
  void Watch(Instant now);
  client::OpenCalls& CallsLike(const Call& call) { return call.until_not ? waiters_ : calls_; }
  void SweepBy(Instant at) { calls_.SweepBy(at); }  // Links are swept with these calls.
  void OnRoutes(Instant now) {
    calls_.SweepBy(now);
    waiters_.SweepBy(now);
  }

  ClientCoreOptions options_;
  Rng rng_;
  const uint64_t id_;
  client::Directory directory_;
  // Reads that wait are kept apart, so that they cost the other calls neither room nor time.
  client::OpenCalls calls_, waiters_;
  client::LastAnswers last_answers_;
  uint64_t next_number_ = 1;
  uint64_t first_unseen_ = 1;  // Poll() has not looked at the calls from this number on.
  std::map<SlotId, Hint> hints_;
  std::vector<std::pair<LinkId, uint64_t>> cancels_;  // Attempts of calls that have ended.
  bool uses_replicas_ = false;                        // Since the last Watch().
  size_t watches_ = 0;
  Instant watch_at_ = Instant::InfiniteFuture();
  bool wants_table_ = false;
  client::Backoff table_backoff_;
  Instant table_at_ = Instant::InfinitePast();  // No table is asked for before this.
  bool greeted_ = false;
  uint64_t lasting_id_ = 0;  // Zero: no cluster has answered yet.
  bool shut_down_ = false;
  Effects effects_;
  std::map<LinkId, Batch> batches_;  // The frames in `effects_` that still take requests.
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_CLIENT_CORE_IMPL_H_
