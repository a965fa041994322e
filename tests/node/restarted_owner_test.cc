// A Node that starts with slots, and what its host says of their data.

#include <memory>

#include "clusterkit/node.h"
#include "clusterkit/wire/protobuf_codec.h"
#include "node/fake_ports.h"
#include "support/catch.h"

namespace clusterkit {
namespace {

PersistentState OwnerWithReplica() {
  PersistentState state;
  state.nodes.resize(2);
  state.nodes[0].id.bytes[0] = 1;
  state.nodes[1].id.bytes[0] = 2;
  state.self = state.nodes[0].id;
  state.nodes[1].role = Role::kReplica;
  state.nodes[1].primary = state.self;
  state.slots.Bind(SlotSet::Of({{0}, {kSlotCount - 1}}), state.self);
  return state;
}

TEST_CASE("a restarted owner takes its data for missing unless its host reports it") {
  for (const bool reports : {false, true}) {
    Log log;
    FakeLoop loop;
    FakeTransport transport{&log};
    ProtobufCodec codec;
    FakeStore store{&log};
    store.loaded = OwnerWithReplica();
    store.at_once = absl::OkStatus();
    Options options;
    options.bus = {"10.0.0.1", 17000};
    options.client = {"10.0.0.1", 7000};
    const auto node = Node::Start(options, {&loop, &transport, &codec, &store, nullptr});
    REQUIRE(node.ok());
    if (reports) (*node)->ReportDataPresent(true);
    loop.RunPosted();
    loop.now = loop.wake_at;
    loop.Wake();
    CHECK((*node)->view()->data_missing() == !reports);
  }
}

}  // namespace
}  // namespace clusterkit
