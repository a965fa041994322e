#include "sim/servers/operator.h"

#include <algorithm>
#include <utility>

#include "base/status_macros.h"
#include "clusterkit/describe.h"
#include "sim/addresses.h"
#include "sim/service_client.h"

namespace clusterkit::sim {

class Operator::Link final : public Channel {
 public:
  Link(Operator& owner, LinkId id) : owner_(owner), id_(id), inbox_(owner.inboxes_[id]) {}
  ~Link() override {
    owner_.transport_->Close(id_);
    owner_.inboxes_.erase(id_);
  }

  absl::Status AwaitUp(absl::Duration timeout) {
    return owner_.Await(inbox_, [this] { return inbox_.up; }, timeout);
  }
  absl::Status Send(std::string_view frame) override {
    owner_.transport_->Send(id_, std::string(frame));
    return inbox_.ended;
  }
  absl::StatusOr<std::string> Receive(absl::Duration timeout) override {
    CLUSTERKIT_RETURN_IF_ERROR(
        owner_.Await(inbox_, [this] { return !inbox_.frames.empty(); }, timeout));
    std::string frame = std::move(inbox_.frames.front());
    inbox_.frames.pop_front();
    return frame;
  }

 private:
  Operator& owner_;
  const LinkId id_;
  Inbox& inbox_;
};

Operator::Operator(Deployment& all)
    : all_(all), transport_(all.cluster.NewTransport(Deployment::kOutside)) {
  transport_->Listen({"", 1}, this).IgnoreError();  // A transport dials only once it listens.
}

ctl::Session Operator::At(const Name& name, absl::Duration timeout) {
  return {*this, {all_.cluster.BusOf(name).host, ClientEndpoint(0).port}, timeout};
}

std::string Operator::AddressOf(const Name& name) const {
  return Describe(Endpoint{all_.cluster.BusOf(name).host, ClientEndpoint(0).port});
}

absl::StatusOr<Operator::Backup> Operator::BackUp(const ctl::Session& session) {
  struct Sink final : ctl::BackupSink {
    absl::Status Add(SlotId slot, std::string_view piece) override {
      backup[slot].emplace_back(piece);
      return absl::OkStatus();
    }
    absl::Status GoBackTo(SlotId slot) override {
      backup.erase(backup.lower_bound(slot), backup.end());
      return absl::OkStatus();
    }
    Backup backup;
  } sink;
  CLUSTERKIT_ASSIGN_OR_RETURN(const admin::Overview overview, session.Look());
  CLUSTERKIT_RETURN_IF_ERROR(ctl::FetchBackup(session, overview, sink));
  return std::move(sink.backup);
}

absl::Status Operator::Await(const Inbox& inbox, absl::FunctionRef<bool()> done,
                             absl::Duration timeout) {
  const Instant end = all_.cluster.now() + timeout;
  while (!done()) {
    CLUSTERKIT_RETURN_IF_ERROR(inbox.ended);
    if (all_.cluster.now() >= end) return absl::DeadlineExceededError("no answer in time");
    all_.cluster.Advance(absl::Milliseconds(1));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<ctl::Console::Channel>> Operator::Open(const Endpoint& node,
                                                                      absl::Duration timeout) {
  const LinkId id{++dialled_};
  auto link = std::make_unique<Link>(*this, id);
  transport_->Dial(id, PortOfRole(node, StreamRole::kOperator));
  CLUSTERKIT_RETURN_IF_ERROR(link->AwaitUp(timeout));
  return std::unique_ptr<Channel>(std::move(link));
}

void Operator::InParallel(int count, absl::FunctionRef<void()> work) {
  while (count-- > 0) work();
}

void Operator::Print(const std::string& line) {
  all_.Trace("ctl", line);
  if (on_line) on_line(line);
}

absl::Status Operator::Confirm(const std::string& question) {
  if (on_question) on_question(question);
  return absl::OkStatus();
}

}  // namespace clusterkit::sim
