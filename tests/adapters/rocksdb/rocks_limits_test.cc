// A RocksStore whose program asks for more memory than there is, or stores too large a value.

#include <sys/mman.h>

#include <cstddef>
#include <memory>
#include <new>
#include <string>
#include <string_view>
#include <utility>

#include "adapters/wire/allocation_meter.h"
#include "clusterkit/rocksdb/store.h"
#include "support/catch.h"
#include "support/temp_dir.h"

namespace clusterkit {
namespace {

constexpr SlotId kSlot{7};

// The key "kept" is synced. Each later write calls `change`.
template <typename Change>
std::unique_ptr<RocksStore> OpenWithOneKey(const TempDir& dir, Change change) {
  auto store = RocksStore::Open(
      {.path = dir.File("store")},
      [change](SlotData& data, std::string_view record) {
        record == "first" ? data.Put("kept", "old") : change(data);
        return std::string();
      },
      [](const SlotData& data, std::string_view key) { return data.Get(key).value_or(""); });
  REQUIRE(store.status() == absl::OkStatus());
  REQUIRE((*store)->Apply({kSlot, "first", "applied"}).ok());
  REQUIRE((*store)->Sync("synced")().ok());
  return *std::move(store);
}

TEST_CASE("A write that runs out of memory is undone, or the store saves nothing more") {
  size_t failing = 0;
  for (bool threw = true; threw;) {
    ++failing;
    CAPTURE(failing);
    const TempDir dir;
    const auto store = OpenWithOneKey(dir, [failing](SlotData& data) {
      testing::FailAllocation(failing);
      for (const char* key : {"a", "b", "c", "d", "kept"}) data.Put(key, "new");
      testing::FailAllocation(0);
    });
    try {
      const absl::Status applied = store->Apply({kSlot, "second", "applied"}).status();
      REQUIRE(applied.ok());
      threw = false;
    } catch (const std::bad_alloc&) {
      const absl::StatusOr<std::string> kept = store->Read(kSlot, "kept");
      REQUIRE(kept.value_or("old") == "old");
      REQUIRE(store->Read(kSlot, "a").value_or("").empty());
      CHECK(store->Copy(kSlot)().ok() == kept.ok());
      CHECK(store->Sync("synced")().ok() == kept.ok());
    }
  }
  CHECK(failing > 1);
}

TEST_CASE("A value that RocksDB cannot hold fails its write, and harms nothing else") {
  constexpr size_t kBytes = size_t{4} << 30;
  // The store must refuse the value before it reads a byte.
  void* const huge = mmap(nullptr, kBytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  REQUIRE(huge != MAP_FAILED);
  const TempDir dir;
  const auto store = OpenWithOneKey(dir, [huge](SlotData& data) {
    data.Put("kept", "new");
    data.Put("huge", {static_cast<const char*>(huge), kBytes});
    data.Delete("kept");
    CHECK_FALSE(data.Get("kept"));  // A program may loop until a key is gone.
  });
  CHECK(absl::IsOutOfRange(store->Apply({kSlot, "second", "applied"}).status()));
  CHECK(store->Read(kSlot, "kept").value() == "old");
  CHECK(store->Sync("synced")().ok());
  munmap(huge, kBytes);
}

}  // namespace
}  // namespace clusterkit
