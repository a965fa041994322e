#include "adapters/rocksdb/safe_options.h"

#include <rocksdb/comparator.h>
#include <rocksdb/table.h>

#include <type_traits>
#include <utility>

#include "absl/strings/str_cat.h"

namespace clusterkit::rocks {
namespace {

// Only some releases of RocksDB have these options.
void SetChecksOfThisRelease(auto& options, const auto& set) {
  if constexpr (requires { options.flush_verify_memtable_count; })
    set("flush_verify_memtable_count", options.flush_verify_memtable_count, true);
  if constexpr (requires { options.compaction_verify_record_count; })
    set("compaction_verify_record_count", options.compaction_verify_record_count, true);
  if constexpr (requires { options.check_flush_compaction_key_order; })
    set("check_flush_compaction_key_order", options.check_flush_compaction_key_order, true);
  if constexpr (requires { options.skip_checking_sst_file_sizes_on_db_open; }) {
    set("skip_checking_sst_file_sizes_on_db_open", options.skip_checking_sst_file_sizes_on_db_open,
        false);
  }
}

}  // namespace

std::vector<std::string> SetSafeties(::rocksdb::Options& options, bool sync) {
  std::vector<std::string> changed;
  const auto set = [&changed]<typename Value>(const char* name, Value& option,
                                              const std::type_identity_t<Value>& safe) {
    if (std::exchange(option, safe) != safe) changed.emplace_back(name);
  };
  // Damage must be noticed. RocksDB's usual mode of recovery stops at damage in the middle of a
  // log, and opens without the later writes. Its strictest mode takes a torn end for damage.
  set("wal_recovery_mode", options.wal_recovery_mode,
      ::rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords);
  set("paranoid_checks", options.paranoid_checks, true);
  set("best_efforts_recovery", options.best_efforts_recovery, false);
  set("track_and_verify_wals_in_manifest", options.track_and_verify_wals_in_manifest, true);
  set("verify_sst_unique_id_in_manifest", options.verify_sst_unique_id_in_manifest, true);
  set("force_consistency_checks", options.force_consistency_checks, true);
  SetChecksOfThisRelease(options, set);

  // RecoveryEnv hides a torn end only once, so each start must flush what it has recovered. It also
  // takes old records behind the end of a log for damage.
  set("avoid_flush_during_recovery", options.avoid_flush_during_recovery, false);
  set("recycle_log_file_num", options.recycle_log_file_num, 0);
  set("allow_2pc", options.allow_2pc, false);  // It keeps recovered logs, too.
  // Without syncs it has to read the sequence numbers, and a write must outlast the process.
  if (!sync) {
    set("wal_compression", options.wal_compression, ::rocksdb::kNoCompression);
    set("manual_wal_flush", options.manual_wal_flush, false);
  }

  // A snapshot of a slot must not change, and DeleteRange must work.
  set("inplace_update_support", options.inplace_update_support, false);
  set("unordered_write", options.unordered_write, false);
  set("row_cache", options.row_cache, nullptr);
  // A flush must reach the disk, and a full disk must give an error instead of a signal.
  set("experimental_mempurge_threshold", options.experimental_mempurge_threshold, 0);
  set("allow_mmap_writes", options.allow_mmap_writes, false);
  // The next start would take the column family of the statistics for another program's data.
  set("persist_stats_to_disk", options.persist_stats_to_disk, false);
  // Errors reach the log and the status page, and child processes may be anybody's.
  set("allow_data_in_errors", options.allow_data_in_errors, false);
  set("is_fd_close_on_exec", options.is_fd_close_on_exec, true);
  return changed;
}

absl::Status CheckDataOptions(const ::rocksdb::Options& options) {
  const auto must = [](const char* rule) {
    return absl::InvalidArgumentError(absl::StrCat("RocksOptions::configure must ", rule));
  };
  if (options.comparator != ::rocksdb::BytewiseComparator() || options.prefix_extractor != nullptr)
    return must("keep the bytewise comparator, and set no prefix extractor");
  if (options.compaction_filter != nullptr || options.compaction_filter_factory != nullptr) {
    return must(
        "set no compaction filter, because the copies would differ: let data expire by "
        "RocksOptions::next_wake and wake");
  }
  if (options.compaction_style == ::rocksdb::kCompactionStyleFIFO)
    return must("not choose FIFO compaction, which deletes data: take level or universal");
  const auto* table = options.table_factory != nullptr
                          ? options.table_factory->GetOptions<::rocksdb::BlockBasedTableOptions>()
                          : nullptr;
  if (table == nullptr || table->checksum == ::rocksdb::kNoChecksum)
    return must("keep block-based tables with checksums, or damage would go unnoticed");
  return absl::OkStatus();
}

}  // namespace clusterkit::rocks
