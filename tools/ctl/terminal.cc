#include "ctl/terminal.h"

#include <unistd.h>
#include <iostream>
#include <random>
#include <thread>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "admin/commands/commands.h"
#include "base/status_macros.h"
#include "client/connection.h"
#include "clusterkit/file/backup.h"
#include "ctl/flags.h"

namespace clusterkit::ctl {
namespace {

class SocketChannel final : public Console::Channel {
 public:
  explicit SocketChannel(std::unique_ptr<client::Connection> connection)
      : connection_(std::move(connection)) {}
  absl::Status Send(std::string_view frame) override { return connection_->Send(frame); }
  absl::StatusOr<std::string> Receive(absl::Duration timeout) override {
    return connection_->Receive(timeout);
  }

 private:
  const std::unique_ptr<client::Connection> connection_;
};

class Terminal final : public Console {
 public:
  explicit Terminal(SecureChannels* security) : security_(security) {}

  absl::StatusOr<std::unique_ptr<Channel>> Open(const Endpoint& node,
                                                absl::Duration timeout) override {
    CLUSTERKIT_ASSIGN_OR_RETURN(
        auto connection, client::Connection::Open(node, StreamRole::kOperator, security_, timeout));
    return std::unique_ptr<Channel>(std::make_unique<SocketChannel>(std::move(connection)));
  }
  absl::Time Now() override { return absl::Now(); }
  void Sleep(absl::Duration time) override { absl::SleepFor(time); }
  void InParallel(int count, absl::FunctionRef<void()> work) override {
    std::vector<std::thread> threads;
    while (std::ssize(threads) < count) threads.emplace_back(work);
    for (std::thread& thread : threads) thread.join();
  }
  void Print(const std::string& line) override { std::cout << line << std::endl; }

  absl::Status Confirm(const std::string& question) override {
    if (flags().yes) return absl::OkStatus();
    if (isatty(STDIN_FILENO) == 0) {
      return absl::CancelledError(
          "nothing was changed: there is no terminal to ask on, so say --yes");
    }
    std::cerr << question << " Type yes: " << std::flush;
    std::string answer;
    std::getline(std::cin, answer);
    if (absl::StripAsciiWhitespace(answer) == "yes") return absl::OkStatus();
    return absl::CancelledError("nothing was changed");
  }

 private:
  SecureChannels* const security_;
};

class FolderSink final : public BackupSink {
 public:
  explicit FolderSink(BackupWriter& writer) : writer_(writer) {}
  absl::Status Add(SlotId slot, std::string_view piece) override {
    return writer_.Add(slot, piece);
  }
  absl::Status GoBackTo(SlotId slot) override { return writer_.GoBackTo(slot); }

 private:
  BackupWriter& writer_;
};

}  // namespace

void Say(const std::string& line) { std::cout << admin::Printable(line) << std::endl; }

void Remark(const std::string& line) { std::cerr << admin::Printable(line) << "\n"; }

Exit Fail(const absl::Status& error) {
  Remark(absl::StrCat("clusterkit-ctl: ", error.message()));
  if (absl::IsUnavailable(error) || absl::IsPermissionDenied(error)) return Exit::kNoAnswer;
  return absl::IsDeadlineExceeded(error) ? Exit::kTimeUp : Exit::kRefused;
}

std::unique_ptr<Console> OpenTerminal(SecureChannels* security) {
  return std::make_unique<Terminal>(security);
}

uint64_t NewBackupId() {
  std::random_device device;
  return uint64_t{device()} << 32 | device() | 1;
}

absl::Status BackUp(const Session& session, const std::string& folder) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const Overview overview, session.Look());
  if (overview.group()) return admin::NotForGroups();
  const absl::StatusOr<std::unique_ptr<BackupWriter>> writer =
      BackupWriter::Create(folder, NewBackupId(), session.console().Now());
  // The codes of the disk's errors would say that no node answers.
  const auto of_disk = [](const absl::Status& why) { return absl::AbortedError(why.message()); };
  if (!writer.ok()) return of_disk(writer.status());
  FolderSink sink(**writer);
  const absl::Status fetched = FetchBackup(session, overview, sink);
  if (!fetched.ok()) return absl::IsDeadlineExceeded(fetched) ? fetched : of_disk(fetched);
  const absl::StatusOr<BackupInfo> info = (*writer)->Finish();
  if (!info.ok()) return of_disk(info.status());
  session.Say(
      absl::StrCat("the backup in ", folder, " is complete, and has ", BytesText(info->bytes)));
  return absl::OkStatus();
}

}  // namespace clusterkit::ctl
