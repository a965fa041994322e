// The tokens with which a leader tells its host of committed writes.

#include "service/replication/leader_grants.h"

#include <cstdint>
#include <memory>
#include <vector>

#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

TEST_CASE("The tokens of committed writes do not shrink when a grant ends between two commits") {
  std::vector<uint64_t> tokens;
  ServiceOptions options;
  options.on_committed = [&](const Committed& write) { tokens.push_back(write.token); };
  Service::Ports ports;
  ports.now = [] { return At({}); };
  ServiceContext context(options, ports);
  context.process().on_committed = &options.on_committed;
  GrantDispatcher& dispatcher = context.process().grants.emplace(
      options.grants, GrantDispatcher::Ports{ports.now, nullptr}, std::make_shared<TokenTable>());
  const SlotLedger ledger;
  LeaderGrants grants(context, ledger);

  const SlotId slot{150};
  ShardAssignment assigned;
  assigned.lease = std::make_shared<ServeLease>();
  std::const_pointer_cast<ServeLease>(assigned.lease)->Extend(At(absl::Hours(1)));
  const auto assign = [&](bool owns, uint64_t token) {
    assigned.slots = owns ? SlotSet::Of({slot, slot}) : SlotSet();
    assigned.token = token;
    ++assigned.version;
    grants.Advance(assigned);
    dispatcher.Deliver();
  };
  assign(/*owns=*/true, 5);
  for (const uint64_t offset : {1, 2}) grants.OnWritten(offset, slot, "write", "");
  assign(/*owns=*/false, 9);
  assign(/*owns=*/true, 9);
  grants.OnCommit(1);
  assign(/*owns=*/false, 9);
  grants.OnCommit(2);
  dispatcher.Deliver();
  CHECK(tokens == std::vector<uint64_t>{9, 9});
}

}  // namespace
}  // namespace clusterkit
