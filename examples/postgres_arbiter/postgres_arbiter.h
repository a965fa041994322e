// An arbiter that keeps its value in one row of PostgreSQL. Copy it into your program.
//
// It creates this table if that is missing, so its role needs CREATE, or else you make the table:
//   CREATE TABLE clusterkit_arbiter (name text PRIMARY KEY, value text NOT NULL)
//
// If the database fails over, the new primary must have all commits of the old one. So replicate
// synchronously. Connect directly or through a pool of sessions, because settings are made once
// for each connection.

#ifndef CLUSTERKIT_EXAMPLES_POSTGRES_ARBITER_POSTGRES_ARBITER_H_
#define CLUSTERKIT_EXAMPLES_POSTGRES_ARBITER_POSTGRES_ARBITER_H_

#include <libpq-fe.h>

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "clusterkit/arbiter.h"

// For one member, which makes one call at a time. A call connects if there is no connection. Each
// host that is tried, and each statement, gets two seconds, also if the server or the network is
// silent. Only the lookup of a host's name has the resolver's own limits.
class PostgresArbiter final : public clusterkit::Arbiter {
 public:
  // `database` is a connection string or URI of libpq. What it leaves out comes from PGHOST and the
  // other variables of libpq. `name` is the key of the row, and differs from group to group.
  PostgresArbiter(std::string database, std::string name)
      : database_(std::move(database)), name_(std::move(name)) {}

  absl::StatusOr<std::string> Read() override;
  absl::StatusOr<bool> CompareAndSet(std::string_view expected, std::string_view desired) override;

 private:
  struct Free {
    void operator()(PGconn* connection) const { PQfinish(connection); }
    void operator()(PGresult* result) const { PQclear(result); }
  };
  using Result = std::unique_ptr<PGresult, Free>;

  absl::Status Connect();
  // Connects, and creates the table, as far as needed.
  absl::StatusOr<Result> Query(const char* sql, const std::vector<std::string>& parameters);
  // NotFound: the table is missing. Any other error closes the connection.
  absl::StatusOr<Result> Execute(const char* sql, const std::vector<std::string>& parameters = {});
  absl::Status Disconnect(const std::string& why);

  const std::string database_, name_;
  std::unique_ptr<PGconn, Free> connection_;
};

#endif  // CLUSTERKIT_EXAMPLES_POSTGRES_ARBITER_POSTGRES_ARBITER_H_
