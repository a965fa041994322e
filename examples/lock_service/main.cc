// Locks with leases and fencing tokens, replicated and on disk. A lock's name is the key of its
// calls, and its state is "TOKEN HOLDER", or empty while it is free. locks.py is a caller.
//
//   write "NAME HOLDER SECONDS"   takes or renews the lock, or frees it with 0; answers the state
//   read  "NAME"                  the state; with until_not it waits for the next one
//   read  "NAME left"             the milliseconds that are left of the lease
//   read  ""                      a line "NAME TOKEN HOLDER" for each lock of a slot, for ReadAll
//
// CLUSTER_PEM and CLIENT_PEM name files for TLS: see docs/security.md.

#include <iostream>
#include <sstream>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "clusterkit/rocksdb/store.h"
#include "clusterkit/server/server.h"
#include "clusterkit/tls/environment.h"

namespace ck = clusterkit;

// The key "l" NAME holds END STATE. The keys "e" END NAME sort the locks by the end of their lease.
constexpr size_t kDigits = 20;
std::string End(absl::Time at) {
  return absl::StrCat(absl::Dec(ToUnixMillis(at), absl::kZeroPad20));
}
int64_t Number(const std::string& digits) {
  int64_t number = 0;
  return absl::SimpleAtoi(digits, &number) ? number : 0;
}

std::string Apply(ck::SlotData& data, std::string_view record) {
  std::istringstream in{std::string(record)};
  std::string name, holder, state;
  int seconds = 0;
  if (!(in >> name >> holder >> seconds) || seconds < 0) return "ERROR say NAME HOLDER SECONDS";
  if (const auto lock = data.Get("l" + name)) {
    state = lock->substr(kDigits);
    if (!state.ends_with(" " + holder)) return state;
    data.Delete("e" + lock->substr(0, kDigits) + name);
    data.Delete("l" + name);
  }
  if (seconds == 0) return "";
  if (state.empty()) {
    const int64_t token = Number(data.Get("token").value_or("")) + 1;
    data.Put("token", absl::StrCat(token));
    state = absl::StrCat(token, " ", holder);
  }
  const std::string end = End(data.time() + absl::Seconds(seconds));
  data.Put("l" + name, end + state);
  data.Put("e" + end + name, "");
  return state;
}

std::string Answer(const ck::SlotData& data, std::string_view query) {
  if (query.empty()) {
    std::string lines;
    data.Scan("l", [&](std::string_view key, std::string_view lock) {
      if (!key.starts_with('l')) return false;
      lines.append(key.substr(1)).append(" ").append(lock.substr(kDigits)).append("\n");
      return true;
    });
    return lines;
  }
  const auto lock = data.Get("l" + std::string(query.substr(0, query.find(' '))));
  if (!lock || !query.ends_with(" left")) return lock ? lock->substr(kDigits) : "";
  return absl::StrCat(Number(lock->substr(0, kDigits)) - ToUnixMillis(data.time()));
}

std::string FirstToEnd(const ck::SlotData& data) {
  std::string first;
  data.Scan("e", [&](std::string_view key, std::string_view) { return first = key, false; });
  return first.starts_with('e') ? first : "";
}

absl::Time NextEnd(const ck::SlotData& data) {
  const std::string key = FirstToEnd(data);
  if (key.empty()) return absl::InfiniteFuture();
  return absl::FromUnixMillis(Number(key.substr(1, kDigits)));
}

// The slot is woken until no lease is over, and each wake-up reaches the reads that wait.
void Expire(ck::SlotData& data) {
  if (NextEnd(data) > data.time()) return;
  const std::string key = FirstToEnd(data);
  data.Delete("l" + key.substr(1 + kDigits));
  data.Delete(key);
}

int main(int argc, char** argv) {
  auto options = ck::ServerOptions::FromCommandLine(argc, argv);
  if (IsCancelled(options.status())) return std::cout << options.status().message() << "\n", 0;
  if (!options.ok()) return std::cerr << options.status().message() << "\n", 2;
  const auto tls = ck::tls::FromEnvironment();
  if (!tls.ok()) return std::cerr << tls.status() << "\n", 1;
  options->security = tls->nodes.get();
  options->client_security = tls->clients.get();
  options->serve_clients = true;
  const std::string path = absl::StrCat(options->directory, "/locks-", options->port);
  const auto stores = ck::RocksStore::ForEachShard(
      {.path = path, .next_wake = NextEnd, .wake = Expire}, Apply, Answer);
  const auto server = ck::Server::Start(*options, *stores);
  if (!server.ok()) return std::cerr << server.status() << "\n", 1;
  return (*server)->Run();
}
