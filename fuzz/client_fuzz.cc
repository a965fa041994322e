// What arrives at either end of a client's connection. The input is a series of frames, each behind
// a byte with its length. A client with open calls gets those that decode as answers.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "adapters/wire/client_codec.h"
#include "base/check.h"
#include "base/framed_stream.h"
#include "clusterkit/client_core.h"

namespace clusterkit {
namespace {

constexpr int kCalls = 7;

void ReadAsStream(std::string_view bytes) {
  CLUSTERKIT_CHECK(FramedStream::ReadPreface(bytes).bytes <= bytes.size());
  std::string wire;
  FramedStream stream = FramedStream::Dial(StreamRole::kClient, nullptr, wire);
  stream.Receive(bytes, wire).IgnoreError();
  for (auto frame = stream.Next(); frame.ok() && frame->has_value(); frame = stream.Next()) {
    CLUSTERKIT_CHECK(stream.ready());
  }
}

void Run(std::string_view input) {
  ReadAsStream(input);
  const std::unique_ptr<ClientCore> core = ClientCore::Create({{"h", 1}}, {}, 1).value();
  for (int i = 0; i < kCalls; ++i) {
    ClientCore::Call call{
        .slot = {static_cast<uint16_t>(i)}, .write = i < 4 && i % 2 == 0, .page = i == 4};
    if (i == 5) call.until_not = "";
    if (i == 6) call.max_age = absl::Seconds(1);
    CLUSTERKIT_CHECK(core->Submit(call).ok());
  }
  Instant now;
  LinkId link{};
  size_t finished = 0;
  const auto poll = [&] {
    const ClientCore::Effects effects = core->Poll(now);
    if (!effects.dials.empty()) link = effects.dials.back().link;
    finished += effects.finished.size();
  };
  while (!input.empty()) {
    const std::string_view frame = input.substr(1, static_cast<uint8_t>(input.front()));
    input.remove_prefix(1 + frame.size());
    if (const auto requests = client::DecodeRequests(frame); requests.ok()) {
      CLUSTERKIT_CHECK(client::DecodeRequests(client::Encode(*requests)).value() == *requests);
    }
    if (const auto page = client::ParsePage(frame, SlotId()); page.ok())
      CLUSTERKIT_CHECK(client::FormatPage(*page) == frame);
    now = now + absl::Milliseconds(100);
    poll();
    absl::StatusOr<client::Answers> answers = client::DecodeAnswers(frame);
    if (answers.ok()) core->OnAnswers(link, *std::move(answers), now);
  }
  core->Shutdown(now);
  poll();
  CLUSTERKIT_CHECK(finished == kCalls);
}

}  // namespace
}  // namespace clusterkit

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  clusterkit::Run({reinterpret_cast<const char*>(data), size});
  return 0;
}
