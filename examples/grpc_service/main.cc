// Replicated counters behind an ordinary gRPC API. Each process is a node, and passes each request
// to whichever node leads the key's slot.
//
//   grpc_service GRPC_HOST:PORT ADDRESS [OPTION]...
//
// CLUSTER_PEM and CLIENT_PEM name files for TLS: see docs/security.md. CLIENT_PEM also guards gRPC.
// Without it, GRPC_HOST must be a loopback address unless --open-clients is given.

#include <grpcpp/grpcpp.h>

#include <csignal>
#include <iostream>
#include <map>

#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "client_pem.h"
#include "clusterkit/client/client.h"
#include "clusterkit/server/server_thread.h"
#include "clusterkit/tls/environment.h"
#include "counters.grpc.pb.h"

namespace ck = clusterkit;

// A record is an AddRequest, a query is a key, and each answer is a Count.
class Counts : public ck::StateMachine {
 public:
  absl::StatusOr<std::string> Apply(const Change& record) override {
    counters::AddRequest add;
    if (add.ParseFromString(std::string(record.data)))
      slots_[record.slot][add.key()] += add.amount();
    return Read(record.slot, add.key());
  }
  absl::StatusOr<std::string> Read(ck::SlotId slot, std::string_view key) override {
    counters::Count count;
    const auto found = slots_[slot].find(key);
    if (found != slots_[slot].end()) count.set_value(found->second);
    return count.SerializeAsString();
  }
  Pieces Copy(ck::SlotId slot) override {
    return [rest = slots_[slot]]() mutable {
      counters::Piece piece;
      for (size_t bytes = 0; !rest.empty() && bytes < 60000; rest.erase(rest.begin())) {
        counters::AddRequest& count = *piece.add_counts();
        count.set_key(rest.begin()->first);
        count.set_amount(rest.begin()->second);
        bytes += count.ByteSizeLong();
      }
      return piece.SerializeAsString();
    };
  }
  absl::Status Restore(const Change& change, bool first) override {
    counters::Piece piece;
    if (!piece.ParseFromString(std::string(change.data))) return absl::DataLossError("a bad piece");
    if (first) slots_.erase(change.slot);
    for (const auto& count : piece.counts()) slots_[change.slot][count.key()] = count.amount();
    return absl::OkStatus();
  }

 private:
  std::map<ck::SlotId, std::map<std::string, uint64_t, std::less<>>> slots_;
};

class Api : public counters::Counters::CallbackService {
 public:
  explicit Api(ck::Client* client) : client_(*client) {}

  grpc::ServerUnaryReactor* Add(grpc::CallbackServerContext* context,
                                const counters::AddRequest* add, counters::Count* count) override {
    return Forward(&ck::Client::WriteAsync, add->key(), add->SerializeAsString(), context, count);
  }
  grpc::ServerUnaryReactor* Get(grpc::CallbackServerContext* context,
                                const counters::GetRequest* get, counters::Count* count) override {
    return Forward(&ck::Client::ReadAsync, get->key(), get->key(), context, count);
  }

 private:
  // No thread waits: the client's callback finishes the RPC.
  grpc::ServerUnaryReactor* Forward(decltype(&ck::Client::ReadAsync) call, const std::string& key,
                                    std::string data, grpc::CallbackServerContext* context,
                                    counters::Count* count) {
    grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
    const auto finish = [reactor, count](const ck::Client::Result& answer) {
      if (answer.ok()) count->ParseFromString(*answer);
      const auto code = static_cast<grpc::StatusCode>(answer.status().code());  // The same numbers.
      reactor->Finish({code, std::string(answer.status().message())});
    };
    const absl::Duration left = absl::FromChrono(context->deadline()) - absl::Now();
    const absl::Status taken = (client_.*call)(key, std::move(data), finish,
                                               {.timeout = std::min(left, absl::Seconds(30))});
    if (!taken.ok()) finish(taken);
    return reactor;
  }

  ck::Client& client_;
};

