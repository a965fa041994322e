// The hosts of a deployment's grants, and the checks of the promises in group_handle.h.

#ifndef CLUSTERKIT_SIM_SERVERS_GRANT_CHECKER_H_
#define CLUSTERKIT_SIM_SERVERS_GRANT_CHECKER_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "clusterkit/sim/workload.h"
#include "sim/servers/deployment.h"
#include "sim/servers/setup.h"

namespace clusterkit::sim {

// Checks `tokens-grow`, `one-owner`, `grants-end-once`, `release-first`, `slots-stay` and
// `config-agrees`.
class GrantChecker {
 public:
  static constexpr absl::Duration kReleaseTimeout = absl::Seconds(2);

  // All arguments outlive this, and `all` has no machine yet.
  GrantChecker(Deployment& all, const ServerSetup& setup, Violations& violations);

  // Call it every 100 ms.
  void Probe();
  // From now on a lease may end while its slots are being released.
  void OnFault() { undisturbed_ = false; }
  // A slot for which no process answers that is awake. Empty: there is none.
  std::optional<SlotId> Unowned() const;
  const SlotSet& HeldAt(const Name& name) const { return hosts_.at(name)->held; }
  uint64_t calls() const { return calls_; }

  uint64_t ConfigAt(const Name& name) const { return hosts_.at(name)->config; }
  uint64_t newest_config() const { return configs_.empty() ? 0 : configs_.rbegin()->first; }
  // A member has heard, or has made, this version.
  void OnConfig(const Name& name, uint64_t version, const std::string& value);
  void ForgetConfigs() { configs_.clear(); }

 private:
  // One process.
  struct Host {
    Name name;
    uint32_t number;
    SlotSet held = {}, releasing = {}, ever = {};
    std::vector<uint64_t> tokens = std::vector<uint64_t>(kSlotCount);
    uint64_t config = 0;
    std::optional<SlotId> untold = {};  // Held without a token at the last probe.
    // The grants of one revocation move together, so they are released together.
    std::optional<Instant> revoked_at = {};
    std::optional<absl::Duration> release_after = {};  // Unset: never.
  };
  struct Tenant {
    uint64_t token = 0;
    uint32_t host = 0;
    uint64_t version = 0;  // Of the metadata that the host had at the gain.
  };

  Ownership HandlersOf(const Name& name);
  bool Lives(const Host& host) const;
  bool IsAwake(const Host& host) const { return Lives(host) && !all_.cluster.Paused(host.name); }
  void OnGained(Host& host, const Grant& grant);
  SlotSet StillHeld(const Host& host, const SlotSet& slots) const;
  void CheckAlone(const Host& host, const SlotSet& slots);
  void OnEnded(Host& host, const Grant& grant, const char* how);
  void OnRevoked(const std::shared_ptr<Host>& host, const Grant& grant,
                 absl::AnyInvocable<void() &&> release);
  void Break(const char* rule, const Host& host, SlotId slot, const std::string& text);

  Deployment& all_;
  const ServerSetup& setup_;
  Violations& violations_;
  Rng rng_{setup_.seed};
  std::map<Name, std::shared_ptr<Host>> hosts_;
  uint32_t started_ = 0;
  std::vector<Tenant> last_ = std::vector<Tenant>(kSlotCount);
  std::map<uint64_t, std::string> configs_;
  uint64_t calls_ = 0;
  bool undisturbed_ = true;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SIM_SERVERS_GRANT_CHECKER_H_
