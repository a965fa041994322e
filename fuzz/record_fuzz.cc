// A message about the record, or a saved record, of any content is read or refused. What was read
// is written the same, and no request in a message makes a sound version unsound.

#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string>
#include <string_view>

#include "controller/proposal.h"
#include "metadata/control_message.h"
#include "metadata/stored_ids.h"

namespace clusterkit::metadata {
namespace {

template <typename Value>
void CheckRoundTrip(const Value& value, std::optional<Value> (*decode)(std::string_view)) {
  const std::string written = Encode(value);
  const std::optional<Value> again = decode(written);
  if (!again || Encode(*again) != written) std::abort();
}

// As a controller does that holds `version`.
void Grant(const Version& version, const Report& report) {
  // The controller drops a version with an epoch this high.
  if (version.content->epoch.value > uint64_t{1} << 61) return;
  Proposal proposal(version);
  const Requests& requests = report.requests;
  const NodeId& sender = report.id.node;
  if (requests.join) proposal.Join({report.id, {}, {}, {}}, *requests.join, kMaxMembers);
  if (proposal.content().Find(sender) != nullptr) {
    if (requests.in_sync) proposal.SetInSync(report, *requests.in_sync);
    if (requests.exports) proposal.SetExports(sender, *requests.exports);
    if (requests.elect) proposal.Elect(*requests.elect);
    if (requests.command)
      proposal.Execute(sender, WithReplicaId(*requests.command, proposal.content()));
  }
  if (!IsSound(Version{version.cluster, version.stamp, proposal.voters(), proposal.Take()}))
    std::abort();
}

void Check(std::string_view bytes) {
  if (const std::optional<Saved> saved = DecodeSaved(bytes)) CheckRoundTrip(*saved, DecodeSaved);
  if (const std::optional<Probe> probe = DecodeProbe(bytes)) CheckRoundTrip(*probe, DecodeProbe);
  const std::optional<ControlMessage> message = DecodeControlMessage(bytes);
  if (!message) return;
  CheckRoundTrip(*message, DecodeControlMessage);
  if (message->report && message->raft && message->raft->commit != nullptr)
    Grant(*message->raft->commit, *message->report);
}

}  // namespace
}  // namespace clusterkit::metadata

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  clusterkit::metadata::Check({reinterpret_cast<const char*>(data), size});
  return 0;
}
