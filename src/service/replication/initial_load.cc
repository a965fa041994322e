#include "service/replication/initial_load.h"

#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/guarded.h"
#include "base/status_macros.h"
#include "clusterkit/describe.h"
#include "service/storage/changed_slots.h"

namespace clusterkit {
namespace {

// Less than a shard's log, so that a follower that keeps up never needs a snapshot.
constexpr size_t kMostUncommittedBytes = size_t{2} << 20;

}  // namespace

absl::StatusOr<uint64_t> InitialLoad::BackupOfBootstrap(const ServiceContext& context) {
  CLUSTERKIT_RETURN_IF_ERROR(context.options().initial_data.status);
  const uint64_t own = context.options().initial_data.id;
  const std::shared_ptr<const ClusterView> view = context.node().view();
  for (const auto& node : view->nodes()) {
    const std::optional<uint64_t>& theirs = node->job.backup;
    const bool agrees =
        theirs ? *theirs == own && own != 0 : own == 0 || node->health == Health::kFail;
    if (agrees) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "this node does not begin its shard, because it does not have the same backup as ",
        Describe(node->client), ": start all new nodes with the same --restore"));
  }
  return own;
}

void InitialLoad::OnCommit(uint64_t commit_index) {
  while (!uncommitted_.empty() && uncommitted_.front().first <= commit_index) {
    uncommitted_bytes_ -= uncommitted_.front().second;
    uncommitted_.pop_front();
  }
}

std::optional<uint64_t> InitialLoad::awaited() const {
  return uncommitted_.empty() ? std::nullopt : std::optional(uncommitted_.front().first);
}

bool InitialLoad::HasWork() const {
  return copy_.loading().backup != 0 && uncommitted_bytes_ < kMostUncommittedBytes &&
         !copy_.disk().backlogged() && copy_.health().ok() && context_.Now() >= again_;
}

void InitialLoad::Work(const SlotSet& owned, const TimeSlice& slice) {
  while (HasWork()) {
    if (const absl::Status stepped = Step(owned); !stepped.ok()) {
      pieces_ = nullptr;
      again_ = context_.Now() + absl::Seconds(1);
      context_.Say(
          absl::Status(stepped.code(), absl::StrCat("the restore waits: ", stepped.message())));
    }
    if (slice.Over()) return;
  }
}

absl::Status InitialLoad::Step(const SlotSet& owned) {
  const InitialData& data = context_.options().initial_data;
  CLUSTERKIT_RETURN_IF_ERROR(data.status);
  if (data.id != copy_.loading().backup || !data.pieces) {
    return absl::FailedPreconditionError(
        "this node leads a shard that is not complete yet, and lacks its backup: start the node "
        "with the same --restore as at the bootstrap of the cluster");
  }
  if (!pieces_) slot_ = NextSlotOf(owned, slot_);
  if (slot_ == kSlotCount) {
    Write(Record::Kind::kLoadEnds, SlotId(), {});
    return absl::OkStatus();
  }
  const SlotId slot{static_cast<uint16_t>(slot_)};
  if (!pieces_) {
    CLUSTERKIT_ASSIGN_OR_RETURN(pieces_, Guarded([&]() -> absl::StatusOr<StateMachine::Pieces> {
                                  return data.pieces(slot);
                                }));
    begun_ = false;
    if (!pieces_) return absl::InvalidArgumentError("InitialData::pieces has returned null");
  }
  CLUSTERKIT_ASSIGN_OR_RETURN(std::string bytes, Guarded(pieces_));
  if (bytes.empty()) {
    pieces_ = nullptr;
    ++slot_;
    return absl::OkStatus();
  }
  const char end = bytes.back();
  bytes.pop_back();
  if ((end != kEndsData && end != kEndsRequests) || bytes.empty() ||
      bytes.size() > kMostPieceBytes) {
    return absl::DataLossError(
        absl::StrCat("a piece of slot ", slot_, " is not one that Service::Snapshot has given"));
  }
  Write(std::exchange(begun_, true) ? Record::Kind::kLoadMore : Record::Kind::kLoadSlot, slot,
        {std::move(bytes), end == kEndsRequests});
  return absl::OkStatus();
}

void InitialLoad::Write(Record::Kind kind, SlotId slot, const SlotPiece& piece) {
  const size_t bytes = piece.data.size() + sizeof(Record);
  uncommitted_.emplace_back(copy_.Write(kind, slot, piece.data, piece.header()), bytes);
  uncommitted_bytes_ += bytes;
}

}  // namespace clusterkit
