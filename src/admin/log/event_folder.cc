#include "admin/log/event_folder.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <variant>
#include <vector>

namespace clusterkit {
namespace {

bool SameWay(const SlotRebind& a, const SlotRebind& b) { return a.from == b.from && a.to == b.to; }

// An event that is no part of a move is alike to none, not even to itself.
bool AreAlike(const Event& first, const Event& next) {
  if (first.index() != next.index()) return false;
  if (const auto* marks = std::get_if<SlotMigrationChanged>(&first)) {
    const auto& other = std::get<SlotMigrationChanged>(next);
    return marks->cause == other.cause && marks->mark == other.mark;
  }
  if (const auto* epoch = std::get_if<ConfigEpochChanged>(&first)) {
    return epoch->cause == ConfigEpochChanged::Cause::kImport &&
           std::get<ConfigEpochChanged>(next).cause == epoch->cause;
  }
  const auto* rebound = std::get_if<SlotsRebound>(&first);
  return rebound != nullptr && !rebound->changes.empty() &&
         std::ranges::all_of(std::get<SlotsRebound>(next).changes, [&](const SlotRebind& change) {
           return SameWay(change, rebound->changes.front());
         });
}

// REQUIRES: the events are alike.
void MergeInto(Event& held, const Event& next) {
  if (auto* marks = std::get_if<SlotMigrationChanged>(&held)) {
    marks->slots.Add(std::get<SlotMigrationChanged>(next).slots);
  } else if (auto* epoch = std::get_if<ConfigEpochChanged>(&held)) {
    epoch->to = std::get<ConfigEpochChanged>(next).to;
  } else {
    std::vector<SlotRebind>& changes = std::get<SlotsRebound>(held).changes;
    std::vector<SlotRebind> both;
    std::ranges::set_union(changes, std::get<SlotsRebound>(next).changes, std::back_inserter(both),
                           {}, &SlotRebind::slot, &SlotRebind::slot);
    changes = std::move(both);
  }
}

}  // namespace

void EventFolder::Add(const Event& event, Instant now) {
  const auto series =
      std::ranges::find_if(series_, [&](const Series& one) { return AreAlike(one.first, event); });
  last_ = now;
  if (series == series_.end()) {
    const bool begins = AreAlike(event, event);
    begins&& series_.size() < kMaxSeries ? PassOnHeld() : Flush();
    if (begins) series_.push_back({event});
    return sink_(event);
  }
  held_since_ = held_since_.value_or(now);
  if (std::optional<Event>& held = series->held) {
    MergeInto(*held, event);
  } else {
    held = event;
  }
}

void EventFolder::Tick(Instant now) {
  if (now - last_ >= kQuiet) Flush();
  if (held_since_ && now - *held_since_ >= kLongest) PassOnHeld();
}

void EventFolder::Flush() {
  PassOnHeld();
  series_.clear();
}

// The sink may give a command to the node, whose events then arrive within this call.
void EventFolder::PassOnHeld() {
  held_since_.reset();
  std::vector<Event> due;
  for (Series& series : series_) {
    if (std::optional<Event> held = std::exchange(series.held, std::nullopt))
      due.push_back(*std::move(held));
  }
  for (const Event& event : due) sink_(event);
}

}  // namespace clusterkit
