// What every part of a node has at hand: the options, the time, the table, and the journal.

#ifndef CLUSTERKIT_CORE_PART_H_
#define CLUSTERKIT_CORE_PART_H_

#include <memory>
#include <utility>

#include "core/journal.h"
#include "core/own_shard.h"
#include "core/platform.h"
#include "core/topology.h"

namespace clusterkit {

class Part {
 public:
  Part(const Part&) = delete;
  Part& operator=(const Part&) = delete;

 protected:
  explicit Part(const Platform& platform)
      : options_(platform.process.options),
        now_(platform.process.now),
        topology_(platform.topology),
        table_(topology_.table()),
        epoch_(topology_.epoch()),
        journal_(platform.journal),
        serving_(platform.shard.serving) {}
  ~Part() = default;

  const KnownNode& self() const { return table_.self(); }
  bool IsPrimary() const { return self().role == Role::kPrimary; }
  bool HostIsStalled() const { return serving_.HostStalled(now_); }
  // The reference is valid until the view is rebuilt. SharedView() keeps a view for longer.
  const ClusterView& View() { return *topology_.View(); }
  std::shared_ptr<const ClusterView> SharedView() { return topology_.View(); }
  void Emit(Event event) { journal_.Emit(std::move(event)); }
  // Returns whether a peer's `epoch` is above this node's current epoch. Such a message is ignored,
  // and the peer repeats it.
  bool IsAhead(const Link& link, Epoch epoch) {
    if (epoch <= epoch_.value()) return false;
    journal_.Ignore(link, FrameRefusal::kImplausibleEpoch);
    return true;
  }

  const Options& options_;
  const Instant& now_;
  Topology& topology_;
  NodeTable& table_;
  CurrentEpoch& epoch_;
  Journal& journal_;

 private:
  const Serving& serving_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_CORE_PART_H_
