#include "clusterkit/slot_map.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <memory>
#include <span>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"

namespace clusterkit {
namespace {

constexpr size_t kWords = kSlotCount / 64;

SlotId SlotAt(size_t word, uint64_t bits) {
  return SlotId{static_cast<uint16_t>(word * 64 + std::countr_zero(bits))};
}

// Eight bytes of value 0 or 1 as eight bits, the first byte lowest.
uint64_t PackEight(const uint8_t* bytes) {
  if constexpr (std::endian::native == std::endian::little) {
    uint64_t lanes;
    std::memcpy(&lanes, bytes, sizeof(lanes));
    // The factor moves byte i from bit 8 i to bit 56 + i; no two products share a bit, so there
    // are no carries.
    return (lanes * 0x0102040810204080) >> 56;
  }
  uint64_t bits = 0;
  for (size_t i = 0; i < 8; ++i) bits |= uint64_t{bytes[i]} << i;
  return bits;
}

// The epoch of the owner asked for last: neighbouring slots mostly share their owner, and the
// lookup behind EpochOf is the expensive part.
class EpochCache {
 public:
  explicit EpochCache(SlotMap::EpochOf epoch_of) : epoch_of_(epoch_of) {}

  Epoch Of(uint16_t index, const NodeId& owner) {
    if (index != index_) {
      index_ = index;
      epoch_ = epoch_of_(owner);
    }
    return epoch_;
  }

