#include "service/storage/slot_entries.h"

#include "service/bytes.h"

namespace clusterkit {
namespace {

MachineCall ApplyCopy(const RecordView& record, SlotLedger& ledger) {
  BytesReader in(record.data);
  SlotLedger::Arrival arrival;
  arrival.number = in.Number();
  arrival.pieces = in.Number();
  arrival.at = in.At();
  const std::string_view data = in.rest();
  // Pieces come until one is empty. Then come changes.
  const bool first = arrival.pieces == 1, change = arrival.pieces == 0;
  if (data.empty() && !change) arrival.pieces = 0;
  ledger.Arrive(record.slot, arrival);
  if (change) return {MachineCall::Kind::kApply, data, record.header};
  if (first) return {MachineCall::Kind::kReplace, data, record.header};
  return {data.empty() ? MachineCall::Kind::kNone : MachineCall::Kind::kAdd, data, record.header};
}

MachineCall ApplyLoad(const RecordView& record, Loading& loading) {
  if (record.kind == Record::Kind::kLoadEnds) {
    loading = {};
    return {};
  }
  loading.next = record.slot;
  const bool first = record.kind == Record::Kind::kLoadSlot;
  return {first ? MachineCall::Kind::kReplace : MachineCall::Kind::kAdd, record.data,
          record.header};
}

MachineCall ApplyToLedger(const RecordView& record, SlotLedger& ledger, CopyMachine& machine) {
  BytesReader in(record.data);
  if (record.kind == Record::Kind::kPlan) {
    ShardId to;
    in.Id(to);
    SlotSet slots;
    while (!in.rest().empty()) {
      const SlotId first = in.Slot(), last = in.Slot();
      if (in.ok() && first <= last) slots.Add(SlotRange{first, last});
    }
    ledger.Plan(slots, to);
    return {};
  }
  const uint64_t number = in.Number();
  if (record.kind == Record::Kind::kHandOff) {
    ledger.HandOff(record.slot, number);
  } else if (record.kind == Record::Kind::kKeep) {
    ledger.Keep(record.slot, number);
  } else if (record.kind == Record::Kind::kTake) {
    const bool empty = in.Number() != 0;
    if (!in.rest().empty()) machine.Raise(in.Marks());
    // A slot that this shard has never heard of is empty already.
    const bool known = ledger.Find(record.slot) || ledger.arriving().contains(record.slot);
    if (ledger.Take(record.slot, number) && empty && known) return {MachineCall::Kind::kReplace};
  } else if (number == 0) {
    if (ledger.Forget(record.slot)) return {MachineCall::Kind::kReplace};
  } else if (in.rest().empty() ? ledger.Drop(record.slot, number)
                               : ledger.Fence(record.slot, number)) {
    return {MachineCall::Kind::kReplace};
  }
  return {};
}

}  // namespace

MachineCall Interpret(const RecordView& record, SlotLedger& ledger, Loading& loading,
                      CopyMachine& machine) {
  if (record.kind == Record::Kind::kChange)
    return {MachineCall::Kind::kApply, record.data, record.header};
  if (record.kind == Record::Kind::kLoadBegins) {
    loading = {BytesReader(record.data).Number(), SlotId()};
    return {};
  }
  if (record.kind >= Record::Kind::kLoadSlot) return ApplyLoad(record, loading);
  if (record.kind == Record::Kind::kCopy) return ApplyCopy(record, ledger);
  return ApplyToLedger(record, ledger, machine);
}

std::string EncodePlan(const SlotSet& slots, const ShardId& to) {
  BytesWriter out;
  out.Id(to);
  for (const SlotRange& range : slots.Ranges()) {
    out.Number(range.first.value);
    out.Number(range.last.value);
  }
  return out.Take();
}

std::string EncodeMove(uint64_t number) {
  BytesWriter out;
  out.Number(number);
  return out.Take();
}

std::string EncodeFence(uint64_t number) { return EncodeMove(number) + EncodeMove(1); }

std::string EncodeTake(uint64_t number, bool empty, const Watermarks& marks) {
  BytesWriter out;
  out.Number(number);
  out.Number(empty ? 1 : 0);
  if (marks != Watermarks()) out.Marks(marks);
  return out.Take();
}

std::string EncodeCopy(const SlotLedger::Arrival& arrival, std::string_view data) {
  BytesWriter out;
  out.Number(arrival.number);
  out.Number(arrival.pieces);
  out.At(arrival.at);
  return out.Take().append(data);
}

}  // namespace clusterkit
