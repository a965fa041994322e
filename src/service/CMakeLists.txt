# The data plane of a replicated service, on top of a node.
clusterkit_library(service
  SOURCES
    bookmark.cc
    changed_slots.cc
    commit_watch.cc
    copy_feed.cc
    copy_intake.cc
    fitness.cc
    founding.cc
    joining.cc
    links.cc
    message.cc
    requests.cc
    restart_check.cc
    roles.cc
    service.cc
    shard_copy.cc
    shard_copy_disk.cc
    shard_copy_snapshot.cc
    shard_log.cc
    slot_arrivals.cc
    slot_departures.cc
    slot_ledger.cc
    term_history.cc
  PUBLIC clusterkit_node)
