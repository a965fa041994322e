// Arbitration decides what a node of a group asks its arbiter, and how long its lease may last.

#ifndef CLUSTERKIT_METADATA_BOOTSTRAP_ARBITRATION_H_
#define CLUSTERKIT_METADATA_BOOTSTRAP_ARBITRATION_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "clusterkit/options.h"
#include "clusterkit/random.h"
#include "metadata/bootstrap/arbiter_value.h"
#include "metadata/bootstrap/first_version.h"
#include "metadata/bootstrap/seed_port.h"
#include "metadata/control_message.h"
#include "metadata/group_content.h"

namespace clusterkit::metadata {

inline absl::Status ArbiterNeedsNoRecovery() {
  return absl::FailedPreconditionError(
      "a group with an arbiter recovers by itself: if it does not, see what the members log of the "
      "arbiter");
}

// A swap of the arbiter's value gives the group that it names a mandate: for one term from the
// start of the swap, and for tokens up to the value's ceiling. Members pass the mandate on in their
// pongs, and none holds a lease beyond it. Any member that a majority backs may renew a mandate
// that has not ended.
//
// Any other node watches the value. When the value has stood still for a term and a margin, all
// mandates have ended, so the node swaps in a new group and founds it alone. A bootstrap is the
// same. So is the way on after a restart of all members, whose disks may have gone back in time.
//
// A short term stops the group whenever the arbiter is away, and a long one delays each takeover.
// An arbiter that knows which pods have ended allows both a long term and a quick takeover. Its
// value lists the holders: a process uses a mandate only after it has entered itself there. It
// withdraws when it has no lease, and is dropped when its pod has ended. When no holder is left, no
// mandate is in use, and nobody has to wait for the end of the term.
//
// Thread-compatible. Models: verification/arbiter.pml and holders.pml.
class Arbitration {
 public:
  static constexpr absl::Duration kTermWithHolders = absl::Minutes(15);
  static constexpr size_t kMostHolders = 2048;  // Further members own nothing.

  // What the node is now.
  struct Standing {
    uint64_t cluster = 0;   // Zero: the node has no metadata.
    bool backed = false;    // A majority backs its lease, and it knows a controller.
    bool controls = false;  // It is that controller.
    bool departs = false;
    bool mixed = false;    // Other members have no arbiter yet.
    CarryOver known = {};  // Its greatest token and newest configuration.
    uint64_t generation = 0, clock = 0;
    bool leased = false;  // It may own slots now.
  };

  explicit Arbitration(const Options& options) : options_(&options) {}  // Outlives this.

  // Without an arbiter, a node only passes mandates on. `self` has no pod if the arbiter knows
  // none.
  void Enable(Holder self = {});
  bool enabled() const { return enabled_; }

  void Advance(const Standing& standing, Instant now, Rng& rng);
  std::optional<ArbiterCall> TakeCall(Instant now);
  // Call Advance() next.
  void OnAnswer(const ArbiterAnswer& answer, Instant now);
  // The group that this node is to found alone, and at once.
  const std::optional<Charter>& won() const { return won_; }
  void OnFounded() { won_.reset(); }

  // A pong to a ping of the time `sent` has told this.
  void OnMandate(uint64_t cluster, const Mandate& mandate, Instant sent);
  // Empty: this process has known no mandate of that group.
  std::optional<Mandate> MandateOf(uint64_t cluster, Instant now) const;
  // When a lease in that group has to end, if the group's tokens have come so far.
  Instant LeaseLimit(uint64_t cluster, uint64_t token) const;

  // A holder of a group to which this node does not belong. Caches of names lag, and this does not.
  const std::optional<Referral>& referral() const { return referral_; }

  // For an operator: what is wrong now, and the lines for the log since the last call.
  const std::string& trouble() const { return trouble_; }
  std::vector<std::string> TakeNews() { return std::exchange(news_, {}); }

 private:
  struct Held {
    uint64_t cluster = 0;
    Instant until = Instant::InfinitePast();
    uint64_t ceiling = 0, config = 0;
  };
  // The value as it was read.
  struct Sight {
    std::string text;
    // Without the holders whose pods have ended. Empty: there is no value, or it is foreign.
    std::optional<ArbiterValue> value;
    Instant since, last;                           // The first and the last answer with this text.
    bool fresh = false;                            // Advance() has not acted on the last answer.
    Instant dropped_at = Instant::InfinitePast();  // A holder was last found to have ended.
  };
  struct Call {
    std::optional<ArbiterValue> swaps_in;
    bool lists_pods = false, withdraws = false;
    std::optional<Instant> began = {};
  };

  bool knows_pods() const { return !self_.pod.empty(); }
  // The term without holders. It also sets the pace of the calls.
  absl::Duration Cycle() const;
  absl::Duration Term() const;
  bool IsListDue(const Standing& standing, bool at_work, Instant now) const;
  bool IsListed() const;
  void OnPods(const absl::StatusOr<std::vector<std::string>>& pods, Instant now);
  void Renew(const Standing& standing, Instant now, Rng& rng);
  void Withdraw();
  bool HaveMandatesEnded() const;
  std::string WhatBlocks(Instant now) const;
  bool IsRenewalDue(const Standing& standing, Instant now, Rng& rng);
  void OnRead(std::string text, Instant now);
  void ActOnSight(const Standing& standing, Instant now, Rng& rng);
  ArbiterValue NextValue(uint64_t cluster, uint64_t generation, const CarryOver& known) const;
  void TakeOver(const Standing& standing, Rng& rng);
  void Complain(std::string trouble, Instant now);

  const Options* options_;
  bool enabled_ = false;
  Holder self_;
  Held held_;
  uint64_t entered_ = 0;     // The group among whose holders this process is.
  uint64_t superseded_ = 0;  // A group whose mandate a later generation has ended.
  Instant leased_at_ = Instant::InfinitePast();  // Or when this process has last swapped.
  Instant listed_at_ = Instant::InfinitePast();
  absl::Status list_status_;
  std::optional<Referral> referral_;
  std::optional<Call> call_;
  std::optional<Sight> sight_;
  Instant next_read_ = Instant::InfinitePast();
  std::optional<absl::Duration> stagger_;
  std::optional<Instant> outdated_since_;  // The arbiter lacks tokens or a configuration.
  std::optional<Charter> tried_, won_;     // The swap of `tried_` may have succeeded.
  std::optional<Instant> shut_out_since_;  // Another group has renewed the value.
  bool swap_failed_ = false;               // A store may go on reading, so a read proves nothing.
  std::string trouble_;
  Instant told_at_ = Instant::InfinitePast();
  bool told_ = false;  // Of the present trouble.
  std::vector<std::string> news_;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_BOOTSTRAP_ARBITRATION_H_
