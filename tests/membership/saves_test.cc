#include "membership/saves.h"

#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

using absl::Milliseconds;
using absl::Seconds;

TEST_CASE("a state is durable when a synced save that holds it is done") {
  Saves saves;
  saves.Want(/*sync=*/false);
  const uint64_t first = saves.Take(At({}))->number;
  saves.OnSaved(first);
  CHECK_FALSE(saves.IsDurable(first));
  saves.Want(/*sync=*/true);
  CHECK(saves.IsAwaited(first));
  const auto second = saves.Take(At({}));
  CHECK(second->sync);
  CHECK_FALSE(saves.IsDurable(first));
  saves.OnSaved(second->number);
  CHECK(saves.IsDurable(first));
  CHECK_FALSE(saves.SyncPending());
}

TEST_CASE("changes that are to be durable soon share a synced save") {
  Saves saves;
  saves.WantSoon(At({}));
  CHECK_FALSE(saves.Take(At({}))->sync);
  CHECK_FALSE(saves.SyncPending());

  SECTION("when no other follows") {
    saves.WantSoon(At(Milliseconds(30)));
    CHECK(saves.sync_at() == At(Milliseconds(80)));
  }
  SECTION("or after a quarter of a second") {
    for (int i = 1; i < 9; ++i) saves.WantSoon(At(Milliseconds(30 * i)));
    CHECK(saves.sync_at() == At(Milliseconds(250)));
  }
  SECTION("or with one that somebody waits for") {
    saves.Want(/*sync=*/true);
    CHECK(saves.Take(At({}))->sync);
    CHECK(saves.sync_at() == Instant::InfiniteFuture());
    return;
  }
  saves.Take(At({}));
  saves.OnTime(saves.sync_at() - Milliseconds(1));
  CHECK_FALSE(saves.Take(At({})).has_value());
  saves.OnTime(saves.sync_at());
  CHECK(saves.Take(At({}))->sync);
}

TEST_CASE("a state that nobody waits for is durable within ten seconds") {
  Saves saves;
  saves.Want(/*sync=*/false);
  CHECK_FALSE(saves.Take(At({}))->sync);
  saves.Want(/*sync=*/false);
  CHECK_FALSE(saves.Take(At(Seconds(9)))->sync);
  CHECK(saves.sync_at() == At(Seconds(10)));
  saves.OnTime(saves.sync_at());
  CHECK(saves.Take(saves.sync_at())->sync);
  CHECK(saves.sync_at() == Instant::InfiniteFuture());
}

}  // namespace
}  // namespace clusterkit
