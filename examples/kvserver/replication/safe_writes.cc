#include "kvserver/replication/safe_writes.h"

#include <unistd.h>

#include <fstream>
#include <sstream>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kvserver/server/log.h"
#include "kvserver/server/private_files.h"
#include "kvserver/server/server.h"

namespace kv {

using clusterkit::ConfirmedCopy;
using clusterkit::ShardCopies;
using State = ShardCopies::State;

bool SafeWrites::Follow(const clusterkit::ClusterView& view) {
  const ShardCopies& copies = view.copies();
  if (copies == copies_) return false;
  self_ = view.self().id;
  const bool host_owes_word = copies.number != copies_.number || copies.term != copies_.term;
  copies_ = copies;
  asked_ = 0;  // The data may be others than those that replicas were asked about.
  OnAck();
  // Of those that wait some may go now, or never will.
  if (copies_.state != State::kReady) ReleaseUpTo(UINT64_MAX);
  return host_owes_word;
}

bool SafeWrites::WantedBy(const Client& client, bool arrives) const {
  if (client.kind != ClientKind::kNormal) return false;
  // Who has asked is refused where they are off: this server may have lost the setting.
  if (client.safe_writes) return true;
  // A lone node with a part of the slots has no metadata, and so no in-sync set. One copy is enough
  // for `auto`, and each later replica gets this write with its snapshot.
  const Config& config = server_.config();
  if (alone_ && primary_.replicas().empty() && config.safe_writes == SafeWritesMode::kAuto &&
      config.safe_writes_min_copies <= 1)
    return false;
  const SafeWritesMode mode = config.safe_writes_in_force();
  return mode == SafeWritesMode::kYes || (arrives && mode == SafeWritesMode::kOnRequest);
}

bool SafeWrites::AwaitsCluster(const Client& client) const {
  return copies_.state == State::kOff && client.kind == ClientKind::kNormal &&
         server_.config().safe_writes_in_force() == SafeWritesMode::kYes;
}

// With `on-request`, keys that arrive while safe writes are being switched on are taken as before.
bool SafeWrites::Impossible(const Client& client, bool arrives) const {
  if (!WantedBy(client, arrives)) return false;
  return copies_.state == State::kTooFew || (copies_.state == State::kOff && client.safe_writes);
}

bool SafeWrites::Covers(const Client& client, bool arrives) const {
  return copies_.state != State::kOff && WantedBy(client, arrives);
}

Acknowledgement SafeWrites::Judge(const Client& client) {
  if (!client.safe_replies) return Acknowledgement::kNow;
  // Switched off, perhaps at another node, or another primary has taken over. What waits was
  // promised to be safe, and is not.
  if (copies_.state == State::kOff) return Acknowledgement::kNever;
  const uint64_t offset = client.last_write_offset;
  const bool only_copy = copies_.must_have.size() == 1;  // Nobody is to confirm anything.
  if (copies_.state == State::kReady && (only_copy || offset <= safe_)) {
    return Acknowledgement::kNow;
  }
  if (copies_.state == State::kTooFew) return Acknowledgement::kNever;
  if (asked_ < offset) {
    // Once for all clients of a turn.
    primary_.RequestAcks();
    asked_ = data_.progress.offset;
  }
  // Released for its first reply, a client is judged again for the others.
  if (waiters_.insert(client.id).second) waiting_.emplace(offset, client.id);
  return Acknowledgement::kLater;
}

std::vector<ConfirmedCopy> SafeWrites::Confirmed() const {
  std::vector<ConfirmedCopy> confirmed;
  for (const ReplicationPrimary::Replica& replica : primary_.replicas()) {
    if (replica.state != ReplicationPrimary::State::kOnline || replica.copy.number == 0) continue;
    if (confirmed.size() < clusterkit::kMaxCopies) {
      confirmed.push_back({replica.copy, replica.term, replica.acked});
    }
  }
  return confirmed;
}

void SafeWrites::OnAck() {
  if (copies_.state != State::kReady) return;
  safe_ = copies_.SafeUpTo(self_, data_.progress.offset, Confirmed()).value_or(0);
  ReleaseUpTo(safe_);
}

// Each is judged again when its replies are about to go.
void SafeWrites::ReleaseUpTo(uint64_t offset) {
  std::vector<ClientId> released;
  const auto end = waiting_.upper_bound(offset);
  for (auto waiter = waiting_.begin(); waiter != end; ++waiter) released.push_back(waiter->second);
  waiting_.erase(waiting_.begin(), end);
  for (const ClientId id : released) waiters_.erase(id);
  for (const ClientId id : released) server_.Send(id, {});
}

void SafeWrites::Forget(ClientId id) {
  if (waiters_.erase(id) == 0) return;
  std::erase_if(waiting_, [id](const auto& waiter) { return waiter.second == id; });
}

bool SafeWrites::at_rest() const {
  if (!waiting_.empty()) return false;
  return copies_.state == State::kOff ||
         (copies_.state == State::kReady && copies_.must_have.size() == Confirmed().size() + 1);
}

void SafeWrites::Report(clusterkit::ReplicationStatus& status) const {
  status.confirmed = Confirmed();
  status.obeys_copies = copies_.number;
  if (!waiting_.empty()) status.safe_write_waits = waiting_.begin()->first;
}

std::string_view SafeWrites::StateText() const {
  switch (copies_.state) {
    case State::kOff:
      return "off";
    case State::kBeginning:
      return "beginning";
    case State::kReady:
      return "ready";
    case State::kTooFew:
      return "too_few_copies";
  }
  return "off";
}

// --- Over a planned restart ----------------------------------------------------------------------

namespace {

// Of the file with the number of a copy. One without the mark has format 1, and the same fields.
constexpr uint64_t kCopyFileFormat = 2;

// The file is one short line.
std::istringstream ReadCopyFile(const std::string& path) {
  std::string text(1024, '\0');
  std::ifstream file(path);
  file.read(text.data(), static_cast<std::streamsize>(text.size()));
  text.resize(static_cast<size_t>(file.gcount()));
  return std::istringstream(text);
}

}  // namespace

void KeepCopyNumber(const std::string& path, const DataState& data) {
  const std::string line = absl::StrCat(data.copy, " ", data.stream_id, " ", data.progress.offset,
                                        " format ", kCopyFileFormat, "\n");
  if (WriteDurably(path, line).ok()) return;
  Log(LogLevel::kWarning,
      absl::StrCat("Can't write ", path, ": this copy will count as a new one"));
  unlink(path.c_str());
}

absl::Status CheckCopyFormat(const std::string& path) {
  std::istringstream file = ReadCopyFile(path);
  for (std::string word; file >> word;) {
    uint64_t format = 0;
    if (word != "format" || !(file >> format) || format <= kCopyFileFormat) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        path, " has format ", format, ", of a newer release; this release reads formats up to ",
        kCopyFileFormat, ". Start the release that wrote the file, or delete the file: the data ",
        "then counts as a new copy"));
  }
  return absl::OkStatus();
}

