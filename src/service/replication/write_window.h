// The log entries that a leader has written, and that are not committed yet.

#ifndef CLUSTERKIT_SRC_SERVICE_REPLICATION_WRITE_WINDOW_H_
#define CLUSTERKIT_SRC_SERVICE_REPLICATION_WRITE_WINDOW_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <utility>

#include "base/check.h"
#include "service/context.h"
#include "service/copy/shard_copy.h"

namespace clusterkit {

// Each shard may use a part of its log for entries that the in-sync copies lack, and more while the
// other shards do not. Longer queues would make commits so slow that copies seem to stand still.
//
// Thread-compatible.
class WriteWindow {
 public:
  // Both outlive this.
  WriteWindow(const ServiceContext& context, ShardCopy& copy) : context_(context), copy_(copy) {}
  WriteWindow(const WriteWindow&) = delete;
  WriteWindow& operator=(const WriteWindow&) = delete;
  ~WriteWindow() { Release(UINT64_MAX); }

  // Only a leader that waits for other copies has a limit.
  void Limit(bool limited) { limited_ = limited; }
  bool HasRoom() const {
    if (!limited_) return true;
    const size_t unsent = UnsentWeight();
    return sent_weight_ + unsent <= copy_.log().max_bytes() / 8 ||
           context_.process().uncommitted_bytes + unsent <= context_.options().max_log_bytes / 32;
  }
  void OnWritten(size_t bytes) {
    ++unsent_entries_;
    unsent_bytes_ += bytes;
  }
  // All entries were sent. `awaited`: they count until Release().
  void OnSent(bool awaited) {
    if (awaited && unsent_entries_ > 0) {
      const size_t weight = UnsentWeight();
      context_.process().uncommitted_bytes += weight;
      sent_.emplace_back(copy_.log().end().offset, weight);
      sent_weight_ += weight;
    }
    unsent_entries_ = unsent_bytes_ = 0;
  }
  void Release(uint64_t offset) {
    for (; !sent_.empty() && sent_.front().first <= offset; sent_.pop_front()) {
      sent_weight_ -= sent_.front().second;
      context_.process().uncommitted_bytes -= sent_.front().second;
    }
    CLUSTERKIT_CHECK(sent_.empty() == (sent_weight_ == 0));
  }
  // The end of the oldest batch. Zero: there is none.
  uint64_t oldest() const { return sent_.empty() ? 0 : sent_.front().first; }

 private:
  size_t UnsentWeight() const {
    return unsent_bytes_ + unsent_entries_ * (copy_.disk().on_disk() ? MachineCalls::kWeightOfChange
                                                                     : sizeof(Record));
  }

  const ServiceContext& context_;
  ShardCopy& copy_;
  size_t unsent_entries_ = 0, unsent_bytes_ = 0;
  std::deque<std::pair<uint64_t, size_t>> sent_;  // The last offset and the weight of each batch.
  size_t sent_weight_ = 0;
  bool limited_ = false;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVICE_REPLICATION_WRITE_WINDOW_H_
