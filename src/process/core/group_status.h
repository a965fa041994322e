// A group as this member sees it, for operators.

#ifndef CLUSTERKIT_PROCESS_CORE_GROUP_STATUS_H_
#define CLUSTERKIT_PROCESS_CORE_GROUP_STATUS_H_

#include "absl/status/statusor.h"
#include "admin/overview/overview.h"
#include "clusterkit/node.h"
#include "clusterkit/service/report.h"

namespace clusterkit {

// In the terms that an Overview has always had, each share is a shard with one copy and no data.
ServiceReport ReportOfGroup(const Node& node);
Service::Status StatusOfGroup(const Node& node, const Ownership& ownership, Instant now);
// Adds what only a group has to the OverviewOf() the node.
void PutGroup(const Node& node, Instant now, admin::Overview& overview);

// InvalidArgument: the id or the slot is none. NotFound: this node does not know the owner.
absl::StatusOr<v1::OwnerDetails> DescribeOwner(const Node& node,
                                               const v1::OperatorRequest::DescribeOwner& request);

}  // namespace clusterkit

#endif  // CLUSTERKIT_PROCESS_CORE_GROUP_STATUS_H_
