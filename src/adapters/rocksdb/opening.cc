#include "adapters/rocksdb/opening.h"

#include <rocksdb/version.h>
#include <rocksdb/write_batch.h>

#include <algorithm>
#include <filesystem>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "adapters/rocksdb/damaged_folders.h"
#include "adapters/rocksdb/database.h"
#include "adapters/rocksdb/disowning.h"
#include "adapters/rocksdb/folder.h"
#include "adapters/rocksdb/intent_log.h"
#include "adapters/rocksdb/merged_changes.h"
#include "base/status_macros.h"

namespace clusterkit::rocks {

// Copies what a damaged database still has into the one that took its place.

// Salvages each folder that was set aside from `into`, and in which an operator has asked for that.
// Each shard comes from the folder in which its history goes furthest, and a shard of which `into`
// has a whole copy is left alone. What is salvaged is not in sync: see Disowned(). A folder stays
// among UnsalvagedFolders() if a part of it is unreadable, or ahead of what `into` has.
// `say` hears how it went, and an error is one of `into`. An interrupted salvage is done again at
// the next start.
absl::Status SalvageIfAsked(Folder& into, absl::FunctionRef<void(const absl::Status&)> say);

namespace {

// A damaged database, which is open for reading.
struct Wreck {
  std::string path;
  bool exhausted = true;  // It has nothing that the new database lacks.
  std::unique_ptr<RecoveryEnv> env;
  std::unique_ptr<::rocksdb::DB> db;
  std::vector<std::unique_ptr<::rocksdb::ColumnFamilyHandle>> families;
  IntentLog::Recovered log;
  MergedChanges::ByFamily logged;  // The changes of `log`.
};

// A shard of which a wreck has a whole copy.
struct Find {
  Wreck* wreck;
  ::rocksdb::ColumnFamilyHandle* family;
  std::string bookmark;
  Position end;
};

using Say = absl::FunctionRef<void(const absl::Status&)>;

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

::rocksdb::Status OpenWreck(const Folder& like, Wreck& wreck) {
  const std::string& path = wreck.path;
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
  if (!status.ok()) return status;
  // The writes before the damage are worth having, and a later salvage may find the file readable.
  status = IntentLog::Recover(*wreck.db, like.base_env(), wreck.log);
  if (!status.ok() && !(status.IsCorruption() && wreck.log.in_use)) wreck.exhausted = false;
  return MergedChanges::Read(wreck.log.changes, wreck.logged);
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

absl::Status FateOf(const Wreck& wreck, const std::string& family, const std::string& fate) {
  const bool alone = family == ::rocksdb::kDefaultColumnFamilyName;
  return absl::DataLossError(
      absl::StrCat(alone ? "the shard" : "shard " + family, " in ", wreck.path, " ", fate));
}

void FindShards(Wreck& wreck, std::vector<Find>& finds, Say say) {
  for (const auto& family : wreck.families) {
    std::string bookmark;
    ::rocksdb::Status read = wreck.db->Get({}, family.get(), Database::kBookmarkKey, &bookmark);
    // Families are flushed one by one. So with a damaged write-ahead log, a shard may be ahead of
    // the intent log's mark or behind it.
    MergedChanges& logged = wreck.logged[family->GetID()];
    if ((read.ok() || read.IsNotFound()) && logged.Follows(bookmark)) {
      bookmark = logged.bookmark();
      read = {};
    } else {
      logged = {};
    }
    if (read.IsNotFound()) continue;
    if (!read.ok()) {
      wreck.exhausted = false;
      say(FateOf(wreck, family->GetName(), "is lost here: " + read.ToString()));
    } else if (const std::optional<Position> end = EndOfWholeCopy(bookmark)) {
      finds.push_back({&wreck, family.get(), std::move(bookmark), *end});
    } else {
      say(FateOf(wreck, family->GetName(), "had no whole copy there"));
    }
  }
}

struct Salvaged {
  std::string fate;
  bool exhausted;  // See Wreck.
};

absl::StatusOr<Salvaged> SalvageShard(const Find& find, Folder& into) {
  CLUSTERKIT_ASSIGN_OR_RETURN(const Folder::FamilyPtr to, into.Family(find.family->GetName()));
  std::string present;
  const ::rocksdb::Status found = into.db().Get({}, to.get(), Database::kBookmarkKey, &present);
  if (!found.IsNotFound()) CLUSTERKIT_RETURN_IF_ERROR(into.Judge(found));
  if (const std::optional<Position> end = EndOfWholeCopy(present)) {
    const std::string fate = "is left out, because this node has a whole copy again";
    if (find.end <= *end) return Salvaged{fate, true};
    return Salvaged{fate + ". That copy is older or has holes, so keep the folder", false};
  }

  CLUSTERKIT_ASSIGN_OR_RETURN(const int broken,
                              CopyReadable(*find.wreck->db, find.family, into, to.get()));
  CLUSTERKIT_ASSIGN_OR_RETURN(
      const std::string bookmark,
      Disowned(find.bookmark, broken > 0 ? Loss::kAnyKeys : Loss::kLastWrites));
  ::rocksdb::WriteBatch batch;
  MergedChanges& logged = find.wreck->logged[find.family->GetID()];
  CLUSTERKIT_RETURN_IF_ERROR(into.Judge(logged.Fill({into.db(), to, into.reclaimer(), batch})));
  CLUSTERKIT_RETURN_IF_ERROR(into.Judge(batch.Put(to.get(), Database::kBookmarkKey, bookmark)));
  CLUSTERKIT_RETURN_IF_ERROR(into.WriteDurably(batch));
  if (broken == 0) return Salvaged{"is salvaged, and may lack its last writes", true};
  return Salvaged{absl::StrCat("is salvaged, but up to ", broken, " of its slots lack keys"),
                  false};
}

// Errors of these files only bring a second salvage, which finds whole copies.
void AnswerRequest(const Wreck& wreck) {
  std::error_code ignored;
  if (wreck.exhausted) {
    std::filesystem::rename(wreck.path + kSalvageRequest, wreck.path + kSalvageReceipt, ignored);
  } else {
    std::filesystem::remove(wreck.path + kSalvageReceipt, ignored);
    std::filesystem::remove(wreck.path + kSalvageRequest, ignored);
  }
}

}  // namespace

absl::Status SalvageIfAsked(Folder& into, Say say) {
  std::list<Wreck> wrecks;
  std::vector<Find> finds;
  for (const std::string& path : UnsalvagedFolders(into.path())) {
    if (std::error_code ignored; !std::filesystem::exists(path + kSalvageRequest, ignored))
      continue;
    Wreck& wreck = wrecks.emplace_back();
    wreck.path = path;
    if (const ::rocksdb::Status opened = OpenWreck(into, wreck); opened.ok()) {
      FindShards(wreck, finds, say);
    } else {
      wreck.exhausted = false;
      say(absl::DataLossError(absl::StrCat(path, " cannot be salvaged: ", opened.ToString(),
                                           "; salvage the folder of another node")));
    }
  }
  // The first copy of a shard wins, and the numbers of the folders say nothing about their age.
  std::ranges::sort(finds, std::greater(), &Find::end);
  for (const Find& find : finds) {
    CLUSTERKIT_ASSIGN_OR_RETURN(const Salvaged salvaged, SalvageShard(find, into));
    if (!salvaged.exhausted) find.wreck->exhausted = false;
    say(FateOf(*find.wreck, find.family->GetName(), salvaged.fate));
  }
  for (const Wreck& wreck : wrecks) AnswerRequest(wreck);
  return absl::OkStatus();
}

absl::StatusOr<std::shared_ptr<Folder>> OpenForStores(const RocksOptions& options,
                                                      Folder::Use use) {
  const auto say = [&](const absl::Status& notice) {
    if (options.on_notice) options.on_notice(notice);
  };
  return Folder::Open(options, use, [&](const std::shared_ptr<Folder>& folder) -> absl::Status {
    ::rocksdb::WriteBatch disowned;
    for (const std::string& name : folder->Families()) {
      CLUSTERKIT_ASSIGN_OR_RETURN(const std::shared_ptr<Database> database,
                                  Database::Open(folder, name));
      if (!folder->may_have_lost_writes() || database->bookmark().empty()) continue;
      CLUSTERKIT_ASSIGN_OR_RETURN(const std::string bookmark,
                                  Disowned(database->bookmark(), Loss::kLastWrites));
      CLUSTERKIT_ASSIGN_OR_RETURN(const Folder::FamilyPtr family, folder->Family(name));
      CLUSTERKIT_RETURN_IF_ERROR(
          folder->Judge(disowned.Put(family.get(), Database::kBookmarkKey, bookmark)));
    }
    if (disowned.Count() > 0) {
      CLUSTERKIT_RETURN_IF_ERROR(folder->WriteDurably(disowned));
      say(absl::DataLossError(absl::StrCat(
          options.path, " was written without syncs, and may have lost its last writes in a power ",
          "cut: its copies are in sync again when they have caught up with another node. If no ",
          "node has an in-sync copy, clusterkit-ctl recover goes on from the freshest one")));
    }
    return SalvageIfAsked(*folder, say);
  });
}

}  // namespace clusterkit::rocks
