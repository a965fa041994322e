// Addresses at which peers that announce no host may be, and when to try them.

#ifndef CLUSTERKIT_CORE_ADDRESS_LEADS_H_
#define CLUSTERKIT_CORE_ADDRESS_LEADS_H_

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/functional/function_ref.h"
#include "base/loopback.h"
#include "clusterkit/options.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"

namespace clusterkit {

// From how far away a host means the same machine. Greater is farther.
enum class HostScope : uint8_t {
  kLocalhost,  // Every machine takes it for itself.
  kLoopback,   // An alias: it tells apart the nodes of one machine.
  kNetwork,
};

inline HostScope ScopeOf(std::string_view host) {
  if (host == "127.0.0.1" || host == "::1" || host == "localhost") return HostScope::kLocalhost;
  return IsLoopback(host) ? HostScope::kLoopback : HostScope::kNetwork;
}

// The address that a link comes from need not be one at which the peer listens: there may be NAT in
// between, or several interfaces. So such an address is a lead only, until the peer has answered
// there. At most one lead for each known peer. Thread-compatible.
class AddressLeads {
 public:
  struct Lead {
    NodeId peer;
    std::string host;
    Instant since;
  };

  explicit AddressLeads(const Options& options) : options_(&options) {}  // Outlives this.

  // False: the lead is being followed already, or another one is on trial.
  bool Add(const NodeId& peer, const std::string& host, Instant now) {
    const auto [at, added] = leads_.try_emplace(peer);
    Entry& entry = at->second;
    if (!added && (entry.lead.host == host || !entry.tried)) return false;
    // The known address gets a head start, so that it stays if both work.
    entry = {{peer, host, now}, now + options_->RankUnit(), /*tried=*/false};
    return true;
  }

  // The leads to try now. A lead is kept for as long as its dial can take, and is not tried again
  // in that time.
  std::vector<Lead> TakeDue(Instant now) {
    std::vector<Lead> due;
    absl::erase_if(leads_, [now](const auto& e) { return e.second.tried && now >= e.second.due; });
    for (auto& [peer, entry] : leads_) {
      if (entry.tried || now < entry.due) continue;
      entry.tried = true;
      entry.due = now + options_->HandshakeTimeout();
      due.push_back(entry.lead);
    }
    return due;
  }

  void Drop(const NodeId& peer) { leads_.erase(peer); }
  bool AnyUntried() const {
    return std::any_of(leads_.begin(), leads_.end(), [](const auto& e) { return !e.second.tried; });
  }
  bool RemembersOnly(absl::FunctionRef<bool(const NodeId&)> known) const {
    return std::all_of(leads_.begin(), leads_.end(),
                       [known](const auto& e) { return known(e.first); });
  }

 private:
  struct Entry {
    Lead lead;
    Instant due;  // To be tried, or to be forgotten.
    bool tried = false;
  };

  const Options* options_;
  absl::btree_map<NodeId, Entry> leads_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_CORE_ADDRESS_LEADS_H_
