// Whether what clients heard could have come from a single machine.

#include "sim/history.h"

#include "support/catch.h"

namespace clusterkit::sim {
namespace {

// "+" counts, and "?" asks.
std::string Count(std::string& state, const std::string& request) {
  if (request == "+") state += '|';
  return std::to_string(state.size());
}

struct Fixture {
  History history;
  void Do(const std::string& request, const std::string& answer) {
    history.Return(history.Call(request), answer);
  }
  absl::Status Check() const { return history.CheckLinearizable(Count); }
};

TEST_CASE("A read that misses a write from before it fits no order") {
  Fixture f;
  f.Do("+", "1");
  f.Do("?", "1");
  CHECK(f.Check().ok());
  f.Do("?", "0");
  CHECK(f.Check().code() == absl::StatusCode::kFailedPrecondition);
}

TEST_CASE("Requests at the same time may come in any order, but in the same one for everybody") {
  Fixture f;
  const size_t write = f.history.Call("+"), read = f.history.Call("?");
  SECTION("the read is first") { f.history.Return(read, "0"); }
  SECTION("the write is first") {
    f.history.Return(read, "1");
    f.Do("?", "1");
  }
  SECTION("never back") {
    f.history.Return(read, "1");
    f.Do("?", "0");
    f.history.Return(write, "1");
    CHECK_FALSE(f.Check().ok());
    return;
  }
  f.history.Return(write, "1");
  CHECK(f.Check().ok());
}

TEST_CASE("A write without an answer may be done at any time after its call, once, or never") {
  Fixture f;
  f.Do("?", "0");
  f.history.Call("+");
  f.Do("?", "0");
  SECTION("never") { f.Do("+", "1"); }
  SECTION("late") { f.Do("+", "2"); }
  SECTION("twice") {
    f.Do("?", "2");
    CHECK_FALSE(f.Check().ok());
    return;
  }
  CHECK(f.Check().ok());
}

TEST_CASE("A write without an answer is not done before its call") {
  Fixture f;
  f.Do("?", "1");
  f.history.Call("+");
  CHECK_FALSE(f.Check().ok());
}

TEST_CASE("What was refused is not done") {
  Fixture f;
  f.history.Refuse(f.history.Call("+"));
  f.Do("?", "0");
  CHECK(f.Check().ok());
  f.Do("?", "1");
  CHECK_FALSE(f.Check().ok());
}

TEST_CASE("Many writes without an answer are no more to think of than one") {
  Fixture f;
  for (int i = 0; i < 1000; ++i) f.history.Call("+");
  f.Do("?", "500");
  CHECK(f.Check().ok());
  f.Do("?", "499");
  CHECK_FALSE(f.Check().ok());
}

TEST_CASE("Many different writes without an answer are checked, and each is done at most once") {
  const auto overwrite = [](std::string& state, const std::string& request) {
    return request == "?" ? state : state = request;
  };
  Fixture f;
  for (int i = 0; i < 50; ++i) f.history.Call(std::to_string(i));
  f.Do("x", "x");
  f.Do("?", "7");
  f.Do("?", "3");
  CHECK(f.history.CheckLinearizable(overwrite).ok());
  f.Do("?", "7");
  CHECK(f.history.CheckLinearizable(overwrite).code() == absl::StatusCode::kFailedPrecondition);
}

}  // namespace
}  // namespace clusterkit::sim
