// What clients ask, and when they get an answer.

#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "clusterkit/routing.h"
#include "service/impl.h"

namespace clusterkit {

void Service::Impl::Submit(Request request) {
  request.until = Now() + options_.patience;
  const bool full = held_.size() + waiting_.size() >= options_.max_waiting ||
                    held_bytes_ + answer_bytes_ + request.data.size() > options_.max_waiting_bytes;
  if (request.data.size() > options_.max_request_bytes) {
    Refuse(request, absl::StrCat("longer than ", options_.max_request_bytes, " bytes"));
  } else if ((full && request.safety == Safety::kSafe) || held_slots_.contains(request.slot) ||
             !Try(request)) {
    if (full) {
      Refuse(request, "too many requests wait");
    } else {
      Hold(std::move(request));
    }
  }
  if (feed_) Soon();
  Deliver();
}

void Service::Impl::Answer(Done& done, Outcome outcome) {
  answer_bytes_ += outcome.text.size();
  answers_.emplace_back(std::move(done), std::move(outcome));
}

void Service::Impl::Refuse(Request& request, std::string why) {
  Answer(request.done, {Outcome::Kind::kRefused, std::move(why), {}});
}

void Service::Impl::Deliver() {
  if (moves_) {
    MoveEffects effects = moves_->Take();
    for (const LinkId link : effects.hang_up) Close(link);
    for (const MoveEffects::Dial& dial : effects.dial) ports_.transport->Dial(dial.link, dial.to);
    for (const auto& [link, message] : effects.send) Send(link, message);
    // Refused only if this node is no primary any more, or does not own the slots.
    for (const auto& [slots, to] : effects.mark) (void)node_->BeginExport(slots, to);
    for (const SlotId slot : effects.unmark) (void)node_->EndMigration(SlotSet::Of({slot, slot}));
    // Not on the disk at once: the log knows whose they are, and they are claimed again.
    if (effects.claim) (void)node_->BindSlots(*effects.claim, View()->self().id);
  }
  if (feed_) {
    for (CopyFeed::Outgoing& out : feed_->Take()) {
      if (out.message) {
        Send(out.link, *out.message);
      } else {
        Close(out.link);
      }
    }
  }
  // What a callback asks for is answered after the callback, and not within.
  if (std::exchange(answering_, true)) return;
  while (!answers_.empty()) {
    for (auto& [done, outcome] : std::exchange(answers_, {})) {
      answer_bytes_ -= outcome.text.size();
      done(std::move(outcome));
    }
  }
  answering_ = false;
}

void Service::Impl::AnswerUnsafe(Waiting& waiting, const char* why) {
  answer_bytes_ -= waiting.answer.size();
  Answer(waiting.done,
         {waiting.write ? Outcome::Kind::kUnknown : Outcome::Kind::kRefused, why, {}});
}

bool Service::Impl::Try(Request& request) {
  if (node_ == nullptr) return false;
  const std::shared_ptr<const ClusterView> view = View();
  RouteQuery query;
  query.slots = {&request.slot, 1};
  query.write = request.write;
  const RouteDecision decision = Route(*view, query, Now());
  if (const auto* moved = std::get_if<Moved>(&decision)) {
    Answer(request.done, {Outcome::Kind::kElsewhere, "", moved->to});
    return true;
  }
  // A successor is elected within moments, but a hung disk keeps this node from learning of it.
  if (tenure_.successors && Now() - tenure_.stepped_down > node_->options().RoundLength()) {
    Refuse(request, "this node has stepped down: ask another one");
    return true;
  }
  if (!std::holds_alternative<Serve>(decision) || !feed_) return false;
  if (request.write && (copy_.backlogged() || feed_->Holds(request.slot))) return false;
  // A slot that was handed off waits for its new owner.
  if (!copy_.ledger().Serves(request.slot) || (request.write && pause_ != 0)) return false;
  // An answer may be much longer than its question.
  if (answer_bytes_ >= options_.max_waiting_bytes) return false;
  if (request.safety == Safety::kSafe && view->copies().state == ShardCopies::State::kTooFew) {
    Refuse(request, "too few copies of the data are there");
    return true;
  }
  Execute(request);
  return true;
}

void Service::Impl::Execute(Request& request) {
  absl::StatusOr<std::string> answer = request.write
                                           ? copy_.Execute(request.slot, std::move(request.data))
                                           : copy_.Read(request.slot, request.data);
  Waiting waiting{copy_.applied().offset, request.write, "", std::move(request.done),
                  request.until};
  if (!answer.ok()) return AnswerUnsafe(waiting, "the data of this node is damaged");
  waiting.answer = *std::move(answer);
  answer_bytes_ += waiting.answer.size();
  if (request.safety == Safety::kSafe && waiting.offset > safe_) {
    waiting_.push_back(std::move(waiting));
  } else {
    Finish(waiting, /*safe=*/request.safety == Safety::kSafe);
  }
}

void Service::Impl::Finish(Waiting& waiting, bool safe) {
  if (!(safe && waiting.write) && !MayAcknowledge(*View(), Now())) {
    return AnswerUnsafe(waiting, "another node may have taken over");
  }
  answer_bytes_ -= waiting.answer.size();
  Answer(waiting.done, {Outcome::Kind::kDone, std::move(waiting.answer), {}});
}

void Service::Impl::Soon() {
  if (std::exchange(soon_, true)) return;
  Later([this] {
    soon_ = false;
    Work();
    const uint64_t kept = copy_.kept();
    soon_ = true;  // The sync that Look() asks for begins right below.
    Look();
    soon_ = false;
    Deliver();  // The other copies work while this one syncs.
    Sync();
    // The end of a sync confirms more, but a snapshot should not wait for each one.
    const bool synced = copy_.kept() == copy_.log().end().offset;
    if (upstream_ && confirm_due_ && (synced || !copy_.whole())) Confirm();
    if (HasWork()) Soon();
    if (copy_.kept() == kept && copy_.health().ok()) return;
    Look();
    Deliver();
  });
}

void Service::Impl::Work() {
  if (!HasWork()) return;
  const Turn turn(&ports_.now);
  copy_.GoOnClearing(turn);
  if (upstream_) TakeFromLeader(turn);
  if (feed_) feed_->Feed(turn);
}

bool Service::Impl::HasWork() const {
  return (copy_.clearing() && copy_.health().ok()) || (upstream_ && upstream_->intake.HasWork()) ||
         (feed_ && feed_->HasWork());
}

void Service::Impl::Sync() {
  StateMachine::Wait wait = copy_.BeginSync();
  if (!wait) return;
  if (!ports_.run_aside) return copy_.EndSync(wait());
  auto result = std::make_shared<absl::Status>();
  ports_.run_aside([wait = std::move(wait), result]() mutable { *result = wait(); },
                   [this, alive = std::weak_ptr<bool>(alive_), result] {
                     if (alive.expired()) return;
                     copy_.EndSync(*result);
                     if (upstream_) Confirm();
                     Soon();  // What came meanwhile is next.
                   });
}

void Service::Impl::Later(std::function<void()> then) {
  ports_.post([alive = std::weak_ptr<bool>(alive_), then = std::move(then)] {
    if (!alive.expired()) then();
  });
}

void Service::Impl::Hold(Request request) {
  held_slots_.insert(request.slot);
  held_bytes_ += request.data.size();
  held_.push_back(std::move(request));
}

void Service::Impl::TryHeld() {
  held_slots_.clear();
  held_bytes_ = 0;
  for (Request& request : std::exchange(held_, {})) {
    if (held_slots_.contains(request.slot) || !Try(request)) Hold(std::move(request));
  }
}

void Service::Impl::GiveUpLate() {
  const Instant now = Now();
  std::erase_if(waiting_, [&](Waiting& waiting) {
    if (waiting.until > now) return false;
    AnswerUnsafe(waiting, "other copies do not answer");
    return true;
  });
  std::erase_if(held_, [&](Request& request) {
    if (request.until > now) return false;
    held_bytes_ -= request.data.size();
    Refuse(request, "nobody serves this slot at present");
    return true;
  });
}

}  // namespace clusterkit
