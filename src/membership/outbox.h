// Messages to peers, and the saves that must come before them.

#ifndef CLUSTERKIT_MEMBERSHIP_OUTBOX_H_
#define CLUSTERKIT_MEMBERSHIP_OUTBOX_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "membership/links.h"
#include "membership/part.h"
#include "membership/ready.h"
#include "membership/saves.h"

namespace clusterkit {

// Facts is the state that a node announces. The current epoch and the progress promise nothing, so
// each message carries their latest values. The claim and the details are kept beside the header
// because they are rarely sent.
struct Facts {
  Header header;
  SlotSet claim;
  NodeDetails details;
  std::vector<Voter> voters;
  std::shared_ptr<const OpenSlots> open_slots;
};

// A message leaves at once if it only describes the node as it was when last durable, so that a
// slow disk does not make the node look dead. Any other message waits for the save in its batch.
// The outbox tells the two apart by the body, and asks for the save by itself whenever the role, an
// epoch or a vote of this node has changed. Callers ask only for what they learn of other nodes.
class Outbox : private Part {
 public:
  explicit Outbox(const Parts& parts);

  // Holds back messages that depend on the present state until that state is durable.
  void SaveFirst() { saves_.Want(/*sync=*/true); }
  // Nothing waits, but the state is synced within a quarter of a second.
  void SaveSoon() { saves_.WantSoon(now_); }
  // Nothing waits, and a power cut may take the change back.
  void SaveLater() { saves_.Want(/*sync=*/false); }
  void Save(bool sync) { saves_.Want(sync); }
  void SetSavePause(absl::Duration pause, bool soon_too = true) {
    saves_.SetPause(pause, soon_too);
  }
  void HurrySave() { saves_.Hurry(); }
  const Saves& saves() const { return saves_; }
  void OnTime() { saves_.OnTime(now_); }
  void OnSaved(uint64_t number);
  // Drops the batch and the pending save, because loading the state is no change.
  void Discard();
  // Moves the batch out. `state` is called if a save is due.
  Ready Take(absl::FunctionRef<PersistentState()> state);
  const Facts& facts() const { return *facts_; }
  const Facts& durable_facts() const { return *durable_facts_; }
  // Updates facts() from the node's present state. Settle() calls Refresh().
  void Refresh();
  void RefreshClaim() {
    if (table_.OwnDigest() != facts_->header.claim_digest) Refresh();
  }

  // Both return false if nothing was sent.
  bool Send(Link& link, MessageBody body);
  bool SendTo(const NodeId& to, MessageBody body);
  // Sends a heartbeat that describes the node as it is now, and so waits for the save.
  bool SendNews(Link& link, Heartbeat heartbeat);
  // Sends an encoded metadata::Probe at once, under the least header that codecs accept.
  void SendProbe(const Link& link, std::string probe) {
    AddProbe(link, std::move(probe), ready_.prompt);
  }
  void AddProbe(const Link& link, std::string probe, std::vector<Outbound>& frames) const;

 private:
  bool WaitsForSave(const MessageBody& body) const;
  bool Enqueue(Link& link, MessageBody body, bool durable);
  Header MakeHeader() const;

  Ready& ready_;
  Connections& connections_;
  const std::unique_ptr<Protocol>& protocol_;
  Saves saves_;
  uint64_t promises_ = 0;  // See Protocol::Promises().
  std::shared_ptr<const Facts> facts_ = std::make_shared<Facts>();
  std::shared_ptr<const Facts> durable_facts_ = facts_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_MEMBERSHIP_OUTBOX_H_
