// An entry is its index, a slot, whether the earlier writes of that slot are void, and a piece of
// the table or nothing.

#include "service/copy/request_journal.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "service/bytes.h"
#include "service/copy/term_history.h"

namespace clusterkit {
namespace {

// Between two rounds, so that a small table is not written again and again.
constexpr int64_t kBytesBetweenRounds = 128 << 10;

}  // namespace

void RequestJournal::Open(LogStore* store, const RequestsBookmark& bookmark, RequestTable& table) {
  *this = RequestJournal();
  store_ = store;
  table.Raise(bookmark.marks);
  table.Expect({.since = bookmark.newest});
  if (store_ == nullptr) return table.Lose(bookmark.newest);

  uint64_t replayed = bookmark.after;
  last_ = bookmark.to;
  size_t bytes = 0;
  for (const std::string& entry : store_->LoadEntries()) {
    bytes += entry.size();
    BytesReader in(entry);
    const uint64_t index = in.Number(kMostOffset);
    const SlotId slot = in.Slot();
    const bool clears = in.Number() != 0;
    if (!in.ok()) continue;
    last_ = std::max(last_, index);
    if (index != replayed + 1 || index > bookmark.to) continue;
    if (clears) table.Clear(slot);
    if (in.rest().empty() || table.Restore(slot, in.rest())) replayed = index;
    written_.Add(slot);
  }
  // An earlier process may have run without the store.
  const bool whole = replayed == bookmark.to && (bookmark.to > 0 || bookmark.newest == 0);
  if (!whole) {
    // A lost entry may have voided others.
    written_.ForEach([&](SlotId slot) { table.Clear(slot); });
    table.Lose(bookmark.newest);
  }
  after_ = bookmark.after;
  // No index is used twice, so the table is written anew behind entries that do not count. That
  // also shortens the journal of processes that never live for a whole round.
  if (!whole || last_ > bookmark.to || bytes > table.bytes() + kBytesBetweenRounds) {
    after_ = last_;
    Write(SlotId(), /*clears=*/true, "");  // By a later index the store knows what it may trim.
    for (auto slot = table.NextSlot(0); slot; slot = table.NextSlot(slot->value + 1U))
      WriteSlot(*slot, table);
  }
  round_after_ = last_;
  credit_ = -kBytesBetweenRounds;
}

std::string RequestJournal::BeginEntry(SlotId slot, bool clears) {
  BytesWriter out(scratch_.Take());
  out.Number(++last_);
  out.Number(slot.value);
  out.Number(clears ? 1 : 0);
  written_.Add(slot);
  return out.Take();
}

void RequestJournal::EndEntry(std::string entry) {
  store_->AppendEntry(last_, entry);
  scratch_.GiveBack(std::move(entry));
}

void RequestJournal::Write(SlotId slot, bool clears, std::string_view piece) {
  EndEntry(std::move(BeginEntry(slot, clears).append(piece)));
}

void RequestJournal::WriteSlot(SlotId slot, const RequestTable& table) {
  bool first = true;
  for (const std::string& piece : table.Copy(slot)) {
    Write(slot, std::exchange(first, false), piece);
    credit_ -= static_cast<int64_t>(piece.size());
  }
}

void RequestJournal::Clear(SlotId slot) {
  if (store_ == nullptr || !written_.Contains(slot)) return;
  Write(slot, /*clears=*/true, "");
  written_.Remove(slot);
}

void RequestJournal::Append(SlotId slot, std::string_view piece) {
  if (store_ == nullptr) return;
  Write(slot, /*clears=*/false, piece);
  credit_ += static_cast<int64_t>(piece.size() / 2);
}

void RequestJournal::Append(SlotId slot, const RequestKey& key, std::string_view answer) {
  if (store_ == nullptr) return;
  std::string entry = BeginEntry(slot, /*clears=*/false);
  const size_t head = entry.size();
  entry = RequestTable::PieceOf(key, answer, std::move(entry));
  credit_ += static_cast<int64_t>((entry.size() - head) / 2);
  EndEntry(std::move(entry));
}

void RequestJournal::AppendEmpty(SlotId slot) {
  if (store_ == nullptr) return;
  std::string entry = BeginEntry(slot, /*clears=*/false);
  credit_ += static_cast<int64_t>(entry.size());
  EndEntry(std::move(entry));
}

void RequestJournal::Rewrite(const RequestTable& table) {
  while (store_ != nullptr && credit_ > 0) {
    if (const std::optional<SlotId> slot = table.NextSlot(next_slot_)) {
      WriteSlot(*slot, table);
      next_slot_ = slot->value + 1U;
    } else {
      after_ = std::exchange(round_after_, last_);
      next_slot_ = 0;
      credit_ = -kBytesBetweenRounds;
    }
  }
}

RequestsBookmark RequestJournal::Bookmark(const RequestTable& table, uint64_t ahead) const {
  if (store_ == nullptr) return {table.marks(), table.newest(), 0, 0};
  return {table.marks(), table.newest(), after_, last_ + ahead};
}

// A crash may bring back the bookmark of the last sync, so its entries stay.
void RequestJournal::BeginSync() {
  syncing_after_ = after_;
  if (store_ != nullptr && trimmed_ < durable_after_) {
    trimmed_ = durable_after_;
    store_->TrimEntries(trimmed_);
  }
}

}  // namespace clusterkit
