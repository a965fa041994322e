// etcd's side of bench/beside_etcd.py: Put, and the linearizable Range, over one gRPC channel.
//
//   etcd_load put|get IN_FLIGHT SECONDS HOST:PORT

#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>

#include <cstdlib>
#include <iostream>
#include <memory>
#include <string>

#include "load.h"

namespace clusterkit::bench {
namespace {

// Both requests have the key in field 1, and Put has the value in field 2. REQUIRES: the bytes are
// fewer than 16,384.
void AppendField(int number, const std::string& bytes, std::string& message) {
  message += static_cast<char>(number << 3 | 2);
  if (bytes.size() >= 128) message += static_cast<char>(bytes.size() | 128);
  message += static_cast<char>(bytes.size() >= 128 ? bytes.size() >> 7 : bytes.size());
  message += bytes;
}

struct Exchange {
  grpc::ClientContext context;
  grpc::ByteBuffer request, response;
};

int RunEtcdLoad(char** argv) {
  const bool put = std::string(argv[1]) == "put";
  const std::string method = put ? "/etcdserverpb.KV/Put" : "/etcdserverpb.KV/Range";
  const auto channel = grpc::CreateChannel(argv[4], grpc::InsecureChannelCredentials());
  if (!channel->WaitForConnected(std::chrono::system_clock::now() + std::chrono::seconds(10)))
    return std::cerr << "no etcd answers at " << argv[4] << "\n", 1;
  grpc::GenericStub stub(channel);
  Load load(std::stoi(argv[3]), [&](Load& own, const std::string& key, auto began) {
    std::string message;
    AppendField(1, key, message);
    if (put) AppendField(2, Value(), message);
    const grpc::Slice slice(message);
    const auto exchange = std::make_shared<Exchange>();
    exchange->request = grpc::ByteBuffer(&slice, 1);
    stub.UnaryCall(
        &exchange->context, method, {}, &exchange->request, &exchange->response,
        [exchange, &own, began](const grpc::Status& status) { own.OnEnd(status.ok(), began); });
  });
  load.RunAndPrint(argv[2]);
  std::_Exit(0);  // Open calls refer to the load.
}

}  // namespace
}  // namespace clusterkit::bench

int main(int argc, char** argv) {
  if (argc == 5) return clusterkit::bench::RunEtcdLoad(argv);
  std::cerr << "usage: etcd_load put|get IN_FLIGHT SECONDS HOST:PORT\n";
  return 2;
}