 private:
  SlotMap::EpochOf epoch_of_;
  int index_ = -1;
  Epoch epoch_;
};

}  // namespace

SlotMap::SlotMap() {
  auto unbound = std::make_shared<Page>();
  unbound->of_slot.fill(kUnbound);
  unbound->of_word.fill(kUnbound);
  pages_.fill(std::move(unbound));
}

const NodeId* SlotMap::OwnerOf(SlotId slot) const {
  const uint16_t index = IndexAt(slot);
  return index == kUnbound ? nullptr : &owners_[index].id;
}

SlotSet SlotMap::SlotsOf(const NodeId& owner) const {
  SlotSet slots;
  const uint16_t index = IndexOf(owner);
  if (index == kUnbound) return slots;
  int left = owners_[index].count;
  for (size_t word = 0; left > 0; ++word) {
    const uint64_t held = HeldBits(word, index);
    if (held == 0) continue;
    slots.AddWord(word, held);
    left -= std::popcount(held);
  }
  return slots;
}

int SlotMap::CountOf(const NodeId& owner) const {
  const uint16_t index = IndexOf(owner);
  return index == kUnbound ? 0 : owners_[index].count;
}

bool SlotMap::HoldsExactly(const NodeId& owner, const SlotSet& slots) const {
  const uint16_t index = IndexOf(owner);
  if (index == kUnbound) return slots.Empty();
  int left = owners_[index].count;
  for (size_t word = 0; word < kWords; ++word) {
    const uint64_t bits = slots.words()[word];
    if (bits == 0) continue;
    if ((bits & unclaimed_.words()[word]) != 0 || (bits & ~HeldBits(word, index)) != 0)
      return false;
    left -= std::popcount(bits);
  }
  return left == 0;
}

std::vector<NodeId> SlotMap::Owners() const {
  std::vector<NodeId> owners;
  owners.reserve(by_id_.size());
  for (uint16_t index : by_id_) owners.push_back(owners_[index].id);
  return owners;
}

std::vector<SlotRebind> SlotMap::ApplyClaim(const SlotClaim& claim, EpochOf config_epoch_of) {
  std::vector<SlotRebind> changes = TakenBy(claim, config_epoch_of);
  const SlotSet unclaimed = UnclaimedAfter(claim);
  SlotSet taken;
  for (const SlotRebind& change : changes) taken.Add(change.slot);
  Bind(taken, claim.owner);
  unclaimed_ = unclaimed;
  return changes;
}

bool SlotMap::WouldChange(const SlotClaim& claim, EpochOf config_epoch_of) const {
  return UnclaimedAfter(claim) != unclaimed_ || !TakenBy(claim, config_epoch_of).empty();
}

std::vector<SlotRebind> SlotMap::TakenBy(const SlotClaim& claim, EpochOf config_epoch_of) const {
  std::vector<SlotRebind> taken;
  EpochCache epochs(config_epoch_of);
  const uint16_t claimant = IndexOf(claim.owner);
  for (size_t word = 0; word < kWords; ++word) {
    uint64_t bits = claim.slots.words()[word];
    if (bits != 0 && claimant != kUnbound) bits &= ~HeldBits(word, claimant);
    for (; bits != 0; bits &= bits - 1) {
      const SlotId slot = SlotAt(word, bits);
      const uint16_t from = IndexAt(slot);
      SlotRebind change{slot, std::nullopt, claim.owner};
      if (from != kUnbound) {
        const NodeId& owner = owners_[from].id;
        if (!unclaimed_.Contains(slot) && epochs.Of(from, owner) >= claim.config_epoch) continue;
        change.from = owner;
      }
      taken.push_back(change);
    }
  }
  return taken;
}

// An unclaimed slot belongs to whoever claims it next.
SlotSet SlotMap::UnclaimedAfter(const SlotClaim& claim) const {
  SlotSet unclaimed = unclaimed_;
  unclaimed.Add(SlotsOf(claim.owner));
  unclaimed.Remove(claim.slots);
  return unclaimed;
}

std::optional<NodeId> SlotMap::NewerOwner(const SlotClaim& claim, EpochOf config_epoch_of) const {
  EpochCache epochs(config_epoch_of);
  const uint16_t claimant = IndexOf(claim.owner);
  const auto& claimed = claim.slots.words();
  for (size_t word = 0; word < kWords; ++word) {
    if (claimed[word] == 0) continue;
    // Without slots the claimant's index means "unbound", and that is just as uninteresting.
    const uint64_t foreign = claimed[word] & ~HeldBits(word, claimant);
    for (uint64_t bits = foreign & ~unclaimed_.words()[word]; bits != 0; bits &= bits - 1) {
      const uint16_t index = IndexAt(SlotAt(word, bits));
      if (index == kUnbound) continue;
      const NodeId& owner = owners_[index].id;
      if (epochs.Of(index, owner) > claim.config_epoch) return owner;
    }
  }
  return std::nullopt;
}

absl::Status SlotMap::Assign(const SlotSet& slots, const NodeId& owner) {
  for (size_t word = 0; word < kWords; ++word) {
    uint64_t bits = slots.words()[word];
    if (bits == 0) continue;
    bits &= ~HeldBits(word, kUnbound);
    if (bits != 0) {
      return absl::AlreadyExistsError(
          absl::StrCat("slot ", SlotAt(word, bits).value, " is already bound"));
    }
  }
  Bind(slots, owner);
  return absl::OkStatus();
}

absl::Status SlotMap::Unassign(const SlotSet& slots) {
  for (size_t word = 0; word < kWords; ++word) {
    uint64_t bits = slots.words()[word];
    if (bits == 0) continue;
    bits &= HeldBits(word, kUnbound);
    if (bits != 0) {
      return absl::NotFoundError(absl::StrCat("slot ", SlotAt(word, bits).value, " is not bound"));
    }
  }
  Rebind(slots, kUnbound);
  return absl::OkStatus();
}

void SlotMap::Bind(const SlotSet& slots, const NodeId& owner) {
  if (slots.Empty()) return;
  Rebind(slots, Intern(owner));
}

SlotSet SlotMap::MoveAll(const NodeId& from, const NodeId& to) {
  SlotSet slots = SlotsOf(from);
  Bind(slots, to);
  return slots;
}

void SlotMap::Disclaim(const SlotSet& slots) {
  for (size_t word = 0; word < kWords; ++word) {
    const uint64_t bits = slots.words()[word];
    if (bits != 0) unclaimed_.AddWord(word, bits & ~HeldBits(word, kUnbound));
  }
}

SlotSet SlotMap::Release(const NodeId& owner) {
  SlotSet slots = SlotsOf(owner);
  Rebind(slots, kUnbound);
  return slots;
}

std::vector<uint16_t>::const_iterator SlotMap::Position(const NodeId& owner) const {
  return std::lower_bound(
      by_id_.begin(), by_id_.end(), owner,
      [this](uint16_t index, const NodeId& id) { return owners_[index].id < id; });
}

uint16_t SlotMap::IndexOf(const NodeId& owner) const {
  const auto at = Position(owner);
  return at != by_id_.end() && owners_[*at].id == owner ? *at : kUnbound;
}

// The entry has no slots yet: the caller binds at least one before anything is interned again.
uint16_t SlotMap::Intern(const NodeId& owner) {
  const auto at = Position(owner);
  if (at != by_id_.end() && owners_[*at].id == owner) return *at;
  const auto free = std::find_if(owners_.begin(), owners_.end(),
                                 [](const Owner& entry) { return entry.count == 0; });
  const auto index = static_cast<uint16_t>(free - owners_.begin());
  // Each other entry holds a slot, so the index stays far below kUnbound.
  CLUSTERKIT_CHECK(index <= kSlotCount);
  if (free == owners_.end()) {
    owners_.push_back({owner, 0});
  } else {
    free->id = owner;
  }
  by_id_.insert(at, index);
  return index;
}

void SlotMap::Rebind(const SlotSet& slots, uint16_t to) {
  std::shared_ptr<Page> page;
  for (size_t word = 0; word < kWords; ++word) {
    if (slots.words()[word] == 0) continue;
    std::shared_ptr<const Page>& held = pages_[word / kPageWords];
    if (held != page) held = page = std::make_shared<Page>(*held);
    const std::span<uint16_t> entries(&page->of_slot[word % kPageWords * 64], 64);
    for (uint64_t bits = slots.words()[word]; bits != 0; bits &= bits - 1) {
      const uint16_t from = std::exchange(entries[std::countr_zero(bits)], to);
      if (to != kUnbound) {
        ++owners_[to].count;
        ++assigned_;
      }
      if (from != kUnbound) {
        --owners_[from].count;
        --assigned_;
        ReleaseIfEmpty(from);
      }
    }
    page->of_word[word % kPageWords] = std::ranges::count(entries, to) == 64 ? to : kSeveral;
  }
  unclaimed_.Remove(slots);
}

void SlotMap::ReleaseIfEmpty(uint16_t index) {
  if (owners_[index].count == 0) by_id_.erase(Position(owners_[index].id));
}

uint64_t SlotMap::HeldBits(size_t word, uint16_t index) const {
  const Page& page = *pages_[word / kPageWords];
  if (const uint16_t only = page.of_word[word % kPageWords]; only != kSeveral)
    return only == index ? ~uint64_t{0} : 0;
  const uint16_t* entries = &page.of_slot[word % kPageWords * 64];
  // Bytes first, because compilers vectorise this loop and not one over bits.
  std::array<uint8_t, 64> equal;
  for (size_t i = 0; i < equal.size(); ++i) equal[i] = entries[i] == index;
  uint64_t held = 0;
  for (size_t i = 0; i < equal.size(); i += 8) held |= PackEight(&equal[i]) << i;
  return held;
}

bool SlotMap::operator==(const SlotMap& other) const {
  if (assigned_ != other.assigned_ || unclaimed_ != other.unclaimed_) return false;
  if (Owners() != other.Owners()) return false;
  // Each map numbers its owners in its own way.
  std::vector<uint16_t> index_in_other(owners_.size());
  for (size_t i = 0; i < by_id_.size(); ++i) index_in_other[by_id_[i]] = other.by_id_[i];
  for (uint16_t slot = 0; slot < kSlotCount; ++slot) {
    const uint16_t index = IndexAt({slot});
    const uint16_t expected = index == kUnbound ? index : index_in_other[index];
    if (other.IndexAt({slot}) != expected) return false;
  }
  return true;
}

}  // namespace clusterkit
