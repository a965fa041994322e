// The floor of bench/beside_etcd.py: the least that a replicated write must do. Each node has
// twelve shards in the real store, and a write is acknowledged when all nodes have synced it. There
// is no failover, no log of entries and no table of requests.
//
//   floor_load node OTHER_HOST...
//   floor_load put IN_FLIGHT SECONDS HOST...
//
// A write is a line that begins with W, or with E when a node passes it on. One byte acknowledges
// one line.

#include <sys/eventfd.h>

#include <algorithm>
#include <bitset>
#include <deque>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "arguments.h"
#include "clusterkit/random.h"
#include "key_store.h"
#include "plain_socket.h"

namespace clusterkit::bench {
namespace {

constexpr uint16_t kPort = 7000;
constexpr size_t kShards = 12;

size_t ShardOf(SlotId slot) { return slot.value * kShards / kSlotCount; }

class FloorNode {
 public:
  explicit FloorNode(const std::vector<std::string>& others) {
    Rng rng(1);
    while (shards_.size() < kShards) shards_.push_back(stores_->Open(ShardId::Random(rng)).value());
    constexpr int kOn = 1;
    setsockopt(listener_, SOL_SOCKET, SO_REUSEADDR, &kOn, sizeof kOn);
    const sockaddr_in any = AddressOf("0.0.0.0", kPort);
    if (bind(listener_, reinterpret_cast<const sockaddr*>(&any), sizeof any) != 0 ||
        listen(listener_, SOMAXCONN) != 0)
      GiveUp("the port is taken");
    for (const std::string& host : others) replicas_.push_back({PlainSocket::Dial(host, kPort)});
  }

  [[noreturn]] void Run() {
    std::thread([this] { SyncOnRequest(); }).detach();
    for (std::vector<pollfd> wanted;;) {
      wanted = {{listener_, POLLIN, 0}, {sync_ended_, POLLIN, 0}};
      for (Replica& replica : replicas_) wanted.push_back(replica.socket.Flush());
      for (PlainSocket& writer : writers_) wanted.push_back(writer.Flush());
      BeginSync();
      poll(wanted.data(), wanted.size(), -1);
      auto ready = wanted.begin() + 2;
      for (Replica& replica : replicas_) {
        if (ready++->revents != 0) replica.socket.Receive();
        replica.confirmed += replica.socket.in.size();
        replica.socket.in.clear();
      }
      for (PlainSocket& writer : writers_) {
        if (ready++->revents != 0 && writer.Receive()) Execute(writer);
      }
      if (wanted[0].revents != 0) writers_.emplace_back(accept(listener_, nullptr, nullptr));
      if (eventfd_t one = 0; wanted[1].revents != 0 && eventfd_read(sync_ended_, &one) == 0) {
        waits_.clear();
        ++syncs_ended_;
      }
      Acknowledge();
    }
  }

 private:
  struct Replica {
    PlainSocket socket;
    uint64_t confirmed = 0;
  };
  struct Open {
    PlainSocket* writer;
    uint64_t sync;  // The number of the sync that the write waits for.
  };

  void Execute(PlainSocket& writer) {
    std::string_view rest = writer.in;
    for (size_t end = 0; (end = rest.find('\n')) != std::string::npos;
         rest.remove_prefix(end + 1)) {
      const std::string_view record = rest.substr(1, end - 1);
      const SlotId slot = SlotForKey(record.substr(0, record.find(' ')));
      if (!shards_[ShardOf(slot)]->Apply({slot, record, "bookmark"}).ok()) GiveUp("a write fails");
      changed_.set(ShardOf(slot));
      (rest[0] == 'W' ? led_ : followed_).push_back({&writer, syncs_begun_ + 1});
      if (rest[0] != 'W') continue;
      for (Replica& replica : replicas_) replica.socket.out.append("E").append(record).append("\n");
    }
    writer.in.erase(0, writer.in.size() - rest.size());
  }

