// `clusterkit-ctl remove` while the cluster changes between the tool's check and the node's own.

#include <cstdint>

#include "admin/commands/commands.h"
#include "admin/scripted_console.h"
#include "support/catch.h"

namespace clusterkit::remove_test {
namespace {

using v1::Overview;

// The node "a" is online, and the node "gone" has failed.
class Removal {
 public:
  int requests = 0;
  bool loses_majority = false;  // At the first request.

  // The node "a" answers its first `refusals` requests with `code`. With `obeys`, it carries the
  // first request out all the same, as if only its answer had been lost.
  absl::Status Run(absl::StatusCode code, int refusals, bool obeys = false) {
    console_.overview.mutable_nodes(0)->set_health(Overview::Node::ONLINE);
    console_.AddNode("gone").set_health(Overview::Node::FAILED);
    console_.answer = [&](const v1::OperatorRequest& request, v1::OperatorResponse& response) {
      REQUIRE(request.forget().node() == "gone");
      const bool refuses = ++requests <= refusals;
      if (!refuses || obeys) console_.overview.mutable_nodes()->RemoveLast();
      if (loses_majority) console_.overview.set_spare_voters(-1);
      if (!refuses) return;
      response.set_code(static_cast<uint32_t>(code));
      response.set_text("the node's reason");
    };
    ctl::Session session(console_, {"host", 1}, absl::ZeroDuration());
    return ctl::Remove(session, "gone");
  }

 private:
  ScriptedConsole console_;
};

TEST_CASE("remove asks again while the node refuses for a reason that passes by itself") {
  Removal removal;
  CHECK(removal.Run(absl::StatusCode::kUnavailable, 3).ok());
  CHECK(removal.requests == 4);
}

TEST_CASE("remove does not repeat a request whose answer alone was lost") {
  Removal removal;
  CHECK(removal.Run(absl::StatusCode::kUnavailable, 1, /*obeys=*/true).ok());
  CHECK(removal.requests == 1);
}

TEST_CASE("remove repeats its own check before it asks again") {
  Removal removal;
  removal.loses_majority = true;
  CHECK(absl::IsFailedPrecondition(removal.Run(absl::StatusCode::kUnavailable, 1)));
  CHECK(removal.requests == 1);
}

TEST_CASE("remove gives the node's reason if the refusal lasts") {
  Removal removal;
  CHECK(removal.Run(absl::StatusCode::kUnavailable, 1000).message() == "the node's reason");
  CHECK(removal.requests < 1000);
}

TEST_CASE("remove does not repeat a request that the node has refused for good") {
  Removal removal;
  CHECK(absl::IsFailedPrecondition(removal.Run(absl::StatusCode::kFailedPrecondition, 3)));
  CHECK(removal.requests == 1);
}

}  // namespace
}  // namespace clusterkit::remove_test
