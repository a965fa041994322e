// `clusterkit-ctl merge`: one backup from the exports of stopped nodes.

#include "service/migration/merge.h"

#include <algorithm>
#include <filesystem>
#include <memory>
#include <string>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "adapters/file/nodes_conf.h"
#include "base/status_macros.h"
#include "clusterkit/file/backup.h"
#include "ctl/terminal.h"
#include "service/migration/former_layout.h"

namespace clusterkit::ctl {
namespace {

// The pieces of a slot, without the two with which an export begins.
StateMachine::Pieces PiecesOf(const BackupReader& reader, SlotId slot) {
  StateMachine::Pieces pieces = reader.Pieces(slot);
  for (int left = slot.value == 0 ? 2 : 0; left > 0; --left) pieces().IgnoreError();
  return pieces;
}

absl::StatusOr<migration::NodeExport> ReadExport(const std::string& name,
                                                 const BackupReader& reader) {
  CLUSTERKIT_RETURN_IF_ERROR(reader.Verify());
  StateMachine::Pieces pieces = reader.Pieces(SlotId());
  CLUSTERKIT_ASSIGN_OR_RETURN(std::string state_file, pieces());
  CLUSTERKIT_ASSIGN_OR_RETURN(std::string bookmark, pieces());
  if (!state_file.ends_with(migration::kEndsState) || !bookmark.ends_with(migration::kEndsBookmark))
    return absl::InvalidArgumentError(absl::StrCat(name, " is a backup, and no export"));
  state_file.pop_back();
  bookmark.pop_back();
  CLUSTERKIT_ASSIGN_OR_RETURN(PersistentState state, ParseNodesConf(state_file));
  return migration::NodeExport{name, std::move(state), std::move(bookmark), [reader](SlotId slot) {
                                 // An error counts as data, which can only lead to a refusal.
                                 return !PiecesOf(reader, slot)().value_or("?").empty();
                               }};
}

absl::Status MergeInto(const std::string& backup, const Arguments& folders) {
  std::vector<BackupReader> readers;
  std::vector<migration::NodeExport> exports;
  for (const std::string& folder : folders) {
    for (const migration::FormerNode& node : migration::FormerNodes()) {
      const std::string name = absl::StrCat(folder, "/", node.folder);
      if (std::error_code unknown; !std::filesystem::exists(name, unknown)) {
        if (!node.store.IsZero()) continue;
        return absl::NotFoundError(absl::StrCat(
            folder, " has no complete export: name the folder that --export has filled"));
      }
      CLUSTERKIT_ASSIGN_OR_RETURN(const BackupReader reader, BackupReader::Open(name));
      CLUSTERKIT_ASSIGN_OR_RETURN(exports.emplace_back(), ReadExport(name, reader));
      readers.push_back(reader);
    }
  }
  for (const migration::FormerNode& node : migration::FormerNodes()) {
    if (std::error_code absent;
        !std::filesystem::exists(absl::StrCat(backup, "/", node.folder), absent))
      continue;
    return absl::InvalidArgumentError(
        absl::StrCat(backup, " is an export: name a new folder for the backup last"));
  }
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::vector<SlotSet> plan, migration::PlanMerge(exports));
  CLUSTERKIT_ASSIGN_OR_RETURN(const std::unique_ptr<BackupWriter> writer,
                              BackupWriter::Create(backup, NewBackupId(), absl::Now()));
  for (SlotId slot; slot.value < kSlotCount; ++slot.value) {
    const auto source =
        std::ranges::find_if(plan, [slot](const SlotSet& slots) { return slots.Contains(slot); });
    if (source == plan.end()) continue;
    for (StateMachine::Pieces pieces = PiecesOf(readers[source - plan.begin()], slot);;) {
      CLUSTERKIT_ASSIGN_OR_RETURN(const std::string piece, pieces());
      if (piece.empty()) break;
      CLUSTERKIT_RETURN_IF_ERROR(writer->Add(slot, piece));
    }
  }
  CLUSTERKIT_ASSIGN_OR_RETURN(const BackupInfo info, writer->Finish());
  for (size_t index = 0; index < plan.size(); ++index) {
    if (!plan[index].Empty())
      Say(absl::StrCat(plan[index].Count(), " slots come from ", exports[index].name));
  }
  Say(absl::StrCat("the backup in ", backup, " is complete, and has ", BytesText(info.bytes)));
  return absl::OkStatus();
}

}  // namespace

Exit Merge(const Arguments& folders) {
  const absl::Status merged = MergeInto(folders.back(), {folders.begin(), folders.end() - 1});
  // The codes of the disk's errors would say that no node answers.
  return merged.ok() ? Exit::kDone : Fail(absl::AbortedError(merged.message()));
}

}  // namespace clusterkit::ctl
