#include "clusterkit/postgres/connection.h"

#include <libpq-fe.h>
#include <poll.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "adapters/os/thread.h"
#include "base/status_macros.h"

namespace clusterkit::postgres {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::seconds kPatience{2};

// The settings last for one transaction. The server gives a statement up when this side does,
// acknowledges only durable commits, and warns if it has stopped waiting for a standby.
constexpr char kBegin[] = "BEGIN ISOLATION LEVEL READ COMMITTED";
constexpr char kSettings[] =
    "SELECT set_config('statement_timeout', $1, true), "
    "set_config('idle_in_transaction_session_timeout', $1, true), "
    "set_config('client_min_messages', 'warning', true), set_config('synchronous_commit', "
    "CASE current_setting('synchronous_commit') WHEN 'remote_apply' THEN 'remote_apply' "
    "ELSE 'on' END, true)";
constexpr size_t kPlaceOfStatement = 2, kPlaceOfCommit = 3;  // In a transaction's results.

struct Free {
  void operator()(PGconn* connection) const { PQfinish(connection); }
  void operator()(PGresult* result) const { PQclear(result); }
  void operator()(PGcancel* cancel) const { PQfreeCancel(cancel); }
};
using Session = std::unique_ptr<PGconn, Free>;
using Result = std::unique_ptr<PGresult, Free>;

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

bool SendStatement(PGconn* connection, const char* sql,
                   const std::vector<std::string>& parameters = {}) {
  std::vector<const char*> values;
  values.reserve(parameters.size());
  for (const std::string& parameter : parameters) values.push_back(parameter.c_str());
  return PQsendQueryParams(connection, sql, static_cast<int>(values.size()), nullptr, values.data(),
                           nullptr, nullptr, 0) == 1;
}

bool HasFailed(const Result& result) {
  const ExecStatusType status = PQresultStatus(result.get());
  return status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK;
}

// The error of a result that has come before that of the commit.
absl::Status ErrorOf(const Result& result) {
  constexpr std::string_view kUndefinedTable = "42P01", kBadData = "22", kLostConnection = "08";
  const char* const field = PQresultErrorField(result.get(), PG_DIAG_SQLSTATE);
  const std::string why = Complaint(PQresultErrorMessage(result.get()));
  // An error of libpq or of a pooler, or the end of the session, may have come after the commit.
  const char* const severity = PQresultErrorField(result.get(), PG_DIAG_SEVERITY_NONLOCALIZED);
  if (field == nullptr || severity == nullptr || std::string_view(severity) != "ERROR")
    return absl::UnknownError(why);
  const std::string_view code = field;
  if (code.starts_with(kLostConnection)) return absl::UnknownError(why);
  if (code == kUndefinedTable) return absl::NotFoundError(why);
  return code.starts_with(kBadData) ? absl::InvalidArgumentError(why) : absl::UnavailableError(why);
}

Connection::Rows RowsOf(const Result& result) {
  Connection::Rows rows;
  for (int row = 0; row < PQntuples(result.get()); ++row) {
    rows.emplace_back();
    for (int column = 0; column < PQnfields(result.get()); ++column)
      rows.back().emplace_back(PQgetvalue(result.get(), row, column));
  }
  return rows;
}

}  // namespace

class Connection::Impl {
 public:
  Impl(std::string database, std::string create_table)
      : database_(std::move(database)), create_table_(std::move(create_table)) {}

  absl::StatusOr<Rows> Query(const std::string& sql, const std::vector<std::string>& parameters);
  void Close() { session_.reset(); }

 private:
  // A session whose statement is being cancelled. Its thread owns it.
  struct Abandoned {
    Session session;
    os::Thread thread;
  };

  absl::Status Connect();
  absl::StatusOr<Rows> Transact(const std::string& sql, const std::vector<std::string>& parameters);
  absl::StatusOr<std::vector<Result>> AwaitResults();
  void Abandon();

  const std::string database_, create_table_;
  Session session_;
  std::string warning_;  // The server has stopped waiting for its standby.
  std::vector<std::weak_ptr<Abandoned>> abandoned_;
};

absl::Status Connection::Impl::Connect() {
  // A statement on a connection that the server has closed would have an unknown outcome.
  if (session_ != nullptr && !HasInput(session_.get())) return absl::OkStatus();
  if (!IsWellFormed(database_)) {
    return absl::InvalidArgumentError(
        "PostgreSQL: the connection string is malformed: quote a value with blanks, and in a URI "
        "write special characters as %XX");
  }
  // A later key overrides an earlier one, so `database_` may choose the timeout, but no replica.
  const std::string seconds = absl::StrCat(kPatience.count());
  const std::array<const char*, 4> keys = {"connect_timeout", "dbname", "target_session_attrs"};
  const std::array<const char*, 4> values = {seconds.c_str(), database_.c_str(), "read-write"};
  session_.reset(PQconnectdbParams(keys.data(), values.data(), /*expand_dbname=*/1));
  PGconn* const connection = session_.get();
  if (PQstatus(connection) != CONNECTION_OK || PQsetnonblocking(connection, 1) != 0 ||
      PQenterPipelineMode(connection) != 1)
    return absl::UnavailableError(Complaint(PQerrorMessage(connection)));
  // A commit whose wait for the standby is cut short succeeds, with nothing but a warning. Its code
  // varies, and its text is translated. Other warnings, as of wraparound, leave a commit durable.
  const auto on_notice = [](void* warning, const PGresult* notice) {
    const char* const function = PQresultErrorField(notice, PG_DIAG_SOURCE_FUNCTION);
    if (function == nullptr || std::string_view(function).starts_with("SyncRep"))
      *static_cast<std::string*>(warning) = PQresultErrorMessage(notice);
  };
  PQsetNoticeReceiver(connection, on_notice, &warning_);
  return absl::OkStatus();
}

