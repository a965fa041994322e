// A note about the record, or a saved record, of any content is read or refused. What was read is
// written the same, and no request in a note makes a sound version unsound.

#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string>
#include <string_view>

#include "engine/record/note.h"
#include "engine/record/proposal.h"

namespace clusterkit::record {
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
  const NodeId& sender = report.seat.node;
  if (requests.join) proposal.Join({report.seat, {}, {}, {}}, *requests.join, kMaxMembers);
  if (proposal.content().Find(sender) != nullptr) {
    if (requests.in_sync) proposal.SetInSync(report, *requests.in_sync);
    if (requests.exports) proposal.SetExports(sender, *requests.exports);
    if (requests.elect) proposal.Elect(*requests.elect);
    if (requests.command) proposal.Execute(sender, *requests.command);
  }
  if (!IsSound(Version{version.cluster, version.stamp, proposal.voters(), proposal.Take()}))
    std::abort();
}

void Check(std::string_view bytes) {
  if (const std::optional<Saved> saved = DecodeSaved(bytes)) CheckRoundTrip(*saved, DecodeSaved);
  if (const std::optional<Probe> probe = DecodeProbe(bytes)) CheckRoundTrip(*probe, DecodeProbe);
  const std::optional<Note> note = DecodeNote(bytes);
  if (!note) return;
  CheckRoundTrip(*note, DecodeNote);
  if (note->report && note->consensus && note->consensus->commit != nullptr)
    Grant(*note->consensus->commit, *note->report);
}

}  // namespace
}  // namespace clusterkit::record

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  clusterkit::record::Check({reinterpret_cast<const char*>(data), size});
  return 0;
}
