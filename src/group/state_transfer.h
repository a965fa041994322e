// The transfer of a StatefulWorker's state from a slot's former owner to its next one.
//
// The next owner pulls. A pull names a token and some slots, and its answer is a batch of pieces
// from the first of those slots. The next pull follows when the program has imported the batch,
// which is the flow control. An export takes the pieces out of the program, so the former owner
// keeps each batch until its receipt, and sends it again if the pull is repeated on another link.

#ifndef CLUSTERKIT_GROUP_STATE_TRANSFER_H_
#define CLUSTERKIT_GROUP_STATE_TRANSFER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "group/custody.h"
#include "group/member_links.h"
#include "group/worker_calls.h"

namespace clusterkit {

// How far a slot has come that takes more than one batch.
struct SlotProgress {
  uint64_t pieces = 0, bytes = 0;
};

// The next owner's side. Loop thread only.
class StateImporter {
 public:
  static constexpr size_t kPullsAtOnce = 4;  // But each former owner gets one pull at least.
  static constexpr size_t kSlotsInPull = 512;

  // The references outlive this. A former owner that does not answer for `patience` is given up.
  StateImporter(Custody& custody, MemberLinks& links, WorkerCalls& calls, absl::Duration patience)
      : custody_(custody), links_(links), calls_(calls), patience_(patience) {}

  // Begins pulls for some of these slots, whose state their former owners keep. The `urgent` slots
  // come first.
  void Start(SlotSet slots, const SlotSet& urgent);
  void Advance(const ClusterView& view, Instant now);
  bool OnBatch(LinkId link, const Packet& batch);
  void OnLinkEnd(LinkId link);
  // Gives up the slots of all open pulls.
  void Abandon();

  SlotSet InFlight() const;
  // Returns whether a pull has ended since the last call.
  bool TakeNews() { return std::exchange(news_, false); }

 private:
  struct Pull {
    metadata::Origin from;
    std::vector<SlotId> slots;
    SlotProgress first = {};
    std::optional<Instant> since = {};
    std::optional<LinkId> link = {};
    bool answered = false;
  };
  struct Imported;

  static Imported Import(StatefulWorker& worker, const Pull& pull, std::string_view batch);
  void OnImported(uint64_t number, const Imported& imported);
  void GiveUp(const NodeId& owner, const char* why);

  Custody& custody_;
  MemberLinks& links_;
  WorkerCalls& calls_;
  const absl::Duration patience_;
  std::map<uint64_t, Pull> pulls_;
  uint64_t last_pull_ = 0;
  bool news_ = false;
};

// The former owner's side. Loop thread only.
class StateExporter {
 public:
  static constexpr size_t kBatchBytes = size_t{256} << 10;  // A batch ends with the piece beyond.
  static constexpr size_t kMaxOpenPulls = 128;              // Further ones get an empty batch.

  // The references outlive this. A slot may take `patience`, and a batch waits as long.
  StateExporter(Custody& custody, MemberLinks& links, WorkerCalls& calls, absl::Duration patience)
      : custody_(custody), links_(links), calls_(calls), patience_(patience) {}

  bool OnPull(LinkId link, const Packet& pull, Instant now);
  void OnReceipt(LinkId link, uint64_t number);
  void Advance(Instant now);

  bool awaits_receipts() const { return !pulls_.empty(); }
  Instant last_pull() const { return last_pull_; }
  // Returns whether slots have left since the last call.
  bool TakeNews() { return std::exchange(news_, false); }

 private:
  using PullId = std::pair<uint64_t, uint64_t>;  // The process that pulls, and its number.
  struct Pull {
    LinkId link;
    Instant since;
    std::optional<std::string> batch = {};
  };
  struct BegunSlot {
    SlotProgress progress;
    uint64_t token = 0;
    Instant since;
  };
  struct Order;
  struct Exported;

  static Exported Export(StatefulWorker* worker, const Order& order);
  SlotSet Exportable(uint64_t token) const;
  void OnExported(const PullId& id, uint64_t token, Instant since, Exported exported);

  Custody& custody_;
  MemberLinks& links_;
  WorkerCalls& calls_;
  const absl::Duration patience_;
  std::map<PullId, Pull> pulls_;
  std::map<SlotId, BegunSlot> begun_;
  Instant last_pull_ = Instant::InfinitePast();
  bool news_ = false;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_GROUP_STATE_TRANSFER_H_
