// A state machine that ends its process, under a supervisor.

#include <future>
#include <string>
#include <string_view>

#include "absl/strings/match.h"
#include "absl/time/clock.h"
#include "server/hosts.h"
#include "support/certificates.h"

namespace clusterkit::hosts {
namespace {

// A slot holds its last record. The function named `fatal` aborts when it meets the text "bad".
std::unique_ptr<StateMachines> MortalStores(const Place& place, const std::string& fatal) {
  const auto meet = [fatal](const char* function, std::string_view text) {
    if (fatal == function && text == "bad") std::abort();
  };
  RocksOptions options{.path = place.dir.File("data"), .apply_threads = 2};
  options.next_wake = [=](const SlotData& data) {
    const std::string text = data.Get("text").value_or("");
    meet("NextWake", text);
    return fatal == "Wake" && text == "bad" ? absl::UnixEpoch() : absl::InfiniteFuture();
  };
  options.wake = [=](SlotData&) { meet("Wake", "bad"); };
  return RocksStore::ForEachShard(
      options,
      [=](SlotData& data, std::string_view record) {
        meet("Apply", record);
        data.Put("text", record);
        return std::string(record);
      },
      [=](const SlotData& data, std::string_view query) {
        meet("Read", query);
        return data.Get("text").value_or("");
      });
}

// Sends the write "bad" with that number, and says the answer.
void WriteBadOnce(ServerThread& server, uint64_t number, absl::Time since) {
  const auto answered = [&] {
    const auto end = std::make_shared<std::promise<Outcome>>();
    const absl::Status called = server.Call([&](Server& own) {
      own.service().WriteOnce(SlotForKey("key"), "bad", Safety::kSafe, {1, number, 0, since},
                              [end](const Receipt& receipt) { end->set_value(receipt.outcome); });
    });
    Need(called.ok(), called.ToString());
    const Outcome outcome = end->get_future().get();
    if (outcome.kind != Outcome::Kind::kDone && outcome.error == absl::StatusCode::kOk)
      return false;
    Say(outcome.text);
    return true;
  };
  Need(Soon(answered), "no answer");
}

TEST_CASE("a call that has killed two processes is refused until a restart in good order") {
  const std::string fatal = GENERATE("Apply", "Read", "Wake", "NextWake");
  const Place place;
  const absl::Time since = absl::Now() + absl::Seconds(30);
  const auto run = [&](const std::string& function, uint64_t number) {
    return RunHost([&] {
      const auto stores = MortalStores(place, function);
      ServerOptions options = place.Alone();
      options.service.on_notice = [](const absl::Status& notice) {
        if (absl::StartsWith(notice.message(), "processes have died")) Say("logged");
      };
      const auto server = Must(ServerThread::Start(options, *stores));
      WriteBadOnce(*server, 1, since);  // Its repeats get the first answer, whatever is refused.
      WriteBadOnce(*server, number, since);
      const auto client = place.Connect();
      Say(client->Read("key", "bad").status().ToString());
      Must(client->Write("other", "good"));
    });
  };
  INFO(fatal);
  REQUIRE(run("", 1) == "bad; bad; OK; exit 0");
  REQUIRE_THAT(run(fatal, 2), Catch::Matchers::EndsWith("signal 6"));
  REQUIRE_THAT(run(fatal, 3), Catch::Matchers::EndsWith("signal 6"));
  const std::string third = run(fatal, 4);
  REQUIRE_THAT(third,
               Catch::Matchers::StartsWith("logged; bad; ") && Catch::Matchers::EndsWith("exit 0"));
  if (fatal == "Apply" || fatal == "Read")
    CHECK_THAT(third, Catch::Contains("died within StateMachine::" + fatal + " for slot 12539"));
  if (fatal == "Apply") CHECK(run("", 5) == "bad; bad; OK; exit 0");
}

TEST_CASE("a node serves although its file of calls is cut off, or cannot be opened") {
  const bool opens = GENERATE(false, true);
  const Place place;
  if (opens) std::ofstream(place.dir.File("nodes-7400.calls")) << "rubbish";
  if (!opens) std::filesystem::create_directory(place.dir.File("nodes-7400.calls"));
  CHECK(RunHost([&] {
          const auto stores = place.Stores();
          ServerOptions options = place.Alone();
          options.service.on_notice = [](const absl::Status& notice) {
            if (absl::StrContains(notice.message(), "cannot note its running calls")) Say("warned");
          };
          const auto server = Must(ServerThread::Start(options, *stores));
          Must(place.Connect()->Write("key", "x"));
        }) == (opens ? "exit 0" : "warned; exit 0"));
}

}  // namespace
}  // namespace clusterkit::hosts
