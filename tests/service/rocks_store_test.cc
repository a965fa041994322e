// The state machine on RocksDB: what it reads before and after a sync, and what becomes of damage.

#include <rocksdb/db.h>
#include <rocksdb/slice_transform.h>

#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "clusterkit/rocksdb/store.h"
#include "contract/temp_dir.h"
#include "rocksdb/database.h"
#include "support/catch.h"

namespace clusterkit {
namespace {

namespace fs = std::filesystem;

// Records are "key=value", or "key" to delete it. The answer is the value before.
std::string SetOrDelete(SlotData& data, std::string_view record) {
  const size_t equals = record.find('=');
  const std::string_view key = record.substr(0, equals);
  std::string before = data.Get(key).value_or("none");
  if (equals == std::string_view::npos) {
    data.Delete(key);
  } else {
    data.Put(key, record.substr(equals + 1));
  }
  return before;
}

std::string ListFrom(const SlotData& data, std::string_view from) {
  std::string list;
  data.Scan(from, [&](std::string_view key, std::string_view value) {
    list.append(key).append("=").append(value).append(" ");
    return true;
  });
  return list;
}

struct Fixture {
  TempDir dir;
  std::vector<std::string> notices;
  RocksOptions options{
      dir.path() + "/store", /*sync=*/false, nullptr,
      [this](const absl::Status& notice) { notices.push_back(notice.ToString()); }};
  std::unique_ptr<RocksStore> store;

