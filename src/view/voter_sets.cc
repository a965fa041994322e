#include "clusterkit/voter_sets.h"

#include <algorithm>
#include <utility>

namespace clusterkit {
namespace {

// Nodes rarely differ in more than a few ways. Of more, all are tried together, and then those with
// the most answers in every choice. What is left out can only make a majority smaller.
constexpr size_t kMaxGroups = 4;

}  // namespace

uint64_t VoterSets::Digest(const std::vector<Voter>& voters) {
  uint64_t digest = 0xcbf29ce484222325;  // FNV-1a
  for (const Voter& voter : voters) {
    for (const uint8_t byte : voter.id.bytes) digest = (digest ^ byte) * 0x100000001b3;
    digest = (digest ^ voter.turn) * 0x100000001b3;
  }
  return digest != 0 ? digest : 1;
}

bool VoterSets::Follow(const ClusterView& view) {
  const auto voter = [&](const NodeId& id) { return Voter{id, view.Find(id)->voter_turn}; };
  const std::vector<Voter>& own = own_voters();
  const std::vector<NodeId>& ids = view.voters();
  const auto same = [&](const Voter& known, const NodeId& id) { return known == voter(id); };
  if (std::equal(own.begin(), own.end(), ids.begin(), ids.end(), same)) return false;
  std::vector<Voter> voters;
  voters.reserve(ids.size());
  for (const NodeId& id : ids) voters.push_back(voter(id));
  Follow(std::move(voters));
  return true;
}

void VoterSets::Follow(std::vector<Voter> voters) {
  const uint64_t digest = Digest(voters);
  std::erase_if(sets_, [digest](const Set& set) { return set.digest == digest; });
  sets_.push_back({digest, std::move(voters)});
  Trim();
}

void VoterSets::Learn(std::vector<Voter> voters) {
  const uint64_t digest = Digest(voters);
  if (Knows(digest)) return;
  sets_.insert(sets_.end() - 1, {digest, std::move(voters)});
  Trim();
}

void VoterSets::Trim() {
  if (sets_.size() > kMaxSets) sets_.erase(sets_.begin());
}

const VoterSets::Set* VoterSets::Find(uint64_t digest) const {
  if (digest == 0 || digest == own()) return &sets_.back();
  const auto found = std::find_if(sets_.begin(), sets_.end(),
                                  [digest](const Set& set) { return set.digest == digest; });
  return found == sets_.end() ? nullptr : &*found;
}

size_t VoterSets::CountOf(uint64_t digest) const {
  const Set* set = Find(digest);
  return set == nullptr ? 0 : set->voters.size();
}

void VoterSets::FindMajority(const std::vector<Group>& groups, Majority fn) const {
  size_t most = own_voters().size();
  std::vector<const Answer*> counted;
  for (const Group& group : groups) {
    const std::vector<Voter>& counts = group.set->voters;
    most = std::max(most, counts.size());
    for (const Answer* answer : group.answers) {
      // By its own word: which turn it is in.
      const auto self =
          std::lower_bound(counts.begin(), counts.end(), answer->voter,
                           [](const Voter& a, const NodeId& id) { return a.id < id; });
      if (self == counts.end() || self->id != answer->voter) continue;
      const bool by_all = std::all_of(groups.begin(), groups.end(), [self](const Group& other) {
        const std::vector<Voter>& voters = other.set->voters;
        return std::binary_search(voters.begin(), voters.end(), *self);
      });
      if (by_all) counted.push_back(answer);
    }
  }
  const size_t needed = most / 2 + 1;
  if (counted.size() >= needed) fn(counted, needed);
}

void VoterSets::ForEachMajority(const std::vector<Answer>& answers, Majority fn) const {
  std::vector<Group> groups;
  for (const Answer& answer : answers) {
    const Set* set = Find(answer.counts);
    if (set == nullptr) continue;
    auto group = std::find_if(groups.begin(), groups.end(),
                              [set](const Group& known) { return known.set == set; });
    if (group == groups.end()) group = groups.insert(groups.end(), {set, {}});
    group->answers.push_back(&answer);
  }
  FindMajority(groups, fn);
  if (groups.size() <= 1) return;
  if (groups.size() > kMaxGroups) {
    std::stable_sort(groups.begin(), groups.end(), [](const Group& a, const Group& b) {
      return a.answers.size() > b.answers.size();
    });
    groups.resize(kMaxGroups);
  }
  for (size_t choice = 1; choice < size_t{1} << groups.size(); ++choice) {
    std::vector<Group> chosen;
    for (size_t i = 0; i < groups.size(); ++i) {
      if ((choice >> i & 1) != 0) chosen.push_back(groups[i]);
    }
    FindMajority(chosen, fn);
  }
}

std::optional<Instant> VoterSets::MajoritySince(const std::vector<Answer>& answers) const {
  std::optional<Instant> latest;
  ForEachMajority(answers, [&latest](std::vector<const Answer*>& counted, size_t needed) {
    const auto last = counted.begin() + static_cast<std::ptrdiff_t>(needed) - 1;
    std::nth_element(counted.begin(), last, counted.end(),
                     [](const Answer* a, const Answer* b) { return a->at > b->at; });
    latest = std::max(latest, std::optional((*last)->at));  // No majority is less than any.
  });
  return latest;
}

}  // namespace clusterkit
