// A primary counts, and its replicas copy the count. Kill the primary, and a replica counts on:
//   failover 7001 new & failover 7002 7001 & failover 7003 7001 &
// docs/embedding.md explains each part.
#include <cstdint>
#include <iostream>
#include <string>
#include <variant>

#include "absl/strings/numbers.h"
#include "clusterkit/describe.h"
#include "clusterkit/file/file_state_store.h"
#include "clusterkit/node.h"
#include "clusterkit/routing.h"
#include "clusterkit/uv/uv.h"
#include "clusterkit/wire/protobuf_codec.h"
#include "count_link.h"

namespace ck = clusterkit;

class Counter : public ck::Observer {
 public:
  explicit Counter(const CountLink& link) : link_(link) {}

  void Attach(ck::Node& node) {
    node_ = &node;
    // The count was in memory, so a primary that restarts has lost it.
    if (node.view()->self().slot_count > 0) node.ReportDataPresent(false);
  }

  void OnEvent(const ck::Event& event, ck::Instant /*now*/) override {
    std::cout << ck::Describe(event) << std::endl;
    if (std::holds_alternative<ck::Halted>(event)) uv_stop(uv_default_loop());
    if (const auto* failed = std::get_if<ck::MeetFailed>(&event)) Warn(node_->Meet(failed->bus));
    const auto* role = std::get_if<ck::RoleChanged>(&event);
    if (role == nullptr || role->id != node_->view()->self().id) return;
    // A replaced primary may have counted further than its successor knows.
    if (role->shard_changed || role->cause == ck::RoleChanged::Cause::kReplaced) progress_ = {};
  }
  void OnWarning(std::string_view text) override { std::cout << "warning: " << text << std::endl; }

  void Tick(ck::Instant now) {
    const auto view = node_->view();
    const ck::NodeView& self = view->self();
    const ck::NodeView* owner = view->OwnerOf(slot_);
    if (self.role == ck::Role::kPrimary && self.slot_count == 0 && owner != nullptr) {
      Warn(node_->Replicate(owner->id));  // A new node is a primary without slots.
    }
    Count(*view, now);
    Follow(self, now);
    Report(self, now);
    PrintRole(*view);
  }

 private:
  void Count(const ck::ClusterView& view, ck::Instant now) {
    const auto authority = ck::AuthorityFor(view, slot_, now);
    if (!authority) return;  // This node is a replica, or a primary that must not serve.
    progress_ = {.history = authority->token, .offset = progress_.offset + 1, .synced = true};
    for (const ck::NodeView* node : view.shard_nodes()) {
      if (node->role == ck::Role::kReplica) link_.Send(node->client, {view.self().id, progress_});
    }
  }

  void Follow(const ck::NodeView& self, ck::Instant now) {
    while (const auto update = link_.Receive()) {
      if (update->sender != self.primary) continue;  // A former primary may still be sending.
      progress_ = update->progress;
      last_sender_ = update->sender;
      last_update_ = now;
    }
  }

  void Report(const ck::NodeView& self, ck::Instant now) {
    ck::ReplicationStatus status;
    status.progress = progress_;
    if (last_sender_ == self.primary) {
      status.since_last_io = now - last_update_;
      if (status.since_last_io < absl::Milliseconds(500)) status.linked_to = last_sender_;
    }
    node_->ReportReplication(status);
    node_->ReportHostAlive();
  }

  void PrintRole(const ck::ClusterView& view) {
    if (!progress_.synced || node_->Measure().now.abstaining) return;  // Not ready yet.
    const std::string role = std::string(ck::Describe(view.self().role)) + ", " +
                             std::to_string(view.voters().size()) + " voting";
    if (role == printed_) return;
    std::cout << "I am a " << role << ", count " << progress_.offset << std::endl;
    printed_ = role;
  }

  void Warn(const absl::Status& status) {
    if (!status.ok()) OnWarning(status.ToString());
  }

  const CountLink& link_;
  const ck::SlotId slot_ = ck::SlotForKey("count");
  ck::Node* node_ = nullptr;
  ck::Progress progress_;  // Its offset is the count, which is all the data there is.
  ck::NodeId last_sender_;
  ck::Instant last_update_;
  std::string printed_;
};

int main(int argc, char** argv) {
  const std::string usage = "usage: failover PORT [new | PORT-TO-JOIN]\n", last = argv[argc - 1];
  if (last == "--help" || last == "-h") return std::cout << usage, 0;
  const auto parse = [](const std::string& word) {  // Zero if the word is no usable port.
    int number = 0;
    return absl::SimpleAtoi(word, &number) && number > 0 && number <= 55535 ? number : 0;
  };
  const auto at = [](int port) { return ck::Endpoint{"127.0.0.1", static_cast<uint16_t>(port)}; };
  const int port = argc > 1 ? parse(argv[1]) : 0, port_to_join = parse(last);
  const bool begins = argc == 3 && last == "new";
  if (argc > 3 || port == 0 || (port_to_join == 0 && !begins)) return std::cerr << usage, 2;

  ck::Options options = ck::Options::Loopback();
  options.cluster_name = "counter";
  options.client = at(port);
  options.bus = at(port + 10000);
  options.voting = ck::Voting::kAlways;  // Replicas vote too.

  CountLink link;
  const absl::Status bound = link.Bind(options.client);
  if (!bound.ok()) return std::cerr << bound << "\n", 1;
  Counter counter(link);

  ck::uv::Loop loop(uv_default_loop());
  ck::uv::Transport transport(uv_default_loop(), options);
  ck::ProtobufCodec codec;
  const auto store = ck::FileStateStore::Open("nodes-" + std::to_string(port) + ".conf");
  if (!store.ok()) return std::cerr << store.status() << "\n", 1;
  const auto started =
      ck::Node::Start(options, {&loop, &transport, &codec, store->get(), &counter});
  if (!started.ok()) return std::cerr << started.status() << "\n", 1;
  ck::Node& node = **started;
  counter.Attach(node);

  if (node.view()->slots().AssignedCount() == 0) {  // Later starts find the cluster in the file.
    if (argc == 2) return std::cerr << "this node knows no cluster\n" << usage, 2;
    const auto all_slots = ck::SlotSet::Of({{0}, {ck::kSlotCount - 1}});
    const auto begun = begins ? node.AddSlots(all_slots) : node.Meet(at(port_to_join + 10000));
    if (!begun.ok()) return std::cerr << begun << "\n", 1;
  }

  const ck::uv::Ticker ticker(uv_default_loop(), absl::Milliseconds(100),
                              [&] { counter.Tick(loop.Now()); });
  uv_run(uv_default_loop(), UV_RUN_DEFAULT);
  return 1;  // The loop ends only if the node has halted.
}
