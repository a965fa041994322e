#include "lock_rules.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <sstream>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "clusterkit/slot.h"
#include "lock_data.h"
#include "waiter_queue.h"

namespace lock_service {
namespace {

// A caller that has only tried the lock may never come back for it, so its turn is short.
constexpr int64_t kMaxTurnOfTry = 3000;

int64_t Now(const SlotData& data) { return absl::ToUnixMillis(data.time()); }
int64_t Left(const SlotData& data, const Lease& lease) {
  return std::max<int64_t>(lease.end - Now(data), 0);
}

// Takes a free lock, or renews its holder's lease. Returns the lease of whoever holds the lock.
Lease TakeOrRenew(SlotData& data, const std::string& name, const std::string& holder,
                  int64_t span) {
  const std::optional<Lease> held = GetLease(data, name);
  if (held && held->holder != holder) return *held;
  Lease lease{held ? held->token : DrawToken(data), holder, Now(data) + span};
  SetLease(data, name, lease);
  return lease;
}

// The next waiter gets the lock in the same log entry, so nobody can come between.
void PassOn(SlotData& data, const std::string& name, std::optional<WaiterQueue> queue) {
  const std::optional<WaiterQueue::Turn> next = queue ? queue->Pop(Now(data)) : std::nullopt;
  if (next) {
    SetLease(data, name, Lease{DrawToken(data), next->holder, next->end});
    SetQueue(data, name, queue);
  } else {
    SetLease(data, name, std::nullopt);
    if (queue) SetQueue(data, name, std::nullopt);
  }
}

std::string PlaceOf(const SlotData& data, const std::string& name, const std::string& holder) {
  const std::optional<Lease> lease = GetLease(data, name);
  if (lease && lease->holder == holder)
    return absl::StrCat("holds ", lease->token, " ", Left(data, *lease));
  const WaiterQueue::Place place = PlaceInQueue(data, name, holder);
  if (place == WaiterQueue::Place::kNone) return "none";
  return place == WaiterQueue::Place::kWaits ? "waits" : "called";
}

// "NAME HOLDER 0"
std::string Leave(SlotData& data, const std::string& name, const std::string& holder) {
  const std::optional<Lease> lease = GetLease(data, name);
  if (!lease) return "";
  std::optional<WaiterQueue> queue = GetQueue(data, name);
  if (lease->holder == holder) {
    PassOn(data, name, queue);
    return "";
  }
  if (queue) {
    queue->Leave(holder);
    SetQueue(data, name, queue);
  }
  return lease->State();
}

// "NAME HOLDER SECONDS"
std::string Try(SlotData& data, const std::string& name, const std::string& holder, int64_t span) {
  const Lease lease = TakeOrRenew(data, name, holder, span);
  if (lease.holder == holder) return lease.State();
  // A lock with a queue may never be free, so a caller that only tries again would starve.
  if (std::optional<WaiterQueue> queue = GetQueue(data, name)) {
    queue->Join(holder, std::min(span, kMaxTurnOfTry), Now(data));
    SetQueue(data, name, queue);
  }
  return lease.State();
}

// "NAME HOLDER wait SECONDS"
std::string Wait(SlotData& data, const std::string& name, const std::string& holder,
                 const std::string& digits) {
  int seconds = 0;
  if (!absl::SimpleAtoi(digits, &seconds) || seconds < 1 || seconds > kMaxWaitSeconds)
    return absl::StrCat("ERROR SECONDS must be a whole number from 1 to ", kMaxWaitSeconds);
  if (holder.size() > WaiterQueue::kMaxHolderBytes)
    return absl::StrCat("ERROR HOLDER may have ", WaiterQueue::kMaxHolderBytes, " bytes at most");
  // In another slot the same name would be a second lock.
  if (clusterkit::SlotForKey(name) != data.slot()) return "ERROR the key of the call must be NAME";

  Upgrade(data);
  const int64_t span = int64_t{1000} * seconds;
  WaiterQueue queue = GetQueue(data, name).value_or(WaiterQueue());
  const bool placed =
      TakeOrRenew(data, name, holder, span).holder == holder || queue.Join(holder, span, Now(data));
  SetQueue(data, name, queue);
  if (placed) return PlaceOf(data, name, holder);
  return absl::StrCat("ERROR the queue is full: ", WaiterQueue::kMaxWaiters,
                      " callers wait for this lock, so try again later");
}

}  // namespace

absl::Status CheckLease(std::string_view record, int max_seconds) {
  std::istringstream in{std::string(record)};
  std::string name, holder, word;
  in >> name >> holder >> word;
  if (word == "wait") in >> word;
  int seconds = 0;
  std::istringstream(word) >> seconds;
  if (seconds <= max_seconds) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("a lease may last ", max_seconds,
                   " seconds at most: renew it more often, or raise MAX_LEASE at all nodes"));
}

std::string Apply(SlotData& data, std::string_view record) {
  std::string name, holder, verb, digits, more;
  int seconds = 0;
  // Nodes of the first version execute the same log, so this form is read exactly as they read it.
  if (std::istringstream in{std::string(record)}; in >> name >> holder >> seconds && seconds >= 0) {
    if (seconds == 0) return Leave(data, name, holder);
    return Try(data, name, holder, int64_t{1000} * seconds);
  }
  std::istringstream in{std::string(record)};
  if (!(in >> name >> holder >> verb) || verb != "wait") return "ERROR say NAME HOLDER SECONDS";
  if (!(in >> digits) || in >> more) return "ERROR say NAME HOLDER wait SECONDS";
  return Wait(data, name, holder, digits);
}

std::string Answer(const SlotData& data, std::string_view query) {
  if (query.empty()) return ListLeases(data);
  std::istringstream in{std::string(query)};
  std::string name, holder, verb, more;
  if (in >> name >> holder >> verb && verb == "place" && !(in >> more)) {
    return PlaceOf(data, name, holder);
  }
  const std::optional<Lease> lease = GetLease(data, std::string(query.substr(0, query.find(' '))));
  if (!lease) return "";
  return query.ends_with(" left") ? absl::StrCat(Left(data, *lease)) : lease->State();
}

absl::Time NextEnd(const SlotData& data) {
  const std::optional<Ending> first = FirstToEnd(data);
  return first ? absl::FromUnixMillis(first->end) + kClockStep : absl::InfiniteFuture();
}

// The slot is woken until no lease is over, and each wake-up reaches the reads that wait. Only the
// leader's NextEnd() adds kClockStep, so nodes of earlier versions execute a wake-up alike.
void Expire(SlotData& data) {
  const std::optional<Ending> first = FirstToEnd(data);
  if (!first || first->end > Now(data)) return;
  std::optional<WaiterQueue> queue = GetQueue(data, first->name);
  if (queue) queue->CallRoll(Now(data));
  PassOn(data, first->name, queue);
}

}  // namespace lock_service
