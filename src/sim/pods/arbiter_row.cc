#include "sim/pods/arbiter_row.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"

namespace clusterkit::sim {

// The calls of one process. Each takes effect at one instant, between its request and its answer.
class ArbiterRow::Connection final : public Arbiter,
                                     public std::enable_shared_from_this<Connection> {
 public:
  Connection(ArbiterRow& row, Pod& pod) : row_(row), world_(row.world_), pod_(pod) {}

  void RunAside(absl::AnyInvocable<void()> work, absl::AnyInvocable<void()> then);
  absl::StatusOr<std::string> Read() override;
  absl::StatusOr<bool> CompareAndSet(std::string_view expected, std::string_view desired) override;
  std::string OwnPod() const override { return world_.setup().api_server ? IdOf(pod_) : ""; }
  absl::StatusOr<std::vector<std::string>> ListPods() override;

 private:
  enum class Outcome : uint8_t { kAnswered, kFails, kAnswerIsLost, kAppliesLate };
  struct Fate {
    absl::Duration there, back;
    Outcome outcome = Outcome::kAnswered;
  };
  struct Call {
    absl::AnyInvocable<void()> work, then;
  };

  static std::string IdOf(const Pod& pod) { return absl::StrCat("pod-", pod.number); }
  Fate DrawFate();

  ArbiterRow& row_;
  PodWorld& world_;
  Pod& pod_;
  const Instant process_ = pod_.started_at;
  Outcome outcome_ = Outcome::kAnswered;  // Of the call that is being made.
  bool busy_ = false;
};

ArbiterRow::Connection::Fate ArbiterRow::Connection::DrawFate() {
  constexpr absl::Duration kUsual = absl::Milliseconds(5), kTimeLimit = absl::Seconds(3);
  Rng& rng = world_.rng();
  Fate fate{rng.Between({}, kUsual), rng.Between({}, kUsual)};
  const Fault* fault = row_.FaultAt(pod_);
  if (fault == nullptr) return fate;
  absl::Duration& way = rng.Chance(500) ? fate.there : fate.back;
  if (fault->kind == "slow") {
    way = rng.Between({}, kTimeLimit);
  } else if (fault->kind == "hangs") {
    way = fault->until - world_.now();
  } else if (fault->kind == "unreachable") {
    fate = {kTimeLimit, {}, Outcome::kFails};
  } else if (fault->kind == "fails") {
    fate.outcome = Outcome::kFails;
  } else if (rng.Chance(700)) {
    fate.outcome = fault->kind == "applies-late" ? Outcome::kAppliesLate : Outcome::kAnswerIsLost;
  }
  row_.IllFor(fate.there + fate.back);
  return fate;
}

// A request that is on its way takes effect even if its process has died.
void ArbiterRow::Connection::RunAside(absl::AnyInvocable<void()> work,
                                      absl::AnyInvocable<void()> then) {
  if (std::exchange(busy_, true))
    world_.Break("arbiter-is-used-well", pod_.name + " makes two calls at a time");
  const Fate fate = DrawFate();
  const auto call = std::make_shared<Call>(Call{std::move(work), std::move(then)});
  world_.After(fate.there, [this, self = shared_from_this(), call, fate] {
    outcome_ = fate.outcome;
    call->work();
    if (pod_.started_at != process_) return;
    pod_.machine->After(fate.back, [self, call] {
      self->busy_ = false;
      call->then();
    });
  });
}

absl::StatusOr<std::string> ArbiterRow::Connection::Read() {
  if (outcome_ == Outcome::kFails) return absl::UnavailableError("the database does not answer");
  return row_.value_;
}

// The pod of a lost machine stays in the list for as long as it stays in its name.
absl::StatusOr<std::vector<std::string>> ArbiterRow::Connection::ListPods() {
  std::vector<std::string> ids;
  for (const Pod& pod : world_.pods()) {
    if (pod.listed) ids.push_back(IdOf(pod));
  }
  return ids;
}

absl::StatusOr<bool> ArbiterRow::Connection::CompareAndSet(std::string_view expected,
                                                           std::string_view desired) {
  if (desired.size() > kMaxValueBytes || !std::ranges::all_of(desired, absl::ascii_isprint))
    world_.Break("arbiter-is-used-well", pod_.name + " writes a value that is long or no text");
  if (outcome_ == Outcome::kAnswered) return row_.Swap(pod_, expected, desired);
  if (outcome_ == Outcome::kAnswerIsLost) row_.Swap(pod_, expected, desired);
  if (outcome_ == Outcome::kAppliesLate) {
    const absl::Duration delay = world_.rng().Between({}, absl::Seconds(15));
    row_.IllFor(delay);
    world_.After(delay, [&row = row_, &pod = pod_, from = std::string(expected),
                         to = std::string(desired)] { row.Swap(pod, from, to); });
  }
  return absl::UnavailableError("the database does not answer");
}

void ArbiterRow::Connect(Pod& pod, Ownership& ownership) {
  const auto connection = std::make_shared<Connection>(*this, pod);
  ownership.arbiter = connection;
  ownership.run_aside = std::bind_front(&Connection::RunAside, connection);
}

bool ArbiterRow::Swap(const Pod& pod, std::string_view expected, std::string_view desired) {
  if (value_ != expected) return false;
  if (displaced_) world_.Break("foreign-value-stays", pod.name + " overwrites a foreign value");
  value_ = desired;
  if (world_.tracing()) world_.Trace(pod.name, "sets the arbiter to " + value_.substr(0, 120));
  return true;
}

const ArbiterRow::Fault* ArbiterRow::FaultAt(const Pod& pod) const {
  const auto found = std::ranges::find_if(faults_, [&](const Fault& fault) {
    return world_.now() < fault.until &&
           (fault.pods.empty() || std::ranges::contains(fault.pods, &pod));
  });
  return found == faults_.end() ? nullptr : &*found;
}

void ArbiterRow::IllFor(absl::Duration time) {
  well_since_ = std::max(well_since_, world_.now() + time);
}

void ArbiterRow::Strike(const std::string& fault, const std::vector<Pod*>& pods,
                        absl::Duration time) {
  faults_.push_back({fault, pods, world_.now() + time});
  IllFor(time);
}

void ArbiterRow::HoldForeignValue(absl::Duration time) {
  if (displaced_) return;
  displaced_ = std::exchange(value_, "{\"holder\": \"another program\"}");
  IllFor(time);
  world_.After(time, [this] {
    value_ = displaced_.value_or("");
    displaced_.reset();
  });
}

}  // namespace clusterkit::sim
