#include "postgres_ledger.h"

#include <functional>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace {

constexpr char kCreateUsage[] = R"(
    CREATE TABLE IF NOT EXISTS quota_usage (
      tenant text PRIMARY KEY, token bigint NOT NULL, used bigint NOT NULL))";

// Each of these is one statement, so a member that freezes holds no lock on the row.
constexpr char kFenceAndLoad[] = R"(
    INSERT INTO quota_usage VALUES ($1, $2, 0)
    ON CONFLICT (tenant) DO UPDATE SET token = $2 WHERE quota_usage.token <= $2
    RETURNING used)";
constexpr char kSave[] = R"(
    UPDATE quota_usage SET used = $4 WHERE tenant = $1 AND token = $2 AND used = $3
    RETURNING used)";

}  // namespace

PostgresLedger::PostgresLedger(const std::string& database) {
  for (size_t i = 0; i < kConnections; ++i) connections_.emplace_back(database, kCreateUsage);
  // Otherwise the first requests of a new member would wait for their connections.
  for (clusterkit::postgres::Connection& connection : connections_) {
    if (!connection.Query("SELECT FROM quota_usage LIMIT 0").ok()) break;
  }
}

absl::StatusOr<int64_t> PostgresLedger::FenceAndLoad(const std::string& tenant, uint64_t token) {
  return Run(kFenceAndLoad, {tenant, absl::StrCat(token)});
}

absl::Status PostgresLedger::Save(const std::string& tenant, uint64_t token, int64_t before,
                                  int64_t after) {
  return Run(kSave, {tenant, absl::StrCat(token), absl::StrCat(before), absl::StrCat(after)})
      .status();
}

absl::StatusOr<int64_t> PostgresLedger::Run(const char* sql,
                                            const std::vector<std::string>& parameters) {
  const size_t number = std::hash<std::string>()(parameters[0]) % kConnections;
  const std::lock_guard lock(mutexes_[number]);
  const auto rows = connections_[number].Query(sql, parameters);
  if (!rows.ok()) return rows.status();
  int64_t used = 0;
  if (rows->size() == 1 && absl::SimpleAtoi(rows->front().front(), &used)) return used;
  return absl::UnavailableError("the tenant's row has another token, or another count");
}
