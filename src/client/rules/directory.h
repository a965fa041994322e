// The nodes that a client knows, its links to them, and which of them leads each slot.

#ifndef CLUSTERKIT_CLIENT_RULES_DIRECTORY_H_
#define CLUSTERKIT_CLIENT_RULES_DIRECTORY_H_

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "client/rules/backoff.h"
#include "clusterkit/client_core.h"

namespace clusterkit::client {

struct KnownNode {
  bool ready() const { return hello.has_value(); }

  Endpoint address;
  std::string zone;
  bool seed = false;
  std::optional<LinkId> link;
  std::optional<Hello> hello;      // Of this link. Requests wait for it.
  std::optional<Version> version;  // The last one that this link has shown.
  // Since when the node owes a frame. Infinite: it owes none.
  Instant awaited_since = Instant::InfiniteFuture();
  bool pinged = false;      // Since its last frame.
  absl::Time clock_origin;  // The node's time when the client's clock was zero.
  absl::Status trouble;     // Why the last link ended, until another one is greeted.
  Backoff backoff;
  Instant dial_at = Instant::InfinitePast();  // Not before.
};

// The words of a node, with its address, fit for a log.
std::string Quote(const KnownNode& node, std::string_view words);

// Pointers to nodes are valid until the next Learn().
class Directory {
 public:
  // Nodes that are named beyond this number are ignored.
  static constexpr size_t kMaxNodes = 2 * kMaxTableNodes;

  explicit Directory(const std::vector<Endpoint>& seeds);

  // All three are null if there is none.
  KnownNode* LeaderOf(SlotId slot) const { return leaders_[slot.value]; }
  KnownNode* Find(LinkId link) const;
  KnownNode* AnyReady() const;
  // The living copies by the last table, in an order that a handover does not change.
  std::span<KnownNode* const> CopiesOf(SlotId slot) const;
  size_t listed() const { return listed_; }  // The nodes of the last table.
  // Each call gives another node, in a circle.
  KnownNode& NextInTurn();
  const std::map<LinkId, KnownNode*>& linked() const { return linked_; }
  const std::map<Endpoint, KnownNode>& nodes() const { return nodes_; }

  // Whether another link has shown a later version. A version counts only while its link lasts, so
  // the client also follows a cluster that has gone back to a backup.
  bool IsBehind(const KnownNode& node) const;
  // A slot that the table omits keeps its leader: the teller may merely be cut off.
  void Learn(const Table& table, const KnownNode& teller);
  void Redirect(SlotId slot, const Endpoint& to, const KnownNode& teller);

  LinkId Link(KnownNode& node);
  void Unlink(KnownNode& node);

 private:
  KnownNode* Add(Endpoint address, const KnownNode* teller);
  void ForgetAllBut(const std::vector<KnownNode*>& listed);

  std::map<Endpoint, KnownNode> nodes_;  // Never empty, since seeds stay.
  std::map<LinkId, KnownNode*> linked_;
  std::vector<KnownNode*> leaders_;                                    // By slot.
  std::vector<std::pair<SlotRange, std::vector<KnownNode*>>> copies_;  // Ascending.
  Endpoint turn_;  // Of the node that NextInTurn() gave last.
  uint64_t links_made_ = 0;
  size_t seeds_ = 0, listed_ = 0;
};

}  // namespace clusterkit::client

#endif  // CLUSTERKIT_CLIENT_RULES_DIRECTORY_H_
