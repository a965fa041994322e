// The checkers that ask what the data of a candidate really is.

#include "sim/checkers/checkers.h"
#include "sim/checkers/writes_kept.h"
#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit::sim {
namespace {

NodeView Primary(uint8_t n, uint64_t epoch) {
  NodeView primary;
  primary.id = TestNode(n);
  primary.config_epoch = Epoch{epoch};
  return primary;
}

const Progress kSome{Epoch{3}, 100, true}, kMore{Epoch{3}, 200, true};

TEST_CASE("CandidateIsYoung finds a candidate whose copy is too old") {
  CandidateIsYoung checker;
  const absl::Duration oldest = absl::Seconds(10);
  checker.OnStarted(TestNode(1), Epoch{5}, {kSome, absl::Seconds(10)}, oldest, std::nullopt);
  checker.OnStarted(TestNode(1), Epoch{6}, {kSome, absl::InfiniteDuration()},
                    absl::InfiniteDuration(), std::nullopt);
  CHECK(checker.seen() == 2);
  CHECK(checker.violations().empty());

  SECTION("by a moment") {
    checker.OnStarted(TestNode(1), Epoch{7}, {kSome, absl::Seconds(10.1)}, oldest, std::nullopt);
  }
  SECTION("that never heard of its primary") {
    checker.OnStarted(TestNode(1), Epoch{7}, {kSome, absl::InfiniteDuration()}, oldest,
                      std::nullopt);
  }
  SECTION("that has no more than the primary that asked for a successor") {
    checker.OnStarted(TestNode(1), Epoch{7}, {kSome, absl::InfiniteDuration()}, oldest, kSome);
  }
  SECTION("when the primary that asked has nothing to compare with") {
    checker.OnStarted(TestNode(1), Epoch{7}, {kSome, absl::InfiniteDuration()}, oldest, Progress());
  }
  CHECK(checker.violations().size() == 1);
}

TEST_CASE("CandidateIsYoung lets an old copy stand that has more than the primary that asked") {
  CandidateIsYoung checker;
  checker.OnStarted(TestNode(1), Epoch{5}, {kMore, absl::InfiniteDuration()}, absl::Seconds(10),
                    kSome);
  CHECK(checker.violations().empty());
}

TEST_CASE("missing writes are counted by segment") {
  const Lineage all = {{1, 0, 100}, {2, 100, 150}};
  CHECK(CountMissing(all, all) == 0);
  CHECK(CountMissing(all, {{1, 0, 100}}) == 50);
  CHECK(CountMissing(all, {{1, 0, 80}, {2, 100, 150}}) == 20);
  CHECK(CountMissing(all, {{3, 0, 500}}) == 150);
  CHECK(CountMissing({}, all) == 0);
  CHECK(CountMissing({{1, 0, 100}}, {{1, 0, 120}}) == 0);
}

TEST_CASE("WritesKept finds a failover that loses what Redis would keep") {
  using How = WritesKept::How;
  WritesKept checker;
  const ShardId shard;
  const Lineage old = {{1, 0, 100}}, latest = {{1, 0, 150}};
  const auto promote = [&](How how, absl::Duration silence, const Lineage& left) {
    checker.OnPromoted({TestNode(2), TestNode(1), shard, Epoch{5}, how, silence, absl::Seconds(20)},
                       old, left);
  };
  checker.OnWrites(Primary(1, 1), latest);

  SECTION("by a copy that never heard of the primary") {
    promote(How::kFailed, absl::InfiniteDuration(), latest);
    CHECK(checker.violations().size() == 1);
  }
  SECTION("by one that has not heard of it for too long") {
    promote(How::kFailed, absl::Seconds(21), latest);
    CHECK(checker.violations().size() == 1);
  }
  SECTION("in the place of a primary that has them and asked for it") {
    promote(How::kAsked, absl::ZeroDuration(), latest);
    CHECK(checker.violations().size() == 1);
  }
  SECTION("not what was acknowledged after the successor last heard of the primary") {
    promote(How::kFailed, absl::Seconds(19), latest);
    CHECK(checker.violations().empty());
  }
  SECTION("not what the primary that asked had lost itself") {
    promote(How::kAsked, absl::InfiniteDuration(), old);
    CHECK(checker.violations().empty());
  }
  SECTION("not what a primary took that came back with an old state file") {
    checker.OnStart(Primary(1, 0));
    promote(How::kFailed, absl::InfiniteDuration(), latest);
    CHECK(checker.violations().empty());
  }
  SECTION("also when the primary was restarted") {
    checker.OnStart(Primary(1, 1));
    promote(How::kFailed, absl::InfiniteDuration(), latest);
    CHECK(checker.violations().size() == 1);
  }
  SECTION("not what an operator gave up") {
    promote(How::kForced, absl::InfiniteDuration(), latest);
    CHECK(checker.violations().empty());
  }
  SECTION("each loss once") {
    promote(How::kFailed, absl::InfiniteDuration(), latest);
    promote(How::kFailed, absl::InfiniteDuration(), latest);
    CHECK(checker.violations().size() == 1);
  }
  CHECK(checker.seen() >= 1);
}

TEST_CASE("WritesKept does not miss what a primary took after it was replaced") {
  WritesKept checker;
  const ShardId shard;
  const Lineage winners = {{1, 0, 100}};
  checker.OnWrites(Primary(1, 1), winners);
  checker.OnPromoted({TestNode(2), TestNode(1), shard, Epoch{5}, WritesKept::How::kFailed, {}, {}},
                     winners, winners);
  checker.OnWrites(Primary(1, 1), {{1, 0, 130}});
  checker.OnPromoted({TestNode(3),
                      TestNode(2),
                      shard,
                      Epoch{6},
                      WritesKept::How::kFailed,
                      absl::InfiniteDuration(),
                      {}},
                     winners, winners);
  CHECK(checker.violations().empty());
}

}  // namespace
}  // namespace clusterkit::sim
