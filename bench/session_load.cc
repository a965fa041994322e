// The client of bench/limits.py, for nodes of examples/session_store on 127.0.0.1.
//
//   session_load PORT NAME IN_FLIGHT BYTES KEYS SECONDS [END]
//
// Writes the keys NAME0, NAME1 and so on in a ring, for SECONDS or, if that is zero, once. The
// sessions end at the Unix time END, or after a day. Prints the writes that were done within the
// time, those that failed, and the longest latency in milliseconds.

#include <algorithm>
#include <iostream>
#include <mutex>
#include <random>
#include <semaphore>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "arguments.h"
#include "clusterkit/client/client.h"

int main(int argc, char** argv) {
  std::string name;
  int64_t port = 0, in_flight = 0, bytes = 0, keys = 0, seconds = 0, end = 0;
  clusterkit::bench::ReadArguments(argc, argv,
                                   {{"port", &port, 1, 65535},
                                    {"name", &name},
                                    {"in-flight", &in_flight, 1},
                                    {"bytes", &bytes},
                                    {"keys", &keys, 1},
                                    {"seconds", &seconds},
                                    {"[end]", &end}});
  const auto client = clusterkit::Client::Connect({{"127.0.0.1", static_cast<uint16_t>(port)}});
  if (!client.ok()) return std::cerr << client.status() << "\n", 1;

  std::string value(bytes, ' ');  // RocksDB cannot compress it.
  std::ranges::generate(value, std::mt19937(std::random_device()()));
  std::counting_semaphore<> room(in_flight);
  std::mutex mutex;
  int64_t done = 0, failed = 0;
  absl::Duration longest;
  const absl::Time until =
      seconds > 0 ? absl::Now() + absl::Seconds(seconds) : absl::InfiniteFuture();
  for (int64_t next = 0; seconds > 0 ? absl::Now() < until : next < keys; ++next) {
    room.acquire();
    const absl::Time began = absl::Now();
    const auto count = [&, began](const clusterkit::Client::Result& result) {
      const std::lock_guard lock(mutex);
      done += result.ok() && absl::Now() < until ? 1 : 0;
      failed += result.ok() ? 0 : 1;
      longest = std::max(longest, absl::Now() - began);
      room.release();
    };
    const std::string key = absl::StrCat(name, next % keys);
    const int64_t span = end > 0 ? std::max<int64_t>(1, end - absl::ToUnixSeconds(began)) : 86400;
    const absl::Status taken =
        (*client)->WriteAsync(key, absl::StrCat(span, " ", key, " ", value), count);
    if (!taken.ok()) count(taken);
  }
  for (int64_t left = in_flight; left > 0; --left) room.acquire();
  const std::lock_guard lock(mutex);
  std::cout << done << " " << failed << " " << absl::ToInt64Milliseconds(longest) << "\n";
  return 0;
}
