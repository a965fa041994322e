// For how long the controller passes over a node that has failed at its work.

#include "health/back_offs.h"

#include "metadata/test_metadata.h"
#include "support/catch.h"

namespace clusterkit::metadata::test {
namespace {

struct Incidents {
  // Lets node 1 fail, and waits for the end of its back-off. Returns the node timeouts until then.
  int FailAndWait() {
    back_offs.Begin(Node(1), now);
    int timeouts = 0;
    for (; back_offs.Has(Node(1), now); ++timeouts) now = now + options.node_timeout;
    return timeouts;
  }

  Options options;
  health::BackOffs back_offs{options};
  Instant now;
};

TEST_CASE_METHOD(Incidents, "a back-off doubles up to its limit, and begins anew after a rest") {
  for (const int timeouts : {2, 4, 8, 16, 16}) CHECK(FailAndWait() == timeouts);
  now = now + 15 * options.node_timeout;
  CHECK(FailAndWait() == 16);
  now = now + 16 * options.node_timeout;
  CHECK(FailAndWait() == 2);
}

TEST_CASE_METHOD(Incidents, "failures during a back-off are one incident of one node") {
  back_offs.Begin(Node(1), now);
  CHECK_FALSE(back_offs.HadBefore(Node(1), now));
  now = now + options.node_timeout;
  CHECK(back_offs.HadBefore(Node(1), now));
  CHECK_FALSE(back_offs.Has(Node(2), now));
  CHECK(FailAndWait() == 1);
  CHECK(FailAndWait() == 4);
}

}  // namespace
}  // namespace clusterkit::metadata::test
