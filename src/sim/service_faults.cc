#include "sim/service_faults.h"

namespace clusterkit::sim {

absl::StatusOr<std::string> FaultyMachine::Apply(const Change& record) {
  if (on_apply) on_apply(record.time);
  if (faults_->calls_fail) return absl::InternalError("input/output error");
  return machine_->Apply(record);
}

absl::StatusOr<std::string> FaultyMachine::ReadAt(SlotId slot, std::string_view query,
                                                  absl::Time now) {
  if (faults_->calls_fail) return absl::InternalError("input/output error");
  return machine_->ReadAt(slot, query, now);
}

StateMachine::Wait FaultyMachine::Sync(std::string_view bookmark) {
  Wait wait = machine_->Sync(bookmark);
  if (!faults_->sync_fails) return wait;
  return [] { return absl::DataLossError("input/output error"); };
}

absl::Status CuttablePort::Listen(const Endpoint& at, Transport::Handler* handler) {
  handler_ = handler;
  return transport_->Listen(at, this);
}

bool CuttablePort::Loses(LinkId link) {
  if (faults_->port_cut && accepted_.contains(link)) lossy_.insert(link);
  return lossy_.contains(link);
}

void CuttablePort::Tick() {
  while (!faults_->port_cut && !lossy_.empty()) {
    const LinkId link = *lossy_.begin();
    transport_->Close(link);
    OnLinkDown(link, LinkDownCause::kReset, absl::OkStatus());
  }
}

void CuttablePort::Send(LinkId link, std::string frame) {
  if (!Loses(link)) transport_->Send(link, std::move(frame));
}

void CuttablePort::Close(LinkId link) {
  accepted_.erase(link);
  lossy_.erase(link);
  transport_->Close(link);
}

LinkId CuttablePort::OnAccept(const std::string& peer_host) {
  return *accepted_.insert(handler_->OnAccept(peer_host)).first;
}

void CuttablePort::OnLinkDown(LinkId link, LinkDownCause cause, const absl::Status& detail) {
  accepted_.erase(link);
  lossy_.erase(link);
  handler_->OnLinkDown(link, cause, detail);
}

void CuttablePort::OnFrame(LinkId link, std::string_view frame) {
  if (!Loses(link)) handler_->OnFrame(link, frame);
}

}  // namespace clusterkit::sim
