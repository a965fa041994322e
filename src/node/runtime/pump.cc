#include "node/runtime/pump.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/runtime/promises.h"

namespace clusterkit {
namespace {

// A save that nobody waits for begins no sooner after the one before: many small changes become one
// save, and a save that is waited for finds the disk free.
constexpr absl::Duration kBetweenSaves = absl::Milliseconds(20);
// A save that failed is tried again this often.
constexpr absl::Duration kBetweenTries = absl::Seconds(1);

}  // namespace

absl::Status Pump::Begin(Ready first) {
  running_ = true;
  // After a restart the first save holds what was loaded, unless it must be synced.
  if (first.save && !first.save->must_sync) {
    written_ = promised_ = std::make_shared<PersistentState>(PromisesIn(first.save->state));
  }
  Accept(std::move(first));
  StartSave();
  running_ = false;
  if (!failure_.ok()) return failure_;
  RunSoon();
  return absl::OkStatus();
}

void Pump::Run() {
  if (running_ || Stopped()) return;
  const std::shared_ptr<Pump> self = shared_from_this();
  running_ = idle_due_ = true;
  while (!Stopped() && Step()) {
  }
  running_ = false;
  if (!Stopped()) Arm();
}

void Pump::RunSoon() {
  if (run_posted_ || Stopped()) return;
  run_posted_ = true;
  ports_.loop->Post([weak = weak_from_this()] {
    if (std::shared_ptr<Pump> self = weak.lock()) {
      self->run_posted_ = false;
      self->Run();
    }
  });
}

void Pump::AfterEffects(absl::AnyInvocable<void()> then) {
  if (Stopped()) return;
  if (running_ || run_posted_) {
    // There are inputs whose effects nobody has taken yet.
    return ports_.loop->Post([weak = weak_from_this(), then = std::move(then)]() mutable {
      if (std::shared_ptr<Pump> self = weak.lock()) self->AfterEffects(std::move(then));
    });
  }
  if (source_->AwaitsCommit()) return after_commit_.push_back(std::move(then));
  // Somebody waits for the last save after all.
  urgent_ = next_save_.has_value();
  gate_ = last_save_;
  Hold({gate_, {}, {}, {}, {}});
  held_.back().then.push_back(std::move(then));
  running_ = true;
  StartSave();
  running_ = false;
  if (!saving_) RunSoon();  // Otherwise the end of the save leads to it.
}

// What is held goes before what the source has: batches keep their order.
bool Pump::Step() {
  StartSave();
  if (!failure_.ok()) {
    Halt(failure_);
    return false;
  }
  if (!warnings_.empty()) {
    const std::string text = std::move(warnings_.front());
    warnings_.pop_front();
    if (ports_.observer != nullptr) ports_.observer->OnWarning(text);
    return true;
  }
  if (reported_ < durable_) {
    reported_ = durable_;
    source_->OnSaved(*durable_, ports_.loop->Now());
    return true;
  }
  if (!held_.empty() && held_.front().gate <= durable_) {
    Held batch = std::move(held_.front());
    held_.pop_front();
    held_frames_ -= batch.sends.size();
    held_events_ -= batch.events.size() + batch.record_events.size();
    Release(std::move(batch));
    idle_due_ = true;
    return true;
  }
  Ready batch = source_->TakeReady();
  if (batch.empty()) {
    if (std::exchange(idle_due_, false) && source_->OnIdle()) return true;
    if (after_commit_.empty() || source_->AwaitsCommit()) return false;
    urgent_ = next_save_.has_value();
    gate_ = last_save_;
    Hold({gate_, {}, {}, {}, std::exchange(after_commit_, {})});
    return true;
  }
  Accept(std::move(batch));
  return true;
}

void Pump::Accept(Ready batch) {
  if (ports_.trace != nullptr) {
    for (const TraceRecord& record : batch.trace) ports_.trace->OnTrace(record);
  }
  for (const Dial& dial : batch.dials) {
    ports_.dialect->OnDial(dial);
    ports_.transport->Dial(dial.link, dial.to);
  }
  Send(batch.prompt);
  for (LinkId link : batch.hangups) {
    const bool resets = std::ranges::contains(batch.resets, link);
    resets ? ports_.transport->Reset(link) : ports_.transport->Close(link);
    ports_.dialect->OnClosed(link);
  }
  if (batch.save) {
    if (batch.save->must_sync) gate_ = batch.save->number;
    if (next_save_) batch.save->must_sync |= next_save_->must_sync;
    next_save_ = std::move(batch.save);
    last_save_ = next_save_->number;
  }
  if (!batch.events.empty()) last_event_ = batch.events.back().number;
  const bool silent = batch.events.empty() && batch.record_events.empty();
  if (batch.sends.empty() && batch.view == nullptr && silent) return;
  Hold({gate_,
        std::move(batch.sends),
        std::move(batch.view),
        std::move(batch.events),
        {},
        std::move(batch.record_events)});
}

void Pump::Hold(Held batch) {
  held_frames_ += batch.sends.size();
  held_events_ += batch.events.size() + batch.record_events.size();
  const bool merge = !held_.empty() && (held_.size() >= kMaxHeldBatches ||
                                        held_frames_ - batch.sends.size() >= kMaxHeldFrames);
  if (!merge) {
    held_.push_back(std::move(batch));
  } else {
    Held& last = held_.back();
    last.gate = batch.gate;
    held_frames_ -= last.sends.size();
    frames_outdated_ += last.sends.size();
    last.sends = std::move(batch.sends);
    if (batch.view != nullptr) last.view = std::move(batch.view);
    last.events.insert(last.events.end(), std::make_move_iterator(batch.events.begin()),
                       std::make_move_iterator(batch.events.end()));
    std::ranges::move(batch.record_events, std::back_inserter(last.record_events));
    std::ranges::move(batch.then, std::back_inserter(last.then));
  }
  if (held_events_ > kMaxHeldEvents && failure_.ok() && held_.front().gate > durable_) {
    failure_ = absl::ResourceExhaustedError(
        absl::StrCat("saving takes too long: ", held_events_, " events wait for it"));
  }
}

// The owner may be gone, or halted, after each call to the observer.
void Pump::Release(Held batch) {
  if (batch.view != nullptr) ports_.dialect->OnView(batch.view);
  Send(batch.sends);
  const Instant now = ports_.loop->Now();
  if (batch.view != nullptr) {
    ports_.views->Publish(std::move(batch.view));
    if (const std::function<void()> watcher = view_watcher_) watcher();
  }
  for (const StampedEvent& event : batch.events) {
    if (Stopped()) break;
    source_->OnEvent(event.event);
    if (ports_.observer != nullptr) ports_.observer->OnStampedEvent(event, now);
  }
  for (const RecordEvent& event : batch.record_events) {
    if (Stopped() || ports_.observer == nullptr) break;
    ports_.observer->OnRecordEvent(event, now);
  }
  for (absl::AnyInvocable<void()>& then : batch.then) {
    if (Stopped()) return;
    then();
  }
}

void Pump::Send(const std::vector<Outbound>& frames) {
  for (const Outbound& out : frames) {
    ports_.dialect->Say(out.link, out.frame, said_);
    if (said_.empty()) continue;
    Metrics::Traffic& traffic = sent_[static_cast<size_t>(KindOf(out.frame))];
    ++traffic.frames;
    for (std::string& bytes : said_) {
      traffic.bytes += bytes.size();
      ports_.transport->Send(out.link, std::move(bytes));
    }
    said_.clear();
  }
}

Instant Pump::NextSave() const {
  if (saving_ || !next_save_) return Instant::InfiniteFuture();
  if (!save_error_.ok() && gate_ <= durable_) return save_started_ + kBetweenTries;
  const bool at_once = next_save_->must_sync || urgent_;
  return at_once ? Instant::InfinitePast() : save_started_ + kBetweenSaves;
}

void Pump::StartSave() {
  if (!failure_.ok() || ports_.loop->Now() < NextSave()) return;
  // Held here, too: `done` may be called inside Save, while the store still reads the state.
  const auto request =
      std::make_shared<const SaveRequest>(*std::exchange(next_save_, std::nullopt));
  saving_ = true;
  urgent_ = false;
  save_started_ = ports_.loop->Now();
  ports_.store->Save(request->state, request->must_sync,
                     [weak = weak_from_this(), request](const absl::Status& status) {
                       if (std::shared_ptr<Pump> self = weak.lock()) {
                         self->OnSaveDone(request, status);
                       }
                     });
}

void Pump::OnSaveDone(const std::shared_ptr<const SaveRequest>& request,
                      const absl::Status& status) {
  if (Stopped()) return;
  saving_ = false;
  const auto promises = std::make_shared<const PersistentState>(PromisesIn(request->state));
  if (status.ok()) {
    durable_ = request->number;
    written_ = promises;
    if (request->must_sync) promised_ = promises;
    if (!save_error_.ok()) Warn("the state is saved again");
    ++(request->must_sync ? saves_synced_ : saves_);
    const absl::Duration took = ports_.loop->Now() - save_started_;
    save_.Add(static_cast<uint64_t>(std::max<int64_t>(absl::ToInt64Nanoseconds(took), 0)));
  } else if (promised_ != nullptr && KeepsPromises(*promised_, *promises) &&
             KeepsPromises(*written_, *promises)) {
    GoOnWithout(*request, status);
  } else {
    failure_ = status;
  }
  save_error_ = status;
  Run();
}

// All that anybody relies on is on the disk already, so nothing has to wait for this save.
void Pump::GoOnWithout(const SaveRequest& request, const absl::Status& error) {
  durable_ = request.number;
  if (!next_save_) next_save_ = request;
  next_save_->must_sync |= request.must_sync;
  if (!save_error_.ok()) return;
  Warn(absl::StrCat("cannot save the state: ", error.message(),
                    ". This node goes on and tries again each second; it halts if a vote, an "
                    "epoch or a change of slots cannot be saved"));
}

void Pump::Halt(const absl::Status& cause) {
  halted_ = absl::UnavailableError(absl::StrCat("halted: ", cause.message()));
  frames_halted_ += held_frames_;
  held_.clear();
  held_frames_ = held_events_ = 0;
  next_save_.reset();
  ports_.loop->WakeAt(Instant::InfiniteFuture(), nullptr);
  source_->OnStopped();
  source_->OnEvent(Halted{cause});
  ports_.transport->Shutdown();
  if (ports_.observer == nullptr) return;
  const Instant now = ports_.loop->Now();
  ports_.observer->OnStampedEvent({Halted{cause}, ++last_event_, 0, now}, now);
}

void Pump::AddTo(Metrics& metrics) const {
  metrics.sent = sent_;
  metrics.frames_dropped[FrameDrop::kOutdated] += frames_outdated_;
  metrics.frames_dropped[FrameDrop::kHalted] += frames_halted_;
  metrics.saves = saves_;
  metrics.saves_synced = saves_synced_;
  metrics.save = save_;
  metrics.now.held_frames = held_frames_;
  metrics.now.held_events = held_events_;
}

void Pump::Close() {
  if (source_ == nullptr) return;
  source_->OnStopped();
  source_ = nullptr;
  held_.clear();
  after_commit_.clear();
  next_save_.reset();
  if (!halted_.ok()) return;
  ports_.loop->WakeAt(Instant::InfiniteFuture(), nullptr);
  ports_.transport->Shutdown();
}

void Pump::Arm() {
  tick_at_ = source_->NextDeadline();
  const Instant deadline = std::min(tick_at_, NextSave());
  if (armed_ == deadline) return;
  armed_ = deadline;
  ports_.loop->WakeAt(deadline, [weak = weak_from_this()] {
    if (std::shared_ptr<Pump> self = weak.lock()) self->OnWake();
  });
}

void Pump::OnWake() {
  const bool tick = armed_ == tick_at_;  // Otherwise it is time for a save.
  armed_.reset();
  if (Stopped()) return;
  if (tick) source_->OnTick(ports_.loop->Now());
  Run();
}

}  // namespace clusterkit
