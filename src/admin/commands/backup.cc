// `clusterkit-ctl backup`: fetches one slot after the other from whichever node serves it.

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "admin/commands/commands.h"
#include "base/status_macros.h"
#include "clusterkit/describe.h"

namespace clusterkit::ctl {
namespace {

// Longer than a node lets a request wait by default.
constexpr absl::Duration kBackupAnswerTime = absl::Seconds(10);

class Fetch {
 public:
  // `session` and `writer` outlive this.
  Fetch(const Session& session, const Overview& overview, BackupSink& writer)
      : session_(session), cluster_(overview.record().cluster_id()), writer_(writer) {
    for (const Overview::Node& node : overview.nodes()) {
      if (node.has_own()) nodes_.push_back({node.host(), static_cast<uint16_t>(node.port())});
    }
  }

  // `patience`: for so long no slot may be completed.
  absl::Status Run(absl::Duration patience) {
    if (nodes_.empty()) return absl::UnavailableError("no node answers");
    Endpoint node = nodes_.front();
    absl::Time advanced = session_.console().Now();
    for (size_t attempt = 1; complete_ < kSlotCount; ++attempt) {
      const uint32_t before = complete_;
      const absl::StatusOr<Endpoint> next = ReadFrom(node);
      CLUSTERKIT_RETURN_IF_ERROR(fatal_);
      if (complete_ > before) {
        advanced = session_.console().Now();
      } else if (session_.console().Now() - advanced > patience) {
        return absl::DeadlineExceededError(absl::StrCat(
            "no node has served slot ", complete_, " for ", absl::FormatDuration(patience), " (",
            Describe(node), ": ", next.ok() ? "it names another node" : next.status().message(),
            "): see `status`, and begin the backup again"));
      } else if (attempt > 1) {
        session_.console().Sleep(absl::Milliseconds(50));
      }
      node = next.value_or(nodes_[attempt % nodes_.size()]);
    }
    return absl::OkStatus();
  }

 private:
  // Reads until the node names another one. A slot comes from one snapshot, or begins anew.
  absl::StatusOr<Endpoint> ReadFrom(const Endpoint& node) {
    fatal_ = writer_.GoBackTo(SlotId{static_cast<uint16_t>(complete_)});
    CLUSTERKIT_RETURN_IF_ERROR(fatal_);
    CLUSTERKIT_ASSIGN_OR_RETURN(const std::unique_ptr<Console::Channel> connection,
                                session_.Connect(node, absl::Seconds(2)));
    CLUSTERKIT_RETURN_IF_ERROR(Ask(*connection, complete_, /*goes_on=*/false));
    while (true) {
      CLUSTERKIT_ASSIGN_OR_RETURN(const v1::SlotPieces answer, Receive(*connection));
      // The node reads on while these pieces are saved.
      const bool more = answer.port() == 0 && answer.complete() < kSlotCount;
      if (more) CLUSTERKIT_RETURN_IF_ERROR(Ask(*connection, answer.complete(), /*goes_on=*/true));
      fatal_ = Save(answer);
      CLUSTERKIT_RETURN_IF_ERROR(fatal_);
      if (more) continue;
      Endpoint next{answer.host().empty() ? node.host : answer.host(),
                    static_cast<uint16_t>(answer.port())};
      if (!std::ranges::contains(nodes_, next)) nodes_.push_back(next);
      return next;
    }
  }

  static absl::Status Ask(Console::Channel& connection, uint32_t slot, bool goes_on) {
    v1::OperatorRequest request;
    request.mutable_read_slots()->set_slot(slot);
    request.mutable_read_slots()->set_goes_on(goes_on);
    return connection.Send(request.SerializeAsString());
  }

  absl::StatusOr<v1::SlotPieces> Receive(Console::Channel& connection) {
    CLUSTERKIT_ASSIGN_OR_RETURN(const std::string frame, connection.Receive(kBackupAnswerTime));
    v1::OperatorResponse response;
    if (!response.ParseFromString(frame)) return absl::DataLossError("the answer is malformed");
    const absl::Status status(static_cast<absl::StatusCode>(response.code()), response.text());
    if (absl::IsOutOfRange(status) || absl::IsResourceExhausted(status)) fatal_ = status;
    CLUSTERKIT_RETURN_IF_ERROR(status);
    const v1::SlotPieces& answer = response.slot_pieces();
    if (answer.cluster_id() != cluster_)
      return absl::AbortedError("the node belongs to another cluster, or there was a recovery");
    const bool in_range = std::ranges::all_of(answer.pieces(), [&](const auto& piece) {
      return piece.slot() >= complete_ && piece.slot() <= answer.complete();
    });
    if (!in_range || answer.complete() < complete_ || answer.complete() > kSlotCount)
      return absl::DataLossError("the answer has other slots than were asked for");
    return std::move(*response.mutable_slot_pieces());
  }

  absl::Status Save(const v1::SlotPieces& answer) {
    for (const v1::SlotPieces::Piece& piece : answer.pieces()) {
      const SlotId slot{static_cast<uint16_t>(piece.slot())};
      CLUSTERKIT_RETURN_IF_ERROR(writer_.Add(slot, piece.data()));
      bytes_ += piece.data().size();
    }
    complete_ = answer.complete();
    progress_.Show(absl::StrCat(complete_, " of ", kSlotCount, " slots, ", BytesText(bytes_)));
    return absl::OkStatus();
  }

  const Session& session_;
  const uint64_t cluster_;
  BackupSink& writer_;
  std::vector<Endpoint> nodes_;
  uint32_t complete_ = 0;  // The slots below are saved.
  uint64_t bytes_ = 0;
  absl::Status fatal_;  // No other node would help.
  Progress progress_{session_};
};

}  // namespace

absl::Status FetchBackup(const Session& session, const Overview& overview, BackupSink& sink) {
  return Fetch(session, overview, sink).Run(session.TimeLimit(absl::Minutes(1)));
}

}  // namespace clusterkit::ctl
