// Sessions that expire, replicated and on disk. Each process is a node, and takes commands from its
// standard input: `put ID SECONDS VALUE`, `get ID` and `delete ID`. Values have C escapes.
// CLUSTER_PEM and CLIENT_PEM name files for TLS: see docs/security.md.

#include <csignal>
#include <iostream>
#include <sstream>
#include <thread>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "clusterkit/client/client.h"
#include "clusterkit/rocksdb/store.h"
#include "clusterkit/server/server_thread.h"
#include "clusterkit/tls/environment.h"

namespace ck = clusterkit;

// The key "s" ID holds END VALUE. The keys "e" END ID sort the sessions by their end.
constexpr size_t kEndDigits = 20;
std::string End(absl::Time at) {
  return absl::StrCat(absl::Dec(ToUnixMillis(at), absl::kZeroPad20));
}

void Remove(ck::SlotData& data, const std::string& id) {
  if (const auto old = data.Get("s" + id)) data.Delete("e" + old->substr(0, kEndDigits) + id);
  data.Delete("s" + id);
}

// A record is "SECONDS ID VALUE". With zero seconds it deletes the session.
std::string Apply(ck::SlotData& data, std::string_view record) {
  std::istringstream in{std::string(record)};
  int seconds = 0;
  std::string id;
  if (!(in >> seconds >> id) || seconds < 0 || in.get() != ' ') return "ERROR bad record";
  Remove(data, id);
  if (seconds == 0) return "OK";
  const std::string end = End(data.time() + absl::Seconds(seconds));
  data.Put("s" + id, end + std::string(record.substr(in.tellg())));
  data.Put("e" + end + id, "");
  return "OK";
}

std::string Answer(const ck::SlotData& data, std::string_view id) {
  const auto session = data.Get("s" + std::string(id));
  return session ? "VALUE " + session->substr(kEndDigits) : "NONE";
}

absl::Time NextEnd(const ck::SlotData& data) {
  std::string first;
  data.Scan("e", [&](std::string_view key, std::string_view) { return first = key, false; });
  int64_t millis = 0;
  const bool any = first.starts_with('e') && absl::SimpleAtoi(first.substr(1, kEndDigits), &millis);
  return any ? absl::FromUnixMillis(millis) : absl::InfiniteFuture();
}

// Ends 200 sessions at most, so that other slots do not wait. The slot is woken again for the rest.
void Expire(ck::SlotData& data) {
  int left = 200;
  data.Scan("e", [&](std::string_view key, std::string_view) {
    const bool due = key.substr(0, 1 + kEndDigits) <= "e" + End(data.time());
    if (due) Remove(data, std::string(key.substr(1 + kEndDigits)));
    return due && --left > 0;
  });
}

// Any thread may do this, as the handlers of a web server would.
ck::Client::Result Execute(ck::Client& client, std::istringstream words) {
  std::string verb, id, text, value;
  int seconds = 0;
  words >> verb >> id;
  if (words && verb == "get") return client.Read(id, id);
  if (words && verb == "delete") return client.Write(id, absl::StrCat("0 ", id, " "));
  if (verb == "put" && words >> seconds && std::getline(words >> std::ws, text) &&
      absl::CUnescape(text, &value)) {
    return client.Write(id, absl::StrCat(seconds, " ", id, " ", value));
  }
  return absl::InvalidArgumentError("say put ID SECONDS VALUE, get ID or delete ID");
}

void Console(std::unique_ptr<ck::Client> client) {
  for (std::string line; std::getline(std::cin, line);) {
    const auto answer = Execute(*client, std::istringstream(line));
    std::cout << (answer.ok() ? absl::CEscape(*answer) : answer.status().ToString()) << std::endl;
  }
}

int main(int argc, char** argv) {
  auto options = ck::ServerOptions::FromCommandLine(argc, argv);
  if (IsCancelled(options.status())) return std::cout << options.status().message() << "\n", 0;
  if (!options.ok()) return std::cerr << options.status().message() << "\n", 2;
  // Never destroyed, because the console's thread may outlive main().
  static const auto& tls = *new auto(ck::tls::FromEnvironment());
  if (!tls.ok()) return std::cerr << tls.status() << "\n", 1;
  options->security = tls->nodes.get();
  options->client_security = tls->clients.get();
  options->serve_clients = true;
  const std::string path = absl::StrCat(options->directory, "/sessions-", options->port);
  const auto warn = [](const absl::Status& notice) { std::cerr << notice << "\n"; };
  const auto stores = ck::RocksStore::ForEachShard(
      {.path = path, .on_notice = warn, .next_wake = NextEnd, .wake = Expire}, Apply, Answer);
  static const auto kServer = ck::ServerThread::Start(*options, *stores);
  if (!kServer.ok())
    return std::cerr << kServer.status() << "\n", IsCancelled(kServer.status()) ? 0 : 1;
  for (const int number : {SIGTERM, SIGINT}) std::signal(number, [](int) { (*kServer)->Stop(); });

  auto client = ck::Client::Connect({{options->host, options->port}},
                                    {.security = tls->clients.get(), .connect_timeout = {}});
  if (client.ok()) std::thread(Console, *std::move(client)).detach();
  const int status = (*kServer)->Wait();
  for (const int number : {SIGTERM, SIGINT}) std::signal(number, SIG_IGN);  // kServer ends now.
  return status;
}
