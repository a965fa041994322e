// The state machine of the locks: what each record does, and what each query answers. README.md
// lists them. The functions fit RocksStore, and depend on nothing but their arguments.

#ifndef CLUSTERKIT_EXAMPLES_LOCK_SERVICE_LOCK_RULES_H_
#define CLUSTERKIT_EXAMPLES_LOCK_SERVICE_LOCK_RULES_H_

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "clusterkit/rocksdb/store.h"

namespace lock_service {

// A lock passes on only so long after the end of its lease. Each node keeps its time within a
// second of the median clock, so a failover can step the service's time forward by this much.
inline constexpr absl::Duration kClockStep = absl::Seconds(2);
inline constexpr int kMaxWaitSeconds = 3600;

// Refuses a record that asks for a longer lease. Apply() cannot, because it must do the same at all
// nodes, whatever their settings.
absl::Status CheckLease(std::string_view record, int max_seconds);

// Bad input changes nothing, and its answer begins with "ERROR ".
std::string Apply(clusterkit::SlotData& data, std::string_view record);

std::string Answer(const clusterkit::SlotData& data, std::string_view query);

// When the next lock is to be taken from its holder, and the taking of it.
absl::Time NextEnd(const clusterkit::SlotData& data);
void Expire(clusterkit::SlotData& data);

}  // namespace lock_service

#endif  // CLUSTERKIT_EXAMPLES_LOCK_SERVICE_LOCK_RULES_H_
