// Where the lines of the log go, and what a bad or slow logger can do.

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <future>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "adapters/uv/raw_socket.h"
#include "admin/log/server_log.h"
#include "admin/log/sink.h"
#include "clusterkit/server/group.h"
#include "process/handler_thread.h"
#include "support/catch.h"
#include "support/temp_dir.h"

namespace clusterkit {
namespace {

// While it lives, standard error is a pipe that only Read() empties.
class PipedStandardError {
 public:
  PipedStandardError() {
    REQUIRE(pipe(ends_.data()) == 0);
    fcntl(ends_[0], F_SETFL, O_NONBLOCK);
    dup2(ends_[1], STDERR_FILENO);
  }
  PipedStandardError(const PipedStandardError&) = delete;
  PipedStandardError& operator=(const PipedStandardError&) = delete;
  ~PipedStandardError() {
    dup2(saved_, STDERR_FILENO);
    for (const int file : {saved_, ends_[0], ends_[1]}) close(file);
  }

  std::string Read() {
    std::string text;
    std::array<char, 4096> part{};
    for (ssize_t size = 0; (size = read(ends_[0], part.data(), part.size())) > 0;)
      text.append(part.data(), static_cast<size_t>(size));
    return text;
  }
  void EndReader() { close(std::exchange(ends_[0], -1)); }

