#include "sim/servers/load.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "sim/ballast.h"
#include "sim/slot_text.h"

namespace clusterkit::sim {
namespace {

constexpr int kCallers = 6, kCallersOfService = 2;
constexpr uint64_t kUsualSlots = 24;

SlotId UsualSlot(uint64_t number) {
  return {static_cast<uint16_t>(number * (kSlotCount / kUsualSlots) + 7)};
}

}  // namespace

Load::Load(Deployment& all, const MetadataChecker& record, const SimulatedService& service,
           const std::vector<Name>& seeds, Violations& violations)
    : all_(all), record_(record), service_(service), violations_(violations), rng_(all.rng.Next()) {
  for (uint16_t number = 0; number < kClients; ++number)
    clients_.push_back(std::make_unique<SimulatedClient>(
        all.cluster, Deployment::kOutside, seeds, rng_.Next(), number,
        ClientCoreOptions{.zone = absl::StrCat("zone-", number)}));
}

void Load::Run(absl::Duration think) {
  think_ = think;
  while (callers_ < kCallers) Think(callers_++);
}

void Load::Think(int caller) {
  all_.After(rng_.Between(absl::ZeroDuration(), think_.value_or(absl::Milliseconds(500))),
             [this, caller] {
               const Done again = [this, caller] { Think(caller); };
               if (!think_) return again();
               if (caller < kCallersOfService && service_.request) return CallService(again);
               const bool write = rng_.Chance(800);
               CallCount(DrawSlot(), write, again);
             });
}

// A split hands its slots off in their order, so the first that are left are those on their way.
SlotId Load::DrawSlot() {
  if (record_.newest() != nullptr && rng_.Chance(600)) {
    std::vector<SlotRange> moving;
    for (const metadata::ShardDescriptor& shard : record_.newest()->content->shards) {
      for (const metadata::Export& entry : shard.exports)
        moving.push_back(entry.slots.Ranges().front());
    }
    if (!moving.empty()) {
      const SlotRange& range = moving[rng_.Below(moving.size())];
      return {std::min<uint16_t>(range.first.value + 16 * rng_.Below(8), range.last.value)};
    }
  }
  return UsualSlot(rng_.Below(kUsualSlots));
}

std::vector<SlotId> Load::UsualSlots() {
  std::vector<SlotId> slots;
  while (slots.size() < kUsualSlots) slots.push_back(UsualSlot(slots.size()));
  return slots;
}

void Load::ExpectRestored(uint64_t count) {
  for (const SlotId slot : UsualSlots())
    counts_[slot] = {
        .least = count, .most = count, .least_since = {{Instant::InfinitePast(), count}}};
}

void Load::Call(ClientCore::Call call, std::function<void(const ClientCore::Result&)> done,
                std::optional<size_t> client) {
  const uint64_t number = ++calls_;
  open_[number] = {all_.cluster.now(), call.slot};
  const auto finish = [this, number, done = std::move(done)](const ClientCore::Result& result) {
    const auto [began, slot] = open_.extract(number).mapped();
    const absl::Duration waited = all_.cluster.now() - std::max(began, measured_from_);
    longest_ = std::max(longest_, {waited, slot});
    answered_ += result.ok() ? 1 : 0;
    if (all_.tracing() && (!result.ok() || waited > absl::Milliseconds(500)))
      all_.Trace("", absl::StrCat("a call for slot ", slot.value, " has taken ",
                                  absl::FormatDuration(waited), ": ", result.status().ToString()));
    done(result);
  };
  call.done = finish;
  const absl::Status taken =
      clients_[client ? *client : rng_.Below(kClients)]->Submit(std::move(call));
  if (!taken.ok()) finish(taken);
}

void Load::CallService(const Done& done) {
  const ServiceUnderTest::Request request = service_.request(rng_);
  if (request.slot.value < kSlotCount && given_up_.Contains(request.slot)) return done();
  const size_t number = histories_[request.slot].Call(RequestText(request.write, request.data));
  Call({request.slot, request.write, service_.safety == Safety::kFast, request.data},
       [this, slot = request.slot, number, done](const ClientCore::Result& result) {
         if (absl::IsInvalidArgument(result.status()))
           violations_.push_back({"script", result.status().ToString()});
         const auto history = histories_.find(slot);
         if (history != histories_.end() && !absl::IsUnknown(result.status()))
           result.ok() ? history->second.Return(number, *result) : history->second.Refuse(number);
         done();
       });
}

void Load::CallCount(SlotId slot, bool write, const Done& done) {
  if (filled_.Contains(slot)) return done();
  const Start start = StartOf(slot);
  if (write) ++counts_[slot].most;
  const size_t client = rng_.Below(kClients);
  if (write && all_reads_ && think_ && backlog_ == 0) ReadAmidWrite(slot);
  Call(
      {slot, write, false, WithBallast::Record(1, calls_)},
      [this, slot, write, start, client, done](const ClientCore::Result& result) {
        const bool refusable = write && start.at < full_until_;
        // A refusal of a repeat does not tell what became of the first attempt.
        const bool may_doubt = refusable || (write && all_.cluster.now() - start.at >= remembered_);
        if (refusable && absl::IsResourceExhausted(result.status())) {
          --counts_[slot].most;
        } else if (!result.ok() && !(may_doubt && absl::IsUnknown(result.status()))) {
          violations_.push_back(
              {"serves", absl::StrCat("slot ", slot.value, ": ", result.status().ToString())});
        } else if (result.ok()) {
          Count(slot, start, write, *result, write ? "a write" : "a read");
          Hear(client, slot, *result);
          if (write) CallWithin(slot);
          if (all_reads_ && think_ && backlog_ == 0) ReadAround(client, slot);
        }
        done();
      },
      client);
}

Load::Start Load::StartOf(SlotId slot) const {
  const auto known = counts_.find(slot);
  return {known == counts_.end() ? 0 : known->second.least, all_.cluster.now()};
}

void Load::Count(SlotId slot, Start start, bool write, const std::string& answer,
                 const std::string& what) {
  start.least += write ? 1 : 0;
  Judge(slot, start, answer, what);
  uint64_t value = 0;
  if (!absl::SimpleAtoi(answer, &value) || value == 0) return;
  counts_[slot].least = std::max(counts_[slot].least, value);
  counts_[slot].least_since[all_.cluster.now()] = counts_[slot].least;
  if (write && !counts_[slot].answers.insert(value).second)
    violations_.push_back({"exact-counts", absl::StrCat("slot ", slot.value,
                                                        ": two writes have counted to ", value)});
}

// A leader that was replaced unawares loses its clients soon, but not the callers in its process.
void Load::CallWithin(SlotId slot) {
  const std::vector<Name> names = all_.Running();
  if (names.empty()) return;
  const Name& name = names[rng_.Below(names.size())];
  if (all_.cluster.Paused(name)) return;
  all_.service(name).Read(slot, WithBallast::Record(0, 0), inner_safety_,
                          [this, slot, name, start = StartOf(slot)](const Outcome& outcome) {
                            if (outcome.kind == Outcome::Kind::kDone)
                              Judge(slot, start, outcome.text, "a read within " + name);
                          });
  if (!think_ || !rng_.Chance(200)) return;
  ++counts_[slot].most;
  all_.service(name).Write(slot, WithBallast::Record(1, ++calls_), Safety::kSafe,
                           [this, slot, name, start = StartOf(slot)](const Outcome& outcome) {
                             if (outcome.kind == Outcome::Kind::kDone) {
                               Count(slot, start, /*write=*/true, outcome.text,
                                     "a write within " + name);
                             } else if (outcome.kind != Outcome::Kind::kUnknown) {
                               --counts_[slot].most;
                             }
                           });
}

void Load::Judge(SlotId slot, Start start, const std::string& answer, const std::string& what) {
  const auto known = counts_.find(slot);
  const uint64_t most = known == counts_.end() ? 0 : known->second.most;
  // A call from before a recovery may be answered after it.
  const auto lost = floors_.find(slot);
  const uint64_t least = lost != floors_.end() && start.at <= lost->second.at
                             ? std::min(start.least, lost->second.least)
                             : start.least;
  if (uint64_t value = 0; absl::SimpleAtoi(answer, &value) && value >= least && value <= most)
    return;
  violations_.push_back(
      {"exact-counts",
       absl::StrCat("slot ", slot.value, ": ", what, " has counted ", answer, " instead of ", least,
                    " to ", most, ", at ", absl::FormatDuration(all_.cluster.now().since_origin))});
}

void Load::WriteToAllShards() {
  std::vector<SlotRange> ranges = {{SlotId{0}, SlotId{kSlotCount - 1}}};
  if (record_.newest() != nullptr) {
    for (const metadata::ShardDescriptor& shard : record_.newest()->content->shards) {
      std::ranges::copy(shard.slots.Ranges(), std::back_inserter(ranges));
      for (const metadata::Export& entry : shard.exports)
        std::ranges::copy(entry.slots.Ranges(), std::back_inserter(ranges));
    }
  }
  SlotSet slots;
  for (const SlotRange& range : ranges) {
    slots.Add(range.first);
    slots.Add(range.last);
  }
  slots.ForEach([this](SlotId slot) { CallCount(slot, /*write=*/true, [] {}); });
}

void Load::ReadAllCounts() {
  for (const auto& [slot, count] : counts_) CallCount(slot, /*write=*/false, [] {});
}

void Load::ReadAllSlots() {
  constexpr uint16_t kAtOnce = 1024;
  struct Reader {
    void operator()() const {
      if (slot < kSlotCount)
        load->CallCount(SlotId{slot}, /*write=*/false,
                        Reader{load, static_cast<uint16_t>(slot + kAtOnce)});
    }
    Load* load;
    uint16_t slot;
  };
  for (uint16_t slot = 0; slot < kAtOnce; ++slot) Reader{this, slot}();
}

void Load::CallBadly() {
  const Instant began = all_.cluster.now();
  for (int left = 6; left > 0; --left) {
    const bool write = rng_.Chance(600);
    Call({DrawSlot(), write, false, WithBallast::BadRequest()}, [this, write,
                                                                 began](const auto& result) {
      const absl::Status& end = result.status();
      // A leader whose copy is broken has an error of its own for the request.
      if (absl::IsInvalidArgument(end) || absl::EndsWith(end.message(), "input/output error") ||
          (write &&
           (absl::IsUnknown(end) || (began < full_until_ && absl::IsResourceExhausted(end)))))
        return;
      violations_.push_back({"errors-stay", "a bad request has ended with " + end.ToString()});
    });
  }
}

void Load::Burst() {
  backlog_ += 1000;
  for (int left = 1000; left > 0; --left)
    CallCount(DrawSlot(), /*write=*/true, [this] { --backlog_; });
}

void Load::Flood(uint64_t slots, absl::Duration think, Instant until) {
  const auto again = [=, this, began = all_.cluster.now()] {
    if (all_.cluster.now() < until && began > floods_ended_) Flood(slots, think, until);
  };
  ++backlog_;
  CallCount(UsualSlot(rng_.Below(std::clamp<uint64_t>(slots, 1, kUsualSlots))), /*write=*/true,
            [this, think, again] {
              --backlog_;
              all_.After(absl::Milliseconds(1) + rng_.Between({}, think), again);
            });
}

void Load::OpenSessions() {
  for (int left = 20; left > 0; --left) {
    const SlotId slot = DrawSlot();
    if (filled_.Contains(slot)) continue;
    counts_.try_emplace(slot);
    Call({slot, true, false, WithBallast::Sessions(1 + rng_.Below(60))},
         [](const ClientCore::Result& /*result*/) {});
  }
}

void Load::Fill(SlotId slot, uint64_t bytes) {
  if (counts_.contains(slot)) return;
  filled_.Add(slot);
  Call({slot, true, false, WithBallast::Record(bytes, calls_)},
       [](const ClientCore::Result& /*result*/) {});
}

// A node keeps the data of a removed copy for a while, and the planner may place a copy there
// again. A recovery from that data keeps the writes that were acknowledged while it was in sync.
Load::Counts Load::CountsKeptBy(const std::vector<Name>& names) const {
  Counts kept = counts_;
  for (auto& [slot, count] : kept) {
    const std::optional<Instant> left_at = record_.LeftInSyncSetAt(names, slot);
    if (!left_at) continue;
    const auto later = count.least_since.lower_bound(*left_at);
    count.least =
        later == count.least_since.begin() ? 0 : std::min(count.least, std::prev(later)->second);
  }
  return kept;
}

void Load::GiveUp(const SlotSet& slots, const Counts& kept, bool all_data) {
  given_up_.Add(slots);
  std::erase_if(histories_, [&](const auto& entry) {
    return entry.first.value < kSlotCount && slots.Contains(entry.first);
  });
  for (auto& [slot, count] : counts_) {
    if (!slots.Contains(slot)) continue;
    const auto before = kept.find(slot);
    count.least =
        all_data || before == kept.end() ? 0 : std::min(count.least, before->second.least);
    count.answers.clear();
    floors_[slot] = StartOf(slot);
  }
}

void Load::BeginMeasure() {
  measured_from_ = all_.cluster.now();
  longest_ = {};
}

std::pair<absl::Duration, SlotId> Load::LongestWait() const {
  if (open_.empty()) return {longest_.first, OverdueWaiter().value_or(longest_.second)};
  const auto& [began, slot] = open_.begin()->second;
  return std::max(longest_, {all_.cluster.now() - std::max(began, measured_from_), slot});
}

std::vector<SlotId> Load::UsedSlots() const {
  SlotSet used = filled_;
  for (const auto& [slot, count] : counts_) used.Add(slot);
  for (const auto& [slot, history] : histories_) {
    if (slot.value < kSlotCount) used.Add(slot);
  }
  std::vector<SlotId> slots;
  used.ForEach([&](SlotId slot) { slots.push_back(slot); });
  return slots;
}

void Load::CheckHistories() {
  for (const auto& [slot, history] : histories_) {
    if (const auto broken = CheckHistory(slot, history, *OpenFresh(all_.make(), ShardId())))
      violations_.push_back(*broken);
  }
}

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
