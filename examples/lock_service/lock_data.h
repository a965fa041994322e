// How the locks of one slot are stored.
//
//   "l" NAME       the end of the lease in 20 digits, and "TOKEN HOLDER"
//   "e" END NAME   nothing; these keys sort the locks by the end of their lease
//   "q" NAME       the WaiterQueue of a held lock, if a "wait" record has asked for that lock
//   "token"        the slot's last token
//   "upgraded"     nothing; the mark of a slot that has executed a "wait" record
//
// Times are milliseconds since 1970, by the clock of the log entries.

#ifndef CLUSTERKIT_EXAMPLES_LOCK_SERVICE_LOCK_DATA_H_
#define CLUSTERKIT_EXAMPLES_LOCK_SERVICE_LOCK_DATA_H_

#include <cstdint>
#include <optional>
#include <string>

#include "clusterkit/rocksdb/store.h"
#include "waiter_queue.h"

namespace lock_service {

using clusterkit::SlotData;

struct Lease {
  int64_t token = 0;
  std::string holder;
  int64_t end = 0;

  std::string State() const;  // "TOKEN HOLDER"
};

std::optional<Lease> GetLease(const SlotData& data, const std::string& name);
// An empty `lease` frees the lock.
void SetLease(SlotData& data, const std::string& name, const std::optional<Lease>& lease);
// A line "NAME TOKEN HOLDER" for each lock that is held.
std::string ListLeases(const SlotData& data);

struct Ending {
  std::string name;
  int64_t end = 0;
};
std::optional<Ending> FirstToEnd(const SlotData& data);

std::optional<WaiterQueue> GetQueue(const SlotData& data, const std::string& name);
void SetQueue(SlotData& data, const std::string& name, const std::optional<WaiterQueue>& queue);
WaiterQueue::Place PlaceInQueue(const SlotData& data, const std::string& name,
                                const std::string& holder);

// Greater than each earlier token of the slot. In an upgraded slot it is also at least the time in
// microseconds, and so greater than the tokens that a restore has made the slot forget.
int64_t DrawToken(SlotData& data);

// Until a slot is upgraded, each record changes it exactly as in the first version of this program.
bool IsUpgraded(const SlotData& data);
void Upgrade(SlotData& data);

}  // namespace lock_service

#endif  // CLUSTERKIT_EXAMPLES_LOCK_SERVICE_LOCK_DATA_H_
