#include "clusterkit/client_protocol.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/strings.h"
#include "clusterkit/node_details.h"

namespace clusterkit::client {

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

}  // namespace clusterkit::client
