// Speaks for a node while a call of a state machine holds its loop.

#ifndef CLUSTERKIT_SRC_SERVER_BUSY_WATCH_H_
#define CLUSTERKIT_SRC_SERVER_BUSY_WATCH_H_

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <span>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "adapters/os/thread.h"
#include "clusterkit/service/service.h"

namespace clusterkit {

// Memory whose content outlasts the process, for Service::CallWatch::Notes().
//
// A mapped file that is never synced. It keeps no descriptor.
class NoteFile {
 public:
  NoteFile() = default;
  NoteFile(const NoteFile&) = delete;
  NoteFile& operator=(const NoteFile&) = delete;
  ~NoteFile();

  // Call it once. It creates or extends the file. After an error, words() stays empty.
  absl::Status Open(const std::string& path, size_t words);
  std::span<uint64_t> words() const { return words_; }

 private:
  std::span<uint64_t> words_;
};

// A thread of its own looks at the loop's thread every 50 ms. If the loop has not ticked for 100 ms
// and is within a call, the thread runs `on_busy`, and the call does not return meanwhile. So
// `on_busy` may use what belongs to the loop.
class BusyWatch final : public Service::CallWatch {
 public:
  explicit BusyWatch(std::function<void(absl::Duration held)> on_busy);
  ~BusyWatch() override;

  absl::Status Start();  // ResourceExhausted: there is no thread for it.
  absl::Status OpenNotes(const std::string& path) { return notes_.Open(path, kNoteWords); }

  // These two are for the loop's thread.
  void Tick() { ticked_at_ = Clock::now(); }
  // `jobs` makes calls on several threads, and counts as one call.
  void RunTogether(absl::FunctionRef<void()> jobs);

  void Begin() override;
  absl::Duration End() override;
  std::span<uint64_t> Notes() override { return notes_.words(); }

 private:
  using Clock = std::chrono::steady_clock;
  static constexpr uint64_t kWatched = 1;  // Added to the number of a call, which is even.
  void Watch();

  const std::function<void(absl::Duration)> on_busy_;
  NoteFile notes_;
  uint64_t calls_ = 0;
  bool together_ = false;
  std::atomic<uint64_t> call_ = 0;  // Zero: none runs.
  std::atomic<Clock::time_point> ticked_at_ = Clock::now();
  std::mutex mutex_;
  std::condition_variable ends_;
  bool ended_ = false;         // Guarded by `mutex_`, as the next is.
  Clock::time_point seen_at_;  // When the present call was first seen.
  os::Thread thread_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVER_BUSY_WATCH_H_
