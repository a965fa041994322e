// The nodes of test_conformance.py, and its way to the C++ client. CLIENT_PEM asks for TLS.
//
//   conformance ADDRESS [OPTION]...     a node on RocksDB
//   conformance --client ZONE PORT...   makes a call for each line of input, each on its own thread
//
// A line is "ID VERB KEY DATA TIMEOUT UNTIL_NOT MAX_AGE", and its answer "ID CODE TEXT". Bytes are
// an x and hex digits, times are milliseconds, and "-" leaves an option out. CODE is a number,
// or "unchanged". The line "ID stop" requests the stop of a call, before or after its own line.

#include <cstdlib>
#include <iostream>
#include <map>
#include <mutex>
#include <sstream>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "clusterkit/client/client.h"
#include "clusterkit/rocksdb/store.h"
#include "clusterkit/server/server.h"
#include "clusterkit/tls/tls.h"

namespace clusterkit {
namespace {

// "+" counts, "!" fails, and any other record replaces the value.
std::string ChangeValue(SlotData& data, std::string_view record) {
  if (record == "!") throw std::runtime_error("a bad record");
  std::string value = record == "+" ? absl::StrCat(std::stoull(data.Get("v").value_or("0")) + 1)
                                    : std::string(record);
  data.Put("v", value);
  return value;
}

int RunNode(int argc, char** argv, SecureChannels* security) {
  auto options = ServerOptions::FromCommandLine(argc, argv);
  if (!options.ok()) return std::cerr << options.status() << "\n", 2;
  options->serve_clients = true;
  options->client_security = security;
  options->max_waiters = 200;
  options->node.details.metadata["colour"] = "a=b";
  const auto answer = [port = options->port](const SlotData& data, std::string_view query) {
    if (query == "port") return absl::StrCat(port);
    if (query == "time") return absl::StrCat(absl::ToUnixSeconds(data.time()));
    if (query == "long") return std::string(size_t{9} << 20, 'x');
    return data.Get("v").value_or("");
  };
  const auto stores = RocksStore::ForEachShard(
      {.path = absl::StrCat("values-", options->port), .sync = false}, ChangeValue, answer);
  const auto server = Server::Start(*options, *stores);
  if (!server.ok()) return std::cerr << server.status() << "\n", 1;
  (*server)->OnRequest([&](std::string_view /*line*/, Service::Done reply) {
    reply({Outcome::Kind::kDone, (*server)->service().DescribeShards(), {}});
  });
  return (*server)->Run();
}

std::string BytesOfWord(const std::string& word) {
  std::string bytes;
  for (size_t at = 1; at < word.size(); at += 2)
    bytes += static_cast<char>(std::stoi(word.substr(at, 2), nullptr, 16));
  return bytes;
}

Client::Result Execute(Client& client, const std::string& verb, std::istringstream& words,
                       const std::stop_token& stop) {
  std::string key, data, timeout, until_not, max_age;
  words >> key >> data >> timeout >> until_not >> max_age;
  key = BytesOfWord(key);
  data = BytesOfWord(data);
  CallOptions options;
  options.stop = stop;
  if (timeout != "-") options.timeout = absl::Milliseconds(std::stod(timeout));
  if (until_not != "-") options.until_not = BytesOfWord(until_not);
  if (max_age != "-") options.max_age = absl::Milliseconds(std::stod(max_age));
  if (verb == "write") return client.Write(key, data, options);
  if (verb == "read") return client.Read(key, data, options);
  if (verb == "owner") {
    const absl::StatusOr<Client::Owner> owner = client.OwnerOf(key, options);
    return owner.ok() ? Client::Result(client::FormatOwner(*owner)) : owner.status();
  }
  std::string lines;
  const auto visit = [&](SlotId slot, const std::string& answer) {
    absl::StrAppend(&lines, slot.value, " ", absl::BytesToHexString(answer), "\n");
    return true;
  };
  const absl::Status status = client.ReadAll(data, visit, options);
  return status.ok() ? Client::Result(lines) : status;
}

void Print(const std::string& id, const Client::Result& result) {
  static std::mutex mutex;
  const std::lock_guard lock(mutex);
  const absl::Status& status = result.status();
  std::cout << id << " " << (IsUnchanged(status) ? "unchanged" : absl::StrCat(status.raw_code()))
            << " x" << absl::BytesToHexString(result.value_or(std::string(status.message())))
            << std::endl;
}

int RunClient(int argc, char** argv, SecureChannels* security) {
  std::vector<Endpoint> seeds;
  for (int i = 3; i < argc; ++i)
    seeds.push_back({"127.0.0.1", static_cast<uint16_t>(std::stoi(argv[i]))});
  const auto client = Client::Connect(
      seeds,
      {.security = security, .connect_timeout = absl::Seconds(30), .core = {.zone = argv[2]}});
  Print("0", client.ok() ? Client::Result("") : client.status());
  std::map<std::string, std::stop_source> stops;
  for (std::string line; client.ok() && std::getline(std::cin, line);) {
    std::istringstream words(line);
    std::string id, verb;
    words >> id >> verb;
    if (verb == "stop") {
      stops[id].request_stop();
      continue;
    }
    std::thread([&client, id, verb, words = std::move(words),
                 stop = stops[id].get_token()]() mutable {
      Print(id, Execute(**client, verb, words, stop));
    }).detach();
  }
  std::_Exit(0);  // Calls may be open.
}

}  // namespace
}  // namespace clusterkit

int main(int argc, char** argv) {
  namespace tls = clusterkit::tls;
  absl::StatusOr<std::unique_ptr<tls::Channels>> security = nullptr;
  if (const char* pem = std::getenv("CLIENT_PEM"))
    security = tls::Channels::Load({pem, pem, pem}, tls::Admission::kClients);
  if (!security.ok()) return std::cerr << security.status() << "\n", 1;
  return argc > 3 && std::string_view(argv[1]) == "--client"
             ? clusterkit::RunClient(argc, argv, security->get())
             : clusterkit::RunNode(argc, argv, security->get());
}