bool HasRevocationList(const std::string& pem) {
  for (const absl::string_view line : absl::StrSplit(pem, '\n')) {
    if (!absl::StartsWith(line, "#") && absl::StrContains(line, "-BEGIN X509 CRL-")) return true;
  }
  return false;
}

bool IsOnlyForThisMachine(const std::string& address) {
  const std::string host = address.substr(0, address.rfind(':'));
  return host == "localhost" || host == "[::1]" || absl::StartsWith(address, "unix:") ||
         (absl::StartsWith(host, "127.") && host.find_first_not_of("0123456789.") == host.npos);
}

std::shared_ptr<grpc::ServerCredentials> Credentials() {
  const std::optional<std::string> pem = ReadClientPem();
  if (!pem) return grpc::InsecureServerCredentials();
  grpc::SslServerCredentialsOptions tls(GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY);
  tls.pem_root_certs = *pem;
  tls.pem_key_cert_pairs.push_back({*pem, *pem});
  return grpc::SslServerCredentials(tls);
}

// Until the node ends.
absl::Status ServeApi(const std::string& address, const ck::ServerOptions& options,
                      ck::ServerThread& node) {
  const auto client =
      ck::Client::Connect({{options.host, options.port}}, {.security = options.client_security});
  if (!client.ok()) return client.status();
  Api api(client->get());
  const auto server = grpc::ServerBuilder()
                          // Otherwise a second cluster could take half of the calls.
                          .AddChannelArgument(GRPC_ARG_ALLOW_REUSEPORT, 0)
                          .AddListeningPort(address, Credentials())
                          .RegisterService(&api)
                          .BuildAndStart();
  if (server == nullptr) return absl::UnavailableError("gRPC cannot listen at " + address);
  node.Wait();
  // The client finishes the open requests at other nodes.
  server->Shutdown(absl::ToChronoTime(absl::Now() + absl::Seconds(5)));
  return absl::OkStatus();
}

int main(int argc, char** argv) {
  const bool has_api = argc > 1 && argv[1][0] != '-';
  const std::string api_address = has_api ? argv[1] : "";
  std::string name = std::string(argv[0]) + " GRPC_HOST:PORT";
  if (has_api) --argc, ++argv;
  argv[0] = name.data();  // For the usage.
  auto options = ck::ServerOptions::FromCommandLine(argc, argv);
  if (IsCancelled(options.status())) return std::cout << options.status().message() << "\n", 0;
  if (!options.ok()) return std::cerr << options.status().message() << "\n", 2;
  const auto tls = ck::tls::FromEnvironment();
  if (!tls.ok()) return std::cerr << tls.status() << "\n", 1;
  if (HasRevocationList(ReadClientPem().value_or(""))) {
    std::cerr << "CLIENT_PEM holds a revocation list, which gRPC would ignore, so a revoked key "
                 "could still read and write: remove the list, and lock the key out by a new file "
                 "or a new authority for all clients, as docs/security.md shows\n";
    return 1;
  }
  if (!tls->clients && !options->open_clients && !options->node.open_bus &&
      !IsOnlyForThisMachine(api_address)) {
    std::cerr << "whoever reaches " << api_address << " could read and write all data: set "
              << "CLIENT_PEM, choose a loopback address, or pass --open-clients where no stranger "
              << "reaches it\n";
    return 1;
  }
  options->security = tls->nodes.get();
  options->client_security = tls->clients.get();
  options->serve_clients = true;
  ck::InMemory<Counts> counts;
  static const auto kNode = ck::ServerThread::Start(*options, counts);
  if (!kNode.ok()) return std::cerr << kNode.status() << "\n", 1;
  for (const int number : {SIGTERM, SIGINT}) std::signal(number, [](int) { (*kNode)->Stop(); });

  const absl::Status served = ServeApi(api_address, *options, **kNode);
  if (!served.ok()) {
    std::cerr << served << "\n";
    (*kNode)->Stop();
  }
  const int status = (*kNode)->Wait();
  for (const int number : {SIGTERM, SIGINT}) std::signal(number, SIG_IGN);  // kNode ends now.
  return served.ok() ? status : 1;
}
