#include "clusterkit/file/file_state_store.h"

#include <unistd.h>

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "adapters/file/files.h"
#include "adapters/file/nodes_conf.h"
#include "adapters/file/nodes_conf_edits.h"
#include "adapters/file/nodes_conf_text.h"
#include "adapters/os/private_files.h"
#include "adapters/os/standard_files.h"
#include "base/status_macros.h"

namespace clusterkit {

// A save under way shares it, and with it the lock: the next owner of the path can only come when
// nobody writes there any more.
class FileStateStore::Impl {
 public:
  Impl(std::string path, BlockingRunner runner, file::Descriptor lock, file::Descriptor file_lock)
      : path_(std::move(path)),
        synced_path_(path_ + ".synced"),
        runner_(std::move(runner)),
        lock_(std::move(lock)),
        file_lock_(std::move(file_lock)) {}

  absl::StatusOr<PersistentState> Load();
  static void Save(const std::shared_ptr<Impl>& self, const PersistentState& state, bool sync,
                   Done done);
  const std::string& warning() const { return warning_; }
  uint64_t Identity() const { return file::IdentityOf(lock_); }
  void Abandon() { abandoned_ = true; }

 private:
  struct Job;

  absl::StatusOr<PersistentState> LoadSynced() const;
  std::string KeepSpoilt(const std::string& text) const;
  void RecallVotes(PersistentState& state);
  absl::Status Write(const std::string& text, bool sync);
  absl::Status Replace(const std::string& text, bool sync);

  const std::string path_;
  const std::string synced_path_;  // The state of the last save that was synced.
  const BlockingRunner runner_;
  const file::Descriptor lock_;
  // These three: saves only, one after the other, in whatever thread they run.
  file::Descriptor file_lock_;  // On the file that has the name now; redis-server looks for it.
  bool synced_is_there_ = false;
  bool mount_point_ = false;
  std::string warning_;
  bool saving_ = false;
  bool abandoned_ = false;  // The store is gone: nobody is told any more.
  absl::Status damage_;     // What Load found; the file is evidence then.
};

// One save, on its way through another thread.
struct FileStateStore::Impl::Job {
  std::shared_ptr<Impl> store;
  std::string text;
  bool sync = false;
  Done done;
  absl::Status result;
};

absl::StatusOr<PersistentState> FileStateStore::Impl::Load() {
  const auto refuse = [this](absl::Status status) {
    if (absl::IsDataLoss(status)) damage_ = status;
    return status;
  };
  warning_.clear();
  absl::StatusOr<std::string> text = file::ReadFile(path_, file::kMaxFileBytes);
  if (!text.ok()) return refuse(text.status());
  if (file::SpoiltByPowerCut(*text)) {
    absl::StatusOr<PersistentState> synced = LoadSynced();
    if (synced.ok()) {
      CLUSTERKIT_RETURN_IF_ERROR(file::Flush(synced_path_));
      warning_ = absl::StrCat(path_, " is empty or unfinished, as after a power cut: this node ",
                              "goes on with ", synced_path_, KeepSpoilt(*text));
      return synced;
    }
    // An empty file would be a first start, and the node would forget its votes.
    if (text->empty() && !absl::IsNotFound(synced.status())) {
      return refuse(absl::DataLossError(absl::StrCat(path_, " is empty, and ", synced_path_,
                                                     " cannot be read: ", synced.status().message(),
                                                     ". Delete both to start as a new node")));
    }
  }
  if (text->empty()) return absl::NotFoundError(absl::StrCat(path_, " is empty"));
  absl::StatusOr<file::Reading> read = file::ReadWithEdits(*text);
  if (!read.ok()) {
    return refuse(absl::DataLossError(absl::StrCat(path_, ": ", read.status().message())));
  }
  // The node relies on what it loads, and the former process may have ended before its fsync.
  CLUSTERKIT_RETURN_IF_ERROR(file::Flush(path_));
  if (!read->state.ledger) {
    RecallVotes(read->state);
  } else if (read->edited) {
    warning_ = absl::StrCat(path_, " was edited: this node takes it as it is, and keeps its votes");
  }
  return std::move(read->state);
}

// NotFound also if it is empty: truncating the file in place empties its second name, too.
absl::StatusOr<PersistentState> FileStateStore::Impl::LoadSynced() const {
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::string text,
                              file::ReadFile(synced_path_, file::kMaxFileBytes));
  if (text.empty()) return absl::NotFoundError(absl::StrCat(synced_path_, " is empty"));
  CLUSTERKIT_ASSIGN_OR_RETURN(file::Reading read, file::ReadWithEdits(text));
  return std::move(read.state);
}

