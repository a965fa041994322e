#include "adapters/rocksdb/synced_lengths.h"

#include <atomic>
#include <filesystem>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace clusterkit::rocks {
namespace {

constexpr std::string_view kManifestPrefix = "MANIFEST-", kManifestNotePrefix = "SYNCED_MANIFEST.";

std::string NameOf(const std::string& path) { return std::filesystem::path(path).filename(); }
std::string Sibling(const std::string& path, const std::string& name) {
  return std::filesystem::path(path).replace_filename(name);
}

std::string NotePathOf(const std::string& path) {
  if (!IsManifest(path)) return Sibling(path, kLogNote);
  return Sibling(path, NameOf(path).replace(0, kManifestPrefix.size(), kManifestNotePrefix));
}

std::optional<uint64_t> NumberOfLog(const std::string& name) {
  uint64_t number = 0;
  if (!IsWriteAheadLog(name) || !absl::SimpleAtoi(name.substr(0, name.rfind('.')), &number))
    return std::nullopt;
  return number;
}

// The length comes twice, so that damage to the note makes it void. A note is overwritten in place,
// so the rest of a longer one may follow this line.
std::string NoteLine(const std::string& path, uint64_t bytes) {
  return absl::StrCat(NameOf(path), " ", bytes, " ", bytes, "\n");
}

class WatchedFile final : public ::rocksdb::FSWritableFileOwnerWrapper {
 public:
  using OnSynced = absl::AnyInvocable<void(uint64_t bytes)>;

  WatchedFile(SyncedLengths::FilePtr file, OnSynced on_synced)
      : FSWritableFileOwnerWrapper(std::move(file)), on_synced_(std::move(on_synced)) {}

  ::rocksdb::IOStatus Append(const ::rocksdb::Slice& data, const ::rocksdb::IOOptions& options,
                             ::rocksdb::IODebugContext* debug) override {
    return Count(data, target()->Append(data, options, debug));
  }
  ::rocksdb::IOStatus Append(const ::rocksdb::Slice& data, const ::rocksdb::IOOptions& options,
                             const ::rocksdb::DataVerificationInfo& info,
                             ::rocksdb::IODebugContext* debug) override {
    return Count(data, target()->Append(data, options, info, debug));
  }
  ::rocksdb::IOStatus Sync(const ::rocksdb::IOOptions& options,
                           ::rocksdb::IODebugContext* debug) override {
    const uint64_t bytes = appended_;
    return Tell(bytes, target()->Sync(options, debug));
  }
  ::rocksdb::IOStatus Fsync(const ::rocksdb::IOOptions& options,
                            ::rocksdb::IODebugContext* debug) override {
    const uint64_t bytes = appended_;
    return Tell(bytes, target()->Fsync(options, debug));
  }

 private:
  ::rocksdb::IOStatus Count(const ::rocksdb::Slice& data, ::rocksdb::IOStatus appended) {
    if (appended.ok()) appended_ += data.size();
    return appended;
  }
  ::rocksdb::IOStatus Tell(uint64_t bytes, ::rocksdb::IOStatus synced) {
    if (synced.ok()) on_synced_(bytes);
    return synced;
  }

  OnSynced on_synced_;
  std::atomic<uint64_t> appended_ = 0;  // Another thread may append during a sync.
};

}  // namespace

bool IsManifest(const std::string& path) { return NameOf(path).starts_with(kManifestPrefix); }
bool IsWriteAheadLog(const std::string& path) { return path.ends_with(".log"); }

std::optional<uint64_t> SyncedLengths::Of(const std::string& path) const {
  std::string note;
  if (!::rocksdb::ReadFileToString(&files_, NotePathOf(path), &note).ok()) return std::nullopt;
  const std::vector<std::string> words = absl::StrSplit(note, ' ');
  uint64_t bytes = 0;
  if (words.size() < 2 || !absl::SimpleAtoi(words[1], &bytes)) return std::nullopt;
  return note.starts_with(NoteLine(path, bytes)) ? std::optional(bytes) : std::nullopt;
}

