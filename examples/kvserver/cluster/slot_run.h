// A tool moves one slot after the other with CLUSTER SETSLOT, as redis-cli's reshard does.

#ifndef KVSERVER_CLUSTER_SLOT_RUN_H_
#define KVSERVER_CLUSTER_SLOT_RUN_H_

#include <cstdint>

#include "clusterkit/cluster_view.h"
#include "clusterkit/slot.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"
#include "kvserver/server/client.h"
#include "kvserver/server/loop_handles.h"

namespace kv {

class ClusterHost;

// In a cluster with metadata, the voters commit the opening of a slot and its new owner. Two
// commits for each slot would take most of a reshard's time. So once a connection has opened a few
// slots in ascending order, both ends take these steps for many slots at a time:
//
// - They open the next slots ahead. The source serves such a slot as if it were closed, until the
//   tool asks for it. What the tool does not ask for is closed again, unless the target has keys
//   of it.
// - They put off the change of owner. Meanwhile the slot stays open, and its keys are found by ASK.
//
// If either end fails, its successor finds ordinary open slots. Data thread only.
class SlotRun {
 public:
  explicit SlotRun(ClusterHost& host);

  // These return true if they have taken the command: Open() answers it, and after Bind() the
  // answer is OK. Otherwise the command takes its usual way.
  bool Open(Client& client, ReplyWriter& reply, clusterkit::SlotId slot,
            const clusterkit::OpenSlots::Mark& mark);
  bool Bind(const Client& client, clusterkit::SlotId slot, const clusterkit::NodeId& owner);

  // Carries out what was put off, and closes what was opened ahead.
  void End();
  // The same before another command, which a run that is still short outlasts.
  void Interrupt();
  // The client has gone, or wants to see the result.
  void EndIfOf(ClientId client);
  // The node may have died. If it is the source, it forgets which slots were only opened ahead.
  void OnSuspected(const clusterkit::NodeId& node);
  // The client was told that the slot has this owner, which the voters may not know yet.
  void Promise(ClientId client, clusterkit::SlotId slot, const clusterkit::NodeId& owner);
  // Somebody wants to see all that was promised so far.
  void Hasten();
  // Whether the view does not show that yet, or the result of a run that has just ended.
  bool Settles() const;

  // Whether the slot's mark is to be ignored.
  bool IsAhead(clusterkit::SlotId slot) const {
    return ahead_.Contains(slot) || closing_.Contains(slot);
  }
  // Whether the slot is being closed, so that a target must take no key of it any more.
  bool Closes(clusterkit::SlotId slot) const { return closing_.Contains(slot); }
  // Whether this node is about to own the slot. Its source may hear of that first, so a redirection
  // would send a client to and fro. Hastens the change.
  bool Awaits(clusterkit::SlotId slot);

 private:
  bool exports() const { return mark_.direction == clusterkit::SlotMigration::kExporting; }
  bool HasMark(clusterkit::SlotId slot) const;
  clusterkit::SlotSet SlotsAfter(clusterkit::SlotId slot, int count) const;
  void BindNow();
  void OnIdle();

  ClusterHost& host_;
  ClientId tool_ = 0;
  clusterkit::OpenSlots::Mark mark_;
  clusterkit::SlotId last_;
  int length_ = 0;
  clusterkit::SlotSet ahead_, closing_, unbound_;
  int ending_ = 0;  // So many calls of End() have yet to take effect.
  struct Binding {
    ClientId client = 0;
    clusterkit::SlotId slot;
    clusterkit::NodeId owner;
  };
  Binding promise_, due_;
  int64_t settles_until_ms_ = 0;
  clusterkit::SlotSet awaited_;
  int64_t awaited_until_ms_ = 0;
  LoopTimer idle_;
};

}  // namespace kv

#endif  // KVSERVER_CLUSTER_SLOT_RUN_H_
