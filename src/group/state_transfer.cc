#include "group/state_transfer.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "base/bytes.h"
#include "base/guarded.h"
#include "base/strings.h"
#include "clusterkit/printable.h"
#include "slots/slot_sets.h"

namespace clusterkit {
namespace {

// A batch has these for one slot after the other: any number of pieces, and then an end, or a
// failure with its reason. Only the last slot of a batch may lack both.
enum class BatchItem : uint8_t { kPiece, kEnd, kFailure };

constexpr size_t kLeastPieceBytes = 16;  // So that empty pieces fill a batch too.
constexpr size_t kMostReasonBytes = 200;

void PutItem(ByteWriter<>& batch, BatchItem item, std::string_view bytes = {}) {
  batch.Number(std::to_underlying(item));
  if (item != BatchItem::kEnd) batch.Bytes(bytes);
}

// Counts the piece, unless it exceeds a limit.
absl::Status CountPiece(size_t bytes, SlotProgress& progress) {
  if (bytes > StatefulWorker::kMaxPieceBytes) {
    return absl::OutOfRangeError(
        absl::StrCat("Export has returned a piece of ", bytes, " bytes, and the limit is ",
                     StatefulWorker::kMaxPieceBytes, ": cut the state into smaller pieces"));
  }
  progress = {progress.pieces + 1, progress.bytes + std::max(bytes, kLeastPieceBytes)};
  if (progress.bytes <= StatefulWorker::kMaxSlotBytes) return absl::OkStatus();
  return absl::OutOfRangeError(absl::StrCat(
      "Export has returned more than ", StatefulWorker::kMaxSlotBytes,
      " bytes for one slot: remove each piece that you return, and spread the keys over slots"));
}

absl::Status LostState(const SlotSet& slots, std::string_view why) {
  return absl::DataLossError(
      absl::StrCat("the state of ", slots.Count(), " of the slots is lost in a move, from slot ",
                   slots.Ranges().front().first.value, " on: ", PrintableText(why)));
}

}  // namespace

// --- StateImporter -------------------------------------------------------------------------------

struct StateImporter::Imported {
  SlotSet complete, lost;
  std::string why = {};  // Of the first loss.
  std::optional<std::pair<SlotId, SlotProgress>> begun = {};
};

void StateImporter::Start(SlotSet slots, const SlotSet& urgent) {
  for (const bool hurries : {true, false}) {
    for (const auto& [entry, covered] : custody_.entries()) {
      const auto has_room = [&] {
        const auto is_its = [&](const auto& pull) {
          return pull.second.from.owner == entry.from.owner;
        };
        return pulls_.size() < kPullsAtOnce + (hurries ? 1 : 0) ||
               std::ranges::none_of(pulls_, is_its);
      };
      while (has_room() && covered.Intersects(hurries ? Common(slots, urgent) : slots)) {
        Pull pull{entry.from, {}};
        Common(covered, hurries ? Common(slots, urgent) : slots).ForEach([&](SlotId slot) {
          if (pull.slots.size() < kSlotsInPull) pull.slots.push_back(slot);
        });
        for (const SlotId slot : pull.slots) slots.Remove(slot);
        pulls_.emplace(++last_pull_, std::move(pull));
      }
    }
  }
}

void StateImporter::Advance(const ClusterView& view, Instant now) {
  for (auto& [number, pull] : pulls_) {
    if (pull.answered) continue;
    if (!pull.since) pull.since = now;
    const NodeView* owner = view.Find(pull.from.owner);
    const bool failed = owner == nullptr || owner->health == Health::kFail;
    if (failed || now - *pull.since >= patience_) {
      GiveUp(NodeId(pull.from.owner),
             failed ? "its former owner has failed"
                    : "its former owner has not answered within GrantHandlers::release_timeout");
      return;  // The news bring the next call.
    }
    if (pull.link) continue;
    pull.link = links_.To(*owner, now);
    if (!pull.link) continue;
    ByteWriter request;
    request.Number(pull.first.pieces);
    for (const SlotId slot : pull.slots) request.Number(slot.value);
    links_.Send(*pull.link, {Packet::Kind::kPull, number, pull.from.token, request.Take()});
  }
}

void StateImporter::GiveUp(const NodeId& owner, const char* why) {
  std::erase_if(pulls_, [&](const auto& pull) {
    return pull.second.from.owner == owner && !pull.second.answered;
  });
  SlotSet slots = custody_.Where([&](const Custody::Entry& entry) {
    return !entry.here && entry.from.owner == owner && entry.from.exports;
  });
  slots.Remove(InFlight());
  custody_.Lose(slots);
  news_ = true;
  if (!slots.Empty()) calls_.Say(LostState(slots, why));
}

void StateImporter::Abandon() {
  custody_.Lose(InFlight());
  pulls_.clear();
}

void StateImporter::OnLinkEnd(LinkId link) {
  for (auto& [number, pull] : pulls_) {
    if (pull.link == link) pull.link.reset();
  }
}

SlotSet StateImporter::InFlight() const {
  SlotSet slots;
  for (const auto& [number, pull] : pulls_) {
    for (const SlotId slot : pull.slots) slots.Add(slot);
  }
  return slots;
}

bool StateImporter::OnBatch(LinkId link, const Packet& batch) {
  links_.Send(link, {Packet::Kind::kReceipt, batch.number});
  const auto found = pulls_.find(batch.number);
  // The pieces of a pull that was given up are dropped, because its slots may have new state.
  if (found == pulls_.end() || found->second.link != link || found->second.answered) return true;
  found->second.answered = true;
  calls_.Ask(
      "Import",
      [worker = calls_.stateful(), pull = found->second, bytes = std::string(batch.data)] {
        return Import(*worker, pull, bytes);
      },
      [this, number = batch.number](const Imported& imported) { OnImported(number, imported); });
  return true;
}

// This runs on the program's executor.
StateImporter::Imported StateImporter::Import(StatefulWorker& worker, const Pull& pull,
                                              std::string_view batch) {
  Imported imported;
  SlotSet fresh;
  for (const SlotId slot : pull.slots) fresh.Add(slot);
  if (pull.first.pieces > 0) fresh.Remove(pull.slots.front());
  const absl::Status dropped = fresh.Empty() ? absl::OkStatus() : Guarded([&] {
    worker.Drop(fresh);
    return absl::OkStatus();
  });
  ByteReader in(batch);
  SlotProgress progress = pull.first;
  for (const SlotId slot : pull.slots) {
    absl::Status status = dropped;
    BatchItem item = BatchItem::kPiece;
    while (item == BatchItem::kPiece && !in.rest().empty()) {
      item = static_cast<BatchItem>(in.Number(std::to_underlying(BatchItem::kFailure)));
      const std::string_view bytes = item != BatchItem::kEnd ? in.Bytes() : std::string_view();
      if (!in.ok()) status.Update(absl::DataLossError("a batch is malformed"));
      if (item == BatchItem::kFailure)
        status.Update(absl::DataLossError(Av(bytes.substr(0, kMostReasonBytes))));
      if (item != BatchItem::kPiece || !status.ok()) continue;
      status = CountPiece(bytes.size(), progress);
      if (status.ok()) status = Guarded([&] { return worker.Import(slot, bytes); });
    }
    if (!status.ok()) {
      imported.lost.Add(slot);
      if (imported.why.empty()) imported.why = std::string(status.message());
    } else if (item == BatchItem::kEnd) {
      imported.complete.Add(slot);
    } else if (progress.pieces > 0) {
      imported.begun = {slot, progress};
    }
    if (in.rest().empty()) break;
    progress = {};
  }
  return imported;
}

void StateImporter::OnImported(uint64_t number, const Imported& imported) {
  const auto ended = pulls_.extract(number);
  if (ended.empty()) return;
  news_ = true;
  custody_.Change(imported.complete, [](Custody::Entry& entry) { entry.here = true; });
  custody_.Lose(imported.lost);
  if (!imported.lost.Empty()) calls_.Say(LostState(imported.lost, imported.why));
  if (const auto& begun = imported.begun)
    pulls_.emplace(++last_pull_, Pull{ended.mapped().from, {begun->first}, begun->second});
}

// --- StateExporter -------------------------------------------------------------------------------

struct StateExporter::Order {
  std::vector<SlotId> slots;
  SlotSet exportable;
  SlotProgress first = {};
  bool overdue = false;  // The first slot has had its time.
};

struct StateExporter::Exported {
  std::string batch;
  SlotSet ended, failed;  // The second are among the first.
  std::string why = {};
  std::optional<std::pair<SlotId, SlotProgress>> begun = {};
};

SlotSet StateExporter::Exportable(uint64_t token) const {
  return custody_.Where([token](const Custody::Entry& entry) {
    return entry.here && entry.released && entry.from.exports && entry.from.token == token;
  });
}

bool StateExporter::OnPull(LinkId link, const Packet& pull, Instant now) {
  const PullId id{links_.ProcessAt(link), pull.number};
  if (const auto known = pulls_.find(id); known != pulls_.end()) {
    if (std::exchange(known->second.link, link) == link) return false;
    if (const auto& batch = known->second.batch)
      links_.Send(link, {Packet::Kind::kBatch, pull.number, 0, *batch});
    return true;
  }
  const uint64_t token = pull.detail;
  Order order{{}, Exportable(token)};
  ByteReader in(pull.data);
  const uint64_t pieces = in.Number();
  while (!in.rest().empty() && order.slots.size() < StateImporter::kSlotsInPull)
    order.slots.push_back({static_cast<uint16_t>(in.Number(kSlotCount - 1))});
  if (!in.ok() || !in.rest().empty() || order.slots.empty()) return false;
  if (pulls_.size() >= kMaxOpenPulls) {
    links_.Send(link, {Packet::Kind::kBatch, pull.number});
    return true;
  }
  // A slot goes on exactly where it has stopped, or not at all.
  Instant since = now;
  for (const SlotId slot : order.slots) {
    const auto begun = begun_.find(slot);
    const bool is_begun = begun != begun_.end() && begun->second.token == token;
    if ((is_begun ? begun->second.progress.pieces : 0) !=
        (slot == order.slots.front() ? pieces : 0))
      order.exportable.Remove(slot);
    if (!is_begun || slot != order.slots.front()) continue;
    order.first = begun->second.progress;
    since = begun->second.since;
  }
  order.overdue = now - since >= patience_;
  last_pull_ = now;
  pulls_.emplace(id, Pull{link, now});
  calls_.Ask(
      "Export",
      [worker = calls_.stateful(), order = std::move(order)] { return Export(worker, order); },
      [this, id, token, since](Exported exported) {
        OnExported(id, token, since, std::move(exported));
      });
  return true;
}

// This runs on the program's executor. Without a worker no slot is exportable.
StateExporter::Exported StateExporter::Export(StatefulWorker* worker, const Order& order) {
  Exported exported;
  ByteWriter batch;
  size_t filled = 0;
  SlotProgress progress = order.first;
  // Returns whether the slot has ended.
  const auto put_next = [&](SlotId slot) -> absl::StatusOr<bool> {
    if (order.overdue && slot == order.slots.front()) {
      return absl::DeadlineExceededError(
          "Export has not ended within GrantHandlers::release_timeout: remove each piece that you "
          "return, or raise the timeout");
    }
    const std::optional<std::string> piece = worker->Export(slot);
    if (!piece) return true;
    if (absl::Status counted = CountPiece(piece->size(), progress); !counted.ok()) return counted;
    if (filled == 0) batch.Reserve(kBatchBytes + 2 * piece->size());
    PutItem(batch, BatchItem::kPiece, *piece);
    filled += std::max(piece->size(), kLeastPieceBytes);
    return false;
  };
  for (const SlotId slot : order.slots) {
    if (!order.exportable.Contains(slot)) {
      PutItem(batch, BatchItem::kFailure, "its former owner no longer has it");
      progress = {};
      continue;
    }
    absl::StatusOr<bool> ended = false;
    while (ended.ok() && !*ended && filled < kBatchBytes)
      ended = Guarded([&] { return put_next(slot); });
    if (ended.ok() && !*ended) {
      if (progress.pieces > 0) exported.begun = {slot, progress};
      break;
    }
    progress = {};
    exported.ended.Add(slot);
    const std::string_view why = Sv(ended.status().message()).substr(0, kMostReasonBytes);
    PutItem(batch, ended.ok() ? BatchItem::kEnd : BatchItem::kFailure, why);
    if (ended.ok()) continue;
    exported.failed.Add(slot);
    if (exported.why.empty()) exported.why = why;
  }
  exported.batch = batch.Take();
  return exported;
}

void StateExporter::OnExported(const PullId& id, uint64_t token, Instant since, Exported exported) {
  custody_.Forget(Common(exported.ended, Exportable(token)));
  news_ = true;
  std::erase_if(begun_, [&](const auto& one) { return exported.ended.Contains(one.first); });
  if (const auto& begun = exported.begun) begun_[begun->first] = {begun->second, token, since};
  if (!exported.failed.Empty()) calls_.Say(LostState(exported.failed, exported.why));
  const auto found = pulls_.find(id);
  if (found == pulls_.end()) return;
  Pull& pull = found->second;
  links_.Send(pull.link,
              {Packet::Kind::kBatch, id.second, 0, pull.batch.emplace(std::move(exported.batch))});
}

void StateExporter::OnReceipt(LinkId link, uint64_t number) {
  const auto found = pulls_.find({links_.ProcessAt(link), number});
  if (found != pulls_.end() && found->second.batch) pulls_.erase(found);
}

void StateExporter::Advance(Instant now) {
  std::erase_if(pulls_, [&](const auto& pull) { return now - pull.second.since >= patience_; });
  std::erase_if(begun_, [this](const auto& one) {
    return !Exportable(one.second.token).Contains(one.first);
  });
}

}  // namespace clusterkit
