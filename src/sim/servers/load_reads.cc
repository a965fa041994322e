// Reads that wait, reads at replicas, pages and on_committed, each with the check of its promise.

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
    call.deadline = all_.cluster.LocalNow(Deployment::kOutside) + absl::Seconds(1 + rng_.Below(5));
  call.done = [this, client, slot, number, start = StartOf(slot), until_not = call.until_not,
               deadline = call.deadline](const ClientCore::Result& result) {
    waiters_.erase(number);
    if (result.ok() && *result != until_not) {
      Count(slot, start, /*write=*/false, *result, "a read that waited");
      Hear(client, slot, *result);
    } else if (result.ok() || all_.cluster.LocalNow(Deployment::kOutside) < deadline) {
      violations_.push_back(
          {"waiters-wait", absl::StrCat("slot ", slot.value, ": a read has ended with ",
                                        result.value_or(result.status().ToString()))});
    }
  };
  waiters_[number] = {slot, known};
  if (const absl::Status taken = clients_[client]->Submit(std::move(call)); !taken.ok())
    violations_.push_back({"waiters-wait", taken.ToString()});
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
         if (pages > 1 && page->next < kSlotCount)
           ReadPages(SlotId{static_cast<uint16_t>(page->next)}, pages - 1);
       });
}

}  // namespace clusterkit::sim
