// What a node knows of the members to which it has no link.

#ifndef CLUSTERKIT_METADATA_HEALTH_SUBSCRIBER_H_
#define CLUSTERKIT_METADATA_HEALTH_SUBSCRIBER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "membership/part.h"
#include "metadata/bulletin.h"
#include "metadata/control_message.h"
#include "metadata/store.h"

namespace clusterkit::metadata {

// HealthSubscriber shows what a voter's bulletins say of the far members.
//
// That voter, the informant, is the controller. While there is none, it is the first voter within
// reach. Of a near member this node knows better, as long as it reaches that member.
class HealthSubscriber : private Part {
 public:
  HealthSubscriber(const Parts& parts, MetadataStore& metadata)
      : Part(parts),
        addresses_(parts.addresses),
        health_(parts.health),
        outbox_(parts.outbox),
        metadata_(metadata) {}

  void OnMessage(const NodeId& peer, const ControlMessage& message);
  // The node was added, or has become near or far.
  void OnPlaced(const NodeId& node) { placed_.push_back(node); }
  void Untrack(const NodeId& node) { put_aside_.erase(node); }
  void OnCron() { review_due_ = true; }
  // REQUIRES: the table follows the applied version.
  void Advance();
  void Complete(ControlMessage& message, const NodeId& peer) const;

  // Otherwise the health of far members is out of date, and they show no link.
  bool informed() const { return informed_; }
  bool InformedBy(const NodeId& voter) const { return informed_ && told_by_ == voter; }

 private:
  std::optional<NodeId> ChooseInformant();
  void Read(const Bulletin& bulletin);
  void ReadConditions(Unwell unwell);
  void Review();
  void Show(const NodeId& id);
  // Returns false if this node knows better for now.
  bool Take(const Profile& profile);
  Condition ConditionOf(const NodeId& id) const;

  Addresses& addresses_;
  HealthMonitor& health_;
  Outbox& outbox_;
  MetadataStore& metadata_;
  std::optional<NodeId> informant_;
  NodeId told_by_;  // The informant that sent `unwell_`.
  Subscription held_;
  std::shared_ptr<const Bulletin> unread_;
  Unwell unwell_;
  absl::btree_map<NodeId, Profile>
      put_aside_;  // Of near members, where they differ from the table.
  std::vector<NodeId> placed_;

  bool informed_ = false, review_due_ = false;
};

}  // namespace clusterkit::metadata

#endif  // CLUSTERKIT_METADATA_HEALTH_SUBSCRIBER_H_