// What looks unfinished may be an operator's work. Returns the end of a sentence that says where.
std::string FileStateStore::Impl::KeepSpoilt(const std::string& text) const {
  if (text.find_first_not_of('\0') == std::string::npos) return {};
  const std::string kept = path_ + ".unfinished";
  file::Descriptor lock;
  return file::ReplaceFile(kept, text, lock).ok() ? "; the text is kept in " + kept : "";
}

// The file may name other voters than those that admitted this node, so the node waits anew.
void FileStateStore::Impl::RecallVotes(PersistentState& state) {
  absl::StatusOr<PersistentState> synced = LoadSynced();
  const bool recalled = synced.ok() && synced->self == state.self && synced->ledger;
  if (recalled) {
    state.ledger = std::move(synced->ledger);
    state.ledger->voter = {};
    state.record = std::move(synced->record);
  }
  warning_ = absl::StrCat(path_, " has no record of votes, as after an edit or from Redis: this ",
                          "node waits as a new voter",
                          recalled ? ", and keeps the votes in " + synced_path_ : "");
}

// Waiting for the disk is what a save costs. Without `sync` it does not wait: if a power cut then
// spoils the file, the last synced state is still there.
absl::Status FileStateStore::Impl::Write(const std::string& text, bool sync) {
  if (!mount_point_) {
    const absl::Status status = Replace(text, sync);
    mount_point_ = file::IsMountPoint(status);
    if (!mount_point_) return status;
  }
  return file::OverwriteDurably(path_, synced_path_, text);
}

absl::Status FileStateStore::Impl::Replace(const std::string& text, bool sync) {
  if (!sync && synced_is_there_ && access(synced_path_.c_str(), F_OK) == 0) {
    return file::ReplaceFile(path_, text, file_lock_);
  }
  CLUSTERKIT_ASSIGN_OR_RETURN(synced_is_there_,
                              file::ReplaceFileDurably(path_, synced_path_, text, file_lock_));
  return absl::OkStatus();
}

void FileStateStore::Impl::Save(const std::shared_ptr<Impl>& self, const PersistentState& state,
                                bool sync, Done done) {
  if (!self->damage_.ok()) {
    return done(absl::FailedPreconditionError(
        absl::StrCat("not overwriting a damaged file: ", self->damage_.message())));
  }
  if (self->saving_) return done(absl::FailedPreconditionError("a save is under way already"));
  self->saving_ = true;
  auto job = std::make_shared<Job>();
  job->store = self;
  job->text = FormatNodesConf(state);
  job->sync = sync;
  job->done = std::move(done);
  auto work = [job] { job->result = job->store->Write(job->text, job->sync); };
  auto then = [job] {
    job->store->saving_ = false;
    if (!job->store->abandoned_) job->done(job->result);
  };
  if (self->runner_) return self->runner_(std::move(work), std::move(then));
  work();
  then();
}

absl::StatusOr<std::unique_ptr<FileStateStore>> FileStateStore::Open(std::string path,
                                                                     BlockingRunner runner) {
  os::ReserveStandardFiles();
  path = file::FollowLinks(file::AbsolutePath(path));
  CLUSTERKIT_ASSIGN_OR_RETURN(file::Descriptor lock, file::LockFile(path + ".lock"));
  CLUSTERKIT_ASSIGN_OR_RETURN(file::Descriptor file_lock, file::LockIfThere(path));
  // The state holds a group's configuration, and whoever can open the lock can hold it.
  for (const char* ending : {"", ".lock", ".synced", ".tmp", ".unfinished"})
    os::Narrow(path + ending);
  return std::unique_ptr<FileStateStore>(new FileStateStore(std::make_shared<Impl>(
      std::move(path), std::move(runner), std::move(lock), std::move(file_lock))));
}

FileStateStore::FileStateStore(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
FileStateStore::~FileStateStore() { impl_->Abandon(); }

absl::StatusOr<PersistentState> FileStateStore::Load() { return impl_->Load(); }

uint64_t FileStateStore::Identity() const { return impl_->Identity(); }

std::string FileStateStore::LoadWarning() const { return impl_->warning(); }

void FileStateStore::Save(const PersistentState& state, bool sync, Done done) {
  Impl::Save(impl_, state, sync, std::move(done));
}

}  // namespace clusterkit
