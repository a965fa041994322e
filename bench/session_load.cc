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

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "clusterkit/client/client.h"

int main(int argc, char** argv) {
  const auto number = [&](int index) {
    int64_t value = 0;
    return index < argc && absl::SimpleAtoi(argv[index], &value) ? value : 0;
  };
  const int64_t in_flight = number(3), keys = number(5), seconds = number(6), end = number(7);
  if (argc < 7 || in_flight < 1 || keys < 1 || number(4) < 0)
    return std::cerr << "say PORT NAME IN_FLIGHT BYTES KEYS SECONDS [END]\n", 2;
  const auto client =
      clusterkit::Client::Connect({{"127.0.0.1", static_cast<uint16_t>(number(1))}});
  if (!client.ok()) return std::cerr << client.status() << "\n", 1;

  std::string value(number(4), ' ');  // RocksDB cannot compress it.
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
    const std::string key = absl::StrCat(argv[2], next % keys);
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