 private:
  const int saved_ = dup(STDERR_FILENO);
  std::array<int, 2> ends_{};
};

TEST_CASE("The log goes to on_log, or else to standard error unless on_notice is set") {
  const bool has_on_notice = GENERATE(false, true), has_on_log = GENERATE(false, true);
  std::string notices, lines;
  LogSink::OnNotice on_notice = [&](const absl::Status& notice) { notices += notice.ToString(); };
  LogSink::OnLog on_log = [&](const LogLine& line) { lines += line.text; };
  const LogSink sink(has_on_notice ? on_notice : nullptr, has_on_log ? on_log : nullptr,
                     LogLevel::kInfo);
  PipedStandardError error;
  sink.Write(LogLevel::kDebug, "Hidden.");
  sink.Write(LogLevel::kInfo, "News.");
  sink.Warn(absl::AbortedError("some trouble"));
  CHECK(notices == (has_on_notice ? "ABORTED: some trouble" : ""));
  CHECK(lines == (has_on_log ? "News.Notice: some trouble." : ""));
  CHECK_THAT(
      error.Read(),
      Catch::Matchers::Matches(
          has_on_notice || has_on_log
              ? ""
              : "\\S+Z INFO clusterkit: News.\n\\S+Z WARNING clusterkit: Notice: some trouble.\n"));
}

TEST_CASE("The lines of a logger that throws go to standard error") {
  const LogSink sink(
      nullptr, [](const LogLine&) { throw std::runtime_error("full"); }, LogLevel::kInfo);
  PipedStandardError error;
  sink.Write(LogLevel::kInfo, "One.");
  sink.Write(LogLevel::kInfo, "Two.");
  CHECK_THAT(error.Read(), Catch::Matchers::Matches(
                               ".* WARNING clusterkit: The listener on_log has thrown.*full.*\n.* "
                               "INFO clusterkit: One.\n.* INFO clusterkit: Two.\n"));
}

TEST_CASE("A line of the log is printable, and is cut between two characters") {
  CHECK(MakeLogLine(LogLevel::kInfo, "a\nb\x1b\xff").text == "a\\x0ab\\x1b\\xff");
  const std::string most(kMaxLogTextBytes, 'x');
  CHECK(MakeLogLine(LogLevel::kInfo, most).text == most);
  CHECK(MakeLogLine(LogLevel::kInfo, most + "x").text == most.substr(3) + "...");
  CHECK(MakeLogLine(LogLevel::kInfo, most.substr(4) + "\xe2\x82\xac\xe2\x82\xac").text ==
        most.substr(4) + "...");
}

TEST_CASE("Standard error that nobody reads neither blocks nor ends the process") {
  const LogLine line = MakeLogLine(LogLevel::kInfo, std::string(1000, 'x'));
  {
    PipedStandardError error;
    for (int count = 0; count < 2000; ++count) PrintLogLine(line);
    PrintLogLine(MakeLogLine(LogLevel::kError, std::string(kMaxLogTextBytes, 'x')));
    error.EndReader();
    PrintLogLine(line);
  }
  PipedStandardError error;
  PrintLogLine(MakeLogLine(LogLevel::kInfo, "Next."));
  CHECK_THAT(error.Read(), Catch::Matchers::Matches(
                               ".* WARNING clusterkit: The log lacks \\d+ lines.*\n.* Next.\n"));
}

TEST_CASE("Lines that wait for a slow logger crowd out neither warnings nor handlers") {
  std::promise<void> entered, go_on;
  std::vector<std::string> heard;
  HandlerThread thread({Group::kMaxWaitingCalls, absl::Hours(1)}, nullptr,
                       [&](const LogLine& line) {
                         heard.push_back(line.text);
                         if (heard.size() > 1) return;
                         entered.set_value();
                         go_on.get_future().wait();
                       });
  REQUIRE(thread.Start().ok());
  thread.Log(MakeLogLine(LogLevel::kInfo, "First."));
  entered.get_future().wait();
  for (size_t count = 0; count <= Group::kMaxWaitingCalls; ++count)
    thread.Log(MakeLogLine(LogLevel::kInfo, "News."));
  thread.Log(MakeLogLine(LogLevel::kWarning, "Trouble."));
  thread.Post(HandlerThread::Kind::kHandler, "revoked", [&] { heard.emplace_back("revoked"); });
  CHECK(thread.KeepsUp());
  go_on.set_value();
  thread.Drain();
  REQUIRE(heard.size() == Group::kMaxWaitingCalls + 4);
  CHECK(heard[1] == "revoked");
  CHECK(heard[heard.size() - 2] == "Trouble.");
  CHECK_THAT(heard.back(), Catch::Matchers::StartsWith("The log lacks 1 line,"));
}

TEST_CASE("A Group passes its whole life to on_log, on the thread of its handlers") {
  const TempDir dir;
  std::string log;
  std::vector<std::thread::id> threads;
  std::promise<void> gained, yielded;
  Group::Options options;
  options.partitions = 6;
  options.server.directory = dir.path();
  options.server.handle_signals = false;
  options.grants.gained = [&](const Grant&) {
    threads.push_back(std::this_thread::get_id());
    gained.set_value();
  };
  options.server.on_log = [&](const LogLine& line) {
    threads.push_back(std::this_thread::get_id());
    absl::StrAppend(&log, line.text, "\n");
    if (absl::StrContains(line.text, "because it yields")) yielded.set_value();
  };
  PipedStandardError error;
  absl::StatusOr<std::unique_ptr<Group>> group = absl::UnavailableError("not tried");
  // Another test may be using one of the member's ports.
  for (int tries = 0; tries < 20 && absl::IsUnavailable(group.status()); ++tries) {
    options.server.port = static_cast<uint16_t>(10000 + RawSocket().Listen(1) % 40000);
    options.server.seeds = {{options.server.host, options.server.port}};
    group = Group::Start(options);
  }
  REQUIRE(group.status() == absl::OkStatus());
  constexpr std::chrono::seconds kPatience{60};
  REQUIRE(gained.get_future().wait_for(kPatience) == std::future_status::ready);
  CHECK((*group)->SetConfig("secret").ok());
  (*group)->YieldSlots();
  CHECK(yielded.get_future().wait_for(kPatience) == std::future_status::ready);
  (*group)->Stop();
  CHECK((*group)->Wait() == 0);
  for (const char* words : {"listens at", "has bootstrapped the new group", "gained 6 partitions",
                            "configuration has version 1", "is told to stop", "stopped."})
    CHECK_THAT(log, Catch::Contains(words));
  CHECK_THAT(log, !Catch::Contains("secret"));
  CHECK(threads == std::vector(threads.size(), threads.front()));
  CHECK(error.Read().empty());
}

TEST_CASE("The log gives no handler lost to a program that has only revoked") {
  Ownership group;
  group.grants.revoked = [](const Grant&, absl::AnyInvocable<void() &&>) {};
  const ServerLog log({}, &group, {});
  CHECK_FALSE(group.grants.lost);
}

}  // namespace
}  // namespace clusterkit
