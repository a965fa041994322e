// The counts of the quota service in PostgreSQL.

#ifndef CLUSTERKIT_EXAMPLES_QUOTA_POSTGRES_LEDGER_H_
#define CLUSTERKIT_EXAMPLES_QUOTA_POSTGRES_LEDGER_H_

#include <array>
#include <mutex>
#include <string>
#include <vector>

#include "clusterkit/postgres/connection.h"
#include "ledger.h"

// Creates the table `quota_usage` if that is missing.
class PostgresLedger final : public Ledger {
 public:
  // `database` is as for a postgres::Connection. If it is not reached, the requests try again.
  explicit PostgresLedger(const std::string& database);

  absl::StatusOr<int64_t> FenceAndLoad(const std::string& tenant, uint64_t token) override;
  absl::Status Save(const std::string& tenant, uint64_t token, int64_t before,
                    int64_t after) override;

 private:
  static constexpr size_t kConnections = 8;

  // The first parameter is the tenant. Returns the count in the row that the statement returns.
  absl::StatusOr<int64_t> Run(const char* sql, const std::vector<std::string>& parameters);

  std::array<std::mutex, kConnections> mutexes_;  // Each guards one connection.
  std::vector<clusterkit::postgres::Connection> connections_;
};

#endif  // CLUSTERKIT_EXAMPLES_QUOTA_POSTGRES_LEDGER_H_
