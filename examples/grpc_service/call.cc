// A caller that knows gRPC and nothing of clusterkit: grpc_call HOST:PORT KEY [AMOUNT]
// CLIENT_PEM names the service's file for TLS, whose certificate must bear HOST.

#include <grpcpp/grpcpp.h>

#include <chrono>
#include <iostream>

#include "absl/strings/numbers.h"
#include "client_pem.h"
#include "counters.grpc.pb.h"

int main(int argc, char** argv) {
  uint64_t amount = 0;
  if (argc != 3 && (argc != 4 || !absl::SimpleAtoi(argv[3], &amount))) {
    return std::cerr << "usage: grpc_call HOST:PORT KEY [AMOUNT TO ADD]\n", 2;
  }
  const std::optional<std::string> pem = ReadClientPem();
  if (pem && pem->empty()) return std::cerr << "CLIENT_PEM names no file that can be read\n", 1;
  const auto credentials =
      pem ? grpc::SslCredentials({*pem, *pem, *pem}) : grpc::InsecureChannelCredentials();
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);  // Nodes are reached directly.
  const auto stub =
      counters::Counters::NewStub(grpc::CreateCustomChannel(argv[1], credentials, arguments));
  grpc::ClientContext context;
  context.set_wait_for_ready(true);
  context.set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(30));
  counters::AddRequest add;
  add.set_key(argv[2]);
  add.set_amount(amount);
  counters::GetRequest get;
  get.set_key(argv[2]);
  counters::Count count;
  const grpc::Status status =
      argc == 4 ? stub->Add(&context, add, &count) : stub->Get(&context, get, &count);
  if (!status.ok()) return std::cerr << status.error_message() << "\n", 1;
  std::cout << count.value() << "\n";
}
