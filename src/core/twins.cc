// Two processes with one node id, as when a state file was copied.
//
// A new process of a peer is not listened to while the process before it may still run: its links
// are closed, and it dials again. It is admitted as soon as the link to the former process breaks,
// or a ping has been unanswered for RoundLength(). If the former process answers instead, both run.
// The newcomer is told so, and ends.

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "core/impl.h"

namespace clusterkit {
namespace {

// Begins the text of the goodbye. It is no Goodbye::Reason, so that all versions can show it.
constexpr std::string_view kTwinText = "two processes have one node id";
// Of one peer, at a time.
constexpr size_t kMostNewcomers = 8;

}  // namespace

bool NodeCore::Impl::TurnAwayNewcomer(const Link& link, const Hello& hello) {
  const Link* former = links_.Outbound(hello.sender);
  if (former == nullptr || table_.Find(hello.sender) == nullptr) return false;
  PeerFacts& facts = table_.facts(hello.sender);
  if (hello.incarnation == facts.incarnation || former->incarnation != facts.incarnation) {
    return false;
  }
  if (facts.newcomers.size() >= kMostNewcomers) facts.newcomers.clear();
  const Instant first_heard = facts.newcomers.try_emplace(hello.incarnation, now_).first->second;
  // The former process ran after the newcomer had begun, and the newcomer runs still.
  if (facts.answered_ping_of > first_heard) {
    const std::string text = absl::StrCat(std::string(kTwinText), ": ", hello.sender.ToHex(),
                                          " runs at ", former->remote_host, " already");
    Refuse(link.id, {Goodbye::Reason::kProtocol, text});
    return true;
  }
  const std::optional<Instant> asked = detector_.PingOutstandingSince(hello.sender);
  if (serving_.HostStalled(now_) || (asked && now_ - *asked >= options_.RoundLength())) {
    return false;
  }
  Ping(hello.sender);
  membership_.OnDialFailed(link.id);  // A MEET is repeated.
  CloseLink(link.id);
  return true;
}

void NodeCore::Impl::EndIfTwin(const Link& link, const Goodbye& goodbye) {
  const std::optional<NodeId>& peer = link.peer ? link.peer : link.target;
  if (!peer || table_.Find(*peer) == nullptr || !goodbye.text.starts_with(kTwinText)) return;
  serving_.Revoke();
  extras_changed_ = true;
  gone_ = true;
  for (const LinkId id : links_.All()) CloseLink(id);
  Emit(Halted{absl::AlreadyExistsError(
      absl::StrCat(goodbye.text, ". End one of them, or remove the copied state file"))});
}

}  // namespace clusterkit
