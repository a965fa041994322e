// clusterkit's side of bench/beside_etcd.py and bench/client.py. load.h has the load and the
// output.
//
//   client_load [--rocksdb] ADDRESS [OPTION]...          a node, whose state machine does nothing,
//                                                        or keeps the keys in RocksDB, synced
//   client_load put|get IN_FLIGHT SECONDS ADDRESS...     safe calls through one Client
//   client_load wake WAITERS KEYS ADDRESS...             reads that wait: see wakes.h
//   client_load idle WAITERS KEYS ADDRESS...             the same, until its input ends
//   client_load fill FIRST END ADDRESS...                writes the keys with these numbers
//   client_load list 0 0 ADDRESS...                      prints ReadAll's keys, seconds and KiB
//   client_load floor IN_FLIGHT SECONDS                  three bare RocksDB stores that each sync
//                                                        the same writes, IN_FLIGHT at a time
//
// A node answers the line "LOAD IN_FLIGHT SECONDS" by writing from within its own process, which is
// the cost of replication alone.

#include <rocksdb/db.h>
#include <sys/resource.h>

#include <atomic>
#include <cstdlib>
#include <future>
#include <iostream>
#include <memory>
#include <semaphore>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "admin/overview/address_text.h"
#include "arguments.h"
#include "clusterkit/client/client.h"
#include "clusterkit/random.h"
#include "clusterkit/server/server.h"
#include "empty_machine.h"
#include "key_store.h"
#include "load.h"
#include "wakes.h"

