#include "service/storage/copy_log.h"

#include <utility>

#include "base/check.h"

namespace clusterkit {

void CopyLog::Commit(uint64_t offset) {
  offset = std::min(offset, applied_.offset);
  if (offset <= committed_.offset || offset < before().offset) return;
  committed_ = offset == before().offset ? before() : At(offset).at;
  changes_.Commit(offset);
}

bool CopyLog::Follow(Epoch term) {
  if (term < followed_) return false;
  followed_ = term;
  return true;
}

void CopyLog::CheckInvariants() const {
  CLUSTERKIT_CHECK(history_.end() == applied_);
  CLUSTERKIT_CHECK(before().offset <= applied_.offset && applied_.offset <= end().offset);
  CLUSTERKIT_CHECK(committed_.offset <= applied_.offset && changed_.offset <= applied_.offset);
}

void CopyLog::EndApplyOfTerm(const Position& at, bool unclean) {
  if (unclean) history_.unclean = at.term;
  applied_ = at;
}

void CopyLog::SkipEntry(Epoch term, const SlotSet& slots) {
  const Position gap{term, end().offset + 1};
  BeginApply(gap);
  slots.ForEach([&](SlotId slot) { NoteChange(slot, gap.offset); });
  EndApply(gap);
  Restart(gap);
}

bool CopyLog::Truncate(uint64_t offset) {
  const uint64_t least = std::max(changed_.offset, before().offset);
  if (offset < least || offset > end().offset) return false;
  GoBack(offset);
  if (applied_.offset > offset) {  // Only beginnings of terms are undone.
    applied_ = end();
    history_.GoBack(applied_);
    if (committed_.offset > offset) committed_ = applied_;
    if (changes_.recent_from() > offset) changes_.Restart(offset);
  }
  return true;
}

void CopyLog::RestartAt(TermHistory history) {
  history_ = std::move(history);
  applied_ = changed_ = history_.end();
  committed_ = Position();
  restarted_ = false;
  Restart(applied_);
  changes_.Restart(applied_.offset);
}

void CopyLog::Recover(TermHistory history, const Position& committed, uint64_t recent_from,
                      const SlotSet& recent, bool whole) {
  RestartAt(std::move(history));
  committed_ = committed;
  followed_ = applied_.term;
  restarted_ = whole;
  changes_.Restart(recent_from);
  recent.ForEach([this](SlotId slot) { changes_.Note(slot, applied_.offset); });
}

}  // namespace clusterkit
