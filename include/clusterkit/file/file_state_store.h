// The state file: Redis's nodes.conf text, replaced atomically.

#ifndef CLUSTERKIT_FILE_FILE_STATE_STORE_H_
#define CLUSTERKIT_FILE_FILE_STATE_STORE_H_

#include <functional>
#include <memory>
#include <string>

#include "absl/functional/any_invocable.h"
#include "clusterkit/state_store.h"

namespace clusterkit {

// Runs `work` where blocking is allowed, then `then` on the loop thread. uv::Loop offers one.
using BlockingRunner =
    std::function<void(absl::AnyInvocable<void()> work, absl::AnyInvocable<void()> then)>;

// Saves by writing a temporary file and renaming it. With `sync`, file and directory are flushed.
// That state is also found under <path>.synced, in case a power cut spoils a later save without
// `sync`. If the path is a symbolic link, all of this happens at its target. Holds locks on
// <path>.lock and, as redis-server does, on the file itself, so that two processes cannot share an
// identity.
//
// A file that is damaged, or of a newer format, is refused with line and reason and never
// overwritten. A file from Redis, or one that an operator has edited, is accepted with a
// LoadWarning. docs/internals/state_file.md has the format and the rules.
//
// A save under way when the store is destroyed is finished, without `done`, and keeps the lock
// that long.
class FileStateStore : public StateStore {
 public:
  // Takes the lock. FailedPrecondition: another process holds it. PermissionDenied, NotFound,
  // Unavailable: the directory cannot be used; with path and cause. Without a runner, saving
  // blocks the loop thread. A later change of the working directory does not move the file.
  static absl::StatusOr<std::unique_ptr<FileStateStore>> Open(std::string path,
                                                              BlockingRunner runner = nullptr);
  ~FileStateStore() override;

  absl::StatusOr<PersistentState> Load() override;
  std::string LoadWarning() const override;
  void Save(const PersistentState& state, bool sync, Done done) override;
  bool CarriesRecord() const override { return true; }
  // Made of the inode and the birth time of <path>.lock.
  uint64_t Identity() const override;

 private:
  class Impl;
  explicit FileStateStore(std::shared_ptr<Impl> impl);
  std::shared_ptr<Impl> impl_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_FILE_FILE_STATE_STORE_H_
