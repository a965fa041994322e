#include "sim/slot_text.h"

#include <string_view>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace clusterkit::sim {
namespace {

void PutBack(StateMachine& machine, SlotId slot, std::string_view text) {
  (void)machine.Restore({slot, "", ""}, /*first=*/true);
  while (!text.empty()) {
    const size_t space = text.find(' ');
    uint64_t size = 0;
    (void)absl::SimpleAtoi(std::string(text.substr(0, space)), &size);
    (void)machine.Restore({slot, text.substr(space + 1, size), ""}, /*first=*/false);
    text.remove_prefix(space + 1 + size);
  }
}

}  // namespace

std::string TakeOut(StateMachine& machine, SlotId slot) {
  std::string text;
  StateMachine::Pieces pieces = machine.Copy(slot);
  for (absl::StatusOr<std::string> piece = pieces(); piece.ok() && !piece->empty();
       piece = pieces()) {
    absl::StrAppend(&text, piece->size(), " ", *piece);
  }
  return text;
}

std::optional<Violation> CheckHistory(SlotId slot, const History& history, StateMachine& model) {
  const absl::Status status =
      history.CheckLinearizable([&](std::string& state, const std::string& request) -> std::string {
        PutBack(model, slot, state);
        const bool write = request.starts_with("write ");
        const std::string data = request.substr(request.find(' ') + 1);
        const auto answer = write ? model.Apply({slot, data, ""}) : model.Read(slot, data);
        state = TakeOut(model, slot);
        return answer.value_or("");
      });
  if (status.ok()) return std::nullopt;
  const std::string text = absl::StrCat("slot ", slot.value, ": ", status.message());
  if (!absl::IsResourceExhausted(status)) return Violation{"linearizable", text};
  return Violation{"history-checked", text + "; spread the requests over more slots"};
}

}  // namespace clusterkit::sim
