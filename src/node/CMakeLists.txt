# A member of a cluster on ports the host supplies.
clusterkit_library(node
  HEADERS ${node_headers}
  INTERNAL_API node/bootstrap/seed_joining.h node/grants/grants.h node/grants/member_access.h
    node/internals.h
    # Exported headers name its classes, which makes those classes visible.
    node/grants/member_state.h
  SOURCES
    bootstrap/seed_joining.cc
    bootstrap/seed_resolver.cc
    failover_warning.cc
    grants/arbiter_caller.cc
    grants/balance_drain.cc
    grants/grant_desk.cc
    grants/grants.cc
    grants/group_handle.cc
    grants/group_member.cc
    grants/guard_counts.cc
    grants/member_access.cc
    grants/member_state.cc
    grants/roster.cc
    grants/shared_config.cc
    node.cc
    promises.cc
    pump.cc
    view_publisher.cc
  PUBLIC clusterkit_core
  PRIVATE Threads::Threads)
