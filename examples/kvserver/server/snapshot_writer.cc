#include "kvserver/server/snapshot_writer.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "kvserver/server/rdb_file.h"

namespace kv {
namespace {

// As much as the disk gets at a time; encoding pauses while twice as much waits for it.
constexpr size_t kDiskChunk = size_t{1} << 20U;
constexpr size_t kEntriesPerDiskStep = 64;
// Of each millisecond at most half, because nobody waits for the end.
constexpr uint64_t kDiskStepBudgetNs = 500'000;
constexpr uint64_t kDiskStepIntervalMs = 1;

}  // namespace

struct SnapshotWriter::Job {
  explicit Job(std::string path) : file(std::move(path)) {}

  uv_work_t work = {};
  SnapshotWriter* owner = nullptr;  // Null after Cancel.
  RdbFile file;
  std::string bytes;  // What the pool writes.
  bool last = false;
  bool writing = false;
  absl::Status status;
};

SnapshotWriter::SnapshotWriter(uv_loop_t* loop, Keyspace& keyspace,
                               std::function<void()> before_commit)
    : loop_(loop),
      keyspace_(keyspace),
      before_commit_(std::move(before_commit)),
      timer_(loop, [this] { Advance(); }) {}

SnapshotWriter::~SnapshotWriter() { Cancel(); }

absl::Status SnapshotWriter::Write(const std::string& path, const RdbHead& head) {
  RdbFile file(path);
  std::string bytes;
  RdbEncoder encoder(&bytes, head, keyspace_.size(), keyspace_.expiring_size());
  absl::Status status;
  keyspace_.ForEachStored([&](const Entry& entry) {
    encoder.Add(entry, /*whole=*/true);
    if (bytes.size() < kDiskChunk) return;
    status.Update(file.Append(bytes));
    bytes.clear();
  });
  encoder.Finish();
  status.Update(file.Append(bytes));
  before_commit_();
  status.Update(file.Commit());
  return status;
}

void SnapshotWriter::Begin(const std::string& path, const RdbHead& head, Done done) {
  done_ = std::move(done);
  committed_ = false;
  job_ = new Job(path);
  job_->owner = this;
  job_->work.data = job_;
  encoder_.emplace(&chunk_, head, keyspace_.size(), keyspace_.expiring_size());
  keyspace_.StartSnapshot(
      [this](const Entry& entry, bool whole) { return encoder_->Add(entry, whole); });
  timer_.Start(kDiskStepIntervalMs, kDiskStepIntervalMs);
}

void SnapshotWriter::Cancel() {
  Job* job = std::exchange(job_, nullptr);
  if (job == nullptr) return;
  timer_.Stop();
  if (encoder_.has_value()) keyspace_.CancelSnapshot();
  encoder_.reset();
  std::string().swap(chunk_);
  job->owner = nullptr;
  job->file.Cancel();  // It must not replace a later snapshot.
  if (!job->writing) delete job;
}

void SnapshotWriter::Advance() {
  const uint64_t deadline = uv_hrtime() + kDiskStepBudgetNs;
  bool more = encoder_.has_value();
  while (more && chunk_.size() < 2 * kDiskChunk && uv_hrtime() < deadline) {
    more = keyspace_.AdvanceSnapshot(kEntriesPerDiskStep);
  }
  if (!more && encoder_.has_value()) {
    encoder_->Finish();
    encoder_.reset();
    timer_.Stop();
  }
  HandToDisk();
}

void SnapshotWriter::HandToDisk() {
  if (job_->writing || (encoder_.has_value() && chunk_.size() < kDiskChunk)) return;
  job_->bytes.clear();
  job_->bytes.swap(chunk_);
  committed_ = job_->last = !encoder_.has_value();
  if (job_->last) before_commit_();
  job_->writing = true;
  uv_queue_work(
      loop_, &job_->work,
      [](uv_work_t* work) {
        Job& job = *static_cast<Job*>(work->data);
        job.status = job.file.Append(job.bytes);
        if (job.last && job.status.ok()) job.status = job.file.Commit();
      },
      [](uv_work_t* work, int /*status*/) {
        auto* job = static_cast<Job*>(work->data);
        job->writing = false;
        if (job->owner == nullptr) {
          delete job;
        } else {
          job->owner->OnWritten();
        }
      });
}

void SnapshotWriter::OnWritten() {
  if (job_->status.ok() && !job_->last) return HandToDisk();
  const absl::Status status = job_->status;
  Cancel();
  std::exchange(done_, nullptr)(status);
}

}  // namespace kv
