// Chat rooms that live in memory. Each room is at the member that owns its name, and moves with it.

#ifndef CLUSTERKIT_EXAMPLES_ROOMS_ROOMS_H_
#define CLUSTERKIT_EXAMPLES_ROOMS_ROOMS_H_

#include <algorithm>
#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "clusterkit/group_worker.h"

// Returns the first word of `text`, and the rest.
inline std::pair<std::string_view, std::string_view> CutWord(std::string_view text) {
  const size_t space = std::min(text.find(' '), text.size());
  return {text.substr(0, space), text.substr(std::min(space + 1, text.size()))};
}

// All functions run on the program's one thread.
class Rooms : public clusterkit::StatefulWorker {
 public:
  static constexpr size_t kMaxNameBytes = 100, kMaxRoomsInSlot = 16, kMaxHistoryBytes = 4096;

  // A message is "SAY room text" or "READ room". The reply is what the room has last heard.
  void OnMessage(clusterkit::GroupMessage message) override {
    message.Reply(Execute(slots_[message.guard().slot().value], message.data()));
  }

  std::optional<std::string> Export(clusterkit::SlotId slot) override {
    Histories& rooms = slots_[slot.value];
    if (rooms.empty()) return std::nullopt;
    const auto room = rooms.extract(rooms.begin());
    return room.key() + " " + room.mapped();
  }
  absl::Status Import(clusterkit::SlotId slot, std::string_view piece) override {
    slots_[slot.value].emplace(CutWord(piece));
    return absl::OkStatus();
  }
  void Drop(const clusterkit::SlotSet& slots) override {
    slots.ForEach([this](clusterkit::SlotId slot) { slots_[slot.value].clear(); });
  }

 private:
  using Histories = std::map<std::string, std::string, std::less<>>;  // By the room's name.

  static absl::StatusOr<std::string> Execute(Histories& rooms, std::string_view request) {
    const auto [verb, rest] = CutWord(request);
    const auto [name, text] = CutWord(rest);
    if ((verb != "SAY" && verb != "READ") || name.empty() || name.size() > kMaxNameBytes ||
        request.contains('\n'))
      return absl::InvalidArgumentError("write SAY ROOM TEXT or READ ROOM, with a short name");
    const auto room = rooms.find(name);
    if (verb == "READ") return room != rooms.end() ? room->second : "";
    if (room == rooms.end() && rooms.size() >= kMaxRoomsInSlot)
      return absl::ResourceExhaustedError("there are too many rooms: choose another name");
    std::string& history = rooms[std::string(name)];
    history.append(history.empty() ? "" : " | ").append(text);
    history.erase(0, history.size() - std::min(history.size(), kMaxHistoryBytes));
    return history;
  }

  std::vector<Histories> slots_{clusterkit::kSlotCount};
};

#endif  // CLUSTERKIT_EXAMPLES_ROOMS_ROOMS_H_
