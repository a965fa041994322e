// RocksDB's own repair is of no use here. It forgets the files of large values, and the column
// families that have no table yet, and it leaves holes of which no bookmark knows.

#include "rocksdb/salvage.h"

#include <rocksdb/version.h>
#include <rocksdb/write_batch.h>

#include <filesystem>
#include <memory>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "rocksdb/damaged_folders.h"
#include "rocksdb/database.h"
#include "rocksdb/disowning.h"

namespace clusterkit::rocks {
namespace {

// A damaged database, which is open for reading.
struct Wreck {
  std::unique_ptr<RecoveryEnv> env;
  std::unique_ptr<::rocksdb::DB> db;
  std::vector<std::unique_ptr<::rocksdb::ColumnFamilyHandle>> families;
};

// CURRENT only names the MANIFEST, and RocksDB deletes all others when it has opened a database.
void MendCurrent(::rocksdb::Env& env, const std::string& path) {
  std::vector<std::string> names;
  if (!env.GetChildren(path, &names).ok()) return;
  std::erase_if(names, [](const auto& name) { return !absl::StartsWith(name, "MANIFEST-"); });
  // RocksDB has begun a new database before it noticed that CURRENT was lost.
  if (names.size() > 1) std::erase(names, "MANIFEST-000001");
  if (names.size() != 1) return;
  const std::string file = path + "/CURRENT", right = names.front() + "\n";
  std::string found;
  if (::rocksdb::ReadFileToString(&env, file, &found).ok() && found == right) return;
  ::rocksdb::WriteStringToFile(&env, right, file).PermitUncheckedError();  // The opening tells.
}

::rocksdb::Status OpenWreck(const Folder& like, const std::string& path, Wreck& wreck) {
  MendCurrent(like.base_env(), path);
  wreck.env = std::make_unique<RecoveryEnv>(&like.base_env(), RecoveryEnv::Logs::kPrefix);
  ::rocksdb::Options options = like.options();
  options.env = wreck.env.get();
  options.create_if_missing = false;
  options.paranoid_checks = false;  // A lost table then fails only the reads that need it.
  options.wal_filter = nullptr;
  options.listeners.clear();
  std::vector<std::string> names;
  ::rocksdb::Status status = ::rocksdb::DB::ListColumnFamilies(options, path, &names);
  if (!status.ok()) return status;
  std::vector<::rocksdb::ColumnFamilyDescriptor> families;
  families.reserve(names.size());
  for (const std::string& name : names) families.emplace_back(name, options);
  std::vector<::rocksdb::ColumnFamilyHandle*> handles;
#if ROCKSDB_MAJOR >= 10
  status = ::rocksdb::DB::OpenForReadOnly(options, path, families, &handles, &wreck.db);
#else
  ::rocksdb::DB* opened = nullptr;
  status = ::rocksdb::DB::OpenForReadOnly(options, path, families, &handles, &opened);
  wreck.db.reset(opened);
#endif
  for (::rocksdb::ColumnFamilyHandle* handle : handles) wreck.families.emplace_back(handle);
  return status;
}

// Copies all keys but the bookmark. Returns how many slots could not be read to their end. The
// store's own keys, which lie behind the slots, count as one more.
absl::StatusOr<int> CopyReadable(::rocksdb::DB& db, ::rocksdb::ColumnFamilyHandle* from,
                                 Folder& into, ::rocksdb::ColumnFamilyHandle* to) {
  constexpr size_t kBatchBytes = size_t{8} << 20;
  const ::rocksdb::Slice end(Database::kBookmarkKey);
  ::rocksdb::WriteBatch batch;
  CLUSTERKIT_RETURN_IF_ERROR(into.Judge(batch.DeleteRange(to, "", end)));
  CLUSTERKIT_RETURN_IF_ERROR(into.Judge(batch.Put(to, end, "")));
  ::rocksdb::ReadOptions reading;
  reading.iterate_upper_bound = &end;
  reading.fill_cache = false;
  int broken = 0;
  for (uint32_t slot = 0; slot <= kSlotCount; ++slot, ++broken) {
    const std::unique_ptr<::rocksdb::Iterator> at(db.NewIterator(reading, from));
    for (at->Seek(Database::Key(slot)); at->Valid(); at->Next()) {
      while (slot < kSlotCount && at->key().compare(Database::Key(slot + 1)) >= 0) ++slot;
      CLUSTERKIT_RETURN_IF_ERROR(into.Judge(batch.Put(to, at->key(), at->value())));
      if (batch.GetDataSize() < kBatchBytes) continue;
      CLUSTERKIT_RETURN_IF_ERROR(into.WriteDurably(batch));
      batch.Clear();
    }
    if (at->status().ok()) break;
  }
  CLUSTERKIT_RETURN_IF_ERROR(into.WriteDurably(batch));
  return broken;
}

// Returns what became of the shard, or nothing if the family has none.
absl::StatusOr<std::string> SalvageFamily(::rocksdb::DB& db, ::rocksdb::ColumnFamilyHandle* from,
                                          Folder& into) {
  std::string bookmark, present;
  const ::rocksdb::Status read = db.Get({}, from, Database::kBookmarkKey, &bookmark);
  if (read.IsNotFound()) return "";
  if (!read.ok()) return absl::StrCat("is lost here: ", read.ToString());
  if (!IsOfWholeCopy(bookmark)) return "had no whole copy there";

  CLUSTERKIT_ASSIGN_OR_RETURN(const Folder::FamilyPtr to, into.Family(from->GetName()));
  const ::rocksdb::Status found = into.db().Get({}, to.get(), Database::kBookmarkKey, &present);
  if (!found.IsNotFound()) CLUSTERKIT_RETURN_IF_ERROR(into.Judge(found));
  if (IsOfWholeCopy(present)) return "is left out, because this node has a whole copy again";

  CLUSTERKIT_ASSIGN_OR_RETURN(const int broken, CopyReadable(db, from, into, to.get()));
  CLUSTERKIT_ASSIGN_OR_RETURN(bookmark,
                              Disowned(bookmark, broken > 0 ? Loss::kAnyKeys : Loss::kLastWrites));
  ::rocksdb::WriteBatch batch;
  CLUSTERKIT_RETURN_IF_ERROR(into.Judge(batch.Put(to.get(), Database::kBookmarkKey, bookmark)));
  CLUSTERKIT_RETURN_IF_ERROR(into.WriteDurably(batch));
  if (broken == 0) return "is salvaged, and may lack its last writes";
  return absl::StrCat("is salvaged, but up to ", broken, " of its slots lack keys");
}

}  // namespace

absl::Status SalvageIfAsked(Folder& into, absl::FunctionRef<void(const absl::Status&)> say) {
  for (const std::string& path : UnsalvagedFolders(into.path())) {
    // Errors of these files only bring a second salvage, which finds whole copies.
    std::error_code ignored;
    if (!std::filesystem::exists(path + kSalvageRequest, ignored)) continue;
    Wreck wreck;
    if (const ::rocksdb::Status opened = OpenWreck(into, path, wreck); !opened.ok()) {
      say(absl::DataLossError(absl::StrCat(path, " cannot be salvaged: ", opened.ToString(),
                                           "; salvage the folder of another node")));
      std::filesystem::remove(path + kSalvageRequest, ignored);
      continue;
    }
    for (const auto& family : wreck.families) {
      CLUSTERKIT_ASSIGN_OR_RETURN(const std::string result,
                                  SalvageFamily(*wreck.db, family.get(), into));
      if (result.empty()) continue;
      const std::string& name = family->GetName();
      const bool alone = name == ::rocksdb::kDefaultColumnFamilyName;
      say(absl::DataLossError(
          absl::StrCat(alone ? "the shard" : "shard " + name, " in ", path, " ", result)));
    }
    std::filesystem::rename(path + kSalvageRequest, path + kSalvageReceipt, ignored);
  }
  return absl::OkStatus();
}

}  // namespace clusterkit::rocks
