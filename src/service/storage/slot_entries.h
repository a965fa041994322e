// The log entries by which slots move between shards, or are loaded from a backup.

#ifndef CLUSTERKIT_SERVICE_STORAGE_SLOT_ENTRIES_H_
#define CLUSTERKIT_SERVICE_STORAGE_SLOT_ENTRIES_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "service/storage/copy_machine.h"
#include "service/storage/slot_ledger.h"

namespace clusterkit {

// Notes what the entry says of slots, and returns what it means for the state machine.
// REQUIRES: the entry is no kTerm.
MachineCall Interpret(const RecordView& record, SlotLedger& ledger, Loading& loading,
                      CopyMachine& machine);

// The data of an entry kPlan.
std::string EncodePlan(const SlotSet& slots, const ShardId& to);
// Of kHandOff, kDrop and kKeep; the number of the move. kDrop of move zero: a slot that was on its
// way to this shard will not come.
std::string EncodeMove(uint64_t number);
// Of kTake. `empty`: the slot has no data, so that none was copied.
std::string EncodeFence(uint64_t number);  // Of a kDrop; see SlotLedger::Fence.
std::string EncodeTake(uint64_t number, bool empty, const Watermarks& marks = {});
// Of kCopy: what is here after it, and the piece or change. Without data: that was the last piece.
std::string EncodeCopy(const SlotLedger::Arrival& arrival, std::string_view data);

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_STORAGE_SLOT_ENTRIES_H_
