// The state machine of examples/lock_service, on a map and with a clock that the test moves.

#include "lock_rules.h"

#include <map>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "support/catch.h"
#include "waiter_queue.h"

namespace lock_service {
namespace {

constexpr int kMaxWaiters = WaiterQueue::kMaxWaiters;

// The slot of the lock "door".
class Fixture : public clusterkit::SlotData {
 public:
  clusterkit::SlotId slot() const override { return clusterkit::SlotForKey("door"); }
  absl::Time time() const override { return now; }
  std::optional<std::string> Get(std::string_view key) const override {
    const auto found = keys.find(std::string(key));
    return found == keys.end() ? std::nullopt : std::optional(found->second);
  }
  void Scan(std::string_view from,
            absl::FunctionRef<bool(std::string_view, std::string_view)> visit) const override {
    auto at = keys.lower_bound(std::string(from));
    while (at != keys.end() && visit(at->first, at->second)) ++at;
  }
  void Put(std::string_view key, std::string_view value) override {
    keys[std::string(key)] = value;
  }
  void Delete(std::string_view key) override { keys.erase(std::string(key)); }

  std::string Write(const std::string& record) { return Apply(*this, record); }
  std::string Read(const std::string& query) const { return Answer(*this, query); }
  std::string Place(const std::string& holder) const { return Read("door " + holder + " place"); }
  std::string Holder() const {
    const std::string state = Read("door");
    return state.substr(state.find(' ') + 1);
  }
  int64_t Token() const { return std::stoll(Read("door")); }
  void Pass(int milliseconds) {
    const absl::Time until = now + absl::Milliseconds(milliseconds);
    while (NextEnd(*this) <= until) {
      now = NextEnd(*this);
      Expire(*this);
    }
    now = until;
  }

