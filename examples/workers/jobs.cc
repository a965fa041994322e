#include "jobs.h"

#include <sqlite3.h>

#include "absl/strings/str_cat.h"

absl::StatusOr<Jobs> Jobs::Open(const std::string& path) {
  sqlite3* db = nullptr;
  const int opened = sqlite3_open(path.c_str(), &db);
  Jobs jobs(db, sqlite3_close);
  if (opened != SQLITE_OK)
    return absl::UnavailableError(absl::StrCat(path, ": ", sqlite3_errmsg(db)));
  sqlite3_busy_timeout(db, 5000);
  for (const char* sql :
       {"CREATE TABLE IF NOT EXISTS fences (slot INTEGER PRIMARY KEY, token INTEGER)",
        "CREATE TABLE IF NOT EXISTS jobs (id INTEGER PRIMARY KEY, slot INTEGER, token INTEGER, "
        "finished INTEGER DEFAULT 0)",
        "CREATE INDEX IF NOT EXISTS unfinished ON jobs (id) WHERE finished = 0"}) {
    if (const auto made = jobs.Run(sql); !made.ok()) return made.status();
  }
  return jobs;
}

absl::StatusOr<std::vector<Jobs::Job>> Jobs::Run(const char* sql,
                                                 std::initializer_list<int64_t> values) {
  sqlite3_stmt* prepared = nullptr;
  int code = sqlite3_prepare_v2(db_.get(), sql, -1, &prepared, nullptr);
  const std::unique_ptr<sqlite3_stmt, int (*)(sqlite3_stmt*)> statement(prepared, sqlite3_finalize);
  int place = 0;
  for (const int64_t value : values) sqlite3_bind_int64(prepared, ++place, value);
  std::vector<Job> rows;
  if (code == SQLITE_OK) {
    while ((code = sqlite3_step(prepared)) == SQLITE_ROW) {
      rows.push_back({sqlite3_column_int64(prepared, 0),
                      {static_cast<uint16_t>(sqlite3_column_int(prepared, 1))}});
    }
  }
  if (code == SQLITE_DONE) return rows;
  return absl::UnavailableError(absl::StrCat("the database: ", sqlite3_errmsg(db_.get())));
}

// The check and the change are one transaction, so no pause of this process can come between them.
absl::Status Jobs::Write(const Fence& fence, const char* sql,
                         std::initializer_list<int64_t> values) {
  absl::Status status = Run("BEGIN IMMEDIATE").status();
  if (!status.ok()) return status;
  status = Run("INSERT INTO fences VALUES (?1, ?2) ON CONFLICT (slot) DO UPDATE SET token = ?2 "
               "WHERE token <= ?2",
               {fence.slot.value, static_cast<int64_t>(fence.token)})
               .status();
  if (status.ok() && sqlite3_changes(db_.get()) == 0)
    status = absl::PermissionDeniedError(absl::StrCat("the database refuses token ", fence.token));
  if (status.ok()) status = Run(sql, values).status();
  if (status.ok() && sqlite3_changes(db_.get()) == 0)
    status = absl::NotFoundError("the job is finished");
  if (status.ok()) status = Run("COMMIT").status();
  if (!status.ok()) Run("ROLLBACK").IgnoreError();
  return status;
}

absl::StatusOr<std::vector<Jobs::Job>> Jobs::Unfinished() {
  return Run("SELECT id, slot FROM jobs WHERE finished = 0 ORDER BY id");
}

absl::Status Jobs::Add(const Fence& fence, clusterkit::SlotId job_slot) {
  return Write(fence, "INSERT INTO jobs (slot) VALUES (?1)", {job_slot.value});
}

absl::Status Jobs::Begin(const Fence& fence, int64_t job) {
  return Write(fence, "UPDATE jobs SET token = ?1 WHERE id = ?2 AND finished = 0",
               {static_cast<int64_t>(fence.token), job});
}

// Only the fence keeps a job from being counted twice.
absl::Status Jobs::Finish(const Fence& fence, int64_t job) {
  return Write(fence, "UPDATE jobs SET finished = finished + 1 WHERE id = ?1", {job});
}
