// EventFolder shortens the log of a move, which has a few events for each batch of slots.

#ifndef CLUSTERKIT_ADMIN_LOG_EVENT_FOLDER_H_
#define CLUSTERKIT_ADMIN_LOG_EVENT_FOLDER_H_

#include <cstddef>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "clusterkit/event.h"
#include "clusterkit/time.h"

namespace clusterkit {

// The first event of a series is passed on at once. Those that differ from it only in their slots
// or epochs are merged, and passed on before any other event, or when their time is up.
class EventFolder {
 public:
  static constexpr absl::Duration kQuiet = absl::Seconds(3);     // Ends all series.
  static constexpr absl::Duration kLongest = absl::Seconds(10);  // That an event is held.
  static constexpr size_t kMaxSeries = 64;

  explicit EventFolder(std::function<void(const Event&)> sink) : sink_(std::move(sink)) {}

  void Add(const Event& event, Instant now);
  void Tick(Instant now);
  // Passes on what is held, and ends all series.
  void Flush();

 private:
  struct Series {
    Event first;
    std::optional<Event> held = std::nullopt;
  };
  void PassOnHeld();

  const std::function<void(const Event&)> sink_;
  std::vector<Series> series_;
  Instant last_;
  std::optional<Instant> held_since_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_ADMIN_LOG_EVENT_FOLDER_H_
