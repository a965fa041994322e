// What the intent log of a store keeps through crashes, power cuts and damage.

#include "adapters/rocksdb/intent_log.h"

#include <chrono>
#include <map>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "adapters/rocksdb/crc32c.h"
#include "adapters/rocksdb/rocks_node.h"
#include "adapters/rocksdb/texts.h"

namespace clusterkit::recovery_test {
namespace {

constexpr size_t kSector = 512, kRing = rocks::IntentLog::kBlocks * kPage;

// After Freeze(), Cut() leaves RocksDB as it was then, and the intent log as it is now.
struct LoggingNode : Node {
  LoggingNode() {
    own_env = false;
    Start();
  }
  void Freeze() {
    store.reset();
    store = stores->Open(shard).value();  // That inserts all writes so far.
    fs::copy(folder, frozen);
  }
  void Cut() {
    fs::copy(log, frozen, fs::copy_options::overwrite_existing);
    Stop();
    fs::remove_all(folder);
    fs::rename(frozen, folder);
  }

  const fs::path log = folder / "INTENT_LOG", frozen = dir.path() + "/frozen";
};

TEST_CASE("The checksum is CRC32C") { CHECK(rocks::Crc32c("123456789") == 0xe3069283); }

TEST_CASE("Writes that only the intent log has survive, whatever options the next process has") {
  LoggingNode node;
  node.Write(GENERATE(0, 40), 190000);  // The later writes then wrap around the ring's end.
  node.Freeze();
  node.Write(5, 190000);
  node.Write(5, 10);
  CHECK(fs::file_size(node.log) <= kRing);
  node.Cut();
  SECTION("the same") {}
  SECTION("no intent log") { node.options.intent_log = false; }
  SECTION("no syncs") { node.options.sync = false; }
  for (int start = 0; start < 2; ++start) {
    node.Start();
    CHECK(node.Kept() == node.values.size());
    CHECK(node.Copy() == kCopy);
    node.Crash();
  }
  node.Start();
  node.Stop();
  CHECK_FALSE(fs::exists(node.log));
  CHECK(node.notices.empty());
}

TEST_CASE("A frame of which any sectors are missing is dropped, and never comes back") {
  LoggingNode node;
  node.Write(8, 3000);  // These frames stay in the file, under those of the next process.
  node.Crash();
  node.Start();
  node.Freeze();
  node.Write(2);
  const std::string before = GENERATE(true, false) ? BytesOf(node.log) : Noise(3 * kPage, 999);
  node.Write(1, 1200);
  node.Cut();
  const int lost = GENERATE(range(1, 8));  // Of the frame's three sectors.
  for (size_t sector = 0; sector < 3; ++sector) {
    const size_t at = 2 * kPage + sector * kSector;
    if ((lost >> sector & 1) != 0) Overwrite(node.log, at, before.substr(at, kSector));
  }
  for (int start = 0; start < 2; ++start) {
    node.Start();
    CHECK(node.Kept() == 10);
    node.Crash();
  }
  CHECK(node.notices.size() == (lost == 7 ? 0 : 1));
  CHECK_FALSE(fs::exists(node.aside));
}

TEST_CASE("Damage to the intent log is no torn end, and a salvage keeps the writes before it") {
  LoggingNode node;
  node.Write(3);
  node.Freeze();
  node.Write(7);
  node.Cut();
  size_t kept = 5;
  SECTION("a frame in the middle") {
    Overwrite(node.log, 5 * kPage, GENERATE(std::string(kPage, 0), Noise(kPage, 999)));
  }
  SECTION("a sector in the place of its neighbour") {
    Overwrite(node.log, 5 * kPage + kSector, BytesOf(node.log).substr(5 * kPage, kSector));
  }
  SECTION("a bit of the last frame: its id, position, length, data or checksum") {
    Flip(node.log, 9 * kPage + GENERATE(0, 15, 18, 600, 1023));
    kept = 9;
  }
  SECTION("the file is missing, cut short or zeroed") {
    const int how = GENERATE(0, 1, 2);
    if (how == 0) fs::remove(node.log);
    if (how == 1) fs::resize_file(node.log, 2 * kPage);
    if (how == 2) Overwrite(node.log, 0, std::string(10 * kPage, 0));
    kept = 3;
  }
  node.Salvage();
  CHECK_THAT(node.notices.front(), Contains("INTENT_LOG"));
  CHECK(node.Kept() == kept);
  CHECK(node.Copy() != kCopy);
}

TEST_CASE("If RocksDB loses writes that the intent log lacks, no later write is replayed") {
  LoggingNode node;
  node.Freeze();
  size_t kept = 0;
  SECTION("their frames are overwritten") { node.Write(10, kRing / 8); }
  SECTION("they were too large for a frame") {
    node.Write(2);
    node.Write(1, kRing / 2);
    kept = 2;
  }
  node.Write(2);
  node.Cut();
  node.Salvage();
  CHECK(node.Kept() == kept);
}

TEST_CASE("A salvage replays no writes over a shard that stands at another point than the mark") {
  LoggingNode node;
  node.Freeze();
  node.Write(2);
  node.Write(1, 3 * kRing);  // This write fills the memtable,
  node.Write(1, kRing / 2);  // and this one has the shard flushed, but not the mark.
  // The MANIFEST names the last key of each table, which is the bookmark.
  const auto is_flushed = [&] {
    return BytesOf(node.Manifest()).find("\xff\xff\x01") != std::string::npos;
  };
  for (int left = 600; left > 0 && !is_flushed(); --left)
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  node.Crash();
  Flip(node.Files(".log").front(), 1000);
  node.Salvage();
  CHECK(node.Kept() == 3);
}

TEST_CASE("A replay finds the log entries, and gives an erased shard's writes to no other") {
  LoggingNode node;
  node.Freeze();
  for (const uint64_t index : {1, 2, 3}) {
    for (LogStore* entries : {node.store->log_store(), node.store->request_store()}) {
      entries->AppendEntry(index, absl::StrCat(index));
      entries->TrimEntries(index == 3 ? 1 : 0);
    }
    node.Write(1);
  }
  node.Cut();
  node.Start();
  for (LogStore* entries : {node.store->log_store(), node.store->request_store()})
    CHECK(entries->LoadEntries() == std::vector<std::string>{"2", "3"});
  node.Write(1);
  node.store.reset();
  REQUIRE(node.stores->Erase(node.shard).ok());
  node.stores->Prepare({node.shard});
  node.Crash();
  node.Start();
  CHECK(node.Kept() == 0);
  CHECK(node.notices.empty());
}

TEST_CASE("Answers that share a key stay until the last of them is trimmed") {
  LoggingNode node;
  for (const uint64_t index : {1, 2, 3}) {
    node.store->request_store()->AppendEntry(index, absl::StrCat(index));
    node.Write(1);
  }
  node.Write(1, kRing / 2);  // That inserts all writes so far.
  const uint64_t trimmed = GENERATE(2, 3);
  node.store->request_store()->TrimEntries(trimmed);
  node.Write(1);
  node.Start();
  const std::vector<std::string> left = node.store->request_store()->LoadEntries();
  CHECK((trimmed == 3 ? left.empty() : !left.empty() && left.back() == "3"));
}

TEST_CASE("A quiet store passes its writes on to RocksDB by itself") {
  LoggingNode node;
  node.Write(1, 100000);
  for (int left = 600; left > 0 && node.store->Bytes() < 100000; --left)
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  CHECK(node.store->Bytes() >= 100000);
  CHECK(node.Kept() == 1);
}

// Does the same to a store and to a map for each slot.
struct Twins {
  using Keys = std::map<std::string, std::string>;

