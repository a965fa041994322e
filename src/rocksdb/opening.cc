#include "rocksdb/opening.h"

#include <rocksdb/write_batch.h>

#include <string>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "rocksdb/database.h"
#include "rocksdb/disowning.h"
#include "rocksdb/salvage.h"

namespace clusterkit::rocks {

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
