#include "rocksdb/shared_threads.h"

#include <rocksdb/env.h>
#include <rocksdb/version.h>

#include <cstdio>
#include <cstdlib>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "base/guarded.h"
#include "os/origin.h"
#include "os/shortage.h"

namespace clusterkit::rocks {
namespace {

// Whether a parent of this process has started the threads. The first call comes before their
// start.
bool ThreadsAreParents() {
  static const os::Origin kOrigin;
  return kOrigin.inherited();
}

// At exit RocksDB joins its threads, which hangs a forked child. This handler is
// registered after RocksDB's, so it runs before.
void EndChildrenBeforeRocksDb() {
#ifdef __GLIBC__
  [[maybe_unused]] static const int kOnce = on_exit(
      [](int status, void*) {
        if (!ThreadsAreParents()) return;
        std::fflush(nullptr);
        std::_Exit(status);
      },
      nullptr);
#endif
}

}  // namespace

absl::StatusOr<SharedThreads> SharedThreads::Start() {
  if (ThreadsAreParents()) {
    return absl::FailedPreconditionError(
        "RocksDB cannot restart its threads in a forked child of a process that has opened a "
        "store: fork before the first store is opened, or call exec() in the child");
  }
  SharedThreads threads;
  threads.memory_.reset(::rocksdb::NewMemEnv(::rocksdb::Env::Default()));
  ::rocksdb::Options options;
  options.env = threads.memory_.get();
  options.create_if_missing = true;
  options.max_file_opening_threads = 1;
  // If it fails without an exception, the real database tells why.
  const absl::Status thrown = Guarded([&] {
#if ROCKSDB_MAJOR >= 10
    ::rocksdb::DB::Open(options, "/threads", &threads.db_).PermitUncheckedError();
#else
    ::rocksdb::DB* opened = nullptr;
    ::rocksdb::DB::Open(options, "/threads", &opened).PermitUncheckedError();
    threads.db_.reset(opened);
#endif
    return absl::OkStatus();
  });
  EndChildrenBeforeRocksDb();
  if (thrown.ok()) return threads;
  std::ignore = threads.memory_.release();  // What RocksDB has left behind may still use it.
  return os::NoThread(absl::StrCat("RocksDB has met an ", thrown.message()));
}

}  // namespace clusterkit::rocks