  std::string AnyKey() { return absl::StrCat(rng.Below(12)); }
  // Changes some keys, also from within a scan, which must not see that.
  std::string Apply(SlotData& data) {
    Keys keys = model[data.slot()], seen;
    const auto change = [&] {
      const std::string key = AnyKey();
      REQUIRE(data.Get(key).value_or("none") == (keys.contains(key) ? keys[key] : "none"));
      if (rng.Chance(300)) return keys.erase(key), data.Delete(key);
      data.Put(key,
               keys[key] = std::string(rng.Chance(100) ? 60000 : 0, 'v') + absl::StrCat(++writes));
    };
    change();
    const Keys before = keys;
    data.Scan("", [&](std::string_view key, std::string_view value) {
      if (rng.Chance(200)) change();
      return seen.emplace(key, value).second;
    });
    REQUIRE((seen == before));
    if (rng.Chance(200)) throw std::runtime_error("undo");
    model[data.slot()] = keys;
    return "";
  }
  static Keys KeysOf(StateMachine::Pieces& pieces) {
    Keys keys;
    for (std::string piece; !(piece = pieces().value()).empty();) {
      for (std::string_view rest = piece; const auto key = rocks::TakeText(rest);)
        keys.emplace(*key, rocks::TakeText(rest).value_or(""));
    }
    return keys;
  }
  void Step(StateMachine& store) {
    const SlotId slot{static_cast<uint16_t>(rng.Below(3))};
    try {
      const bool applied = store.Apply({slot, "", "applied"}).ok();
      REQUIRE(applied);
    } catch (const std::runtime_error&) {
      store.Bytes();
    }
    if (rng.Chance(30)) {
      REQUIRE(store.Restore({slot, "", "cleared"}, /*first=*/true).ok());
      model.erase(slot);
    }
    if (rng.Chance(300)) REQUIRE(store.Sync("synced")().ok());
    if (!rng.Chance(200)) return;
    auto& [pieces, keys] = copies[rng.Below(4)];
    if (pieces) REQUIRE((KeysOf(pieces) == keys));
    pieces = store.Copy(slot);
    keys = model[slot];
  }

  Rng rng{1};
  int writes = 0;
  std::map<SlotId, Keys> model;
  std::map<uint64_t, std::pair<StateMachine::Pieces, Keys>> copies;
};

TEST_CASE("Reads, scans and open copies agree with a model, however far the inserts have come") {
  Node node;
  node.options.intent_log = GENERATE(true, false);
  Twins twins;
  for (int start = 0; start < 3; ++start) {
    const auto stores = RocksStore::ForEachShard(
        node.options, [&](SlotData& data, std::string_view) { return twins.Apply(data); },
        [](const SlotData&, std::string_view) { return ""; });
    const auto store = stores->Open(node.shard).value();
    for (int step = 0; step < 1200; ++step) twins.Step(*store);
    REQUIRE(store->Sync("synced")().ok());
    twins.copies.clear();
  }
}

}  // namespace
}  // namespace clusterkit::recovery_test