  Fixture() { REQUIRE(Open().ok()); }
  absl::Status Open() {
    store.reset();
    auto opened = RocksStore::Open(options, SetOrDelete, ListFrom);
    if (!opened.ok()) return opened.status();
    store = *std::move(opened);
    return absl::OkStatus();
  }
  std::string Apply(uint16_t slot, const std::string& record) const {
    return store->Apply({SlotId{slot}, record, "applied"}).value();
  }
  std::string List(uint16_t slot, const std::string& from = "") const {
    return store->Read(SlotId{slot}, from).value();
  }
  void Sync(const std::string& bookmark = "synced") const {
    StateMachine::Wait wait = store->Sync(bookmark);
    const absl::Status status = wait ? wait() : absl::UnknownError("the store did not sync");
    REQUIRE(status == absl::OkStatus());
  }
  // The newest file of the database with this ending.
  fs::path File(const std::string& ending) const {
    fs::path newest;
    for (const auto& file : fs::directory_iterator(options.path)) {
      if (file.path().extension() == ending && file.path() > newest) newest = file.path();
    }
    return newest;
  }
  // Works on the closed database, as another program would.
  void Put(const std::string& key, const std::string& value) {
    store.reset();
    std::unique_ptr<::rocksdb::DB> db;
    REQUIRE(rocks::OpenDb(::rocksdb::Options(), options.path, db).ok());
    REQUIRE(db->Put({}, key, value).ok());
  }
};

void FlipBit(const fs::path& path, std::streamoff at) {
  std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
  const int byte = file.seekg(at).get();
  REQUIRE(file.seekp(at).put(static_cast<char>(byte ^ 1)).good());
}

TEST_CASE("Reads see the database, the sync that is under way, and the changes since") {
  Fixture f;
  for (const char* record : {"a=1", "b=1", "c=1", "e=1"}) f.Apply(7, record);
  f.Apply(8, "other=1");
  f.Sync();
  f.Sync();
  CHECK(f.Apply(7, "a=2") == "1");
  f.Apply(7, "b");
  StateMachine::Wait wait = f.store->Sync("later");
  CHECK(f.Apply(7, "a=3") == "2");
  CHECK(f.Apply(7, "b") == "none");
  f.Apply(7, "d=3");
  f.Apply(7, "e");
  CHECK(f.List(7) == "a=3 c=1 d=3 ");
  REQUIRE(wait().ok());
  CHECK(f.List(7, "b") == "c=1 d=3 ");
  wait = nullptr;

  REQUIRE(f.Open().ok());  // What was not synced is gone, together with its bookmark.
  CHECK(f.List(7) == "a=2 c=1 e=1 ");
  CHECK(f.store->Bookmark() == "later");
}

TEST_CASE("A copy of a slot is as the slot was, and replaces all that another store had in it") {
  Fixture from, to;
  const int old_keys = GENERATE(3, 10001);  // Point deletes, and a range tombstone.
  for (int i = 0; i < old_keys; ++i) to.Apply(5, "old" + std::to_string(i) + "=x");
  to.Apply(4, "left=1");
  to.Apply(6, "right=1");
  to.Sync();
  for (const char* key : {"a", "b", "c"}) from.Apply(5, key + ("=" + std::string(40000, 'v')));
  const std::string before = from.List(5);
  StateMachine::Pieces pieces = from.store->Copy(SlotId{5});
  from.Apply(5, "c");
  from.Sync();
  int count = 0;
  for (std::string piece = pieces().value(); !piece.empty(); piece = pieces().value()) {
    REQUIRE(to.store->Restore({SlotId{5}, piece, "restored"}, /*first=*/count++ == 0).ok());
  }
  CHECK(count == 2);
  CHECK(to.List(5) == before);
  to.Sync();
  REQUIRE(to.Open().ok());
  CHECK(to.List(5) == before);
  CHECK(to.List(4) + to.List(6) == "left=1 right=1 ");
  CHECK_FALSE(to.store->Restore({SlotId{5}, "cut", ""}, /*first=*/true).ok());
}

TEST_CASE("Log entries outlast the process until they are trimmed") {
  Fixture f;
  for (const uint64_t index : {1, 2, 3}) {
    f.store->log_store()->AppendEntry(index, std::to_string(index));
    f.store->log_store()->TrimEntries(1);
    f.Sync();
  }
  REQUIRE(f.Open().ok());
  CHECK(f.store->log_store()->LoadEntries() == std::vector<std::string>{"2", "3"});
  for (const uint64_t index : {4, 5}) {
    f.store->log_store()->AppendEntry(index, std::to_string(index));
    f.store->log_store()->TrimEntries(index - 1);
    f.Sync();
  }
  REQUIRE(f.Open().ok());
  CHECK(f.store->log_store()->LoadEntries() == std::vector<std::string>{"5"});
}

TEST_CASE("A damaged database is set aside, and never opens with a part of its data") {
  Fixture f;
  for (int i = 0; i < 100; ++i) {
    f.Apply(1, std::to_string(i) + "=" + std::string(1000, 'v'));
    f.Sync();
  }
  SECTION("a bit of its log") {
    f.store.reset();
    FlipBit(f.File(".log"), 30000);
  }
  SECTION("a lost file") {
    REQUIRE(f.Open().ok());
    f.store.reset();
    fs::remove(GENERATE(true, false) ? f.File(".sst") : fs::path(f.options.path + "/CURRENT"));
  }
  SECTION("a lost file of large values") {
    f.Apply(2, "large=" + std::string(100000, 'v'));
    f.Sync();
    REQUIRE(f.Open().ok());
    f.store.reset();
    REQUIRE(fs::remove(f.File(".blob")));
    REQUIRE(f.Open().ok());
    if (f.notices.empty()) CHECK(absl::IsDataLoss(f.store->Read(SlotId{2}, "").status()));
  }
  SECTION("a bit of a table, which only a read finds") {
    REQUIRE(f.Open().ok());
    f.store.reset();
    FlipBit(f.File(".sst"), 100);
    REQUIRE(f.Open().ok());
    CHECK(absl::IsDataLoss(f.store->Read(SlotId{1}, "").status()));
  }
  REQUIRE(f.Open().ok());
  CHECK(f.store->Bookmark().empty());
  CHECK(f.List(1).empty());
  REQUIRE(f.notices.size() == 1);
  CHECK(f.notices[0].find("store.damaged-1") != std::string::npos);
  CHECK_FALSE(fs::is_empty(f.options.path + ".damaged-1"));
}

TEST_CASE("No more than three damaged databases are kept, and none is deleted") {
  Fixture f;
  for (int i = 1; i <= 4; ++i) {
    std::ofstream(f.options.path + "/DAMAGED") << "by a test\n";
    CHECK(f.Open().ok() == (i <= 3));
  }
}

TEST_CASE("A store refuses a folder that is not its own, and leaves it alone") {
  Fixture f;
  SECTION("another process has it") {
    CHECK(absl::IsUnavailable(RocksStore::Open(f.options, SetOrDelete, ListFrom).status()));
  }
  SECTION("another program wrote it") {
    f.Put("theirs", "1");
    CHECK(absl::IsFailedPrecondition(f.Open()));
  }
  SECTION("a later release wrote it") {
    f.Sync();
    f.Put("\xff\xfd", "2");
    CHECK(absl::IsFailedPrecondition(f.Open()));
  }
  SECTION("the options change the order of keys") {
    f.options.configure = [](::rocksdb::Options& options) {
      options.prefix_extractor.reset(::rocksdb::NewFixedPrefixTransform(2));
    };
    CHECK(absl::IsInvalidArgument(f.Open()));
  }
  CHECK(f.notices.empty());
}

TEST_CASE("Each shard has a database of its own, which is found again until it is erased") {
  const TempDir dir;
  const std::unique_ptr<StateMachines> stores =
      RocksStore::ForEachShard({.path = dir.path() + "/store/"}, SetOrDelete, ListFrom);
  const auto stored = [&] { return stores->Stored().value_or(std::vector<ShardId>(9)); };
  CHECK(stored().empty());
  ShardId shard;
  shard.bytes.front() = 1;
  REQUIRE(stores->Open(shard).ok());
  const fs::path half_erased = dir.path() + "/store.shards/" + std::string(40, 'a') + ".erased";
  fs::create_directory(half_erased);
  CHECK(stored() == std::vector<ShardId>{shard});
  CHECK_FALSE(fs::exists(half_erased));
  CHECK(stores->Erase(shard).ok());
  CHECK(fs::is_empty(dir.path() + "/store.shards"));

  REQUIRE(stores->Open(ShardId()).ok());
  CHECK(fs::exists(dir.path() + "/store/CURRENT"));
  CHECK(stored() == std::vector<ShardId>{ShardId()});
}

}  // namespace
}  // namespace clusterkit