  std::map<std::string, std::string> keys;
  absl::Time now = absl::FromUnixSeconds(1'000'000);
};

TEST_CASE("waiters get a lock in the order of their arrival, with growing tokens") {
  Fixture f;
  CHECK(f.Place("zoe") == "none");
  CHECK(f.Write("door zoe wait 3600") == "holds 1000000000000 3600000");
  for (const std::string name : {"bob", "bo", "ann", "bob"})
    CHECK(f.Write("door " + name + " wait 3") == "waits");
  f.Pass(3'000'000);  // A waiter renews nothing.
  CHECK(f.Place("b") == "none");
  for (const std::string name : {"bob", "bo", "ann"}) {
    const int64_t token = f.Token();
    const std::string former = f.Holder();
    CHECK(f.Place(name) == "waits");
    CHECK(f.Write("door " + former + " 0").empty());
    CHECK(f.Token() > token);
    CHECK(f.Place(name) == absl::StrCat("holds ", f.Token(), " 3000"));
    CHECK(f.Place(former) == "none");
  }
  f.Write("door ann 0");
  CHECK(f.keys.size() == 2);  // The last token, and the mark of the upgrade.
}

TEST_CASE("a waiter that gives up leaves the queue") {
  Fixture f;
  for (const std::string name : {"ann", "bob", "cat"}) f.Write("door " + name + " wait 3");
  CHECK(f.Write("door bob 0") == f.Read("door"));
  CHECK(f.Place("bob") == "none");
  f.Write("door ann 0");
  CHECK(f.Holder() == "cat");
}

TEST_CASE("a step of the service's time does not end a lease before its holder expects") {
  Fixture f;
  f.Write(GENERATE("door ann 1", "door ann wait 1"));
  f.Pass(2000);  // A failover, in no time for the holder.
  f.Pass(999);
  f.Write("door bob wait 3");
  CHECK(f.Holder() == "ann");
  CHECK(f.Read("door left") == "0");
  f.Pass(1);
  CHECK(f.Holder() == "bob");
}

TEST_CASE("each form of a record is held to the longest lease") {
  for (const char* record : {"door ann 30", "door ann wait 30", "door ann 0", "door 31", ""})
    CHECK(CheckLease(record, 30).ok());
  for (const char* record :
       {"door ann 31", "door ann wait 31", "door ann +31", " door\nann\t31.5 x", "door ann 31x",
        "door ann 99999999999", "door wait 31"})
    CHECK_THAT(CheckLease(record, 30).ToString(), Catch::Contains("30 seconds at most"));
}

TEST_CASE("any number of dead waiters delay a living one by two leases") {
  Fixture f;
  f.Write("door ann wait 3");
  for (int i = 0; i < 100; ++i) f.Write(absl::StrCat("door dead", i, " wait 3"));
  f.Write("door bob wait 3");
  f.Write("door cat wait 3");
  f.Write("door ann 0");
  f.Pass(5000);
  for (const std::string name : {"cat", "bob"}) {
    CHECK(f.Place(name) == "called");
    CHECK(f.Write("door " + name + " wait 3") == "waits");
  }
  f.Pass(4999);
  CHECK(f.Holder() == "dead1");
  f.Pass(1);
  CHECK(f.Holder() == "bob");
  CHECK(f.Place("dead99") == "none");
}

TEST_CASE("a full queue refuses the next waiter, and sheds its dead ones") {
  Fixture f;
  f.Write("door ann wait 3600");
  for (int i = 0; i < kMaxWaiters; ++i)
    REQUIRE(f.Write(absl::StrCat("door w", i, " wait 3")) == "waits");
  CHECK(f.Write("door bob wait 3").starts_with("ERROR the queue is full: 500"));
  for (int i = 1; i < kMaxWaiters; ++i) {
    REQUIRE(f.Place(absl::StrCat("w", i)) == "called");
    REQUIRE(f.Write(absl::StrCat("door w", i, " wait 3")) == "waits");
  }
  CHECK(f.Write("door bob wait 3").starts_with("ERROR"));
  CHECK(f.Place("w1") == "waits");  // The second refusal has cost no second roll call.
  f.Pass(3000);
  CHECK(f.Write("door bob wait 3") == "waits");
  CHECK(f.Place("w0") == "none");
}

TEST_CASE("tokens grow although a restore takes the last ones back") {
  Fixture f;
  if (GENERATE(false, true)) f.Write("door ann wait 3");
  const auto backup = f.keys;
  f.Pass(6000);
  f.Write("door bob wait 3");
  const int64_t token = f.Token();
  f.keys = backup;
  f.Pass(1);
  f.Write("door cat wait 3");
  CHECK(f.Holder() == "cat");
  CHECK(f.Token() > token);
}

TEST_CASE("a caller that only tries gets its turn beside those that wait") {
  Fixture f;
  f.Write("door ann wait 600");
  const std::string state = f.Read("door");
  CHECK(f.Write("door old 600") == state);
  f.Write("door bob wait 600");
  f.Write("door ann 0");
  CHECK(f.Holder() == "old");
  if (GENERATE(false, true)) {
    CHECK(f.Write("door old 600") == f.Read("door"));
    CHECK(f.Read("door left") == "600000");
  } else {
    f.Pass(5000);
    CHECK(f.Holder() == "bob");
  }
}

TEST_CASE("before the first wait, a slot has the keys and answers of the first version") {
  Fixture f;
  CHECK(f.Write("door ann 5") == "1 ann");
  CHECK(f.Write("door bob 5") == "1 ann");
  CHECK(f.Write("door bob 0") == "1 ann");
  CHECK(f.Write("door ann 7.5 more") == "1 ann");
  CHECK(f.Write("gate bob +1") == "2 bob");
  f.Pass(3000);
  CHECK(f.keys == decltype(f.keys){{"e00000000001000007000door", ""},
                                   {"ldoor", "000000000010000070001 ann"},
                                   {"token", "2"}});
  CHECK(f.Read("") == "door 1 ann\n");
  CHECK(f.Read("door left") == "4000");
  f.Write("door bob wait 3");
  CHECK(f.Read("door bob place") == "waits");
  CHECK(f.Read("") == "door 1 ann\n");
}

TEST_CASE("a bad record names its fault and changes nothing") {
  const std::string longest(WaiterQueue::kMaxHolderBytes, 'h');
  const std::map<std::string, std::string> faults = {
      {"", "say NAME HOLDER SECONDS"},
      {"door ann -1", "say NAME HOLDER SECONDS"},
      {"door ann 99999999999", "say NAME HOLDER SECONDS"},
      {"door ann wait", "say NAME HOLDER wait SECONDS"},
      {"door ann wait 3 4", "say NAME HOLDER wait SECONDS"},
      {"door ann wait 0", "SECONDS must be"},
      {"door ann wait 1.5", "SECONDS must be"},
      {"door ann wait 3601", "SECONDS must be"},
      {"door h" + longest + " wait 3", "HOLDER may have 255"},
      {"gate ann wait 3", "the key of the call"}};
  Fixture f;
  for (const auto& [record, words] : faults) {
    INFO(record);
    CHECK(f.Write(record).starts_with("ERROR " + words));
    CHECK(f.keys.empty());
  }
  f.Write("door ann wait 3");
  CHECK(f.Write("door " + longest + " wait 3") == "waits");
  f.Write("door h" + longest + " 3");
  CHECK(f.Place("h" + longest) == "none");
}

}  // namespace
}  // namespace lock_service
