#include "clusterkit/client_core.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/byte_order.h"
#include "base/strings.h"
#include "clusterkit/options.h"

namespace clusterkit::client {
namespace {

constexpr size_t kPageSlotBytes = 2, kPageLengthBytes = 4;

// REQUIRES: `text` has so many bytes.
uint32_t TakeBigEndian(std::string_view& text, size_t bytes) {
  const auto value = static_cast<uint32_t>(NumberOf<std::endian::big>(text.substr(0, bytes)));
  text.remove_prefix(bytes);
  return value;
}

}  // namespace

std::string FormatOwner(const Owner& owner) {
  std::string text = absl::StrCat(owner.address.host, "\n", owner.address.port, "\n",
                                  owner.id.ToHex(), "\n", owner.token);
  for (const auto& [key, value] : owner.metadata) absl::StrAppend(&text, "\n", key, "=", value);
  return text;
}

absl::StatusOr<Owner> ParseOwner(std::string_view text) {
  constexpr size_t kHead = 4, kMostLines = kHead + NodeDetails::kMaxPairs;
  const std::vector<std::string> lines =
      absl::StrSplit(Av(text), absl::MaxSplits('\n', kMostLines));
  Owner owner;
  uint32_t port = 0;
  if (lines.size() < kHead || lines.size() > kMostLines || !absl::SimpleAtoi(lines[1], &port) ||
      port > UINT16_MAX || !NodeId::FromHex(lines[2]).ok() ||
      !absl::SimpleAtoi(lines[3], &owner.token)) {
    return absl::InvalidArgumentError("the node has named the owner in a malformed way");
  }
  owner.address = {lines[0], static_cast<uint16_t>(port)};
  owner.id = *NodeId::FromHex(lines[2]);
  for (size_t i = kHead; i < lines.size(); ++i)
    owner.metadata.insert(
        std::pair<std::string, std::string>(absl::StrSplit(lines[i], absl::MaxSplits('=', 1))));
  return owner;
}

std::string FormatPage(const Page& page) {
  std::string text;
  AppendNumber<std::endian::big>(text, page.next, kPageSlotBytes);
  for (const auto& [slot, answer] : page.answers) {
    AppendNumber<std::endian::big>(text, slot.value, kPageSlotBytes);
    AppendNumber<std::endian::big>(text, answer.size(), kPageLengthBytes);
    text += answer;
  }
  return text;
}

absl::StatusOr<Page> ParsePage(std::string_view text, SlotId first) {
  const auto malformed = [] { return absl::InvalidArgumentError("the node's page is malformed"); };
  if (text.size() < kPageSlotBytes) return malformed();
  Page page{.next = TakeBigEndian(text, kPageSlotBytes)};
  if (page.next <= first.value || page.next > kSlotCount) return malformed();
  for (uint32_t least = first.value; !text.empty();) {
    if (text.size() < kPageSlotBytes + kPageLengthBytes) return malformed();
    const uint32_t slot = TakeBigEndian(text, kPageSlotBytes);
    const uint32_t length = TakeBigEndian(text, kPageLengthBytes);
    if (slot < least || slot >= page.next || length == 0 || length > text.size())
      return malformed();
    page.answers.emplace_back(SlotId{static_cast<uint16_t>(slot)}, text.substr(0, length));
    text.remove_prefix(length);
    least = slot + 1;
  }
  return page;
}

}  // namespace clusterkit::client
