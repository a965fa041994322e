#include "sim/pods/state_checker.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/bytes.h"

namespace clusterkit::sim {
namespace {

constexpr uint64_t kSlotsWithState = 24;
// The state of one slot takes several batches.
constexpr uint64_t kPiecesOfLargeSlot = 8;
constexpr size_t kLargePieceBytes = size_t{70} << 10;

uint64_t PiecesOf(SlotId slot) { return slot.value == 0 ? kPiecesOfLargeSlot : 1; }

}  // namespace

class StateChecker::Worker final : public StatefulWorker {
 public:
  struct State {
    Version version;
    uint64_t pieces = 0;  // That are here.
  };

  Worker(StateChecker& checker, Pod& pod) : checker_(checker), pod_(pod) {}

  // Some replies come late, and some wait for a message to another slot.
  void OnMessage(GroupMessage message) override {
    const SlotId slot = message.guard().slot();
    State& state = states[slot];
    if (state.pieces != 0 && state.pieces != PiecesOf(slot))
      checker_.world_.Break("state-is-current", pod_.name + " serves a part of a slot's state");
    state = {checker_.Write(pod_, slot, message.data(), state.version), PiecesOf(slot)};
    auto reply = [this, slot, version = state.version,
                  open = std::make_shared<GroupMessage>(std::move(message))] {
      if (open->guard()) checker_.Acknowledge(pod_, slot, version);
      open->Reply("");
    };
    Rng& rng = checker_.rng_;
    if (rng.Chance(100)) return checker_.Send(pod_, reply);
    if (rng.Chance(700)) return reply();
    pod_.machine->After(rng.Between({}, absl::Milliseconds(400)), reply);
  }

  std::optional<std::string> Export(SlotId slot) override {
    const auto found = states.find(slot);
    if (found == states.end()) return std::nullopt;
    ByteWriter piece;
    piece.Number(found->second.version.lineage);
    piece.Number(found->second.version.writes);
    piece.Number(PiecesOf(slot) - found->second.pieces);
    if (PiecesOf(slot) > 1) piece.Raw(std::string(kLargePieceBytes, 'x'));
    if (--found->second.pieces == 0) states.erase(found);
    return piece.Take();
  }

  absl::Status Import(SlotId slot, std::string_view piece) override {
    ByteReader in(piece);
    State& state = states[slot];
    state.version = {in.Number(), in.Number()};
    if (in.Number() != state.pieces++ || group().TokenFor(slot))
      checker_.world_.Break("state-is-current", pod_.name + " imports a piece out of its turn");
    return absl::OkStatus();
  }

  void Drop(const SlotSet& slots) override {
    std::erase_if(states, [&](const auto& entry) { return slots.Contains(entry.first); });
  }

  std::map<SlotId, State> states;

 private:
  StateChecker& checker_;
  Pod& pod_;
};

std::unique_ptr<GroupWorker> StateChecker::MakeWorker(Pod& pod) {
  return std::make_unique<Worker>(*this, pod);
}

void StateChecker::Probe() {
  const std::vector<Pod*>& pods = world_.Living(app_);
  if (pods.empty()) return;
  Pod& pod = *pods[rng_.Below(pods.size())];
  if (pod.IsAwake() && world_.now() >= pod.hung_until) Send(pod);
}

void StateChecker::Send(Pod& pod, absl::AnyInvocable<void()> then) {
  constexpr absl::Duration kTimeout = absl::Seconds(2);
  const SlotId slot{static_cast<uint16_t>(rng_.Below(kSlotsWithState) * 683)};
  const std::string message = absl::StrCat(++messages_);
  const auto later = std::make_shared<absl::AnyInvocable<void()>>(std::move(then));
  const auto done = [=, this, began = world_.now()](const absl::StatusOr<std::string>& reply) {
    if (reply.ok()) ++world_.result().writes.acknowledged;
    if (absl::IsUnknown(reply.status())) {
      // A member that stops alone has nobody to wait for, and clocks drift.
      if (undisturbed() && world_.now() - began < kTimeout * 0.9 &&
          std::ranges::any_of(
              world_.Living(app_), [](const Pod* one) { return !one->terminating; }) &&
          !absl::StrContains(reply.status().message(), "this member has ended"))
        world_.Break("state-is-kept", absl::StrCat("without a fault, ", reply.status().message()));
    } else if (settled_.insert(message).second == reply.ok()) {
      world_.Break("messages-count-once",
                   absl::StrCat("a message has not fared as it ends: ", reply.status().ToString()));
    }
    if (*later) (*later)();
  };
  if (!pod.Member().Send(slot, message, done, kTimeout).ok() && *later) (*later)();
}

StateChecker::Version StateChecker::Write(Pod& pod, SlotId slot, const std::string& message,
                                          Version version) {
  if (!settled_.insert(message).second)
    world_.Break("messages-count-once", pod.name + " handles a message that had its end");
  const Acknowledged& last = acknowledged_[slot];
  if (version.lineage == 0) {
    if (last.version.lineage != 0 && undisturbed() && !last.orphaned) {
      world_.Break("state-is-kept", absl::StrCat(pod.name, " lacks the state of slot ", slot.value,
                                                 ", although no member has failed"));
    }
    return {++lineages_, 1};
  }
  // Two groups without an arbiter know nothing of each other's writes.
  if (version < last.version && (world_.setup().arbiter || last.group == groups_.Look(pod))) {
    world_.Break("state-is-current",
                 absl::StrCat(pod.name, " serves slot ", slot.value, " with write ", version.writes,
                              " of lineage ", version.lineage, ", and write ", last.version.writes,
                              " of lineage ", last.version.lineage, " was acknowledged"));
  }
  return {version.lineage, version.writes + 1};
}

void StateChecker::Acknowledge(Pod& pod, SlotId slot, Version version) {
  Acknowledged& last = acknowledged_[slot];
  if (version > last.version) last = {version, groups_.Look(pod)};
}

void StateChecker::OnExit(const Pod& pod) {
  const auto could_take = [&](const Pod* other) {
    return other != &pod && owners_.Owns(*other) && !other->terminating &&
           !other->Member().yields() && other->partitions == pod.partitions;
  };
  if (std::ranges::any_of(world_.Living(app_), could_take)) return;
  // Its word on the state that others keep for it is lost too.
  for (auto& [slot, last] : acknowledged_) last.orphaned = true;
}

}  // namespace clusterkit::sim
