// The processes of run.py: a service on RocksDB with one counter in each slot, and its client.
//
//   nemesis_counters ADDRESS [OPTION]...              a node
//   nemesis_counters --client SECONDS PORT HOST...    a Client whose calls have that timeout
//
// The client reads "NUMBER INCR SLOT" or "NUMBER GET SLOT". When that call ends it prints
// "return NUMBER COUNT", "refuse NUMBER" if nothing was done, or "unknown NUMBER".
//
// The syncs of a node are slow, hang or fail while the parent of its directory has a file named
// "slow-PID", "hangs-PID" or "fails-PID". With "full-PID" its disk seems to have 100 MiB left.

#include <dlfcn.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdint>
#include <iostream>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "clusterkit/client/client.h"
#include "clusterkit/describe.h"
#include "clusterkit/rocksdb/store.h"
#include "clusterkit/server/server.h"

namespace clusterkit {
namespace {

// All logs of a run go by one clock, which is also Python's time.monotonic().
void Log(std::string_view text) {
  const std::chrono::duration<double> now = std::chrono::steady_clock::now().time_since_epoch();
  std::cerr << absl::StrFormat("%.3f %s\n", now.count(), std::string(text));
}

std::string node_directory;  // Set before any thread starts.

bool Disk(const char* word) {
  return access(absl::StrCat(node_directory, "/../", word, "-", getpid()).c_str(), F_OK) == 0;
}

int Sync(int system_call, int file) {
  if (Disk("slow")) std::this_thread::sleep_for(std::chrono::milliseconds(300));
  while (Disk("hangs")) std::this_thread::sleep_for(std::chrono::milliseconds(10));
  if (Disk("fails")) return errno = EIO, -1;
  return static_cast<int>(syscall(system_call, file));
}

int MeasureDisk(const char* path, struct statvfs* disk) {
  static const auto measure = reinterpret_cast<decltype(&statvfs)>(dlsym(RTLD_NEXT, "statvfs"));
  const int result = measure(path, disk);
  if (result == 0 && Disk("full")) disk->f_bavail = disk->f_bfree = (100 << 20) / disk->f_frsize;
  return result;
}

std::string Count(const SlotData& data, std::string_view /*query*/) {
  return data.Get("count").value_or("0");
}

std::string Increment(SlotData& data, std::string_view /*record*/) {
  std::string count = std::to_string(std::stoll(Count(data, "")) + 1);
  data.Put("count", count);
  return count;
}

int RunNode(int argc, char** argv) {
  auto options = ServerOptions::FromCommandLine(argc, argv);
  if (!options.ok()) return std::cerr << options.status().message() << "\n", 2;
  node_directory = options->directory;
  options->serve_clients = true;
  options->fold_moves = true;
  options->on_event = [](const Event& event) { Log(Describe(event)); };
  options->on_record_event = [](const RecordEvent& event) {
    if (!event.IsWarning()) Log(event.text);  // Warnings come as notices, too.
  };
  const auto notice = [](const absl::Status& status) { Log(status.ToString()); };
  options->service.on_notice = notice;
  const auto stores = RocksStore::ForEachShard(
      {.path = options->directory + "/store", .on_notice = notice}, Increment, Count);
  const auto server = Server::Start(*options, *stores);
  if (!server.ok()) return notice(server.status()), 1;
  return (*server)->Run();
}

int RunClient(int argc, char** argv) {
  std::vector<Endpoint> seeds;
  for (int i = 4; i < argc; ++i) {
    seeds.push_back({argv[i], static_cast<uint16_t>(std::stoi(argv[3]))});
  }
  const auto client = Client::Connect(seeds, {.connect_timeout = absl::ZeroDuration(),
                                              .timeout = absl::Seconds(std::stoi(argv[2]))});
  if (!client.ok()) return Log(client.status().ToString()), 1;
  // Otherwise this thread would flush the stream that the client's thread writes to.
  std::cin.tie(nullptr);
  std::cerr.tie(nullptr);
  std::string number;
  std::string command;
  for (SlotId slot; std::cin >> number >> command >> slot.value;) {
    const auto done = [number](const Client::Result& result) {
      if (result.ok()) {
        std::cout << "return " << number << " " << *result << std::endl;
        return;
      }
      Log(absl::StrCat("call ", number, ": ", result.status().ToString()));
      std::cout << (absl::IsUnknown(result.status()) ? "unknown " : "refuse ") << number
                << std::endl;
    };
    const absl::Status taken = command == "INCR" ? (*client)->WriteAsync(slot, command, done)
                                                 : (*client)->ReadAsync(slot, command, done);
    if (!taken.ok()) return Log(taken.ToString()), 1;
  }
  return 0;
}

}  // namespace
}  // namespace clusterkit

// These take the place of the C library's functions, also for RocksDB.
// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name)
extern "C" int fsync(int file) { return clusterkit::Sync(SYS_fsync, file); }
extern "C" int fdatasync(int file) { return clusterkit::Sync(SYS_fdatasync, file); }
extern "C" int statvfs(const char* path, struct statvfs* disk) noexcept {
  return clusterkit::MeasureDisk(path, disk);
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)

int main(int argc, char** argv) {
  const bool is_client = argc > 4 && std::string_view(argv[1]) == "--client";
  return is_client ? clusterkit::RunClient(argc, argv) : clusterkit::RunNode(argc, argv);
}
