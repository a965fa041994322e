// Simulated servers whose state machine fails on request.

#ifndef CLUSTERKIT_TESTS_SERVICE_MOODY_NODES_H_
#define CLUSTERKIT_TESTS_SERVICE_MOODY_NODES_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "clusterkit/service/report.h"
#include "metadata/hosting.h"
#include "service/deployed.h"
#include "support/catch.h"

namespace clusterkit::deployment_test {

inline constexpr SlotId kSlot{7}, kOtherSlot{8};

// Requests "error" and "throw" fail. A record "timers N" sets so many timers, of which each wake-up
// ends one, or fails if N is -1; with -2 NextWake() throws, and with -3 Copy(). The record "time"
// tells its own, and a query the timers. After "break", Copy() throws at the leader alone.
class Moody : public StateMachine {
 public:
  static inline std::function<absl::Status()> on_hook;  // Executes the requests "hook...".
  static inline std::function<void()> on_piece;         // May be null.
  static inline std::function<void(SlotId)> on_wake;    // May be null.
  static inline SlotId applied;                         // Of the last Apply() at any copy.
  static inline bool whole = true;                      // No copy has executed "break" yet.

  absl::StatusOr<std::string> Apply(const Change& record) override {
    applied = record.slot;
    if (absl::Status mood = MoodFor(record.data); !mood.ok()) return mood;
    if (record.data == "break") broken_ = std::exchange(whole, false);
    if (record.data == "time") return absl::StrCat(absl::ToUnixSeconds(record.time));
    if (record.data.starts_with("timers "))
      timers_[record.slot] = std::stoi(std::string(record.data.substr(7)));
    return "ok";
  }
  absl::StatusOr<std::string> Read(SlotId slot, std::string_view query) override {
    if (absl::Status mood = MoodFor(query); !mood.ok()) return mood;
    return absl::StrCat(TimersOf(slot));
  }
  absl::Time NextWake(SlotId slot) override {
    if (TimersOf(slot) == -2) throw std::invalid_argument("stoi");
    if (TimersOf(slot) == -3) return absl::InfiniteFuture();
    return TimersOf(slot) != 0 ? absl::InfinitePast() : absl::InfiniteFuture();
  }
  absl::Status Wake(const Change& record) override {
    if (TimersOf(record.slot) < 0) return absl::OutOfRangeError("no such timer");
    if (on_wake) on_wake(record.slot);
    --timers_[record.slot];
    return absl::OkStatus();
  }
  Pieces Copy(SlotId slot) override {
    if (TimersOf(slot) == -3 || broken_) throw std::invalid_argument("no UTF-8");
    return [text = TimersOf(slot) == 0 ? "" : absl::StrCat(TimersOf(slot))]() mutable {
      if (on_piece) on_piece();
      return std::exchange(text, "");
    };
  }
  absl::Status Restore(const Change& piece, bool /*first*/) override {
    timers_.erase(piece.slot);
    if (!piece.data.empty()) timers_[piece.slot] = std::stoi(std::string(piece.data));
    return absl::OkStatus();
  }

 private:
  static absl::Status MoodFor(std::string_view request) {
    if (request.starts_with("hook")) return on_hook();
    if (request == "throw") throw std::invalid_argument("stoi");
    return request == "error" ? absl::DataLossError("no such account") : absl::OkStatus();
  }
  int TimersOf(SlotId slot) const { return timers_.contains(slot) ? timers_.at(slot) : 0; }

  std::map<SlotId, int> timers_;
  bool broken_ = false;
};

inline Deployed::Setup WithMoods(const std::function<void(Deployed::Setup&)>& change) {
  Deployed::Setup setup{.asks = false, .make = [] { return std::make_unique<InMemory<Moody>>(); }};
  setup.node.quick_detection = true;
  if (change) change(setup);
  return setup;
}

struct MoodyNodes : Deployed {
  explicit MoodyNodes(const std::function<void(Setup&)>& change = nullptr)
      : Deployed(WithMoods(change)) {
    REQUIRE(Within(absl::Seconds(60), [this] { return sim::WhyNotAtRest(*this).empty(); }));
    cluster.Advance(absl::Seconds(3));
  }

  ServiceReport::Shard ShardOf(SlotId slot, const Name& at) {
    for (const ServiceReport::Shard& shard : service(at).Report().shards) {
      if (shard.placed.slots.Contains(slot)) return shard;
    }
    return {};
  }
  Name Leader(SlotId slot = kSlot) {
    return MachineOf(ShardOf(slot, Running().back()).placed.primary);
  }
  std::shared_ptr<std::optional<Outcome>> Send(bool write, const std::string& data,
                                               SlotId slot = kSlot) {
    auto end = std::make_shared<std::optional<Outcome>>();
    const auto done = [end](const Outcome& outcome) { *end = outcome; };
    Service& at = service(Leader(slot));
    write ? at.Write(slot, data, Safety::kSafe, done) : at.Read(slot, data, Safety::kSafe, done);
    return end;
  }
  Outcome Ask(bool write, const std::string& data, SlotId slot = kSlot) {
    const auto end = Send(write, data, slot);
    cluster.AdvanceUntil([&] { return end->has_value(); }, absl::Seconds(10));
    return end->value_or(Outcome{Outcome::Kind::kUnknown, "no answer", {}});
  }
  // By how much the time of a record is ahead of the true one.
  absl::Duration Lead() {
    int64_t seconds = 0;
    REQUIRE(absl::SimpleAtoi(Ask(true, "time").text, &seconds));
    return absl::FromUnixSeconds(seconds) - WallClock();
  }
  metadata::ShardDescriptor ShardOf(SlotId slot) {
    const Name at = Running().back();
    return *View(at)->record()->hosting->version->content->Find(ShardOf(slot, at).placed.id);
  }
  // Counts the elections and the changes of in-sync sets.
  uint64_t RecordVersion() { return View(Running().back())->record()->version; }
};

}  // namespace clusterkit::deployment_test

#endif  // CLUSTERKIT_TESTS_SERVICE_MOODY_NODES_H_
