// Arbitration decides what a node of a group asks its arbiter, and how long its lease may last.

#ifndef CLUSTERKIT_METADATA_BOOTSTRAP_ARBITRATION_H_
#define CLUSTERKIT_METADATA_BOOTSTRAP_ARBITRATION_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "clusterkit/options.h"
#include "clusterkit/random.h"
#include "metadata/bootstrap/first_version.h"
#include "metadata/bootstrap/seed_port.h"
#include "metadata/control_message.h"
#include "metadata/group_content.h"

namespace clusterkit::metadata {

// What a group keeps at its arbiter, and the text of that.

struct ArbiterValue {
  static constexpr absl::Duration kLongestTerm = absl::Hours(24);

  std::string name;  // Options::cluster_name.
  uint64_t cluster = 0, generation = 0;
  uint64_t counter = 0;  // Grows with each swap, so that no text comes twice.
  uint64_t ceiling = 0;  // No token of the group is greater.
  absl::Duration term;   // No mandate lasts longer. Whole milliseconds.
  std::shared_ptr<const GroupConfig> config = nullptr;
};

// The text is a format that users store: "clusterkit-group-1", and then words of the form
// KEY=VALUE. A later release may add words.
std::string ToText(const ArbiterValue& value);
// Empty: something else has written the text.
std::optional<ArbiterValue> ParseArbiterValue(std::string_view text);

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
// Thread-compatible. Model: verification/arbiter.pml.
class Arbitration {
 public:
  // What the node is now.
  struct Standing {
    uint64_t cluster = 0;   // Zero: the node has no metadata.
    bool backed = false;    // A majority backs its lease, and it knows a controller.
    bool controls = false;  // It is that controller.
    bool departs = false;
    bool mixed = false;    // Other members have no arbiter yet.
    CarryOver known = {};  // Its greatest token and newest configuration.
    uint64_t generation = 0, clock = 0;
  };

  explicit Arbitration(const Options& options) : options_(&options) {}  // Outlives this.

  // Without an arbiter, a node only passes mandates on.
  void Enable() { enabled_ = true; }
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
    std::optional<ArbiterValue> value;  // Empty: there is none, or it is foreign.
    Instant since, last;                // The first and the last answer with this text.
    bool fresh = false;                 // Advance() has not acted on the last answer.
  };
  struct Call {
    std::optional<ArbiterValue> swaps_in;
    std::optional<Instant> began = {};
  };

  absl::Duration Term() const;
  bool IsRenewalDue(const Standing& standing, Instant now, Rng& rng);
  void OnRead(std::string text, Instant now);
  void ActOnSight(const Standing& standing, Instant now, Rng& rng);
  ArbiterValue NextValue(uint64_t cluster, uint64_t generation, const CarryOver& known) const;
  void TakeOver(const Standing& standing, Rng& rng);
  void Complain(std::string trouble, Instant now);

  const Options* options_;
  bool enabled_ = false;
  Held held_;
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
