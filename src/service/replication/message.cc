#include "service/replication/message.h"

#include <algorithm>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "service/bytes.h"
#include "service/storage/changed_slots.h"

namespace clusterkit {
namespace {

constexpr uint64_t kLastPart = 1, kPartOfRequests = 2;
constexpr uint64_t kQueueMoved = 1, kOutvoted = 2;

struct WriteBody {
  BytesWriter& out;

  void operator()(const FollowMessage& message) const {
    out.Id(message.node);
    out.Number(message.ends.size());
    for (const Position& end : message.ends) out.At(end);
    out.Number(kStreamVersion);  // The highest.
    out.Number(kStreamVersion);  // The lowest.
    out.Number(message.copy);
    out.At(message.committed);
    message.history.Write(out);
    out.Number(message.recent_from);
    out.Bytes(EncodeSlots(message.recent));
    out.Bytes(EncodeSlots(message.missing));
  }
  void operator()(const ConfirmMessage& message) const {
    out.Number(message.taken);
    out.Number(message.copy);
    out.At({message.term, message.offset});
    const bool compared = message.disputed || message.inquiry != 0;
    const bool stamped = message.stamp != 0 || compared;
    const bool longest = message.held || message.copied_more || message.probe != 0 || stamped;
    if (message.succeeded == 0 && !message.low_on_space && message.time == 0 && !longest) return;
    out.Number(message.succeeded);
    out.Number(message.low_on_space ? 1 : 0);
    out.Number(message.time);
    if (longest) out.Number((message.held ? 1 : 0) | (message.copied_more ? 2 : 0));
    if (message.probe != 0 || stamped) out.Number(message.probe);
    if (stamped) out.Number(message.stamp);
    if (compared) out.Number(message.inquiry);
    if (compared) out.Number(message.dissent);
    if (message.disputed) out.Number(message.disputed->value);
  }
  void operator()(const ResumeMessage& message) const {
    out.At({message.term, message.offset});
    out.Number(kStreamVersion);
    out.Number(message.end);
  }
  void operator()(const ReplaceMessage& message) const {
    out.Number(message.term.value);
    out.At(message.at);
    out.Bytes(message.ledger);
    out.Number(kStreamVersion);
    message.history.Write(out);
    out.Bytes(EncodeSlots(message.slots));
    if (message.loading.backup == 0) return;
    out.Number(message.loading.backup);
    out.Number(message.loading.next.value);
  }
  void operator()(const SlotsMessage& message) const {
    out.Number(message.complete);
    out.Number(message.parts.size());
    for (const SlotsMessage::Part& part : message.parts) {
      out.Number(part.slot.value);
      out.Number((part.last ? kLastPart : 0) | (part.of_requests ? kPartOfRequests : 0));
      out.Bytes(part.data);
    }
  }
  void operator()(const RecordsMessage& message) const {
    constexpr size_t kRoomForNumbers = 32;
    out.Reserve(kRoomForNumbers + message.records.bytes.size());
    out.At({message.term, message.safe});
    out.Number(message.records.count);
    out.Raw(message.records.bytes);
    const uint64_t flags =
        (message.queue_moved ? kQueueMoved : 0) | (message.outvoted ? kOutvoted : 0);
    const bool compares = message.digests.inquiry != 0 || message.copies != 0;
    const bool flagged = flags != 0 || compares;
    const bool longest = message.probe != 0 || message.echo != 0 || flagged;
    if (message.digests.Empty() && message.time == 0 && !longest) return;
    out.Number(message.digests.first.value);
    out.Number(message.digests.more ? 1 : 0);
    out.Number(message.digests.offset);
    out.Number(message.digests.digests.size());
    for (const uint64_t digest : message.digests.digests) out.Number(digest);
    if (message.time != 0 || longest) out.Number(message.time);
    if (longest) out.Number(message.probe);
    if (message.echo != 0 || flagged) out.Number(message.echo);
    if (flagged) out.Number(flags);
    if (compares) out.Number(message.digests.inquiry);
    if (compares) out.Number(message.copies);
  }
  void operator()(const OfferMessage& message) const {
    out.Number(message.slot.value);
    out.Number(message.number);
    out.Number(static_cast<uint64_t>(message.stage));
    out.At(message.at);
    if (message.marks != Watermarks()) out.Marks(message.marks);
  }
  void operator()(const HasMessage& message) const {
    out.Number(message.slot.value);
    out.Number(message.number);
    out.At(message.at);
  }
  void operator()(const TakenMessage& message) const {
    out.Number(message.slot.value);
    out.Number(message.number);
  }
  void operator()(const PartsMessage& message) const {
    out.Number(message.parts.size());
    for (const PartsMessage::Part& part : message.parts) {
      out.Number(part.slot.value);
      out.Number(part.number);
      out.Number(part.piece);
      out.At(part.after);
      out.At(part.at);
      out.Bytes(part.data);
    }
    const auto is_plain = [](const auto& part) { return part.header == RecordHeader(); };
    if (std::ranges::all_of(message.parts, is_plain)) return;
    for (const PartsMessage::Part& part : message.parts) out.Header(part.header);
  }
};

absl::Status SenderIsLater() {
  return absl::FailedPreconditionError(
      absl::StrCat("a peer needs a later version of the replication stream than ", kStreamVersion,
                   ", and is refused: upgrade this node"));
}

// Reads the version that the sender speaks at most. The first version had no mark.
absl::Status ReadVersion(BytesReader& in) {
  const uint64_t version = in.rest().empty() ? 0 : in.Number();
  if (version >= kStreamVersion || !in.ok()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "a peer speaks version ", version, " of the replication stream, and is refused: upgrade it"));
}

SlotSet ReadSlots(BytesReader& in) {
  const std::optional<SlotSet> slots = DecodeSlots(in.Bytes());
  if (!slots) in.Fail();
  return slots.value_or(SlotSet());
}

absl::Status Read(BytesReader& in, FollowMessage& message) {
  in.Id(message.node);
  for (uint64_t left = in.Count(); left > 0 && in.ok(); --left) message.ends.push_back(in.At());
  CLUSTERKIT_RETURN_IF_ERROR(ReadVersion(in));
  if (in.Number() > kStreamVersion) return SenderIsLater();  // The rest may have another form.
  message.copy = in.Number();
  message.committed = in.At();
  message.history = TermHistory::Read(in);
  message.recent_from = in.Number();
  message.recent = ReadSlots(in);
  message.missing = ReadSlots(in);
  return absl::OkStatus();
}
absl::Status Read(BytesReader& in, ConfirmMessage& message) {
  message.taken = in.Number();
  message.copy = in.Number();
  const Position at = in.At();
  message.term = at.term;
  message.offset = at.offset;
  if (in.rest().empty()) return absl::OkStatus();
  message.succeeded = in.Number();
  message.low_on_space = in.Number() != 0;
  message.time = in.Number(kLatestTime);
  const uint64_t flags = in.rest().empty() ? 0 : in.Number();
  message.held = (flags & 1) != 0;
  message.copied_more = (flags & 2) != 0;
  if (!in.rest().empty()) message.probe = in.Number();
  if (!in.rest().empty()) message.stamp = in.Number();
  if (!in.rest().empty()) message.inquiry = in.Number();
  if (!in.rest().empty()) message.dissent = in.Number();
  if (!in.rest().empty()) message.disputed = in.Slot();
  return absl::OkStatus();
}
absl::Status Read(BytesReader& in, ResumeMessage& message) {
  const Position at = in.At();
  message.term = at.term;
  message.offset = at.offset;
  CLUSTERKIT_RETURN_IF_ERROR(ReadVersion(in));
  message.end = in.Number();
  return absl::OkStatus();
}
absl::Status Read(BytesReader& in, ReplaceMessage& message) {
  message.term.value = in.Number();
  message.at = in.At();
  message.ledger = in.Bytes();
  CLUSTERKIT_RETURN_IF_ERROR(ReadVersion(in));
  message.history = TermHistory::Read(in);
  message.slots = ReadSlots(in);
  if (in.rest().empty()) return absl::OkStatus();
  message.loading.backup = in.Number();
  message.loading.next = in.Slot();
  return absl::OkStatus();
}
absl::Status Read(BytesReader& in, SlotsMessage& message) {
  message.complete = static_cast<uint32_t>(in.Number(kSlotCount));
  for (uint64_t left = in.Count(); left > 0 && in.ok(); --left) {
    SlotsMessage::Part part;
    part.slot = in.Slot();
    const uint64_t flags = in.Number();
    part.last = (flags & kLastPart) != 0;
    part.of_requests = (flags & kPartOfRequests) != 0;
    part.data = in.Bytes();
    message.parts.push_back(std::move(part));
  }
  return absl::OkStatus();
}
absl::Status Read(BytesReader& in, RecordsMessage& message) {
  const Position head = in.At();
  message.term = head.term;
  message.safe = head.offset;
  const size_t count = in.Count();
  const std::string_view records = in.rest();
  for (size_t left = count; left > 0 && in.ok(); --left) in.WholeRecord();
  message.records =
      EncodedRecords::Of(count, std::string(records.substr(0, records.size() - in.rest().size())));
  if (in.rest().empty()) return absl::OkStatus();
  message.digests.first = in.Slot();
  message.digests.more = in.Number() != 0;
  message.digests.offset = in.Number();
  for (uint64_t left = in.Count(); left > 0 && in.ok(); --left) {
    message.digests.digests.push_back(in.Number());
  }
  if (!in.rest().empty()) message.time = in.Number(kLatestTime);
  if (!in.rest().empty()) message.probe = in.Number();
  if (!in.rest().empty()) message.echo = in.Number();
  const uint64_t flags = in.rest().empty() ? 0 : in.Number();
  message.queue_moved = (flags & kQueueMoved) != 0;
  message.outvoted = (flags & kOutvoted) != 0;
  if (!in.rest().empty()) message.digests.inquiry = in.Number();
  if (!in.rest().empty()) message.copies = in.Number();
  return absl::OkStatus();
}

absl::Status Read(BytesReader& in, OfferMessage& message) {
  message.slot = in.Slot();
  message.number = in.Number();
  message.stage = static_cast<OfferMessage::Stage>(
      in.Number(static_cast<uint64_t>(OfferMessage::Stage::kEmpty)));
  message.at = in.At();
  if (!in.rest().empty()) message.marks = in.Marks();
  return absl::OkStatus();
}
absl::Status Read(BytesReader& in, HasMessage& message) {
  message.slot = in.Slot();
  message.number = in.Number();
  message.at = in.At();
  return absl::OkStatus();
}
absl::Status Read(BytesReader& in, TakenMessage& message) {
  message.slot = in.Slot();
  message.number = in.Number();
  return absl::OkStatus();
}
absl::Status Read(BytesReader& in, PartsMessage& message) {
  for (uint64_t left = in.Count(); left > 0 && in.ok(); --left) {
    PartsMessage::Part part;
    part.slot = in.Slot();
    part.number = in.Number();
    part.piece = in.Number();
    part.after = in.At();
    part.at = in.At();
    part.data = in.Bytes();
    message.parts.push_back(std::move(part));
  }
  if (in.rest().empty()) return absl::OkStatus();
  for (PartsMessage::Part& part : message.parts) part.header = in.Header();
  return absl::OkStatus();
}

// The kind of a message is its place in the variant.
template <size_t kKind = 0>
absl::StatusOr<CopyMessage> ReadKind(uint64_t kind, BytesReader& in) {
  if constexpr (kKind == std::variant_size_v<CopyMessage>) {
    return SenderIsLater();
  } else {
    if (kind != kKind) return ReadKind<kKind + 1>(kind, in);
    std::variant_alternative_t<kKind, CopyMessage> message;
    CLUSTERKIT_RETURN_IF_ERROR(Read(in, message));
    if (!in.ok()) return absl::InvalidArgumentError(absl::StrCat("copy message ", kind, " is cut"));
    return CopyMessage(std::move(message));
  }
}

}  // namespace

std::string EncodeCopyMessage(const CopyMessage& message, std::string before) {
  BytesWriter out(std::move(before));
  out.Number(message.index());
  std::visit(WriteBody{out}, message);
  return out.Take();
}

absl::StatusOr<CopyMessage> DecodeCopyMessage(std::string_view bytes) {
  BytesReader in(bytes);
  const uint64_t kind = in.Number();
  if (!in.ok()) return absl::InvalidArgumentError("copy message without a kind");
  return ReadKind(kind, in);
}

}  // namespace clusterkit
