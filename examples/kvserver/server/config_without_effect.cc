// The names of the directives that Redis has, and kvserver has not.

#include <algorithm>
#include <string>
#include <string_view>

#include "kvserver/data/text.h"
#include "kvserver/server/config.h"

namespace kv {
namespace {

// Directives of Redis 7.0 that have no effect here; a blank on both sides of each.
constexpr std::string_view kWithoutEffect =
    " acl-pubsub-default aclfile acllog-max-len active-defrag-cycle-max active-defrag-cycle-min"
    " active-defrag-ignore-bytes active-defrag-max-scan-fields active-defrag-threshold-lower"
    " active-defrag-threshold-upper active-expire-effort activedefrag activerehashing"
    " always-show-logo aof-disable-auto-gc aof-load-truncated aof-rewrite-incremental-fsync"
    " aof-timestamp-enabled aof-use-rdb-preamble aof_rewrite_cpulist"
    " bgsave_cpulist bind-source-addr bio_cpulist busy-reply-threshold"
    " crash-log-enabled crash-memcheck-enabled databases"
    " disable-thp dynamic-hz enable-module-command enable-protected-configs"
    " hash-max-listpack-entries hash-max-listpack-value hash-max-ziplist-entries"
    " hash-max-ziplist-value hll-sparse-max-bytes ignore-warnings io-threads io-threads-do-reads"
    " jemalloc-bg-thread latency-monitor-threshold latency-tracking"
    " latency-tracking-info-percentiles lazyfree-lazy-eviction lazyfree-lazy-expire"
    " lazyfree-lazy-server-del lazyfree-lazy-user-del lazyfree-lazy-user-flush lfu-decay-time"
    " lfu-log-factor list-compress-depth list-max-listpack-size list-max-ziplist-entries"
    " list-max-ziplist-value list-max-ziplist-size loadmodule lua-replicate-commands"
    " lua-time-limit maxmemory-eviction-tenacity maxmemory-samples no-appendfsync-on-rewrite"
    " notify-keyspace-events oom-score-adj oom-score-adj-values proc-title-template"
    " propagation-error-behavior rdb-del-sync-files rdb-save-incremental-fsync rdbchecksum"
    " rdbcompression rename-command repl-disable-tcp-nodelay repl-diskless-load"
    " repl-diskless-sync repl-diskless-sync-max-replicas replica-announce-ip"
    " replica-announce-port replica-announced replica-ignore-disk-write-errors"
    " replica-ignore-maxmemory replica-lazy-flush replica-read-only"
    " sanitize-dump-payload server_cpulist"
    " set-max-intset-entries set-proc-title shutdown-on-sigint shutdown-on-sigterm"
    " slave-announce-ip slave-announce-port slave-ignore-maxmemory"
    " slave-lazy-flush slave-read-only"
    " slowlog-log-slower-than slowlog-max-len socket-mark-id"
    " stream-node-max-bytes stream-node-max-entries supervised syslog-enabled syslog-facility"
    " syslog-ident tls-ca-cert-dir tls-ciphers tls-ciphersuites tls-client-key-file-pass"
    " tls-dh-params-file tls-key-file-pass tls-prefer-server-ciphers tls-protocols"
    " tls-session-cache-size tls-session-cache-timeout tls-session-caching"
    " tracking-table-max-keys unixsocket"
    " unixsocketperm user zset-max-listpack-entries zset-max-listpack-value"
    " zset-max-ziplist-entries zset-max-ziplist-value ";

// The same for those that Redis up to 8.8 and Valkey up to 9.1 have added.
constexpr std::string_view kNewerWithoutEffect =
    " active-defrag-cycle-us aof-load-corrupt-tail-max-size aof-rewrite-cpulist array-slice-size"
    " array-sparse-kmax array-sparse-kmin availability-zone bgsave-cpulist bio-cpulist"
    " cluster-announce-client-ipv4 cluster-announce-client-ipv6 cluster-announce-client-port"
    " cluster-announce-client-tls-port cluster-compatibility-sample-ratio"
    " cluster-config-save-behavior cluster-databases"
    " cluster-slot-migration-handoff-max-lag-bytes cluster-slot-migration-log-max-len"
    " cluster-slot-migration-write-pause-timeout cluster-slot-stats-enabled"
    " commandlog-execution-slower-than commandlog-large-reply-max-len"
    " commandlog-large-request-max-len commandlog-reply-larger-than"
    " commandlog-request-larger-than commandlog-slow-execution-max-len"
    " dual-channel-replication-enabled events-per-io-thread extended-redis-compatibility"
    " hash-seed hide-user-data-from-log import-mode key-memory-histograms locale-collate"
    " log-format log-timestamp-format lookahead max-new-connections-per-cycle"
    " max-new-tls-connections-per-cycle mptcp prefetch-batch-max-size rdb-version-check"
    " rdma-bind rdma-completion-vector rdma-port rdma-rx-size repl-mptcp"
    " replica-full-sync-buffer-limit server-cpulist set-max-listpack-entries"
    " set-max-listpack-value slot-migration-max-failover-repl-bytes slowlog-entry-max-argc"
    " slowlog-entry-max-string-len stream-idmp-duration stream-idmp-maxsize"
    " tls-auth-clients-user tls-auto-reload-interval unixsocketgroup"
    " vset-force-single-threaded-execution ";

constexpr char kNoAcl[] =
    "kvserver has no ACL, and would let in every client: use requirepass and remove this line";

bool IsPasswordRule(const std::string& rule) {
  return rule.starts_with('>') || rule.starts_with('#');
}

// What CONFIG REWRITE of Redis writes without any ACL: the default user may do everything.
bool IsUsualDefaultUser(absl::Span<const std::string> args) {
  const auto has = [args](std::string_view rule, std::string_view synonym) {
    return std::any_of(args.begin(), args.end(),
                       [&](const std::string& arg) { return arg == rule || arg == synonym; });
  };
  const auto grants = [](const std::string& rule) {
    constexpr std::string_view kGrants =
        " on nopass ~* allkeys &* allchannels +@all allcommands alldbs sanitize-payload"
        " skip-sanitize-payload ";
    return IsPasswordRule(rule) || kGrants.find(" " + rule + " ") != std::string_view::npos;
  };
  const bool may_log_in =
      has("nopass", "nopass") || std::any_of(args.begin(), args.end(), IsPasswordRule);
  return args[0] == "default" && std::all_of(args.begin() + 1, args.end(), grants) && may_log_in &&
         has("on", "on") && has("~*", "allkeys") && has("+@all", "allcommands");
}

}  // namespace

bool IsRedisDirective(std::string_view name) {
  if (name.empty() || name.find(' ') != std::string_view::npos) return false;
  const std::string word = " " + std::string(name) + " ";
  return kWithoutEffect.find(word) != std::string_view::npos ||
         kNewerWithoutEffect.find(word) != std::string_view::npos;
}

absl::Status CheckMayBeIgnored(std::string_view name, absl::Span<const std::string> args) {
  if (name == "rename-command") {
    return absl::InvalidArgumentError(
        "kvserver cannot rename or disable commands, and every client could call this one: use "
        "requirepass and remove this line");
  }
  const bool acl =
      (name == "aclfile" && !args[0].empty()) || (name == "user" && !IsUsualDefaultUser(args));
  return acl ? absl::InvalidArgumentError(kNoAcl) : absl::OkStatus();
}

absl::Status CheckNothingIsLeftOpen(const Config& config) {
  const auto user = config.without_effect.find("user");
  if (user == config.without_effect.end()) return absl::OkStatus();
  for (const std::string& rule : SplitWords(user->second).value_or(std::vector<std::string>())) {
    if (!IsPasswordRule(rule)) continue;
    // Redis writes the hash of requirepass there.
    const bool same = rule.starts_with('#') || rule.substr(1) == config.requirepass;
    if (config.requirepass.empty() || !same) {
      return absl::InvalidArgumentError(
          "The directive 'user' sets a password, but kvserver has no ACL: give the password to "
          "requirepass instead");
    }
  }
  return absl::OkStatus();
}

}  // namespace kv
