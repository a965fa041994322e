// A piece is the watermarks, and then a key and an answer for each write.

#include "service/copy/request_table.h"

#include <algorithm>
#include <memory>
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
  CLUSTERKIT_CHECK(sessions_.size() == by_use_.size());
  CLUSTERKIT_CHECK(sessions_.empty() ? bytes_ == 0 : bytes_ >= sessions_.size() * kSessionBytes);
}

RequestTable::Verdict RequestTable::Judge(SlotId slot, const RequestKey& key) const {
  using Kind = Verdict::Kind;
  if (const auto found = sessions_.find({slot.value, key.client}); found != sessions_.end()) {
    const Session& session = *found->second;
    if (key.number < session.answered_below) return {Kind::kAnswered};
    const auto answer = session.answers.find(key.number);
    if (answer != session.answers.end()) return {Kind::kRepeat, answer->second};
  }
  return {key.since <= marks_.horizon ? Kind::kTooOld : Kind::kNew};
}

void RequestTable::Add(SlotId slot, const RequestKey& key, std::string_view answer) {
  Expect(key);
  if (answer.size() > kMostAnswerBytes) return Raise({0, key.since});
  const auto [found, added] = sessions_.try_emplace({slot.value, key.client});
  if (added) found->second = std::make_unique<Session>();
  Session& session = *found->second;
  if (added) {
    session.place = by_use_.insert(by_use_.end(), found->first);
    bytes_ += kSessionBytes;
  } else {
    by_use_.splice(by_use_.end(), by_use_, session.place);
  }
  session.used = marks_.time;
  session.since = std::max(session.since, key.since);
  session.answered_below = std::max(session.answered_below, key.answered_below);
  // No key has a number below its `answered_below`, so each session keeps an answer, for Copy().
  if (key.number >= session.answered_below && session.answers.emplace(key.number, answer).second)
    bytes_ += kAnswerBytes + answer.size();
  while (!session.answers.empty() && session.answers.begin()->first < session.answered_below) {
    bytes_ -= kAnswerBytes + session.answers.begin()->second.size();
    session.answers.erase(session.answers.begin());
  }
  while (bytes_ > most_bytes_) ForgetOldest();
}

RequestTable::Sessions::iterator RequestTable::Erase(Sessions::iterator session) {
  bytes_ -= kSessionBytes;
  for (const auto& [number, answer] : session->second->answers)
    bytes_ -= kAnswerBytes + answer.size();
  by_use_.erase(session->second->place);
  return sessions_.erase(session);
}

void RequestTable::ForgetOldest() {
  const auto oldest = sessions_.find(by_use_.front());
  Raise({0, oldest->second->since});
  Erase(oldest);
}

void RequestTable::Clear(SlotId slot) {
  auto next = sessions_.lower_bound({slot.value, 0});
  while (next != sessions_.end() && next->first.first == slot.value) next = Erase(next);
}

void RequestTable::Expire(uint64_t before) {
  // A burst of writes is forgotten over several ticks.
  constexpr int kMostAtOnce = 4096;
  for (int left = kMostAtOnce; left > 0 && !by_use_.empty(); --left) {
    if (sessions_.at(by_use_.front())->used >= before) return;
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
  out.Marks(marks_);
  for (auto next = sessions_.lower_bound({slot.value, 0});
       next != sessions_.end() && next->first.first == slot.value; ++next) {
    const Session& session = *next->second;
    for (const auto& [number, answer] : session.answers) {
      if (out.size() >= kTablePieceBytes) {
        pieces.push_back(std::exchange(out, {}).Take());
        out.Marks(marks_);
      }
      out.Key({next->first.second, number, session.answered_below, session.since});
      out.Bytes(answer);
    }
  }
  pieces.push_back(out.Take());
  return pieces;
}

std::string RequestTable::PieceOf(const RequestKey& key, std::string_view answer) {
  BytesWriter out;
  if (answer.size() > kMostAnswerBytes) {
    out.Marks({0, key.since});
  } else {
    out.Reserve(48 + answer.size());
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
  for (auto next = sessions_.lower_bound({slot.value, 0});
       next != sessions_.end() && next->first.first == slot.value; ++next) {
    marks.horizon = std::max(marks.horizon, next->second->since);
  }
  return marks;
}

std::optional<SlotId> RequestTable::NextSlot(uint32_t from) const {
  const auto next = sessions_.lower_bound({from, 0});
  if (next == sessions_.end()) return std::nullopt;
  return SlotId{static_cast<uint16_t>(next->first.first)};
}

}  // namespace clusterkit
