// What protects a RocksStore from its program's options, from its text log and from other users.

#include <rocksdb/compaction_filter.h>
#include <rocksdb/db.h>
#include <rocksdb/table.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <string>

#include "absl/cleanup/cleanup.h"
#include "adapters/rocksdb/one_store.h"
#include "adapters/rocksdb/recovery_env.h"
#include "support/catch.h"

namespace clusterkit {
namespace {

namespace fs = std::filesystem;
using Fixture = OneStore;

std::unique_ptr<::rocksdb::DB> OpenDatabase(const ::rocksdb::Options& options,
                                            const std::string& path) {
  std::unique_ptr<::rocksdb::DB> db;
#if ROCKSDB_MAJOR >= 10
  REQUIRE(::rocksdb::DB::Open(options, path, &db).ok());
#else
  const ::rocksdb::Status opened = ::rocksdb::DB::Open(options, path, std::out_ptr(db));
  REQUIRE(opened.ok());
#endif
  return db;
}

TEST_CASE("A store tells how much its records have changed") {
  const Fixture f;
  f.Apply(1, "a=" + std::string(100'000, 'x'));
  const uint64_t changed = f.store->ChangedBytes();
  CHECK((changed > 100'000 && changed < 101'000));
  f.store->Frees({SlotId{1}, "b=1", ""});
  f.Sync();
  CHECK(f.store->ChangedBytes() == changed);
}

TEST_CASE("No option hides damage in a log") {
  using Configure = void (*)(::rocksdb::Options&);
  using Mode = ::rocksdb::WALRecoveryMode;
  const std::map<std::string, Configure> options = {
      {"paranoid_checks", [](::rocksdb::Options& o) { o.paranoid_checks = false; }},
      {"best_efforts_recovery", [](::rocksdb::Options& o) { o.best_efforts_recovery = true; }},
      {"wal_recovery_mode",
       [](::rocksdb::Options& o) { o.wal_recovery_mode = Mode::kPointInTimeRecovery; }}};
  for (const auto& [name, configure] : options) {
    CAPTURE(name);
    Fixture f;
    f.options.sync = true;
    f.options.configure = configure;
    REQUIRE(f.Open().ok());
    REQUIRE(f.notices.size() == 1);
    CHECK_THAT(f.notices[0], Catch::Matchers::EndsWith(name));
    for (int i = 0; i < 10; ++i) {
      f.Apply(1, "a=" + std::string(100, 'x'));
      f.Sync();
    }
    f.store.reset();
    FlipBit(f.File(".log"), 500);
    REQUIRE(f.Open().ok());
    CHECK(fs::exists(f.options.path + ".damaged-1"));
  }
}

TEST_CASE("Options that would break a later write or start are ignored") {
  Fixture f;
  f.options.configure = [](::rocksdb::Options& options) {
    options.row_cache = ::rocksdb::NewLRUCache(1 << 20);
    options.persist_stats_to_disk = options.inplace_update_support = true;
  };
  for (int start = 0; start < 2; ++start) REQUIRE(f.Open() == absl::OkStatus());
  CHECK_THAT(f.notices.at(0),
             Catch::Matchers::EndsWith("inplace_update_support, row_cache, persist_stats_to_disk"));
}

TEST_CASE("Options that would drop data or checksums are refused") {
  struct Filter : ::rocksdb::CompactionFilter {
    const char* Name() const override { return "filter"; }
  } filter;
  const int choice = GENERATE(range(0, 4));
  Fixture f;
  f.options.configure = [&](::rocksdb::Options& options) {
    ::rocksdb::BlockBasedTableOptions table;
    table.checksum = ::rocksdb::kNoChecksum;
    if (choice == 0) options.compaction_filter = &filter;
    if (choice == 1) options.compaction_style = ::rocksdb::kCompactionStyleFIFO;
    if (choice == 2) options.table_factory.reset(::rocksdb::NewBlockBasedTableFactory(table));
    if (choice == 3) options.table_factory.reset(::rocksdb::NewPlainTableFactory());
  };
  CHECK_THAT(f.Open().ToString(),
             Catch::Matchers::StartsWith("INVALID_ARGUMENT: RocksOptions::configure"));
}

TEST_CASE("A log in the format of recycled logs is read") {
  Fixture f;
  f.Apply(1, "a=1");
  f.Sync();
  f.options.sync = true;
  REQUIRE(f.Open().ok());
  f.store.reset();
  {
    ::rocksdb::Options recycling;
    recycling.recycle_log_file_num = 2;
    recycling.wal_recovery_mode = ::rocksdb::WALRecoveryMode::kSkipAnyCorruptedRecords;
    rocks::RecoveryEnv env(recycling.env, rocks::RecoveryEnv::Logs::kSynced);
    recycling.env = &env;
    const std::unique_ptr<::rocksdb::DB> db = OpenDatabase(recycling, f.options.path);
    ::rocksdb::WriteOptions synced;
    synced.sync = true;
    REQUIRE(db->Put(synced, std::string("\0\1b", 3), "2").ok());
    env.NoteSyncedLog();
  }
  std::ifstream log(f.File(".log"));
  if (log.seekg(6).get() != 5) WARN("this release of RocksDB has not used that format");
  REQUIRE(f.Open().ok());
  CHECK(f.List(1) == "a=1 b=2 ");
  CHECK(f.notices.empty());
}

TEST_CASE("A text log that cannot be written loses only its lines") {
  const TempDir dir;
  fs::create_symlink("/dev/full", dir.File("full"));
  rocks::RecoveryEnv env(::rocksdb::Env::Default(), rocks::RecoveryEnv::Logs::kSynced);
  for (const char* name : {"full", "missing/LOG", "LOG"}) {
    std::shared_ptr<::rocksdb::Logger> log;
    REQUIRE(env.NewLogger(dir.File(name), &log).ok());
    for (const size_t size : {1, 100'000, 1}) {
      ::rocksdb::Error(log, "%s", std::string(size, 'x').c_str());
      log->Flush();
    }
  }
  const std::string text = ReadTextFile(dir.File("LOG"));
  CHECK(std::ranges::count(text, '\n') == 3);
  CHECK_THAT(text, Catch::Matchers::EndsWith("Z [ERROR] x\n"));
}

TEST_CASE("Other users can open nothing of a store, even if an earlier release let them") {
  const absl::Cleanup restore = [before = umask(0)] { umask(before); };
  Fixture f;
  const auto check = [&] {
    for (const auto& file : fs::recursive_directory_iterator(f.dir.path())) {
      CAPTURE(file.path());
      CHECK((file.status().permissions() & ~fs::perms::owner_all) == fs::perms::none);
    }
  };
  f.Apply(1, "a=1");
  f.Sync();
  check();
  fs::copy(f.options.path, f.options.path + ".damaged-1");
  for (const auto& file : fs::recursive_directory_iterator(f.dir.path()))
    fs::permissions(file, fs::perms(0055), fs::perm_options::add);
  f.options.configure = [&](::rocksdb::Options& options) { options.db_log_dir = f.dir.File("t"); };
  REQUIRE(f.Open().ok());
  check();

  fs::permissions(f.options.path, fs::perms(0750));  // For a backup agent.
  REQUIRE(f.Open().ok());
  CHECK(fs::status(f.options.path).permissions() == fs::perms(0750));
}

}  // namespace
}  // namespace clusterkit
