// The block cache of a RocksStore whose data is larger than that cache.

#include <rocksdb/cache.h>
#include <rocksdb/options.h>
#include <rocksdb/table.h>
#if __has_include(<rocksdb/advanced_cache.h>)
#include <rocksdb/advanced_cache.h>  // Newer versions declare the methods of Cache here.
#endif

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "clusterkit/rocksdb/store.h"
#include "support/catch.h"
#include "support/temp_dir.h"

namespace clusterkit {
namespace {

std::unique_ptr<RocksStore> OpenOneValuePerSlot(const RocksOptions& options) {
  auto store = RocksStore::Open(
      options,
      [](SlotData& data, std::string_view value) {
        data.Put("key", value);
        return std::string();
      },
      [](const SlotData& data, std::string_view) { return data.Get("key").value_or(""); });
  REQUIRE(store.status() == absl::OkStatus());
  return *std::move(store);
}

TEST_CASE("Reading more data than cache_bytes keeps the block cache within that size") {
  constexpr uint16_t kSlots = 500;
  const std::string value(4000, 'v');
  const TempDir dir;
  std::shared_ptr<::rocksdb::Cache> cache;
  RocksOptions options{.path = dir.File("store")};
  options.cache_bytes = GENERATE(0, 200'000);
  options.configure = [&](::rocksdb::Options& rocks) {
    cache = rocks.table_factory->GetOptions<::rocksdb::BlockBasedTableOptions>()->block_cache;
  };
  std::unique_ptr<RocksStore> store = OpenOneValuePerSlot(options);
  for (uint16_t slot = 0; slot < kSlots; ++slot)
    REQUIRE(store->Apply({SlotId{slot}, value, "applied"}).ok());
  REQUIRE(store->Sync("synced")().ok());
  // A restart moves the data from the memtable into a table file.
  store.reset();
  store = OpenOneValuePerSlot(options);

  for (uint16_t slot = 0; slot < kSlots; ++slot)
    REQUIRE(store->Read(SlotId{slot}, "").value() == value);
  CHECK(cache->GetUsage() >= options.cache_bytes / 2);
  CHECK(cache->GetUsage() - cache->GetPinnedUsage() <= options.cache_bytes);
}

}  // namespace
}  // namespace clusterkit
