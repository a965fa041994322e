#include "service/storage/copy_comparison.h"

#include <cstddef>

namespace clusterkit {
namespace {

// Of slots that are compared at a time.
constexpr size_t kMostDigests = 16;
constexpr size_t kMostBytesCompared = 64 << 10;

}  // namespace

SlotDigests CopyComparison::Digests(SlotId first, uint64_t inquiry) {
  long_.reset();
  SlotDigests all{.first = first, .digests = {}, .inquiry = inquiry};
  const size_t most = inquiry != 0 ? 1 : kMostDigests;
  size_t left = kMostBytesCompared;
  for (SlotId slot = first; slot.value < kSlotCount && all.digests.size() < most && left > 0;
       ++slot.value) {
    SlotDigester digester(machine_.calls().Copy(slot));
    const absl::StatusOr<bool> done = digester.Work(left);
    machine_.LatchError(done.status());
    if (!machine_.health().ok()) return {};
    if (*done) {
      if (!digester.error().ok()) last_error_ = digester.error();
      all.digests.push_back(digester.digest());
    } else {
      long_ = {slot, log_.applied().offset, std::move(digester), false, std::nullopt, inquiry};
      all.more = true;
      break;
    }
  }
  return all;
}

std::optional<SlotDigests> CopyComparison::GoOn() {
  if (!long_ || long_->done || !machine_.health().ok()) return std::nullopt;
  size_t left = kMostBytesCompared;
  const absl::StatusOr<bool> done = long_->digester.Work(left);
  machine_.LatchError(done.status());
  if (!done.ok() || !*done) return std::nullopt;
  long_->done = true;
  if (!long_->digester.error().ok()) last_error_ = long_->digester.error();
  SlotDigests digest{long_->slot, {long_->digester.digest()}, false, long_->offset, long_->inquiry};
  CompareLong();
  return digest;
}

void CopyComparison::Stop() {
  theirs_ = SlotDigests();
  last_error_ = absl::OkStatus();
  copied_more_ = false;
  answer_.reset();
  long_.reset();
}

void CopyComparison::Compare(SlotDigests theirs) {
  if (theirs.offset > 0) {  // Of a slot that this copy looks at, too, or has not come to yet.
    if (!long_ || long_->slot != theirs.first || long_->offset != theirs.offset) return;
    if (theirs.digests.size() != 1) return;  // Malformed.
    long_->theirs = theirs.digests.front();
    return CompareLong();
  }
  const bool busy = !theirs_.Empty() || (long_ && long_->theirs);
  if (busy || snapshot_.active()) return;
  long_.reset();
  theirs_ = std::move(theirs);
  compare_at_ = log_.end().offset;
}

void CopyComparison::CompareNow() {
  const SlotDigests theirs = std::exchange(theirs_, {});
  SlotId slot = theirs.first;
  for (const uint64_t digest : theirs.digests) {
    SlotDigester digester(machine_.calls().Copy(slot));
    size_t left = 2 * kMostBytesCompared;  // More than the leader's.
    const absl::StatusOr<bool> done = digester.Work(left);
    machine_.LatchError(done.status());
    if (!machine_.health().ok()) return;
    Judge(digester, digest, {slot, compare_at_}, theirs.inquiry, *done);
    if (++slot.value == kSlotCount) return;
  }
  if (!theirs.more) return;
  long_ = {slot,  compare_at_,  SlotDigester(machine_.calls().Copy(slot)),
           false, std::nullopt, theirs.inquiry};
}

void CopyComparison::CompareLong() {
  if (!long_->done || !long_->theirs) return;
  Judge(long_->digester, *long_->theirs, {long_->slot, long_->offset}, long_->inquiry);
  long_.reset();
}

// Bad data differs from a bad copy in that this copy fails on it too, after as many bytes. Unless
// `whole`, the slot is much longer here than at the leader, and `own` covers only its beginning.
void CopyComparison::Judge(const SlotDigester& own, uint64_t leaders, Difference place,
                           uint64_t inquiry, bool whole) {
  const bool same = whole && own.digest() == leaders;
  const bool differs = !same && leaders != SlotDigester::kUnknown;
  if (differs) difference_ = place;
  if (!same && !differs) copied_more_ = true;
  if (inquiry != 0) answer_ = {inquiry, place.slot, differs ? own.digest() | 1 : 0};
}

}  // namespace clusterkit
