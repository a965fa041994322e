#include "lock_data.h"

#include <algorithm>
#include <string_view>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"

namespace lock_service {
namespace {

constexpr size_t kDigits = 20;

std::string Digits(int64_t number) { return absl::StrCat(absl::Dec(number, absl::kZeroPad20)); }

int64_t Number(std::string_view digits) {
  int64_t number = 0;
  return absl::SimpleAtoi(std::string(digits), &number) ? number : 0;
}

}  // namespace

std::string Lease::State() const { return absl::StrCat(token, " ", holder); }

std::optional<Lease> GetLease(const SlotData& data, const std::string& name) {
  const std::optional<std::string> value = data.Get("l" + name);
  if (!value) return std::nullopt;
  const size_t space = value->find(' ');
  return Lease{.token = Number(value->substr(kDigits, space - kDigits)),
               .holder = value->substr(space + 1),
               .end = Number(value->substr(0, kDigits))};
}

void SetLease(SlotData& data, const std::string& name, const std::optional<Lease>& lease) {
  if (const auto former = GetLease(data, name)) data.Delete("e" + Digits(former->end) + name);
  if (!lease) return data.Delete("l" + name);
  data.Put("l" + name, Digits(lease->end) + lease->State());
  data.Put("e" + Digits(lease->end) + name, "");
}

std::string ListLeases(const SlotData& data) {
  std::string lines;
  data.Scan("l", [&](std::string_view key, std::string_view value) {
    if (!key.starts_with('l')) return false;
    lines.append(key.substr(1)).append(" ").append(value.substr(kDigits)).append("\n");
    return true;
  });
  return lines;
}

std::optional<Ending> FirstToEnd(const SlotData& data) {
  std::optional<Ending> first;
  data.Scan("e", [&](std::string_view key, std::string_view) {
    if (key.starts_with('e'))
      first = Ending{std::string(key.substr(1 + kDigits)), Number(key.substr(1, kDigits))};
    return false;
  });
  return first;
}

std::optional<WaiterQueue> GetQueue(const SlotData& data, const std::string& name) {
  const std::optional<std::string> text = data.Get("q" + name);
  return text ? std::optional(WaiterQueue(*text)) : std::nullopt;
}

void SetQueue(SlotData& data, const std::string& name, const std::optional<WaiterQueue>& queue) {
  if (!queue) return data.Delete("q" + name);
  data.Put("q" + name, queue->Encode());
}

WaiterQueue::Place PlaceInQueue(const SlotData& data, const std::string& name,
                                const std::string& holder) {
  return WaiterQueue::PlaceIn(data.Get("q" + name).value_or(""), holder);
}

int64_t DrawToken(SlotData& data) {
  int64_t token = Number(data.Get("token").value_or("")) + 1;
  if (IsUpgraded(data)) token = std::max(token, absl::ToUnixMicros(data.time()));
  data.Put("token", absl::StrCat(token));
  return token;
}

bool IsUpgraded(const SlotData& data) { return data.Get("upgraded").has_value(); }

void Upgrade(SlotData& data) { data.Put("upgraded", ""); }

}  // namespace lock_service
