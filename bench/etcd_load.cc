// etcd's side of bench/beside_etcd.py: Put, and the linearizable Range, over one gRPC channel.
//
//   etcd_load put|get IN_FLIGHT SECONDS HOST:PORT
//   etcd_load wake WAITERS KEYS HOST:PORT            watches on one stream: see wakes.h

#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>

#include <cstdlib>
#include <functional>
#include <future>
#include <iostream>
#include <memory>
#include <string>

#include "arguments.h"
#include "load.h"
#include "wakes.h"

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

grpc::ByteBuffer BufferOf(const std::string& message) {
  const grpc::Slice slice(message);
  return {&slice, 1};
}

// Put with a value, and Range without.
void CallEtcd(grpc::GenericStub& stub, const std::string& key, const std::string* value,
              std::function<void(grpc::Status)> done) {
  static const std::string kPut = "/etcdserverpb.KV/Put", kRange = "/etcdserverpb.KV/Range";
  std::string message;
  AppendField(1, key, message);
  if (value != nullptr) AppendField(2, *value, message);
  const auto exchange = std::make_shared<Exchange>();
  exchange->request = BufferOf(message);
  stub.UnaryCall(&exchange->context, value != nullptr ? kPut : kRange, {}, &exchange->request,
                 &exchange->response,
                 [exchange, done = std::move(done)](const grpc::Status& status) { done(status); });
}

// etcd confirms each watch with one message, and then sends one for each change of its key.
class Watches : public grpc::ClientBidiReactor<grpc::ByteBuffer, grpc::ByteBuffer> {
 public:
  Watches(grpc::GenericStub& stub, int count, Wakes& wakes) : count_(count), wakes_(wakes) {
    stub.PrepareBidiStreamingCall(&stream_.context, method_, {}, this);
    AskNext();
    StartRead(&stream_.response);
    StartCall();
    created_.get_future().wait_for(std::chrono::minutes(1));
  }

  void OnWriteDone(bool ok) override {
    if (ok && asked_ < count_) AskNext();
  }
  void OnReadDone(bool ok) override {
    if (!ok) return;
    if (++heard_ == count_) created_.set_value();
    if (heard_ > count_) wakes_.OnWoken();
    StartRead(&stream_.response);
  }

 private:
  void AskNext() {
    std::string create, message;
    AppendField(1, wakes_.KeyOf(asked_++), create);
    AppendField(1, create, message);
    stream_.request = BufferOf(message);
    StartWrite(&stream_.request);
  }

  const std::string method_ = "/etcdserverpb.Watch/Watch";
  const int count_;
  Wakes& wakes_;
  Exchange stream_;
  int asked_ = 0, heard_ = 0;
  std::promise<void> created_;
};

void RunWatches(grpc::GenericStub& stub, int waiters, int keys) {
  Wakes wakes(waiters, keys);
  const Watches watches(stub, waiters, wakes);
  const bool heard = wakes.RunAndPrint([&](const std::string& key, const std::string& value) {
    CallEtcd(stub, key, &value, [&](const grpc::Status& status) {
      if (status.ok()) wakes.OnAcknowledged();
    });
  });
  std::_Exit(heard ? 0 : 1);  // The stream is open.
}

int RunEtcdLoad(int argc, char** argv) {
  std::string mode, load_or_waiters, address;
  int seconds_or_keys = 0;
  ReadArguments(argc, argv,
                {{.name = "mode", .value = &mode, .choices = {"put", "get", "wake"}},
                 {"in-flight-or-waiters", &load_or_waiters},
                 {"seconds-or-keys", &seconds_or_keys},
                 {"address", &address}});
  const bool put = mode == "put";
  const auto channel = grpc::CreateChannel(address, grpc::InsecureChannelCredentials());
  if (!channel->WaitForConnected(std::chrono::system_clock::now() + std::chrono::seconds(10)))
    return std::cerr << "no etcd answers at " << address << "\n", 1;
  grpc::GenericStub stub(channel);
  if (mode == "wake") RunWatches(stub, std::stoi(load_or_waiters), seconds_or_keys);
  Load load(seconds_or_keys, [&](Load& own, const std::string& key, auto began) {
    const std::string value(put ? NextValue() : "");
    CallEtcd(stub, key, put ? &value : nullptr,
             [&own, began](const grpc::Status& status) { own.OnEnd(status.ok(), began); });
  });
  load.RunAndPrint(load_or_waiters);
  std::_Exit(0);  // Open calls refer to the load.
}

}  // namespace
}  // namespace clusterkit::bench

int main(int argc, char** argv) { return clusterkit::bench::RunEtcdLoad(argc, argv); }
