#include "postgres_connection.h"

#include <poll.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"

namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::seconds kPatience{2};

// The server gives a statement up when this side does, and acknowledges only durable commits.
constexpr char kSettings[] =
    "SELECT set_config('statement_timeout', $1, false), set_config('synchronous_commit', "
    "CASE current_setting('synchronous_commit') WHEN 'remote_apply' THEN 'remote_apply' "
    "ELSE 'on' END, false), set_config('client_min_messages', 'warning', false)";

std::string Complaint(std::string text) {
  absl::RemoveExtraAsciiWhitespace(&text);
  return "PostgreSQL: " + text;
}

// The errors of libpq quote what it cannot read, and that may be a part of the password.
bool IsWellFormed(const std::string& database) {
  PQconninfoOption* const options = PQconninfoParse(database.c_str(), nullptr);
  bool good = options != nullptr;
  for (const PQconninfoOption* option = options; good && option->keyword != nullptr; ++option) {
    const std::string_view key = option->keyword, value = option->val != nullptr ? option->val : "";
    // In a URI, the rest of a password with a bare @ or / would pass for the host or the port.
    if (key == "host") good = value.find('@', 1) == std::string_view::npos;
    if (key == "port") good = value.find_first_not_of("0123456789,") == std::string_view::npos;
  }
  PQconninfoFree(options);
  return good;
}

// Returns false if the deadline comes first.
bool AwaitSocket(const PGconn* connection, bool to_write, Clock::time_point deadline) {
  pollfd socket{PQsocket(connection), POLLIN, 0};
  if (to_write) socket.events |= POLLOUT;
  for (;;) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - Clock::now());
    if (left.count() <= 0) return false;
    const int ready = poll(&socket, 1, static_cast<int>(left.count()));
    if (ready >= 0 || errno != EINTR) return ready > 0;
  }
}

bool HasInput(const PGconn* connection) {
  pollfd socket{PQsocket(connection), POLLIN, 0};
  return poll(&socket, 1, 0) > 0;
}

}  // namespace

absl::Status PostgresConnection::Connect() {
  if (!IsWellFormed(database_)) {
    return absl::InvalidArgumentError(
        "PostgreSQL: the connection string is malformed: quote a value with blanks, and in a URI "
        "write special characters as %XX");
  }
  // A later key overrides an earlier one, so `database_` may choose the timeout, but no replica.
  const std::string seconds = absl::StrCat(kPatience.count());
  const std::array<const char*, 4> keys = {"connect_timeout", "dbname", "target_session_attrs"};
  const std::array<const char*, 4> values = {seconds.c_str(), database_.c_str(), "read-write"};
  connection_.reset(PQconnectdbParams(keys.data(), values.data(), /*expand_dbname=*/1));
  if (PQstatus(connection_.get()) != CONNECTION_OK || PQsetnonblocking(connection_.get(), 1) != 0)
    return Disconnect(PQerrorMessage(connection_.get()));
  return Execute(kSettings, {seconds + "s"}).status();
}

absl::StatusOr<PostgresConnection::Result> PostgresConnection::Query(
    const char* sql, const std::vector<std::string>& parameters) {
  // A statement on a connection that the server has closed would have an unknown outcome.
  if (connection_ == nullptr || HasInput(connection_.get())) {
    if (absl::Status connected = Connect(); !connected.ok()) return connected;
  }
  absl::StatusOr<Result> result = Execute(sql, parameters);
  if (!absl::IsNotFound(result.status())) return result;
  // Of connections that create the table at the same moment, all but one may fail at first.
  if (!Execute(create_table_).ok()) {
    if (absl::Status connected = Connect(); !connected.ok()) return connected;
    if (absl::Status created = Execute(create_table_).status(); !created.ok()) return created;
  }
  return Execute(sql, parameters);
}

// PQexecParams would wait for ever if the server is frozen, or the network drops all packets.
absl::StatusOr<PostgresConnection::Result> PostgresConnection::Execute(
    const char* sql, const std::vector<std::string>& parameters) {
  PGconn* const connection = connection_.get();
  std::vector<const char*> values;
  values.reserve(parameters.size());
  for (const std::string& parameter : parameters) values.push_back(parameter.c_str());
  if (PQsendQueryParams(connection, sql, static_cast<int>(values.size()), nullptr, values.data(),
                        nullptr, nullptr, 0) == 0)
    return Disconnect(PQerrorMessage(connection));

  // The commit can fail after the statement has succeeded, so the last result counts.
  const Clock::time_point deadline = Clock::now() + kPatience;
  Result result;
  for (;;) {
    const int unsent = PQflush(connection);
    if (unsent < 0) return Disconnect(PQerrorMessage(connection));
    if (unsent == 0 && PQisBusy(connection) == 0) {
      Result next(PQgetResult(connection));
      if (next == nullptr) break;
      result = std::move(next);
    } else if (!AwaitSocket(connection, unsent > 0, deadline)) {
      return Disconnect(absl::StrCat("no answer within ", kPatience.count(), " s"));
    } else if (PQconsumeInput(connection) == 0) {
      return Disconnect(PQerrorMessage(connection));
    }
  }
  const ExecStatusType status = PQresultStatus(result.get());
  if (status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK) return result;
  constexpr std::string_view kUndefinedTable = "42P01", kBadData = "22";
  const char* const code = PQresultErrorField(result.get(), PG_DIAG_SQLSTATE);
  const std::string why = PQresultErrorMessage(result.get());
  if (code != nullptr && code == kUndefinedTable) return absl::NotFoundError(Complaint(why));
  if (code != nullptr && std::string_view(code).starts_with(kBadData))
    return absl::InvalidArgumentError(Complaint(why));
  // The server may have become a replica, and a new connection looks for the primary.
  return Disconnect(why);
}

absl::Status PostgresConnection::Disconnect(const std::string& why) {
  connection_.reset();
  return absl::UnavailableError(Complaint(why));
}
