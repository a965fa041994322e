#include "clusterkit/postgres/arbiter.h"

#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "clusterkit/postgres/connection.h"

namespace clusterkit::postgres {
namespace {

constexpr char kCreate[] =
    "CREATE TABLE IF NOT EXISTS clusterkit_arbiter (name text PRIMARY KEY, value text NOT NULL)";
// A foreign value may be of any size.
constexpr char kRead[] = "SELECT left(value, $2) FROM clusterkit_arbiter WHERE name = $1";
// Each of these locks the row, and then checks its condition against the newest value.
constexpr char kReplace[] =
    "UPDATE clusterkit_arbiter SET value = $3 WHERE name = $1 AND value = $2 RETURNING 1";
constexpr char kSetFirst[] =
    "INSERT INTO clusterkit_arbiter AS stored (name, value) VALUES ($1, $3) "
    "ON CONFLICT (name) DO UPDATE SET value = $3 WHERE stored.value = $2 RETURNING 1";

class RowArbiter final : public Arbiter {
 public:
  RowArbiter(std::string database, std::string name)
      : name_(std::move(name)), connection_(std::move(database), kCreate) {}

  absl::StatusOr<std::string> Read() override {
    CLUSTERKIT_ASSIGN_OR_RETURN(const Connection::Rows rows,
                                Call(kRead, {name_, absl::StrCat(kMaxValueBytesWithPods + 1)}));
    return rows.empty() ? "" : rows[0][0];
  }

  absl::StatusOr<bool> CompareAndSet(std::string_view expected, std::string_view desired) override {
    CLUSTERKIT_ASSIGN_OR_RETURN(const Connection::Rows rows,
                                Call(expected.empty() ? kSetFirst : kReplace,
                                     {name_, std::string(expected), std::string(desired)}));
    return !rows.empty();
  }

 private:
  // Most members call only when they start, and must not keep a session for the rest of their life.
  absl::StatusOr<Connection::Rows> Call(const char* sql, const std::vector<std::string>& values) {
    absl::StatusOr<Connection::Rows> rows = connection_.Query(sql, values);
    connection_.Close();
    return rows;
  }

  const std::string name_;
  Connection connection_;
};

}  // namespace

std::shared_ptr<Arbiter> MakeArbiter(std::string database, std::string name) {
  return std::make_shared<RowArbiter>(std::move(database), std::move(name));
}

}  // namespace clusterkit::postgres
