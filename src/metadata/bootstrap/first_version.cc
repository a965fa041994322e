#include "metadata/bootstrap/first_version.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "metadata/voter_choice.h"

namespace clusterkit::metadata {
namespace {

VoterList FirstVoters(const std::vector<Founder>& founders, const Options& options) {
  std::vector<Contender> contenders;
  contenders.reserve(founders.size());
  for (const auto& [member, zone] : founders)
    contenders.push_back({member.id, member.bus.host, health::Condition::kHealthy, zone});
  const MemberId& proposer = founders.front().member.id;
  const VoterPolicy policy{.max_voters = static_cast<size_t>(options.max_voters)};
  VoterList voters({proposer});
  // The controller improves the spread later, if there is room for that.
  while (std::optional<VoterList> next = NextVoters(voters, contenders, proposer, policy)) {
    if (next->swap || next->size() <= voters.size()) break;
    voters = *std::move(next);
  }
  return voters;
}

}  // namespace

VersionPtr BootstrapVersion(const std::vector<Founder>& founders, const Charter& charter,
                            const Options& options) {
  std::vector<const Member*> holders;
  for (const Founder& founder : founders) {
    if (!founder.member.witness) holders.push_back(&founder.member);
  }
  if (holders.empty()) return nullptr;
  std::ranges::sort(holders, {}, [](const Member* one) { return std::tie(one->bus, one->id); });
  auto content = std::make_shared<Content>();
  content->phase = Content::Phase::kSealing;
  content->round = charter.ballot.round;
  content->generation.count = charter.generation;
  content->max_voters = static_cast<uint64_t>(options.max_voters);
  content->group = options.group;
  content->founded_at = charter.founded_at;
  content->token_base = content->renewed_above = charter.token_base;
  content->config = charter.config;
  for (const Founder& founder : founders) {
    const Member& member = content->members.Insert(founder.member);
    content->shards.Insert({member.shard, member.id.node, {}, {++content->epoch.value}});
    if (!member.witness) ++content->most_copies;
  }
  const auto first_slot = [&](size_t shard) {
    return static_cast<uint16_t>(shard * kSlotCount / holders.size());
  };
  for (size_t i = 0; i < holders.size(); ++i) {
    const SlotId last{static_cast<uint16_t>(first_slot(i + 1) - 1)};
    content->Find(holders[i]->shard)->slots.Append({SlotId{first_slot(i)}, last});
  }
  return std::make_shared<const Version>(
      Version{charter.ballot.cluster, {1, 1}, FirstVoters(founders, options), std::move(content)});
}

Content BootstrapInForce(Content first, const Options& options) {
  first.phase = Content::Phase::kInForce;
  first.sparse = first.members.size() > options.max_mesh_nodes;
  return first;
}

}  // namespace clusterkit::metadata
