// Messages to peers, and the saves that must come before them.

#ifndef CLUSTERKIT_CORE_OUTBOX_H_
#define CLUSTERKIT_CORE_OUTBOX_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "absl/functional/function_ref.h"
#include "clusterkit/ready.h"
#include "core/links.h"
#include "core/part.h"
#include "core/saves.h"

namespace clusterkit {

// What a node says of itself. Its current epoch and its progress promise nothing, so each message
// has them as they are. The claim and the details stand beside the header because they rarely
// travel.
struct Facts {
  Header header;
  SlotSet claim;
  NodeDetails details;
  std::vector<Voter> voters;
  std::shared_ptr<const OpenSlots> open_slots;
  uint64_t open_slots_version = 0;
};

// Builds each message, and puts it above or below the save in Ready.
class Outbox : private Part {
 public:
  explicit Outbox(const Platform& platform);

  // A prompt message describes the node as it was when last durable, and leaves at once. A durable
  // message describes the node as it is, and waits for the save.
  enum class Path : uint8_t { kPrompt, kDurable };
  // What is decided from now on waits until the present state is durable.
  void SaveFirst() { saves_.Want(/*sync=*/true); }
  // Nothing waits, but the state is synced within a quarter of a second.
  void SaveSoon() { saves_.WantSoon(now_); }
  // Nothing waits, and a power cut may take the change back.
  void SaveLater() { saves_.Want(/*sync=*/false); }
  void Save(bool sync) { saves_.Want(sync); }
  const Saves& saves() const { return saves_; }
  void OnTime() { saves_.OnTime(now_); }
  void OnSaved(uint64_t number);
  // What was loaded is no news, and needs no save.
  void Discard();
  // Moves the batch out. `state` is called if a save is due.
  Ready Take(absl::FunctionRef<PersistentState()> state);
  const Facts& facts(Path path) const { return path == Path::kPrompt ? *durable_facts_ : *facts_; }
  void Refresh();
  // False: nothing was sent.
  bool Send(Link& link, MessageBody body, Path path);
  bool SendTo(const NodeId& to, MessageBody body, Path path);

 private:
  Header MakeHeader() const;

  OwnShard& shard_;
  Ready& ready_;
  Connections& connections_;
  const std::unique_ptr<Decider>& decider_;
  Saves saves_;
  std::shared_ptr<const Facts> facts_ = std::make_shared<Facts>();
  std::shared_ptr<const Facts> durable_facts_ = facts_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_CORE_OUTBOX_H_
