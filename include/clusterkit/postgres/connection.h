// A connection to PostgreSQL for fenced writes: each call ends in time, and succeeds only when its
// commit is as durable as the server can make it. The arbiter uses it, and your program may too.
//
// Link clusterkit::postgres. docs/fencing.md says what the database must do.

#ifndef CLUSTERKIT_POSTGRES_CONNECTION_H_
#define CLUSTERKIT_POSTGRES_CONNECTION_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace clusterkit::postgres {

// Thread-compatible. It leaves no setting in its session, so it works behind any pooler.
class Connection {
 public:
  // The values are text, and NULL is the empty text.
  using Rows = std::vector<std::vector<std::string>>;

  // `database` is a connection string or URI of libpq. What it leaves out comes from PGHOST and the
  // other variables of libpq. The statement `create_table` runs when a query misses its table.
  explicit Connection(std::string database, std::string create_table = "");
  Connection(Connection&&) noexcept;
  Connection& operator=(Connection&&) noexcept;
  ~Connection();

  // Runs one statement as a transaction of its own, under READ COMMITTED, and connects first if
  // that is needed. Each host that is tried, and the statement, gets two seconds, also if the
  // server or the network is silent. Only the lookup of a host's name has the resolver's limits.
  //
  // Unknown: the statement may have taken effect. After the following errors it has not.
  // InvalidArgument: the connection string is malformed, or a value is refused or has a zero byte.
  // NotFound: the table is missing. Unavailable: any other failure.
  absl::StatusOr<Rows> Query(const std::string& sql,
                             const std::vector<std::string>& parameters = {});
  // Frees the server's session. The next query connects again.
  void Close();

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace clusterkit::postgres

#endif  // CLUSTERKIT_POSTGRES_CONNECTION_H_