  void BeginSync() {
    if (syncs_begun_ > syncs_ended_ || changed_.none()) return;
    for (size_t shard = 0; shard < kShards; ++shard) {
      if (changed_[shard]) waits_.push_back(shards_[shard]->Sync("bookmark"));
    }
    changed_.reset();
    ++syncs_begun_;
    eventfd_write(sync_begun_, 1);
  }

  void SyncOnRequest() {
    for (eventfd_t one = 0; eventfd_read(sync_begun_, &one) == 0; eventfd_write(sync_ended_, 1)) {
      for (StateMachine::Wait& wait : waits_) {
        if (!wait().ok()) GiveUp("a sync fails");
      }
    }
  }

  void Acknowledge() {
    const auto answer = [this](std::deque<Open>& open) {
      if (open.empty() || open.front().sync > syncs_ended_) return false;
      open.front().writer->out += '+';
      open.pop_front();
      return true;
    };
    const auto has_next = [this](const Replica& replica) { return replica.confirmed > answered_; };
    while (answer(followed_)) {
    }
    while (std::ranges::all_of(replicas_, has_next) && answer(led_)) ++answered_;
  }

  const std::unique_ptr<StateMachines> stores_ = KeysInRocksDb("floor");
  const int listener_ = socket(AF_INET, SOCK_STREAM, 0);
  const int sync_begun_ = eventfd(0, 0), sync_ended_ = eventfd(0, 0);
  std::vector<std::unique_ptr<StateMachine>> shards_;
  std::bitset<kShards> changed_;
  std::vector<StateMachine::Wait> waits_;  // The disk's thread has them during a sync.
  std::vector<Replica> replicas_;
  std::deque<PlainSocket> writers_;
  std::deque<Open> led_, followed_;
  uint64_t syncs_begun_ = 0, syncs_ended_ = 0, answered_ = 0;
};

void RunFloorLoad(int in_flight, int seconds, const std::vector<std::string>& hosts) {
  struct Primary {
    PlainSocket socket;
    std::deque<Load::Clock::time_point> open = {};
  };
  std::deque<Primary> nodes;
  for (const std::string& host : hosts) nodes.push_back({PlainSocket::Dial(host, kPort)});
  Load load(seconds, [&](Load& /*own*/, const std::string& key, auto began) {
    Primary& node = nodes[ShardOf(SlotForKey(key)) % nodes.size()];
    node.socket.out.append("W").append(key).append(" ").append(NextValue()).append("\n");
    node.open.push_back(began);
  });
  std::string summary;
  load.Start(in_flight, [&](std::string text) { summary = std::move(text); });
  for (std::vector<pollfd> wanted; summary.empty(); wanted.clear()) {
    for (Primary& node : nodes) wanted.push_back(node.socket.Flush());
    if (poll(wanted.data(), wanted.size(), 30'000) < 1) GiveUp("no node answers");
    auto ready = wanted.begin();
    for (Primary& node : nodes) {
      if (ready++->revents != 0 && !node.socket.Receive()) GiveUp("a node has ended");
      for (; !node.socket.in.empty(); node.socket.in.pop_back(), node.open.pop_front())
        load.OnEnd(true, node.open.front());
    }
  }
  std::cout << summary << "\n";
}

}  // namespace
}  // namespace clusterkit::bench

int main(int argc, char** argv) {
  namespace bench = clusterkit::bench;
  const std::string_view mode = argc > 1 ? argv[1] : "";
  if (mode == "node") bench::FloorNode({argv + 2, argv + argc}).Run();
  std::string put;
  int in_flight = 0, seconds = 0;
  std::vector<std::string> hosts;
  bench::ReadArguments(argc, argv,
                       {{.name = "mode", .value = &put, .choices = {"put", "node"}},
                        {"in-flight", &in_flight},
                        {"seconds", &seconds},
                        {"hosts", &hosts}});
  bench::RunFloorLoad(in_flight, seconds, hosts);
  return 0;
}
