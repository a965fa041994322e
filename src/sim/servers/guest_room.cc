#include "sim/servers/guest_room.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/numbers.h"
#include "base/check.h"
#include "clusterkit/wire/protobuf_codec.h"

namespace clusterkit::sim {
namespace {

class SimulatedWiring final : public GuestPorts::Wiring, private EventLoop, private StateStore {
 public:
  SimulatedWiring(Cluster& cluster, const Name& name, Site& site, SharedListener& shared,
                  uint64_t seed)
      : cluster_(cluster),
        name_(name),
        site_(site),
        rng_(seed),
        bus_(shared),
        copies_(cluster.NewTransport(name)) {
    node = {this, &bus_, &codec_, this, nullptr, nullptr, /*thorough=*/true};
    copies = copies_.get();
    uint32_t port = 0;
    CLUSTERKIT_CHECK(absl::SimpleAtoi(
        cluster.node(name).options().details.metadata.at(Service::kCopiesPort), &port));
    bus_port = static_cast<uint16_t>(port);
    copies_port = 7000;
  }

 private:
  void After(absl::Duration delay, absl::AnyInvocable<void() &&> then) {
    cluster_.After(name_, delay,
                   [alive = std::weak_ptr<bool>(alive_),
                    job = std::make_shared<decltype(then)>(std::move(then))] {
                     if (!alive.expired()) std::move (*job)();
                   });
  }
  Instant Now() const override { return cluster_.LocalNow(name_); }
  void Post(absl::AnyInvocable<void() &&> fn) override { After({}, std::move(fn)); }
  void WakeAt(Instant deadline, absl::AnyInvocable<void()> fn) override {
    on_wake_ = std::move(fn);
    if (std::exchange(deadline_, deadline) == deadline || deadline == Instant::InfiniteFuture())
      return;
    After(std::max(deadline - Now(), absl::ZeroDuration()), [this, deadline] {
      if (deadline_ != deadline) return;
      deadline_ = Instant::InfiniteFuture();
      std::exchange(on_wake_, nullptr)();
    });
  }

  absl::StatusOr<PersistentState> Load() override {
    const std::optional<PersistentState>& state = site_.guest_state;
    if (!state) return absl::NotFoundError("there is no state");
    return *state;
  }
  // Half of the saves without a sync never reach the disk.
  void Save(const PersistentState& state, bool sync, Done done) override {
    site_.guests.insert(state.self);
    const absl::Duration latency = cluster_.DiskFaultsOf(name_).sync_latency;
    After(sync ? latency : absl::ZeroDuration(),
          [this, state, sync, done = std::move(done)]() mutable {
            if (sync || rng_.Chance(500)) site_.guest_state = state;
            done(absl::OkStatus());
          });
  }
  bool CarriesRecord() const override { return true; }

  Cluster& cluster_;
  const Name name_;
  Site& site_;
  Rng rng_;
  SharedListener::Side bus_;
  const std::unique_ptr<Transport> copies_;
  ProtobufCodec codec_;
  Instant deadline_ = Instant::InfiniteFuture();
  absl::AnyInvocable<void()> on_wake_;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace

absl::StatusOr<std::unique_ptr<GuestPorts::Wiring>> SimulatedRoom::Wire() {
  return std::unique_ptr<Wiring>(
      std::make_unique<SimulatedWiring>(cluster_, name_, site_, shared_, rng_.Next()));
}

}  // namespace clusterkit::sim
