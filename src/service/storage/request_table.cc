// A piece is the watermarks, and then a key and an answer for each write.

#include "service/storage/request_table.h"

#include <algorithm>
#include <string>
#include <vector>

#include "base/check.h"
#include "service/bytes.h"

namespace clusterkit {
namespace {

// What the containers and the allocator take, roughly.
constexpr size_t kSessionBytes = 200, kAnswerBytes = 48;
constexpr size_t kTablePieceBytes = 60000;

}  // namespace

void RequestTable::CheckInvariants() const {
  CLUSTERKIT_CHECK(by_use_.empty() || Has(by_use_.front().slot));
  CLUSTERKIT_CHECK(by_use_.empty() ? bytes_ == 0 : bytes_ >= by_use_.size() * kSessionBytes);
}

const RequestTable::Clients& RequestTable::ClientsOf(SlotId slot) const {
  static const auto* const kNone = new Clients();
  const Clients* const clients = by_slot_.Find(slot);
  return clients != nullptr ? *clients : *kNone;
}

RequestTable::Verdict RequestTable::Judge(SlotId slot, const RequestKey& key) const {
  using Kind = Verdict::Kind;
  const Clients& clients = ClientsOf(slot);
  if (const auto found = clients.find(key.client); found != clients.end()) {
    const Session& session = *found->second;
    if (key.number < session.answered_below) return {Kind::kAnswered};
    if (key.number == session.last_number) return {Kind::kRepeat, session.last_answer};
    const auto answer = session.earlier.find(key.number);
    if (answer != session.earlier.end()) return {Kind::kRepeat, answer->second};
  }
  return {key.since <= marks_.horizon ? Kind::kTooOld : Kind::kNew};
}

void RequestTable::Add(SlotId slot, const RequestKey& key, std::string_view answer) {
  Expect(key);
  if (answer.size() > kMostAnswerBytes) return Raise({0, key.since});
  const auto [found, added] = by_slot_[slot].try_emplace(key.client);
  if (added) {
    found->second = by_use_.insert(by_use_.end(), {.slot = slot,
                                                   .client = key.client,
                                                   .last_number = key.number,
                                                   .last_answer = std::string(answer)});
    bytes_ += kSessionBytes + kAnswerBytes + answer.size();
  } else {
    by_use_.splice(by_use_.end(), by_use_, found->second);
  }
  Session& session = *found->second;
  session.used = marks_.time;
  session.since = std::max(session.since, key.since);
  session.answered_below = std::max(session.answered_below, key.answered_below);
  AddAnswer(session, key.number, answer);
  while (bytes_ > most_bytes_) ForgetOldest();
}

// No key has a number below its `answered_below`, so a session never drops its last answer.
void RequestTable::AddAnswer(Session& session, uint64_t number, std::string_view answer) {
  auto& earlier = session.earlier;
  std::string text(answer);
  bytes_ += text.size();
  if (number > session.last_number) {
    std::swap(number, session.last_number);
    text.swap(session.last_answer);
  }
  const size_t size = text.size();
  const bool kept = number != session.last_number && number >= session.answered_below &&
                    earlier.try_emplace(number, std::move(text)).second;
  bytes_ = kept ? bytes_ + kAnswerBytes : bytes_ - size;
  while (!earlier.empty() && earlier.begin()->first < session.answered_below) {
    bytes_ -= kAnswerBytes + earlier.begin()->second.size();
    earlier.erase(earlier.begin());
  }
}

void RequestTable::Erase(Sessions::iterator session) {
  bytes_ -= kSessionBytes + kAnswerBytes + session->last_answer.size();
  for (const auto& [number, answer] : session->earlier) bytes_ -= kAnswerBytes + answer.size();
  by_slot_[session->slot].erase(session->client);
  by_use_.erase(session);
}

void RequestTable::ForgetOldest() {
  Raise({0, by_use_.front().since});
  Erase(by_use_.begin());
}

void RequestTable::Clear(SlotId slot) {
  while (Has(slot)) Erase(ClientsOf(slot).begin()->second);
}

void RequestTable::Expire(uint64_t before) {
  // A burst of writes is forgotten over several ticks.
  constexpr int kMostAtOnce = 4096;
  for (int left = kMostAtOnce; left > 0 && !by_use_.empty(); --left) {
    if (by_use_.front().used >= before) return;
    ForgetOldest();
  }
}

void RequestTable::Lose(uint64_t newest) {
  newest_ = std::max(newest_, newest);
  Raise({0, newest});
}

std::vector<std::string> RequestTable::Copy(SlotId slot) const {
  std::vector<std::string> pieces;
  if (marks_ == Watermarks() && !Has(slot)) return pieces;
  BytesWriter out;
  out.Reserve(2 * kAnswerBytes);
  out.Marks(marks_);
  for (const auto& entry : ClientsOf(slot)) {
    const Session& session = *entry.second;
    const auto add = [&](uint64_t number, std::string_view answer) {
      if (out.size() >= kTablePieceBytes) {
        pieces.push_back(std::exchange(out, {}).Take());
        out.Marks(marks_);
      }
      out.Key({session.client, number, session.answered_below, session.since});
      out.Bytes(answer);
    };
    for (const auto& [number, answer] : session.earlier) add(number, answer);
    add(session.last_number, session.last_answer);
  }
  pieces.push_back(out.Take());
  return pieces;
}

std::string RequestTable::PieceOf(const RequestKey& key, std::string_view answer,
                                  std::string before) {
  BytesWriter out(std::move(before));
  if (answer.size() > kMostAnswerBytes) {
    out.Marks({0, key.since});
  } else {
    out.Marks({});
    out.Key(key);
    out.Bytes(answer);
  }
  return out.Take();
}

bool RequestTable::Restore(SlotId slot, std::string_view piece) {
  BytesReader in(piece);
  Raise(in.Marks());
  while (!in.rest().empty()) {
    const RequestKey key = in.Key();
    const std::string_view answer = in.Bytes();
    if (!in.ok() || key.client == 0) return false;
    Add(slot, key, answer);
  }
  return in.ok();
}

Watermarks RequestTable::MarksCovering(SlotId slot) const {
  Watermarks marks = marks_;
  for (const auto& entry : ClientsOf(slot)) {
    marks.horizon = std::max(marks.horizon, entry.second->since);
  }
  return marks;
}

std::optional<SlotId> RequestTable::NextSlot(uint32_t from) const {
  for (; from < kSlotCount; ++from) {
    const SlotId slot{static_cast<uint16_t>(from)};
    if (Has(slot)) return slot;
  }
  return std::nullopt;
}

}  // namespace clusterkit
