// Addresses tracks the addresses of this node and its peers.

#ifndef CLUSTERKIT_MEMBERSHIP_ADDRESSES_H_
#define CLUSTERKIT_MEMBERSHIP_ADDRESSES_H_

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
#include "membership/links.h"
#include "membership/part.h"

namespace clusterkit {

// Addresses at which peers that announce no host may be, and when to try them.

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

// A node announces only configured hosts. Otherwise a peer's address is where the peer answers, and
// a node shows as its own host the host under which its peers know it.
class Addresses : private Part {
 public:
  explicit Addresses(const Parts& parts);

  void OnHeader(const Link& link, const Header& header);
  void Set(const NodeId& id, const Endpoint& bus, const Endpoint& client,
           AddressChanged::Cause cause);
  void OnFoundAt(const NodeId& peer, const Endpoint& bus);
  // `from` says that a node which has failed here lives elsewhere.
  void OnMoved(const NodeId& from, const GossipEntry& entry);
  // `from` has told of a new node.
  void OnIntroduced(const NodeId& from, const GossipEntry& entry);
  void Untrack(const NodeId& node) { leads_.Drop(node); }
  void FollowLeads();
  void LearnOwnHost();
  const AddressLeads& leads() const { return leads_; }

 private:
  bool AnsweredSince(const NodeId& peer, Instant since);
  void LookForBetterHost(const Link& link, const std::string& known_host);
  bool IsLocalTo(const NodeId& teller, const GossipEntry& entry) const;

  FailureDetector& detector_;
  Connections& connections_;
  Outbox& outbox_;
  Heartbeats& heartbeats_;
  AddressLeads leads_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_ADDRESSES_H_
