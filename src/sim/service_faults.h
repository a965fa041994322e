// What can go wrong around one process of a service, beside its node: the data disk, and the
// port for copies.

#ifndef CLUSTERKIT_SRC_SIM_SERVICE_FAULTS_H_
#define CLUSTERKIT_SRC_SIM_SERVICE_FAULTS_H_

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "absl/time/time.h"
#include "clusterkit/service/state_machine.h"
#include "clusterkit/time.h"
#include "clusterkit/transport.h"

namespace clusterkit::sim {

// These faults belong to a machine, so they outlast its processes.
struct ServiceFaults {
  bool sync_hangs = false, sync_fails = false, port_cut = false;
  bool calls_fail = false;  // Apply() and Read(), as after an error of the disk.
  bool disk_full = false;
};

class FaultyMachine : public StateMachine {
 public:
  // `machine` and `faults` outlive this.
  FaultyMachine(StateMachine* machine, const ServiceFaults* faults)
      : machine_(machine), faults_(faults) {}

  absl::StatusOr<std::string> Apply(const Change& record) override;
  absl::StatusOr<std::string> Read(SlotId slot, std::string_view query) override {
    return ReadAt(slot, query, absl::UnixEpoch());
  }
  absl::StatusOr<std::string> ReadAt(SlotId slot, std::string_view query, absl::Time now) override;
  Pieces Copy(SlotId slot) override { return machine_->Copy(slot); }
  absl::Status Restore(const Change& piece, bool first) override {
    return machine_->Restore(piece, first);
  }
  bool IsEmpty() override { return machine_->IsEmpty(); }
  std::string Bookmark() override { return machine_->Bookmark(); }
  Wait Sync(std::string_view bookmark) override;
  LogStore* log_store() override { return machine_->log_store(); }
  LogStore* request_store() override { return machine_->request_store(); }
  absl::Time NextWake(SlotId slot) override { return machine_->NextWake(slot); }
  absl::Status Wake(const Change& record) override { return machine_->Wake(record); }

  std::function<void(absl::Time)> on_apply;  // Hears the time of each record. May be null.

 private:
  StateMachine* machine_;
  const ServiceFaults* faults_;
};

// While the port is cut, nothing passes on the links that others have dialled to it.
class CuttablePort : public Transport, private Transport::Handler {
 public:
  CuttablePort(std::unique_ptr<Transport> transport, const ServiceFaults* faults)
      : transport_(std::move(transport)), faults_(faults) {}

  // Ends the links that have lost frames, once the port is open again. Call it regularly.
  void Tick();

  absl::Status Listen(const Endpoint& at, Transport::Handler* handler) override;
  void Dial(LinkId link, const Endpoint& to) override { transport_->Dial(link, to); }
  void Send(LinkId link, std::string frame) override;
  bool ProvesPeers() const override { return transport_->ProvesPeers(); }
  void Close(LinkId link) override;
  void Shutdown() override { transport_->Shutdown(); }

 private:
  bool Loses(LinkId link);

  LinkId OnAccept(const std::string& peer_host) override;
  void OnLinkUp(LinkId link) override { handler_->OnLinkUp(link); }
  void OnLinkDown(LinkId link, LinkDownCause cause, const absl::Status& detail) override;
  void OnFrame(LinkId link, std::string_view frame) override;
  void OnBadFrame(LinkId link, const absl::Status& error) override {
    handler_->OnBadFrame(link, error);
  }

  const std::unique_ptr<Transport> transport_;
  const ServiceFaults* faults_;
  Transport::Handler* handler_ = nullptr;
  std::set<LinkId> accepted_, lossy_;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_SERVICE_FAULTS_H_
