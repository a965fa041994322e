#include "sim/safe_writer.h"

#include <utility>
#include <vector>

namespace clusterkit::sim {

void SafeWriter::OnWrite(const ClusterView& view, Write write) {
  if (view.copies().state == ShardCopies::State::kReady) waiting_.push_back(std::move(write));
}

std::optional<SafeWriter::Write> SafeWriter::Acknowledge(const ClusterView& view, uint64_t own) {
  const ShardCopies& copies = view.copies();
  obeys_ = copies.number;
  // Clients hear that their writes may be lost.
  if (copies.state != ShardCopies::State::kReady) waiting_.clear();
  std::vector<ConfirmedCopy> confirmed;
  for (const auto& [link, told] : confirmed_) confirmed.push_back(told);
  const std::optional<uint64_t> safe = copies.SafeUpTo(view.self().id, own, confirmed);
  std::optional<Write> last;
  while (safe && !waiting_.empty() && waiting_.front().offset <= *safe) {
    last = std::move(waiting_.front());
    waiting_.pop_front();
  }
  return last;
}

void SafeWriter::Report(ReplicationStatus& status) const {
  for (const auto& [link, told] : confirmed_) status.confirmed.push_back(told);
  status.obeys_copies = obeys_;
  if (!waiting_.empty()) status.safe_write_waits = waiting_.front().offset;
}

}  // namespace clusterkit::sim