bool HasCopyNumber(const std::string& path, std::string_view stream_id, uint64_t offset) {
  uint64_t number = 0, kept_offset = 0;
  std::string kept_stream;
  return ReadCopyFile(path) >> number >> kept_stream >> kept_offset && kept_stream == stream_id &&
         kept_offset == offset;
}

uint64_t TakeCopyNumber(const std::string& path, std::string_view stream_id, uint64_t offset) {
  uint64_t number = 0, kept_offset = 0;
  std::string kept_stream;
  const bool whole = static_cast<bool>(ReadCopyFile(path) >> number >> kept_stream >> kept_offset);
  // Gone for good before anything is confirmed under this number.
  const bool taken = unlink(path.c_str()) == 0 && SyncDirectoryOf(path).ok();
  const bool same = kept_stream == stream_id && kept_offset == offset;
  if (taken && !(whole && same)) {
    Log(LogLevel::kWarning, absl::StrCat(path, whole ? " is of another snapshot" : " is damaged",
                                         ": this copy counts as a new one"));
  }
  return whole && taken && same ? number : 0;
}

std::string MembersText(const clusterkit::CopySet& set) {
  return absl::StrJoin(set.members, ",", [](std::string* text, const clusterkit::CopyId& copy) {
    text->append(copy.node.ToHex());
  });
}

}  // namespace kv
