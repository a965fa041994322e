// A snapshot of one slot, as it travels.

#ifndef CLUSTERKIT_SRC_SERVICE_COPY_SLOT_PIECES_H_
#define CLUSTERKIT_SRC_SERVICE_COPY_SLOT_PIECES_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "base/guarded.h"
#include "clusterkit/service/state_machine.h"
#include "service/copy/record.h"

namespace clusterkit {

// Of a piece that travels as one entry: in a move, or from a backup.
inline constexpr size_t kMostPieceBytes = size_t{8} << 20;

struct SlotPiece {
  std::string data;          // Empty: there are no more pieces.
  bool of_requests = false;  // Of RequestTable, and not of the state machine.

  RecordHeader header() const {
    return {of_requests ? RecordHeader::Form::kRequests : RecordHeader::Form::kPlain};
  }
};

// The pieces of the state machine come first, so that it sees nothing of the others.
class SlotPieces {
 public:
  SlotPieces(StateMachine::Pieces data, std::vector<std::string> requests)
      : data_(std::move(data)), requests_(std::move(requests)) {}

  absl::StatusOr<SlotPiece> Next() {
    if (data_) {
      absl::StatusOr<std::string> piece = Guarded(data_);
      if (!piece.ok()) return piece.status();
      if (!piece->empty()) return SlotPiece{*std::move(piece)};
      data_ = nullptr;
    }
    if (given_ == requests_.size()) return SlotPiece();
    return SlotPiece{std::move(requests_[given_++]), /*of_requests=*/true};
  }

 private:
  StateMachine::Pieces data_;
  std::vector<std::string> requests_;
  size_t given_ = 0;
};

// In Service::Snapshot and InitialData, one of these bytes ends each piece.
inline constexpr char kEndsData = 'd', kEndsRequests = 'r';

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_COPY_SLOT_PIECES_H_
