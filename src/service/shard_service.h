// The data plane of one replica: its requests, its links, and when it works.

#ifndef CLUSTERKIT_SERVICE_SHARD_SERVICE_H_
#define CLUSTERKIT_SERVICE_SHARD_SERVICE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "service/move_commands.h"
#include "service/peer_links.h"
#include "service/replies.h"
#include "service/request_queue.h"
#include "service/service_host.h"
#include "service/shard_replica.h"

namespace clusterkit {

// A write passes RequestQueue, Leader::Execute, CopyFeed and PeerLinks, and its confirmation passes
// Leader::AdvanceCommitIndex and Replies. This class wires the parts and schedules them.
class ShardService final : public PeerLinks::Receiver {
 public:
  // Both arguments must outlive this object.
  ShardService(ServiceHost& host, StateMachine* machine)
      : host_(host), shard_(host_, links_, replies_, machine) {}

  // Starts the host, too. The errors of Service::Start. Without `listen` the caller passes on to
  // links() what the transport says.
  absl::Status Start(Node* node, ShardControl* control, const std::optional<Endpoint>& listen);
  Transport::Handler* links() { return &links_; }
  void Tick();
  void OnEvent(const Event& event);
  // The view has changed without an event.
  void Wake();
  void Submit(Request request);
  // Answers all requests that wait.
  void FailRequests(const char* why);
  // Runs a command of MoveCommands, and what follows from it.
  template <typename Call>
  auto Move(Call call) {
    auto result = call(moves_);
    if (result.ok()) {
      Advance();
      Flush();
    }
    return result;
  }
  void Report() { shard_.Report(); }
  bool has_data() { return shard_.copy().whole(); }
  Service::Status status() const;

  void OnLinkUp(LinkId link) override { shard_.OnLinkUp(link); }
  void OnLinkDown(LinkId link) override { shard_.OnLinkDown(link); }
  void OnMessage(LinkId link, CopyMessage message, size_t bytes) override;

 private:
  // Brings the replica and the held requests up to date with the view.
  void Advance();
  // Sends the queued messages, and runs the callbacks of the due answers.
  void Flush();
  // Schedules RunBatch() for when the loop has read all pending input. So requests that arrive
  // together share one message to each follower and one sync.
  void ScheduleBatch();
  void RunBatch();
  void Sync();

  ServiceHost& host_;
  PeerLinks links_{host_, *this};
  Replies replies_{host_};
  ShardReplica shard_;
  RequestQueue requests_{host_, shard_, replies_};
  MoveCommands moves_{host_, links_, shard_};

  // The version of the view, and whether writes were executed, when held requests were last tried.
  std::pair<uint64_t, bool> tried_ = {0, false};
  bool scheduled_ = false;
  bool news_ = false;  // An event has come since Advance() last began.
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_SHARD_SERVICE_H_