// RocksDB deletes a log only when a later one exists, but does not miss the newest log by itself.
std::optional<std::string> SyncedLengths::LostLogBeside(const std::string& path) const {
  std::string note;
  std::vector<std::string> names;
  if (!::rocksdb::ReadFileToString(&files_, Sibling(path, kLogNote), &note).ok() ||
      !files_.GetChildren(Sibling(path, "."), {}, &names, nullptr).ok())
    return std::nullopt;
  std::string noted = note.substr(0, note.find(' '));
  const std::optional<uint64_t> number = NumberOfLog(noted);
  if (!number || Of(Sibling(path, noted)).value_or(0) == 0) return std::nullopt;
  for (const std::string& name : names) {
    if (NumberOfLog(name) >= number) return std::nullopt;
  }
  return noted;
}

SyncedLengths::FilePtr SyncedLengths::WatchManifest(FilePtr file, const std::string& path) {
  DeleteOrphansBeside(path);
  return std::make_unique<WatchedFile>(
      std::move(file),
      [this, path, note = MessagePtr()](uint64_t bytes) mutable { Write({path, bytes}, note); });
}

SyncedLengths::FilePtr SyncedLengths::WatchLog(FilePtr file, const std::string& path) {
  const std::lock_guard lock(mutex_);
  newest_log_ = {path, 0};
  return std::make_unique<WatchedFile>(std::move(file),
                                       [this, path](uint64_t bytes) { OnLogSynced(path, bytes); });
}

void SyncedLengths::NoteLog() {
  const std::lock_guard lock(mutex_);
  if (newest_log_.path.empty()) return;
  const bool in_place = log_note_ != nullptr;
  Write(newest_log_, log_note_);
  if (in_place) log_note_->Sync({}, nullptr).PermitUncheckedError();
  next_ = newest_log_;
  renewed_at_ = clock_.NowNanos();
}

// A renewal notes the length of the renewal before. Some disks lose what they have only just called
// synced, and a power cut would then set the databases of all nodes aside.
void SyncedLengths::OnLogSynced(const std::string& path, uint64_t bytes) {
  constexpr uint64_t kRenewalNanos = 5'000'000'000, kRenewalBytes = 1 << 20;
  const std::lock_guard lock(mutex_);
  if (path != newest_log_.path) return;
  newest_log_.bytes = bytes;
  const uint64_t now = clock_.NowNanos(), grown = bytes - (path == next_.path ? next_.bytes : 0);
  if (now - renewed_at_ < kRenewalNanos && grown < kRenewalBytes) return;
  if (!next_.path.empty()) Write(next_, log_note_);
  next_ = newest_log_;
  renewed_at_ = now;
}

void SyncedLengths::Write(const Length& length, MessagePtr& note) const {
  const std::string path = NotePathOf(length.path), line = NoteLine(length.path, length.bytes);
  if (note != nullptr) {
    note->Write(0, line, {}, nullptr).PermitUncheckedError();
  } else if (::rocksdb::WriteStringToFile(&files_, line, path, /*should_sync=*/true).ok()) {
    files_.NewRandomRWFile(path, {}, &note, nullptr).PermitUncheckedError();
  }
}

void SyncedLengths::DeleteOrphansBeside(const std::string& manifest) const {
  std::vector<std::string> names;
  files_.GetChildren(Sibling(manifest, "."), {}, &names, nullptr).PermitUncheckedError();
  for (const std::string& name : names) {
    if (!name.starts_with(kManifestNotePrefix)) continue;
    const std::string noted =
        std::string(name).replace(0, kManifestNotePrefix.size(), kManifestPrefix);
    if (files_.FileExists(Sibling(manifest, noted), {}, nullptr).IsNotFound())
      files_.DeleteFile(Sibling(manifest, name), {}, nullptr).PermitUncheckedError();
  }
}

}  // namespace clusterkit::rocks
