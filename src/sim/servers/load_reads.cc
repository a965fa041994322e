// Reads that wait, reads at replicas, pages, impatient writes and on_committed, each with the check
// of its promise.

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "sim/ballast.h"
#include "sim/servers/load.h"

namespace clusterkit::sim {

void Load::Hear(size_t client, SlotId slot, const std::string& answer) {
  if (uint64_t value = 0; absl::SimpleAtoi(answer, &value) && value > 0)
    counts_[slot].heard.at(client) = std::max(counts_[slot].heard.at(client), value);
}

// Copies differ most just after a write, and while its slot moves.
void Load::ReadAround(size_t client, SlotId slot) {
  constexpr size_t kMostWaiters = 8;
  if (waiters_.size() < kMostWaiters && rng_.Chance(300)) Wait(client, slot);
  if (rng_.Chance(500)) ReadAtReplica(rng_.Below(kClients), slot, /*times=*/3);
  if (rng_.Chance(300)) ReadAtReplica(client, DrawSlot(), /*times=*/1);
  if (rng_.Chance(100)) WriteImpatiently(client, slot);
  if (rng_.Chance(20)) ReadPages(DrawSlot(), /*pages=*/2);
  if (rng_.Chance(5) && !std::exchange(has_read_all_, true)) ReadPages(SlotId{0}, kSlotCount);
}

// A replica has the write long before its commit if another replica stands still.
void Load::ReadAmidWrite(SlotId slot) {
  if (!rng_.Chance(300)) return;
  all_.After(rng_.Between({}, absl::Milliseconds(100)), [this, slot] {
    if (think_) ReadAtReplica(rng_.Below(kClients), slot, /*times=*/1);
  });
}

// The value counts as known, so later reads show it if the write was not committed.
void Load::OnCommitted(const Name& name, const Committed& write) {
  const SlotId slot = write.slot;
  uint64_t value = 0;
  if (!WithBallast::AddsOneByte(write.record) ||
      !absl::SimpleAtoi(std::string(write.answer), &value) || filled_.Contains(slot) ||
      given_up_.Contains(slot))
    return;
  Counts::mapped_type& count = counts_[slot];
  count.least = std::max(count.least, value);
  const auto fail = [&](const char* rule, const char* what) {
    violations_.push_back({rule, absl::StrCat("slot ", slot.value, ", count ", value, ": ", what)});
  };
  const auto [told, first] = count.committed.emplace(value, write.token);
  if (!first) fail("commits-are-told", "on_committed tells of it twice");
  if ((told != count.committed.begin() && std::prev(told)->second > write.token) ||
      (std::next(told) != count.committed.end() && std::next(told)->second < write.token))
    fail("commits-are-told", "a later write has a smaller token");
  // A replaced leader may commit a write after its successor has.
  if (std::ranges::max(count.heard) >= value && record_.Leads(name, slot))
    fail("reads-are-committed", "a client has read it before its commit");
}

// Counts only grow, so each change lasts. OverdueWaiter() finds a read that has missed one.
void Load::Wait(size_t client, SlotId slot) {
  const uint64_t number = ++calls_, known = counts_[slot].least;
  ClientCore::Call call{
      .slot = slot, .data = WithBallast::Record(0, 0), .until_not = absl::StrCat(known)};
  if (rng_.Chance(300))
    call.deadline = all_.cluster.LocalNow(Deployment::kOutside) + absl::Seconds(1 + rng_.Below(15));
  const bool cancels = rng_.Chance(200);
  call.done = [this, client, slot, number, known, cancels, start = StartOf(slot),
               until_not = call.until_not,
               deadline = call.deadline](const ClientCore::Result& result) {
    waiters_.erase(number);
    if (result.ok() && *result != until_not) {
      Count(slot, start, /*write=*/false, *result, "a read that waited");
      Hear(client, slot, *result);
    } else if (IsUnchanged(result.status())) {
      CheckUnchanged(slot, known);
    }
    const bool has_cause = result.ok() ? *result != until_not
                           : absl::IsCancelled(result.status())
                               ? cancels
                               : all_.cluster.LocalNow(Deployment::kOutside) >= deadline;
    if (!has_cause) {
      violations_.push_back(
          {"waiters-wait", absl::StrCat("slot ", slot.value, ": a read has ended with ",
                                        result.value_or(result.status().ToString()))});
    }
  };
  waiters_[number] = {slot, known};
  const absl::StatusOr<ClientCore::CallId> id = clients_[client]->Begin(std::move(call));
  if (!id.ok()) return violations_.push_back({"waiters-wait", id.status().ToString()});
  if (!cancels) return;
  all_.After(rng_.Between({}, absl::Seconds(2)),
             [this, client, id = *id] { clients_[client]->Cancel(id); });
}

// A primary that is cut off goes on watching for up to 5 s, and the client trusts a node that has
// just fallen silent. The rest is for delays on the way.
void Load::CheckUnchanged(SlotId slot, uint64_t known) {
  constexpr absl::Duration kLongestLag = absl::Seconds(10);
  const auto& least_since = counts_[slot].least_since;
  const auto younger = least_since.lower_bound(all_.cluster.now() - kLongestLag);
  if (given_up_.Contains(slot) || younger == least_since.begin() ||
      std::prev(younger)->second <= known)
    return;
  violations_.push_back(
      {"waiters-wait", absl::StrCat("slot ", slot.value, ": a read has ended as unchanged at ",
                                    known, ", long after a change")});
}

// The write is cancelled, or runs out of time, at about the moment of its execution or of a
// failover. After any error but Unknown it must never count.
void Load::WriteImpatiently(size_t client, SlotId slot) {
  const absl::Duration patience =
      rng_.Between({}, rng_.Chance(500) ? absl::Milliseconds(5) : absl::Seconds(2));
  const bool cancels = rng_.Chance(500);
  ClientCore::Call call{.slot = slot, .write = true, .data = WithBallast::Record(1, ++calls_)};
  if (!cancels) call.deadline = all_.cluster.LocalNow(Deployment::kOutside) + patience;
  call.done = [this, client, slot, start = StartOf(slot)](const ClientCore::Result& result) {
    if (given_up_.Contains(slot) || absl::IsUnknown(result.status())) return;
    if (!result.ok()) return void(--counts_[slot].most);
    Count(slot, start, /*write=*/true, *result, "an impatient write");
    Hear(client, slot, *result);
  };
  const absl::StatusOr<ClientCore::CallId> id = clients_[client]->Begin(std::move(call));
  if (!id.ok()) return;
  ++counts_[slot].most;
  if (cancels) all_.After(patience, [this, client, id = *id] { clients_[client]->Cancel(id); });
}

std::optional<SlotId> Load::OverdueWaiter() const {
  for (const auto& [number, waiter] : waiters_) {
    if (StartOf(waiter.first).least > waiter.second) return waiter.first;
  }
  return std::nullopt;
}

// The answer counts as heard, so later reads show it if the answer was not committed.
void Load::ReadAtReplica(size_t client, SlotId slot, int times) {
  if (filled_.Contains(slot) || given_up_.Contains(slot)) return;
  const std::array ages = {absl::ZeroDuration(), absl::Milliseconds(50), absl::Seconds(1),
                           absl::InfiniteDuration()};
  const absl::Duration max_age = ages.at(rng_.Below(ages.size()));
  const Counts::mapped_type& count = counts_[slot];
  Start start{count.heard.at(client), all_.cluster.now()};
  // Clocks drift by a hundredth at most.
  const auto younger = count.least_since.lower_bound(start.at - max_age * 1.02);
  if (younger != count.least_since.begin())
    start.least = std::max(start.least, std::prev(younger)->second);
  Call(
      {.slot = slot, .data = WithBallast::Record(0, 0), .max_age = max_age},
      [this, client, slot, times, start, max_age](const ClientCore::Result& result) {
        if (given_up_.Contains(slot)) return;
        Count(slot, start, /*write=*/false, result.value_or(result.status().ToString()),
              "a read with a max_age of " + absl::FormatDuration(max_age));
        Hear(client, slot, result.value_or(""));
        if (times == 1) return;
        all_.After(rng_.Between(absl::ZeroDuration(), absl::Milliseconds(400)), [=, this] {
          if (think_) ReadAtReplica(client, slot, times - 1);
        });
      },
      client);
}

// Each slot has a count, if only of zero, so a page has an answer for each of its slots.
void Load::ReadPages(SlotId first, int pages) {
  std::map<SlotId, uint64_t> least;
  for (const auto& [slot, count] : counts_) least[slot] = count.least;
  Call({.slot = first, .data = WithBallast::Record(0, 0), .page = true},
       [this, first, pages, least = std::move(least),
        at = all_.cluster.now()](const ClientCore::Result& result) {
         const absl::StatusOr<client::Page> page =
             result.ok() ? client::ParsePage(*result, first) : result.status();
         if (!page.ok() || page->answers.size() != page->next - first.value) {
           violations_.push_back(
               {"pages-are-whole", absl::StrCat("from slot ", first.value, ": ",
                                                page.ok() ? "a gap" : page.status().ToString())});
           return;
         }
         for (const auto& [slot, answer] : page->answers) {
           const auto known = least.find(slot);
           if (!filled_.Contains(slot))
             Judge(slot, {known == least.end() ? 0 : known->second, at}, answer, "a page");
         }
         // A reader stops with the load, because its pages may follow a slow split to its end.
         if (think_ && pages > 1 && page->next < kSlotCount)
           ReadPages(SlotId{static_cast<uint16_t>(page->next)}, pages - 1);
       });
}

}  // namespace clusterkit::sim
