// Allegiance decides when a node with metadata gives its cluster up, and knows of a second cluster.

#ifndef CLUSTERKIT_SRC_CORE_SEEDS_ALLEGIANCE_H_
#define CLUSTERKIT_SRC_CORE_SEEDS_ALLEGIANCE_H_

#include <optional>
#include <string>

#include "clusterkit/message.h"
#include "core/part.h"
#include "core/record/leases.h"
#include "core/record/metadata_store.h"
#include "core/seeds/start_over.h"

namespace clusterkit::record {

// A node starts over in three cases:
// - It is no member, and reaches none. It holds no promise then.
// - It is in a group, and hears another group of its application that is at work. It yields if that
//   group is the elder, or if its own has stopped working. Model: verification/merge.pml.
// - Its arbiter has let it begin the next generation of its group.
class Allegiance : private Part {
 public:
  Allegiance(const Platform& platform, const MetadataStore& metadata, const Leases& leases);

  void Greet(SeedGreeting& greeting) const;
  // `other` is of a node of this application, with another cluster id.
  void OnOtherCluster(const SeedGreeting& other, const std::string& host);
  void OnMandate(const Note& note, Instant sent);
  void OnCron();
  // Call it after the leases have advanced.
  void Advance();

  // When the arbiter or another group ends this member's lease. InfiniteFuture: neither does.
  Instant LeaseLimit() const;
  std::optional<OtherCluster> other_cluster() const;
  // Empty: the node stays.
  const std::optional<FreshStart>& fresh_start() const { return fresh_start_; }

 private:
  struct Sighting {
    OtherCluster other;
    Instant shown_from;
    Instant last;
    bool told = false;
  };

  bool IsLeased() const;
  bool MayBeAtWork() const;
  bool HoldsNoPromise() const;
  void GiveUpLease(const std::string& host);
  void AskArbiter();
  Heritage Known() const;
  void Leave(FreshStart start);

  const Platform& platform_;
  const MetadataStore& metadata_;
  const Leases& leases_;
  Instant at_work_at_ = now_;   // When MayBeAtWork() last held.
  Instant in_touch_at_ = now_;  // When this node last reached a member, or was one.
  bool outranked_ = false;      // This member would have yielded, if it were not departing.
  std::optional<Sighting> sighting_;
  std::optional<FreshStart> fresh_start_;
};

}  // namespace clusterkit::record

#endif  // CLUSTERKIT_SRC_CORE_SEEDS_ALLEGIANCE_H_
