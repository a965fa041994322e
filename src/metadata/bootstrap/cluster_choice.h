// ClusterChoice decides when a node with metadata gives its cluster up, and knows of a second
// cluster.

#ifndef CLUSTERKIT_METADATA_BOOTSTRAP_CLUSTER_CHOICE_H_
#define CLUSTERKIT_METADATA_BOOTSTRAP_CLUSTER_CHOICE_H_

#include <optional>
#include <string>

#include "clusterkit/message.h"
#include "membership/part.h"
#include "metadata/bootstrap/start_over.h"
#include "metadata/leases.h"
#include "metadata/store.h"

namespace clusterkit::metadata {

// A node starts over in three cases:
// - It is no member, and reaches none. It holds no promise then.
// - It is in a group, and hears another group of its application that is at work. It yields if that
//   group is the elder, or if its own has stopped working. Model: verification/merge.pml.
// - Its arbiter has let it begin the next generation of its group.
class ClusterChoice : private Part {
 public:
  ClusterChoice(const Parts& parts, const MetadataStore& metadata, const Leases& leases);

  void Greet(SeedGreeting& greeting) const;
  // `other` is of a node of this application, with another cluster id.
  void OnOtherCluster(const SeedGreeting& other, const std::string& host);
  void OnMandate(const ControlMessage& message, Instant sent);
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
  CarryOver Known() const;
  void Leave(FreshStart start);

  const Parts& parts_;
  const MetadataStore& metadata_;
  const Leases& leases_;
  Instant at_work_at_ = now_;   // When MayBeAtWork() last held.
  Instant in_touch_at_ = now_;  // When this node last reached a member, or was one.
  bool outranked_ = false;      // This member would have yielded, if it were not departing.
  std::optional<Sighting> sighting_;
  std::optional<FreshStart> fresh_start_;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_BOOTSTRAP_CLUSTER_CHOICE_H_
