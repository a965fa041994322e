// The state machine on RocksDB: what it reads before and after a sync, and what becomes of damage.

#include <fcntl.h>
#include <rocksdb/db.h>
#include <rocksdb/slice_transform.h>
#include <unistd.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "adapters/rocksdb/folder.h"
#include "adapters/rocksdb/one_store.h"
#include "clusterkit/random.h"
#include "clusterkit/rocksdb/store.h"
#include "support/catch.h"
#include "support/temp_dir.h"

namespace clusterkit {
namespace {

namespace fs = std::filesystem;

using Fixture = OneStore;

TEST_CASE("A store is empty until a slot has data, in memory or on disk") {
  Fixture f;
  f.Sync();
  CHECK(f.store->IsEmpty());
  f.Apply(kSlotCount - 1, "a=1");
  CHECK_FALSE(f.store->IsEmpty());
  f.Sync();
  REQUIRE(f.Open().ok());
  CHECK_FALSE(f.store->IsEmpty());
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

TEST_CASE("A record that throws changes nothing, and a trial tells whether a record frees space") {
  const TempDir dir;
  const auto apply = [](SlotData& data, std::string_view record) {
    if (record != "throw") return SetOrDelete(data, record);
    data.Put("a", "half");
    data.Delete("b");
    data.Put("new", "half");
    throw std::invalid_argument("stoi");
  };
  const auto store = RocksStore::Open({.path = dir.path() + "/store"}, apply, ListFrom).value();
  const SlotId slot{7};
  REQUIRE(store->Apply({slot, "b=22", "one"}).ok());
  REQUIRE(store->Sync("one")().ok());
  REQUIRE(store->Apply({slot, "a=11", "two"}).ok());
  CHECK_THROWS(store->Apply({slot, "throw", "three"}));
  for (const char* record : {"a", "b", "c"}) CHECK(store->Frees({slot, record, ""}));
  for (const char* record : {"a=111", "b=33", "c="}) CHECK_FALSE(store->Frees({slot, record, ""}));
  CHECK(store->Read(slot, "").value() == "a=11 b=22 ");
  CHECK(store->Bookmark() == "two");
}

TEST_CASE("Scans that skip what was deleted miss no key") {
  Fixture f;
  Rng rng(1);
  std::map<std::string, std::string> model;
  for (int step = 0; step < 3000; ++step) {
    const std::string key(1 + rng.Below(2), static_cast<char>('a' + rng.Below(5)));
    const bool puts = rng.Chance(300);
    f.Apply(7, puts ? key + "=1" : key);
    puts ? void(model[key] = "1") : void(model.erase(key));
    if (rng.Chance(100)) f.Sync();
    const std::string from(rng.Below(2), static_cast<char>('a' + rng.Below(3)));
    std::string expected;
    for (auto at = model.lower_bound(from); at != model.end(); ++at) expected += at->first + "=1 ";
    REQUIRE(f.List(7, from) == expected);
  }
}

TEST_CASE("A compaction waits for the end of a mass deletion, but not on a full disk or for ever") {
  constexpr uint64_t kBytes = 100 << 20, kRound = 1 << 20;
  CHECK_FALSE(rocks::IsWorthCompacting(kBytes, 30 * kRound, kRound, /*tight=*/false));
  CHECK(rocks::IsWorthCompacting(kBytes, 30 * kRound, 0, /*tight=*/false));
  CHECK(rocks::IsWorthCompacting(kBytes, 30 * kRound, kRound, /*tight=*/true));
  CHECK(rocks::IsWorthCompacting(kBytes, 64 * kRound, kRound, /*tight=*/false));
  CHECK_FALSE(rocks::IsWorthCompacting(kBytes, 24 * kRound, 0, /*tight=*/false));
}

TEST_CASE("The space of deleted values returns without further writes") {
  Fixture f;
  Rng rng(1);
  for (int key = 0; key < 100; ++key) {
    std::string value(100000, 0);
    for (char& byte : value) byte = static_cast<char>(rng.Next());
    f.Apply(7, std::to_string(key) + "=" + value);
  }
  f.Sync();
  REQUIRE(f.Open().ok());
  REQUIRE(f.store->Bytes() > 9000000);
  for (int key = 0; key < 100; ++key) f.Apply(7, std::to_string(key));
  f.Sync();
  for (int left = 600; left > 0 && f.store->Bytes() > 1000000; --left)
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  CHECK(f.store->Bytes() <= 1000000);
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
  SECTION("a lost log, which leaves older data with its bookmark") {
    REQUIRE(f.Open().ok());
    f.Apply(1, "last=write");
    f.Sync("later");
    f.store.reset();
    REQUIRE(fs::remove(f.File(".log")));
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

TEST_CASE("A log that has moved to another folder is not lost, nor is that of a destroyed store") {
  Fixture f;
  f.Apply(1, "a=1");
  f.Sync();
  f.store.reset();
  const bool moved = GENERATE(false, true);
  if (moved) {
    const fs::path logs = fs::path(f.dir.path()) / "logs", log = f.File(".log");
    fs::create_directory(logs);
    fs::rename(log, logs / log.filename());
    f.options.configure = [logs](::rocksdb::Options& options) { options.wal_dir = logs; };
  } else {
    REQUIRE(::rocksdb::DestroyDB(f.options.path, {}).ok());
  }
  for (int start = 0; start < 2; ++start) REQUIRE(f.Open().ok());
  CHECK(f.List(1) == (moved ? "a=1 " : ""));
  CHECK(f.notices.empty());
}

TEST_CASE("A damaged database whose log is in another folder is left to the operator") {
  Fixture f;
  f.options.path = f.dir.path() + "/split";
  const std::string logs = f.dir.path() + "/logs";
  f.options.configure = [&](::rocksdb::Options& options) { options.wal_dir = logs; };
  for (const char* record : {"a=1", "b=2"}) {
    REQUIRE(f.Open().ok());
    f.Apply(1, record);
    f.Sync();
  }
  f.store.reset();
  REQUIRE(fs::remove(f.File(".sst")));
  for (int start = 0; start < 2; ++start)
    CHECK_THAT(f.Open().ToString(), Catch::Contains("move the database aside, with the folders"));
  for (const std::string& folder : {f.options.path, logs}) fs::rename(folder, folder + ".old");
  REQUIRE(f.Open().ok());
  CHECK(f.store->Bookmark().empty());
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

struct Shards {
  bool intent_log = true;
  TempDir dir;
  std::vector<std::string> notices;
  std::unique_ptr<StateMachines> stores;
  const ShardId one = ShardId::FromHex(std::string(40, '1')).value();
  const ShardId two = ShardId::FromHex(std::string(40, '2')).value();

  std::vector<ShardId> Restart() {
    stores.reset();
    const auto note = [this](const absl::Status& notice) { notices.push_back(notice.ToString()); };
    stores = RocksStore::ForEachShard(
        {.path = dir.path() + "/store/", .on_notice = note, .intent_log = intent_log}, SetOrDelete,
        ListFrom);
    return stores->Stored().value();
  }
  // Returns the size of the shard.
  uint64_t Write(const ShardId& shard, const std::string& record) const {
    const std::unique_ptr<StateMachine> store = stores->Open(shard).value();
    REQUIRE(store->Apply({SlotId{7}, record, "applied"}).ok());
    REQUIRE(store->Sync("after " + record.substr(0, 3))().ok());
    return store->Bytes();
  }
  std::string Read(const ShardId& shard) const {
    const std::unique_ptr<StateMachine> store = stores->Open(shard).value();
    return store->Read(SlotId{7}, "").value() + store->Bookmark();
  }
};

TEST_CASE("Shards share a database but no data, and each is found again until it is erased") {
  Shards f;
  CHECK(f.Restart().empty());
  f.Write(f.one, "a=1");
  f.Write(f.two, "b=2");
  CHECK(f.Restart() == std::vector<ShardId>{f.one, f.two});
  CHECK(f.Read(f.one) == "a=1 after a=1");
  f.Write(f.one, "c=3");
  CHECK(f.stores->Erase(f.one).ok());
  CHECK(f.stores->Erase(f.one).ok());
  CHECK(f.Restart() == std::vector<ShardId>{f.two});
  CHECK(f.Read(f.one).empty());
  CHECK(f.Read(f.two) == "b=2 after b=2");
}

TEST_CASE(
    "The database of a former single shard is read from a copy, with its log wherever it is") {
  TempDir dir;
  RocksOptions options{.path = dir.path() + "/store"};
  const std::string logs = dir.path() + GENERATE("", "/logs", "/store/logs");
  options.configure = [&](::rocksdb::Options& rocks) { rocks.wal_dir = logs; };
  fs::create_directories(logs);
  {
    const auto store = RocksStore::Open(options, SetOrDelete, ListFrom).value();
    REQUIRE(store->Apply({SlotId{7}, "a=1", "applied"}).ok());
    REQUIRE(store->Sync("synced")().ok());
  }
  const auto stores = RocksStore::ForEachShard(options, SetOrDelete, ListFrom);
  REQUIRE(stores->Stored().value() == std::vector{ShardId()});
  for (int start = 0; start < 2; ++start) {
    const std::unique_ptr<StateMachine> store = stores->Open(ShardId()).value();
    CHECK(store->Read(SlotId{7}, "").value() == "a=1 ");
    REQUIRE(store->Apply({SlotId{7}, "b=2", "applied"}).ok());
    REQUIRE(store->Sync("later")().ok());
  }
}

// Writes to the open files with this ending then fail with ENOSPC.
void FillDisk(const char* ending) {
  const int full = open("/dev/full", O_WRONLY | O_CLOEXEC);
  for (const auto& file : fs::directory_iterator("/proc/self/fd")) {
    std::error_code closed;
    const fs::path target = fs::read_symlink(file, closed);
    if (target.string().ends_with(ending) && target.parent_path().extension() == ".shards")
      REQUIRE(dup2(full, std::stoi(file.path().filename())) >= 0);
  }
  close(full);
}

TEST_CASE("After a write that the disk refuses, all shards get errors, and earlier data stays") {
  Shards f;
  f.intent_log = GENERATE(true, false);
  f.Restart();
  f.Write(f.one, "a=1");
  f.Write(f.two, "b=2");
  std::vector<absl::Status> results;
  {
    const auto one = f.stores->Open(f.one).value(), two = f.stores->Open(f.two).value();
    FillDisk(f.intent_log ? "INTENT_LOG" : ".log");
    for (StateMachine* store : {one.get(), two.get()}) {
      results.push_back(store->Apply({SlotId{7}, "c=3", "applied"}).status());
      results.push_back(store->Sync("lost")());
      // RocksDB finds free space meanwhile, and would go on with the same log.
      std::this_thread::sleep_for(std::chrono::milliseconds(300));
    }
  }
  CHECK((results[0].ok() && results[2].ok()));
  CHECK_FALSE(results[1].ok());
  CHECK(results[3] == results[1]);
  f.Restart();
  CHECK(f.Read(f.one) == "a=1 after a=1");
  CHECK(f.Read(f.two) == "b=2 after b=2");
}

TEST_CASE("If an insert fails, further syncs fail, and the intent log keeps all earlier ones") {
  Shards f;
  f.Restart();
  int synced = 0;
  {
    const auto store = f.stores->Open(f.one).value();
    FillDisk(".log");
    for (; synced < 100; ++synced) {
      REQUIRE(store->Apply({SlotId{8}, "a=" + std::string(200000, 'v'), "applied"}).ok());
      if (!store->Sync(std::to_string(synced + 1))().ok()) break;
    }
  }
  CHECK((0 < synced && synced < 50));
  f.Restart();
  CHECK(std::stoi(f.Read(f.one)) >= synced);
  CHECK(f.notices.empty());
}

uint64_t BytesOfFiles(const std::string& folder) {
  uint64_t bytes = 0;
  for (const auto& file : fs::directory_iterator(folder)) {
    std::error_code gone;
    if (const uint64_t size = file.file_size(gone); !gone) bytes += size;
  }
  return bytes;
}

TEST_CASE("An erased shard frees its space without further writes") {
  Shards f;
  f.Restart();
  Rng rng(1);
  std::string record = "a=";
  while (record.size() < 8000000) record.push_back(static_cast<char>(rng.Next()));
  f.Write(f.two, "b=2");
  f.Write(f.one, record);
  if (GENERATE(false, true)) f.Restart();  // The data then leaves the write-ahead log.
  const auto bytes = [&] { return BytesOfFiles(f.dir.path() + "/store.shards"); };
  REQUIRE(bytes() > 8000000);
  REQUIRE(f.stores->Erase(f.one).ok());
  for (int left = 600; left > 0 && bytes() > 2000000; --left)
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  CHECK(bytes() <= 2000000);
  CHECK(f.Read(f.two) == "b=2 after b=2");
}

TEST_CASE("Hundreds of small shards stay in memory, and make no file each") {
  Shards f;
  f.Restart();
  Rng rng(1);
  std::vector<ShardId> shards(300);
  for (ShardId& shard : shards) shard = ShardId::Random(rng);
  f.stores->Prepare(shards);
  const std::string record = "a=" + std::string(4000, '1');
  for (const ShardId& shard : shards) f.Write(shard, record);
  CHECK(std::distance(fs::directory_iterator(f.dir.path() + "/store.shards"), {}) < 30);
  CHECK(f.Restart().size() == shards.size());
  CHECK(f.Read(shards.back()) == record + " after a=1");
}

TEST_CASE("The log entries of shards outlast the process, and take no room beside the data") {
  Shards f;
  const auto append = [](StateMachine& store, uint64_t index, const std::string& entry) {
    store.log_store()->AppendEntry(index, entry);
    store.log_store()->TrimEntries(index - 2);
    return store.Sync("synced");
  };
  using Entries = std::vector<std::string>;
  // A program's own filter makes the store keep entries as keys, as release 0.2 does.
  rocks::WalEntries own;
  f.stores = RocksStore::ForEachShard(
      {f.dir.path() + "/store", true, [&](rocksdb::Options& rocks) { rocks.wal_filter = &own; }},
      SetOrDelete, ListFrom);
  REQUIRE(append(*f.stores->Open(f.one).value(), 2, "a key")().ok());
  f.Restart();
  {
    const auto one = f.stores->Open(f.one).value(), two = f.stores->Open(f.two).value();
    CHECK(one->log_store()->LoadEntries() == Entries{"a key"});
    REQUIRE(append(*one, 3, std::string(5000000, 'x'))().ok());
    CHECK(one->Bytes() < 1000000);
    for (const uint64_t index : {4, 5}) {
      REQUIRE(one->Apply({SlotId{7}, "gone", "applied"}).ok());
      const StateMachine::Wait joins = append(*one, index, std::to_string(index));
      REQUIRE(append(*two, index, "other")().ok());
    }
  }
  f.Restart();
  CHECK(f.stores->Open(f.one).value()->log_store()->LoadEntries() == Entries{"4", "5"});
  const bool erases = GENERATE(false, true);
  if (erases) CHECK(f.stores->Erase(f.two).ok());
  CHECK(f.stores->Open(f.two).value()->log_store()->LoadEntries().size() == (erases ? 0 : 2));
}

TEST_CASE("The first wait writes for all shards, and a sync that was dropped is not written") {
  Shards f;
  f.Restart();
  const ShardId three = ShardId::FromHex(std::string(40, '3')).value();
  std::vector<StateMachine::Wait> waits;
  for (const ShardId& shard : {f.one, f.two, three}) {
    const std::unique_ptr<StateMachine> store = f.stores->Open(shard).value();
    REQUIRE(store->Apply({SlotId{7}, "a=1", "applied"}).ok());
    waits.push_back(store->Sync("synced"));
  }
  waits.pop_back();
  REQUIRE(waits[0]().ok());
  waits.clear();
  f.Restart();
  CHECK(f.Read(f.one) == "a=1 synced");
  CHECK(f.Read(f.two) == "a=1 synced");
  CHECK(f.Read(three).empty());
}

TEST_CASE("A single store refuses a database that has other column families") {
  Shards f;
  f.Restart();
  f.Write(f.one, "a=1");
  f.stores.reset();
  const auto opened =
      RocksStore::Open({.path = f.dir.path() + "/store.shards"}, SetOrDelete, ListFrom);
  CHECK(absl::IsFailedPrecondition(opened.status()));
  CHECK(f.Restart() == std::vector<ShardId>{f.one});
}

TEST_CASE("The size of a shard is its own, and includes large values") {
  Shards f;
  f.Restart();
  Rng rng(1);
  std::string record = "a=";
  while (record.size() < 1000000) record.push_back(static_cast<char>(rng.Next()));
  f.Write(f.one, record);
  f.Restart();
  CHECK(f.Write(f.one, "b=1") > 1000000);
  CHECK(f.Write(f.two, "b=1") < 100000);
}

TEST_CASE("A damaged database of shards is set aside, and a second process is refused") {
  Shards f;
  f.Restart();
  f.Write(f.one, "a=1");
  const auto second =
      RocksStore::ForEachShard({.path = f.dir.path() + "/store"}, SetOrDelete, ListFrom);
  CHECK(absl::IsUnavailable(second->Stored().status()));
  f.Write(f.two, "b=2");
  f.stores.reset();
  for (const auto& file : fs::directory_iterator(f.dir.path() + "/store.shards")) {
    if (file.path().extension() == ".log" && file.file_size() > 20) FlipBit(file.path(), 20);
  }
  CHECK(f.Restart().empty());
  REQUIRE(f.notices.size() == 1);
  CHECK(f.notices[0].find("store.shards.damaged-1") != std::string::npos);
}

}  // namespace
}  // namespace clusterkit
