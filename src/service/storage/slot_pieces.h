// A snapshot of one slot, as it travels.

#ifndef CLUSTERKIT_SERVICE_STORAGE_SLOT_PIECES_H_
#define CLUSTERKIT_SERVICE_STORAGE_SLOT_PIECES_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "service/storage/machine_calls.h"
#include "service/storage/record.h"

namespace clusterkit {

// In a move or a restore, each piece travels as one log entry, and may be this long.
inline constexpr size_t kMostPieceBytes = size_t{8} << 20;

struct SlotPiece {
  std::string data;          // Empty: there are no more pieces.
  bool of_requests = false;  // Of RequestTable, and not of the state machine.

  RecordHeader header() const {
    return {of_requests ? RecordHeader::Form::kRequests : RecordHeader::Form::kPlain};
  }
};

// The pieces of the state machine come first, so that it sees none of the request table.
class SlotPieces {
 public:
  SlotPieces(MachineCalls::Pieces data, std::vector<std::string> requests)
      : data_(std::move(data)), requests_(std::move(requests)) {}

  absl::StatusOr<SlotPiece> Next() {
    absl::StatusOr<std::string> piece = data_.Next();
    if (!piece.ok()) return piece.status();
    if (!piece->empty()) return SlotPiece{*std::move(piece)};
    if (given_ == requests_.size()) return SlotPiece();
    return SlotPiece{std::move(requests_[given_++]), /*of_requests=*/true};
  }

 private:
  MachineCalls::Pieces data_;
  std::vector<std::string> requests_;
  size_t given_ = 0;
};

// In Service::Snapshot and InitialData, one of these bytes ends each piece.
inline constexpr char kEndsData = 'd', kEndsRequests = 'r';

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_STORAGE_SLOT_PIECES_H_
