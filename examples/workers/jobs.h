// The database that all workers share. It knows nothing of the group, but that tokens grow.

#ifndef CLUSTERKIT_EXAMPLES_WORKERS_JOBS_H_
#define CLUSTERKIT_EXAMPLES_WORKERS_JOBS_H_

#include <cstdint>
#include <initializer_list>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "clusterkit/slot.h"

struct sqlite3;

// For one thread.
class Jobs {
 public:
  struct Job {
    int64_t id;
    clusterkit::SlotId slot;
  };
  // The right to write, which each change has to show.
  struct Fence {
    clusterkit::SlotId slot;
    uint64_t token;
  };

  static absl::StatusOr<Jobs> Open(const std::string& path);

  absl::StatusOr<std::vector<Job>> Unfinished();  // The oldest first.

  // These return PermissionDenied if a greater token has been shown for the slot.
  absl::Status Add(const Fence& fence, clusterkit::SlotId job_slot);
  absl::Status Begin(const Fence& fence, int64_t job);  // NotFound: the job is finished.
  absl::Status Finish(const Fence& fence, int64_t job);

 private:
  Jobs(sqlite3* db, int (*close)(sqlite3*)) : db_(db, close) {}

  // Returns the first two columns of each row.
  absl::StatusOr<std::vector<Job>> Run(const char* sql, std::initializer_list<int64_t> values = {});
  absl::Status Write(const Fence& fence, const char* sql, std::initializer_list<int64_t> values);

  std::unique_ptr<sqlite3, int (*)(sqlite3*)> db_;
};

#endif  // CLUSTERKIT_EXAMPLES_WORKERS_JOBS_H_
