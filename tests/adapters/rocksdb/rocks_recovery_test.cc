// How a store on RocksDB opens after a crash or a power cut, and how a damaged one is salvaged.

#include <string>
#include <vector>

#include "adapters/rocksdb/rocks_node.h"
#include "adapters/rocksdb/unsynced_writes.h"

namespace clusterkit::recovery_test {
namespace {

TEST_CASE("RocksDB does not flush past a write whose sync has failed for lack of space") {
  struct Resumes : ::rocksdb::EventListener {
    void OnErrorRecoveryBegin(::rocksdb::BackgroundErrorReason /*reason*/,
                              ::rocksdb::Status /*error*/, bool* resumes) override {
      seen = *resumes;
    }
    std::atomic<bool> seen = false;
  };
  const auto resumes = std::make_shared<Resumes>();
  Node node;
  node.listener = resumes;
  node.Start();
  node.Write(3);
  node.machine.files->log_is_full = true;
  REQUIRE(absl::IsResourceExhausted(node.store->Sync(node.store->Bookmark())()));
  CHECK_FALSE(resumes->seen);
  node.machine.files->log_is_full = false;
  node.Start();
  CHECK(node.Kept() == 3);
}

TEST_CASE("A write that was torn before its sync is dropped, and all earlier writes stay") {
  Node node;
  node.Start();
  const size_t synced = GENERATE(0, 20);
  node.Write(static_cast<int>(synced));
  const size_t begin = fs::file_size(node.Log()), border = (begin / kPage + 1) * kPage;
  node.Write(1, GENERATE(10000, 100000));
  node.Crash();
  const fs::path log = node.Log();
  const size_t end = fs::file_size(log);
  const size_t from = GENERATE(true, false) ? begin : border;
  SECTION("it is cut") { fs::resize_file(log, from + 3); }
  SECTION("it ends in zeros") { Overwrite(log, from, std::string(end - from, 0)); }
  SECTION("it ends in garbage") { Overwrite(log, from, Noise(end - from, 999)); }
  SECTION("it has a hole") { Overwrite(log, from, std::string(border + kPage - from, 0)); }
  SECTION("an older part of the log shows in its place") {
    Overwrite(log, from, "lost" + BytesOf(log).substr(0, std::min(begin, size_t{3000})));
  }
  SECTION("a newer log has nothing in it") {
    Overwrite(log, from, std::string(end - from, 0));
    Overwrite(node.folder / "000099.log", 0, std::string(GENERATE(0, 5000), 0));
  }
  const std::string torn = BytesOf(log);
  node.Start();
  REQUIRE(node.notices.size() == 1);
  CHECK_THAT(node.notices[0], Contains("unfinished write"));
  REQUIRE(node.Kept() == synced);
  node.values.pop_back();
  node.Write(1);
  node.Crash();
  Overwrite(log, 0, torn);  // The next power cut may undo its deletion.
  node.Start();
  CHECK(node.Kept() == synced + 1);
  CHECK(node.Copy() == kCopy);
}

TEST_CASE("Damage to writes that were synced is no torn end") {
  Node node;
  node.Start();
  node.Write(99);
  const fs::path log = node.Log();
  const size_t last = fs::file_size(log);
  node.Write(1);
  SECTION("a page in the middle") {
    node.Crash();
    Overwrite(log, 3 * kPage, GENERATE(std::string(kPage, 0), Noise(kPage, 999)));
  }
  SECTION("zeros from the start of the log, which RocksDB would skip") {
    node.Crash();
    Overwrite(log, 0, std::string(last, 0));
  }
  SECTION("the write before the last one") {
    node.Crash();
    Overwrite(log, last - 500, "garbage");
  }
  SECTION("one bit of the last write: its checksum, length, type or data") {
    node.Crash();
    Flip(log, last + GENERATE(1, 5, 6, 500), 16);
  }
  SECTION("the last write before a stop") {
    node.Stop();
    Overwrite(log, last + 500, "garbage");
  }
  const std::string damaged = BytesOf(log);
  node.Start();
  CHECK(node.Kept() == 0);
  REQUIRE(node.notices.size() == 1);
  CHECK(BytesOf(node.aside / log.filename()) == damaged);
}

TEST_CASE("After a stop no end of the log passes for torn") {
  Node node;
  node.options.sync = GENERATE(true, false);
  node.Start();
  node.Write(100, 10);
  const fs::path log = node.Log();
  const size_t hundred = fs::file_size(log);
  node.Write(20, 10);
  node.Stop();
  const size_t from = fs::file_size(log) - kPage;
  SECTION("zeros") { Overwrite(log, from, std::string(kPage, 0)); }
  SECTION("garbage") { Overwrite(log, from, Noise(kPage, 999)); }
  SECTION("it is cut between two writes") { fs::resize_file(log, hundred); }
  node.Start();
  CHECK(fs::exists(node.aside));
  CHECK(node.Kept() == 0);
}

TEST_CASE("After a crash only the recent end of the log passes for torn") {
  Node node;
  node.Start();
  node.Write(10);
  const fs::path log = node.Log();
  const size_t ten = fs::file_size(log);
  SECTION("megabytes follow") { node.Write(25, 100000); }
  SECTION("seconds pass") {
    for (int renewal = 0; renewal < 2; ++renewal) {
      node.machine.clock->seconds_ahead += 5;
      node.Write(1);
    }
  }
  node.Crash();
  Overwrite(log, ten, std::string(fs::file_size(log) - ten, 0));
  node.Start();
  CHECK(fs::exists(node.aside));
}

TEST_CASE("The end of a log is damaged, and not torn, if a newer log has writes") {
  Node node;
  node.many_logs = true;
  node.Start();
  node.Write(200);
  node.Crash();
  REQUIRE(node.Files(".log").size() > 1);
  const fs::path log = node.Files(".log").front();
  Overwrite(log, fs::file_size(log) - 600, std::string(600, 0));
  node.Start();
  CHECK(fs::exists(node.aside));
}

TEST_CASE("A MANIFEST may be torn behind its last sync, and not before") {
  Node node;
  node.Start();
  node.Write(10);
  node.Start();
  node.Crash();
  const fs::path manifest = node.Manifest(), note = node.Files("SYNCED_MANIFEST").back();
  const size_t end = fs::file_size(manifest);
  const std::string cut_record("\x12\x34\x56\x78\x00\x10\x01 and so on", 17);
  bool torn = true;
  SECTION("garbage") { Append(manifest, Noise(40000, 999)); }
  SECTION("a hole before further records") {
    Append(manifest, cut_record + std::string(kPage, 0) + BytesOf(manifest));
  }
  SECTION("zeros, also after a release that kept no note of its syncs") {
    Append(manifest, cut_record + std::string(2 * kPage, 0));
    if (GENERATE(false, true)) fs::remove(note);
  }
  SECTION("a note that is itself torn") {
    Overwrite(note, 0, GENERATE(std::string(30, 0), Noise(30, 1)));
  }
  SECTION("a bit of its last record") {
    Flip(manifest, end - 3);
    if (GENERATE(false, true)) fs::remove(note);
    torn = false;
  }
  SECTION("a synced record is cut") {
    fs::resize_file(manifest, end - 3);
    torn = false;
  }
  node.Start();
  CHECK(fs::exists(node.aside) == !torn);
  CHECK(node.Kept() == (torn ? 10 : 0));
}

TEST_CASE("A torn MANIFEST stays torn through a second power cut, before CURRENT names the next") {
  Node node;
  node.Start();
  node.Write(10);
  node.Crash();
  Append(node.Manifest(), Noise(40000, 999));
  node.CrashInStartBefore("CURRENT");
  for (int start = 0; start < 4; ++start) node.Start();
  CHECK_FALSE(fs::exists(node.aside));
  CHECK(node.Kept() == 10);
  CHECK(node.Files("SYNCED_MANIFEST").size() <= 2);
}

TEST_CASE("Without syncs a spoilt log is not forgotten if the next start is interrupted") {
  Node node;
  node.options.sync = false;
  node.Start();
  node.Write(20);
  const size_t twenty = fs::file_size(node.Log());
  node.Write(10);
  node.Crash();
  Overwrite(node.Log(), twenty + 100, std::string(kPage, 0));
  node.CrashInStartBefore("OPTIONS-");
  node.Start();
  CHECK(node.Kept() == 20);
  CHECK(node.Copy() != kCopy);
}

TEST_CASE("The parent of a folder is synced, unless the folder is a mount point") {
  struct Refusing : Machine {
    ::rocksdb::Status NewDirectory(const std::string& /*name*/,
                                   std::unique_ptr<::rocksdb::Directory>* /*result*/) override {
      return ::rocksdb::Status::IOError("no syncs here");
    }
  } machine;
  const TempDir dir;
  CHECK_FALSE(rocks::SyncNameOfFolder(machine, dir.path()).ok());
  CHECK(rocks::SyncNameOfFolder(machine, "/proc").ok());
}

TEST_CASE("Without syncs a copy stays in sync through a crash, and through a stop and a reboot") {
  Node node;
  node.options.sync = false;
  node.many_logs = true;
  node.Start();
  node.Write(200);
  size_t kept = 200;
  SECTION("a crash") { node.Crash(); }
  SECTION("a crash amid a write") {
    node.Crash();
    fs::resize_file(node.Log(), fs::file_size(node.Log()) - 100);
    --kept;
  }
  SECTION("a stop and a reboot") {
    node.Stop();
    node.Reboot();
  }
  SECTION("a crash, a start with syncs, and a power cut") {
    node.Crash();
    node.options.sync = true;
    node.Start();
    node.Crash();
    node.Reboot();
  }
  node.Start();
  CHECK(node.Kept() == kept);
  CHECK(node.Copy() == kCopy);
  CHECK(node.notices.size() == 200 - kept);
}

TEST_CASE("Without syncs a power cut leaves the earlier writes, as a copy that is not in sync") {
  Node node;
  node.options.sync = false;
  node.many_logs = true;
  node.Start();
  node.Write(10);
  node.Start();
  node.Write(10);
  const fs::path first = node.Log();
  const size_t twenty = fs::file_size(first);
  node.Write(200);
  node.Crash();
  node.Reboot();
  REQUIRE(node.Log() != first);
  size_t kept = 20;
  SECTION("nothing seems to be missing") { kept = 220; }
  SECTION("the next process syncs") {
    node.options.sync = true;
    kept = 220;
  }
  SECTION("a hole") { Overwrite(first, twenty + 100, std::string(kPage, 0)); }
  SECTION("an older log ends early, between two writes") { fs::resize_file(first, twenty); }
  SECTION("an older log is empty") {
    fs::resize_file(first, 0);
    kept = 10;
  }
  node.Start();
  CHECK(node.Kept() == kept);
  const uint64_t copy = node.Copy();
  CHECK(copy != kCopy);
  REQUIRE(node.notices.size() == 1);
  CHECK_THAT(node.notices[0], Contains("power cut"));
  node.Crash();
  node.Start();
  CHECK(node.Kept() == kept);
  CHECK(node.Copy() == copy);
}

TEST_CASE("A salvage brings back the writes before the damage, as a copy that is not in sync") {
  Node node;
  node.Start();
  const size_t bytes = GENERATE(500, 20000);
  node.Write(20, bytes);
  if (GENERATE(false, true)) node.Start();  // The writes are in tables then.
  node.Write(20, bytes);
  const size_t forty = fs::file_size(node.Log());
  node.Write(5, bytes);
  node.Crash();
  size_t kept = 45;
  SECTION("a bit of the log") {
    Flip(node.Log(), forty + 100);
    kept = 40;
  }
  SECTION("CURRENT is lost") { fs::remove(node.folder / "CURRENT"); }
  node.Start();
  CHECK(node.stores->DamagedFolders() == std::vector{fs::canonical(node.aside).string()});
  node.Salvage();
  CHECK(node.Kept() == kept);
  CHECK(node.Copy() != kCopy);
  CHECK_THAT(node.notices.back(), Contains("is salvaged"));
  CHECK(node.stores->DamagedFolders().empty());
  node.values.resize(kept);
  node.Write(1);
  node.Start();
  CHECK(node.Kept() == kept + 1);
}

TEST_CASE("A salvage skips what it cannot read, and no other copy can share the result's log") {
  Node node;
  node.Start();
  const bool large = GENERATE(false, true);
  node.Write(100, large ? 20000 : 1000);
  node.Start();
  node.Stop();
  const fs::path file = node.Files(large ? ".blob" : ".sst").back();
  Flip(file, fs::file_size(file) / 2);
  std::ofstream(node.folder / "DAMAGED") << "by a test\n";
  node.Salvage();
  int kept = 0;
  for (size_t write = 0; write < 100; ++write) kept += node.Has(write) ? 1 : 0;
  CHECK((90 <= kept && kept < 100));
  CHECK(node.End() == Position{Epoch{}, 1});
  CHECK_THAT(node.notices.back(), Contains("lack keys"));
  CHECK(node.stores->DamagedFolders().size() == 1);
}

TEST_CASE("A folder that has lost a table is still named after its salvage") {
  Node node;
  node.Start();
  node.Write(10);
  node.Start();
  if (GENERATE(false, true)) node.Write(10);  // The bookmark can be read then.
  node.Stop();
  fs::remove(node.Files(".sst").back());
  node.Salvage();
  CHECK(node.stores->DamagedFolders().size() == 1);
  CHECK_FALSE(fs::exists(node.aside / "SALVAGE"));
}

TEST_CASE("A database whose folder cannot be renamed is set aside whole, also across a crash") {
  Node node;
  fs::create_directory(node.dir.path() + "/volume");
  fs::create_directory_symlink("volume", node.folder);
  node.Start();
  node.Write(10);
  node.Stop();
  std::ofstream(node.folder / "DAMAGED") << "by a test\n";
  if (const std::string moved = GENERATE("", "DAMAGED", "CURRENT"); !moved.empty()) {
    fs::create_directory(node.folder / "damaged-unfinished");
    fs::rename(node.folder / moved, node.folder / "damaged-unfinished" / moved);
  }
  node.Start();
  CHECK(node.Kept() == 0);
  CHECK(fs::exists(node.folder / "damaged-1/CURRENT"));
  std::ofstream(node.folder / "damaged-1/SALVAGE").flush();
  node.Start();
  CHECK(node.Kept() == 10);
}

TEST_CASE("A single shard's database still counts as stored while it is partly set aside") {
  Node node;
  fs::create_directories(node.options.path + "/damaged-unfinished");
  const auto stores = RocksStore::ForEachShard(
      node.options, [](SlotData&, std::string_view) { return ""; },
      [](const SlotData&, std::string_view) { return ""; });
  CHECK(stores->Stored().value() == std::vector{ShardId()});
}

TEST_CASE("Of two damaged folders the one with the furthest history is salvaged") {
  Node node;
  node.Start();
  const int first = GENERATE(5, 30);
  for (const int writes : {first, 35 - first}) {
    node.values.clear();
    node.Write(writes);
    node.SetAside();
  }
  std::ofstream(node.folder.string() + ".damaged-2/SALVAGE").flush();
  std::ofstream(node.aside / "SALVAGE").flush();
  node.Start();
  CHECK(node.Kept() == 30);
  CHECK(node.stores->DamagedFolders().empty());
}

TEST_CASE("A folder that a salvage leaves out is still named if it is ahead of the node's copy") {
  Node node;
  node.Start();
  node.Write(10);
  node.SetAside();
  node.values.clear();
  const int present = GENERATE(9, 10);
  node.Write(present);
  node.Salvage();
  CHECK(node.stores->DamagedFolders().size() == (present < 10 ? 1 : 0));
}

TEST_CASE("A salvage never replaces a whole copy, and one that fails stops no start") {
  Node node;
  node.Start();
  node.Write(10);
  node.Stop();
  const bool readable = GENERATE(true, false);
  Flip(readable ? node.Log() : node.Manifest(), readable ? 5000 : 10);
  node.Start();
  node.values.clear();
  node.Write(2, 300);
  node.Salvage();
  CHECK(node.Kept() == 2);
  CHECK(node.Copy() == kCopy);
  CHECK_THAT(node.notices.back(), Contains(readable ? "whole copy again" : "cannot be salvaged"));
  CHECK_FALSE(fs::exists(node.aside / "SALVAGE"));
}

TEST_CASE("A relative path stays where it was when the working directory changes") {
  Node node;
  const fs::path before = fs::current_path();
  fs::create_directory(node.dir.path() + "/elsewhere");
  fs::current_path(node.dir.path());
  const auto stores = RocksStore::ForEachShard(
      {.path = "store"}, [](SlotData&, std::string_view) { return ""; },
      [](const SlotData&, std::string_view) { return ""; });
  fs::current_path("elsewhere");
  const bool opened = stores->Open(node.shard).ok();
  fs::current_path(before);
  CHECK(opened);
  CHECK(fs::exists(node.folder));
}

}  // namespace
}  // namespace clusterkit::recovery_test