absl::StatusOr<Connection::Rows> Connection::Impl::Query(
    const std::string& sql, const std::vector<std::string>& parameters) {
  // libpq would end the value there, and two keys would then share one row.
  if (std::ranges::any_of(parameters, [](const std::string& one) { return one.contains('\0'); }))
    return absl::InvalidArgumentError("PostgreSQL: a text must have no zero byte");
  // After an error the server may have become a replica, and a new session looks for the primary.
  const auto run = [this](const std::string& text, const std::vector<std::string>& values) {
    const absl::Status connected = Connect();
    absl::StatusOr<Rows> rows = connected.ok() ? Transact(text, values) : connected;
    if (!rows.ok()) Close();
    return rows;
  };
  absl::StatusOr<Rows> rows = run(sql, parameters);
  if (!absl::IsNotFound(rows.status()) || create_table_.empty()) return rows;
  // Of sessions that create the table at the same moment, all but one may fail at first.
  absl::Status created = run(create_table_, {}).status();
  if (!created.ok()) created = run(create_table_, {}).status();
  if (!created.ok()) return absl::UnavailableError(created.message());
  return run(sql, parameters);
}

// All of the transaction is sent at once. So it costs one round trip, and a process that freezes
// holds no lock.
absl::StatusOr<Connection::Rows> Connection::Impl::Transact(
    const std::string& sql, const std::vector<std::string>& parameters) {
  PGconn* const connection = session_.get();
  warning_.clear();
  if (!SendStatement(connection, kBegin) ||
      !SendStatement(connection, kSettings, {absl::StrCat(kPatience.count(), "s")}) ||
      !SendStatement(connection, sql.c_str(), parameters))
    return absl::UnavailableError(Complaint(PQerrorMessage(connection)));
  if (!SendStatement(connection, "COMMIT") || PQpipelineSync(connection) != 1)
    return absl::UnknownError(Complaint(PQerrorMessage(connection)));
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::vector<Result> results, AwaitResults());
  if (HasFailed(results.back())) {
    if (results.size() <= kPlaceOfCommit) return ErrorOf(results.back());
    return absl::UnknownError(Complaint(PQresultErrorMessage(results.back().get())));
  }
  if (!warning_.empty()) return absl::UnknownError(Complaint(warning_));
  return RowsOf(results[kPlaceOfStatement]);
}

// Returns all results of the transaction, or those up to the first failure. The blocking calls of
// libpq would wait for ever if the server is frozen, or the network drops all packets.
absl::StatusOr<std::vector<Result>> Connection::Impl::AwaitResults() {
  PGconn* const connection = session_.get();
  const Clock::time_point deadline = Clock::now() + kPatience;
  std::vector<Result> results;
  for (int unsent = 0; (unsent = PQflush(connection)) >= 0;) {
    if (PQstatus(connection) != CONNECTION_OK) break;
    if (PQisBusy(connection) == 0) {
      Result next(PQgetResult(connection));
      if (next == nullptr) continue;  // This separates two statements.
      if (PQresultStatus(next.get()) == PGRES_PIPELINE_SYNC) {
        if (results.size() > kPlaceOfCommit) return results;
        break;
      }
      results.push_back(std::move(next));
      if (HasFailed(results.back())) return results;
    } else if (!AwaitSocket(connection, unsent > 0, deadline)) {
      Abandon();
      return absl::UnknownError(absl::StrCat("PostgreSQL: no answer within ", kPatience.count(),
                                             " s: check the server and its synchronous standby"));
    } else if (PQconsumeInput(connection) == 0) {
      break;
    }
  }
  return absl::UnknownError(Complaint(PQerrorMessage(connection)));
}

// A commit that waits for its standby heeds neither the timeout nor the end of its connection, so
// it would keep one of the server's sessions. PQcancel has no time limit, and so gets a thread.
// Only a few such threads may wait for servers that are gone.
void Connection::Impl::Abandon() {
  constexpr size_t kMostThreads = 4;
  std::erase_if(abandoned_, [](const auto& one) { return one.expired(); });
  if (abandoned_.size() == kMostThreads) return;
  // A pooler passes the request on only while the session is open.
  const auto abandoned = std::make_shared<Abandoned>(std::move(session_));
  PQsetNoticeReceiver(abandoned->session.get(), [](void*, const PGresult*) {}, nullptr);
  abandoned_.push_back(abandoned);
  const auto cancel = [abandoned] {
    const std::unique_ptr<PGcancel, Free> request(PQgetCancel(abandoned->session.get()));
    std::array<char, 256> error = {};
    if (request != nullptr) PQcancel(request.get(), error.data(), error.size());
  };
  abandoned->thread.Start("ck-pg-cancel", cancel).IgnoreError();  // The call fails anyway.
}

Connection::Connection(std::string database, std::string create_table)
    : impl_(std::make_unique<Impl>(std::move(database), std::move(create_table))) {}
Connection::Connection(Connection&&) noexcept = default;
Connection& Connection::operator=(Connection&&) noexcept = default;
Connection::~Connection() = default;

absl::StatusOr<Connection::Rows> Connection::Query(const std::string& sql,
                                                   const std::vector<std::string>& parameters) {
  return impl_->Query(sql, parameters);
}

void Connection::Close() { impl_->Close(); }

}  // namespace clusterkit::postgres