namespace clusterkit::bench {
namespace {

int RunNode(int argc, char** argv) {
  const int rocksdb = argc > 1 && std::string_view(argv[1]) == "--rocksdb" ? 1 : 0;
  auto options = ServerOptions::FromCommandLine(argc - rocksdb, argv + rocksdb);
  if (!options.ok()) return std::cerr << options.status().message() << "\n", 2;
  options->serve_clients = true;
  const std::unique_ptr<StateMachines> machines =
      rocksdb != 0 ? KeysInRocksDb(absl::StrCat(options->directory, "/store-", options->port))
                   : std::make_unique<InMemory<EmptyMachine>>();
  std::vector<std::unique_ptr<Load>> loads;
  const auto server = Server::Start(*options, *machines);
  if (!server.ok()) return std::cerr << server.status() << "\n", 1;
  Service& service = (*server)->service();
  const auto write = [&](Load& load, const std::string& key, auto began) {
    service.Write(SlotForKey(key), RecordOf(key), Safety::kSafe,
                  [&load, began](const Outcome& outcome) {
                    load.OnEnd(outcome.kind == Outcome::Kind::kDone, began);
                  });
  };
  (*server)->OnRequest([&](std::string_view line, Service::Done reply) {
    std::istringstream words{std::string(line)};
    std::string verb;
    int in_flight = 0;
    int seconds = 0;
    if (words >> verb >> in_flight >> seconds && in_flight > 0) {
      const auto later = std::make_shared<Service::Done>(std::move(reply));
      return loads.emplace_back(std::make_unique<Load>(seconds, write))
          ->Start(in_flight, [later](std::string summary) {
            (*later)({Outcome::Kind::kDone, std::move(summary), {}});
          });
    }
    const bool leads_three = service.status().ready && service.status().leads &&
                             (*server)->node().view()->copies().must_have.size() == 3;
    const std::string answer = verb == "SHARDS" ? service.DescribeShards()
                               : leads_three    ? "1"
                                                : "0";
    reply({Outcome::Kind::kDone, answer, {}});
  });
  return (*server)->Run();
}

void AwaitChanges(Client& client, Wakes& wakes, const std::string& key, const std::string& known) {
  const auto done = [&client, &wakes, key](const Client::Result& answer) {
    if (!answer.ok()) return void(std::cerr << answer.status() << "\n");
    wakes.OnWoken();
    AwaitChanges(client, wakes, key, *answer);
  };
  const absl::Status taken =
      client.ReadAsync(key, key, done, {.timeout = absl::InfiniteDuration(), .until_not = known});
  if (!taken.ok()) done(taken);
}

void RunWaiters(Client& client, bool idle, int waiters, int keys) {
  Wakes wakes(waiters, keys);
  std::vector<std::string> known;
  known.reserve(keys);
  for (int i = 0; i < keys; ++i)
    known.push_back(client.Read(wakes.KeyOf(i), wakes.KeyOf(i)).value_or(""));
  for (int i = 0; i < waiters; ++i) AwaitChanges(client, wakes, wakes.KeyOf(i), known[i % keys]);
  const auto write = [&](const std::string& key, const std::string& value) {
    const auto done = [&](const Client::Result& answer) {
      if (answer.ok()) wakes.OnAcknowledged();
    };
    client.WriteAsync(key, absl::StrCat(key, " ", value), done).IgnoreError();
  };
  if (idle) (std::cout << "waiting" << std::endl), std::cin.get();
  std::_Exit(idle || wakes.RunAndPrint(write) ? 0 : 1);  // The reads are open.
}

int Fill(Client& client, int first, int end) {
  constexpr int kInFlight = 1024;
  std::counting_semaphore<kInFlight> room(kInFlight);
  std::atomic<bool> failed = false;
  const auto done = [&](const Client::Result& answer) {
    if (!answer.ok()) failed = true;
    room.release();
  };
  for (int number = first; number < end; ++number) {
    room.acquire();
    const std::string key = absl::StrCat("key", number);
    if (const absl::Status taken = client.WriteAsync(key, RecordOf(key), done); !taken.ok())
      done(taken);
  }
  for (int i = 0; i < kInFlight; ++i) room.acquire();
  return failed ? 1 : 0;
}

int List(Client& client) {
  const absl::Time began = absl::Now();
  int64_t keys = 0;
  const absl::Status listed = client.ReadAll("", [&](SlotId /*slot*/, const std::string& lines) {
    keys += std::ranges::count(lines, '\n');
    return true;
  });
  if (!listed.ok()) return std::cerr << listed << "\n", 1;
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  std::cout << keys << " " << absl::ToDoubleSeconds(absl::Now() - began) << " " << usage.ru_maxrss
            << "\n";
  return 0;
}

int RunClient(int argc, char** argv) {
  std::string mode, load_or_count;
  int seconds_or_size = 0;
  std::vector<std::string> addresses;
  ReadArguments(argc, argv,
                {{"mode", &mode},
                 {"in-flight-or-count", &load_or_count},
                 {"seconds-or-size", &seconds_or_size},
                 {"addresses", &addresses}});
  std::vector<Endpoint> seeds;
  for (const std::string& address : addresses) {
    const absl::StatusOr<Endpoint> seed = ReadAddress(address);
    if (!seed.ok()) return std::cerr << seed.status().message() << "\n", 2;
    seeds.push_back(*seed);
  }
  const auto client = Client::Connect(seeds);
  if (!client.ok()) return std::cerr << client.status() << "\n", 1;
  if (const auto first = (*client)->Read("key", "key"); !first.ok())
    return std::cerr << first.status() << "\n", 1;
  if (mode == "wake" || mode == "idle")
    RunWaiters(**client, mode == "idle", std::stoi(load_or_count), seconds_or_size);
  if (mode == "fill") return Fill(**client, std::stoi(load_or_count), seconds_or_size);
  if (mode == "list") return List(**client);
  const bool put = mode != "get";
  Load load(seconds_or_size, [&](Load& own, const std::string& key, auto began) {
    const auto done = [&own, began](const Client::Result& result) {
      own.OnEnd(result.ok(), began);
    };
    const absl::Status taken = put ? (*client)->WriteAsync(key, RecordOf(key), done)
                                   : (*client)->ReadAsync(key, key, done);
    if (!taken.ok()) own.OnEnd(false, began);
  });
  load.RunAndPrint(load_or_count);
  std::_Exit(0);  // Open calls refer to the load.
}

// Returns the writes a second, or zero after an error.
double FillBareStore(const std::string& path, int in_flight, int seconds) {
  ::rocksdb::Options options;
  options.create_if_missing = true;
#if ROCKSDB_MAJOR >= 10
  std::unique_ptr<::rocksdb::DB> db;
  if (!::rocksdb::DB::Open(options, path, &db).ok()) return 0;
#else
  ::rocksdb::DB* opened = nullptr;
  if (!::rocksdb::DB::Open(options, path, &opened).ok()) return 0;
  const std::unique_ptr<::rocksdb::DB> db(opened);
#endif
  ::rocksdb::WriteOptions synced;
  synced.sync = true;
  Keys keys;
  double written = 0;
  for (const auto end = Load::Clock::now() + std::chrono::seconds(seconds);
       Load::Clock::now() < end; written += in_flight) {
    ::rocksdb::WriteBatch batch;
    for (int i = 0; i < in_flight; ++i) batch.Put(keys.Next(), NextValue()).PermitUncheckedError();
    if (!db->Write(synced, &batch).ok()) return 0;
  }
  return written / seconds;
}

int RunFloor(int in_flight, int seconds) {
  std::vector<std::future<double>> stores;
  for (const char* path : {"floor-a", "floor-b", "floor-c"})
    stores.push_back(std::async(std::launch::async, FillBareStore, path, in_flight, seconds));
  const double rate = std::min({stores[0].get(), stores[1].get(), stores[2].get()});
  std::cout << static_cast<int64_t>(rate) << " 0 0 0 " << (rate > 0 ? 0 : 1) << "\n";
  return 0;
}

}  // namespace
}  // namespace clusterkit::bench

int main(int argc, char** argv) {
  namespace bench = clusterkit::bench;
  const std::string_view mode = argc > 3 ? argv[1] : "";
  if (mode == "floor") {
    int in_flight = 0, seconds = 0;
    bench::ReadArguments(argc - 1, argv + 1, {{"in-flight", &in_flight}, {"seconds", &seconds}});
    return bench::RunFloor(in_flight, seconds);
  }
  const std::set<std::string_view> of_clients = {"put", "get", "wake", "idle", "fill", "list"};
  const bool calls = of_clients.contains(mode);
  return calls ? bench::RunClient(argc, argv) : bench::RunNode(argc, argv);
}
