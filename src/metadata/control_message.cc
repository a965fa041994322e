#include "metadata/control_message.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "clusterkit/placement.h"
#include "metadata/stored_ids.h"

namespace clusterkit::metadata {
namespace {

constexpr char kFormat = 1;
constexpr char kProbeFormat = 2;
constexpr size_t kMostTextBytes = 255;
// What decoding may allocate, whatever the bytes.
constexpr size_t kMostMemory = size_t{64} << 20;
constexpr absl::Duration kLongestLease = absl::Hours(24 * 365);

template <typename T, typename Plain>
concept Is = std::same_as<std::remove_const_t<T>, Plain>;

// Fields that only keep their places. They are written empty, and dropped when they are read.
template <typename... Fields>
using Gap = std::tuple<Fields...>;

// A Replica, in the form of a Member.
struct StoredReplica {
  MemberId id;
  ShardId shard;
  bool leaving = false, filling = false;
};

// These lists are the format. A later release may append to them, and changes nothing else.
auto FieldsOf(Is<Epoch> auto& x) { return std::tie(x.value); }
auto FieldsOf(Is<Endpoint> auto& x) { return std::tie(x.host, x.port); }
auto FieldsOf(Is<CopyId> auto& x) { return std::tie(x.node, x.number); }
auto FieldsOf(Is<CopySet> auto& x) { return std::tie(x.term, x.version, x.members, x.tainted); }
auto FieldsOf(Is<Stamp> auto& x) { return std::tie(x.term, x.number); }
auto FieldsOf(Is<MemberId> auto& x) { return std::tie(x.node, x.storage_id); }
auto FieldsOf(Is<Fence> auto& x) { return std::tie(x.at, x.from, x.slots); }
auto FieldsOf(Is<Revocation> auto& x) { return std::tie(x.at, x.slots); }
auto FieldsOf(Is<Origin> auto& x) { return std::tie(x.owner, x.token, x.exports, x.tenure); }
auto FieldsOf(Is<Succession> auto& x) { return std::tie(x.from, x.slots, x.at); }
auto FieldsOf(Is<NamedValue> auto& x) { return std::tie(x.name, x.value); }
auto FieldsOf(Is<GroupConfig> auto& x) {
  return std::tie(x.version, x.value, x.named, x.value_version);
}
auto FieldsOf(Is<CarryOver> auto& x) { return std::tie(x.token, x.config, x.cluster, x.yielded); }
auto FieldsOf(Is<Merge> auto& x) { return std::tie(x.count, x.cluster, x.config_dropped); }
auto FieldsOf(Is<ConfigAnswer> auto& x) { return std::tie(x.id, x.version, x.too_long); }
auto FieldsOf(Is<Member> auto& x) {
  return std::tuple_cat(
      std::tie(x.id, x.shard, x.bus, x.client, x.witness, x.last_command, x.refusal),
      Gap<bool, bool>(), std::tie(x.config_answer), Gap<std::optional<NodeId>>());
}
auto FieldsOf(Is<StoredReplica> auto& x) {
  return std::tuple_cat(
      std::tie(x.id, x.shard), Gap<Endpoint, Endpoint, bool, uint64_t, std::string>(),
      std::tie(x.leaving, x.filling), Gap<std::optional<ConfigAnswer>, std::optional<NodeId>>());
}
auto FieldsOf(Is<Export> auto& x) { return std::tie(x.to, x.slots); }
auto FieldsOf(Is<ShardDescriptor> auto& x) {
  return std::tie(x.id, x.primary, x.term, x.config_epoch, x.slots, x.in_sync, x.elected_process,
                  x.elected_copy, x.unclean, x.fenced_at, x.seized_at, x.exports, x.exports_at,
                  x.called_off_at, x.successor, x.outgoing, x.most_copies, x.parent, x.unvouched_at,
                  x.revocation, x.backup, x.tenure, x.arrivals);
}
auto FieldsOf(Is<Departed> auto& x) { return std::tie(x.id, x.retired); }
auto FieldsOf(Is<SlowNode> auto& x) { return std::tie(x.node, x.times, x.wait); }
auto FieldsOf(Is<Ballot> auto& x) { return std::tie(x.round, x.cluster); }
auto FieldsOf(Is<Generation> auto& x) { return std::tie(x.count, x.parent, x.base, x.first); }
auto FieldsOf(Is<Content> auto& x) {
  return std::tie(x.phase, x.round, x.generation, x.epoch, x.max_voters, x.members, x.shards,
                  x.departed, x.orphaned, x.voters_at, x.removed_at, x.most_copies, x.hosted,
                  x.copies, x.mark, x.sparse, x.paused, x.token_base, x.group, x.fences, x.config,
                  x.slow, x.short_promises, x.founded_at, x.renewed_above, x.merge, x.vacancies);
}
auto FieldsOf(Is<VoterSwap> auto& x) { return std::tie(x.outgoing, x.incoming); }
auto FieldsOf(Is<Version> auto& x) {
  return std::tie(x.cluster, x.stamp, x.voters.ids, x.content, x.voters.swap);
}
auto FieldsOf(Is<Difference> auto& x) {
  return std::tie(x.base, x.changed, x.members_gone, x.hosted_gone, x.shards_gone, x.same_departed,
                  x.same_config);
}
auto FieldsOf(Is<NodeDetails> auto& x) { return std::tie(x.hostname, x.name, x.metadata); }
auto FieldsOf(Is<Profile> auto& x) {
  return std::tie(x.id, x.bus, x.client, x.voting, x.safe_writes, x.no_failover, x.replica_priority,
                  x.details);
}
auto FieldsOf(Is<Subscription> auto& x) {
  return std::tie(x.source, x.profiles, x.conditions, x.digest);
}
auto FieldsOf(Is<Bulletin> auto& x) {
  return std::tie(x.source, x.after, x.upto, x.profiles, x.digest, x.conditions, x.members_of,
                  x.bits);
}
auto FieldsOf(Is<Raft::State> auto& x) {
  return std::tie(x.self, x.term, x.vote, x.accepted, x.committed);
}
auto FieldsOf(Is<Raft::Message> auto& x) {
  return std::tie(x.cluster, x.from, x.term, x.role, x.vote, x.pre_vote, x.accepted, x.committed,
                  x.proposal, x.commit, x.round, x.answered_round);
}
auto FieldsOf(Is<JoinRequest> auto& x) {
  return std::tie(x.replaces, x.shard, x.primary, x.anew, x.slots, x.epoch);
}
auto FieldsOf(Is<ElectRequest> auto& x) {
  return std::tie(x.cause, x.candidate, x.process, x.copy, x.rests_on, x.anyway);
}
auto FieldsOf(Is<ExportRequest> auto& x) { return std::tie(x.term, x.rests_on, x.exports); }
auto FieldsOf(Is<MetadataCommand> auto& x) {
  return std::tie(x.kind, x.slots, x.node, x.number, x.id, x.after);
}
auto FieldsOf(Is<Requests> auto& x) {
  return std::tie(x.join, x.elect, x.in_sync, x.exports, x.command);
}
auto FieldsOf(Is<ReplicaReport> auto& x) {
  return std::tie(x.shard, x.copy, x.synced, x.linked, x.history, x.offset, x.bytes, x.gives_up,
                  x.successors, x.elect, x.in_sync, x.taken, x.progress_term, x.load,
                  x.awaits_target, x.unverified, x.differs);
}
auto FieldsOf(Is<LagReport> auto& x) { return std::tie(x.node, x.level, x.wait); }
auto FieldsOf(Is<HostReport> auto& x) {
  return std::tie(x.shards, x.copies, x.weight, x.replace_after, x.paused, x.replicas, x.yields,
                  x.free_bytes, x.pause, x.lag_reports, x.standby, x.needs_two_zones, x.isolated);
}
auto FieldsOf(Is<LoadPiece> auto& x) { return std::tie(x.last.value, x.load); }
auto FieldsOf(Is<LoadReport> auto& x) { return std::tie(x.measured_in, x.pieces); }
auto FieldsOf(Is<ConfigRequest> auto& x) {
  return std::tie(x.id, x.after, x.if_version, x.value, x.expected);
}
auto FieldsOf(Is<OwnerReport> auto& x) {
  return std::tie(x.state, x.term, x.config_epoch, x.released, x.weight, x.release_timeout,
                  x.waits_for_leases, x.load, x.config, x.kept, x.successions, x.named_value,
                  x.keeps_named_values);
}
auto FieldsOf(Is<Lead> auto& x) { return std::tie(x.shard, x.floor); }
auto FieldsOf(Is<Report> auto& x) {
  return std::tie(x.id, x.process, x.told, x.floor, x.covered, x.lease, x.copy, x.max_voters,
                  x.departs, x.recovering, x.requests, x.releases, x.hosting, x.leads, x.applied,
                  x.leaves, x.read_mode, x.unheard, x.owner, x.expired_fences, x.carry_over,
                  x.has_arbiter, x.short_leases);
}
auto FieldsOf(Is<Relayed> auto& x) { return std::tie(x.serial, x.report); }
auto FieldsOf(Is<HeldSet> auto& x) { return std::tie(x.shard, x.set); }
auto FieldsOf(Is<Seal> auto& x) {
  return std::tuple_cat(std::tie(x.epoch, x.config_epoch, x.admitted, x.sets),
                        Gap<uint64_t, uint64_t, std::vector<CopyId>, CopySet>(),
                        std::tie(x.former_voters));
}
auto FieldsOf(Is<Seeking> auto& x) {
  return std::tie(x.proposer, x.proposer_bus, x.needs, x.copies, x.carry_over, x.stance);
}
auto FieldsOf(Is<Mandate> auto& x) { return std::tie(x.remaining, x.ceiling, x.config); }
auto FieldsOf(Is<ControlMessage> auto& x) {
  return std::tie(x.serial, x.knows_receiver, x.raft, x.ballot, x.ready, x.seal, x.report, x.backs,
                  x.seen_storage_id, x.seen_term, x.seen_accepted, x.newest_term, x.newest,
                  x.backed, x.backed_by, x.backs_safe, x.backed_safe, x.read_mode,
                  x.holds_committed, x.holds_accepted, x.commit, x.proposal, x.newest_changes,
                  x.withholds, x.wants_whole, x.searches, x.subscription, x.bulletin, x.relayed,
                  x.knows_swaps, x.clock, x.seeking, x.mandate);
}
auto FieldsOf(Is<Probe> auto& x) { return std::tie(x.kind, x.subjects, x.resigns); }
auto FieldsOf(Is<Promise> auto& x) { return std::tie(x.to, x.shard, x.told, x.stamp); }
auto FieldsOf(Is<Saved> auto& x) {
  return std::tie(x.ballot, x.raft, x.store, x.former_storage_id, x.admitted, x.invited, x.anew,
                  x.slots, x.twin, x.lease, x.promises, x.newcomer, x.carry_over);
}

constexpr auto LastOf(Content::Phase /*any*/) { return Content::Phase::kInForce; }
constexpr auto LastOf(Raft::Role /*any*/) { return Raft::Role::kController; }
constexpr auto LastOf(ElectRequest::Cause /*any*/) { return ElectRequest::Cause::kNewHistory; }
constexpr auto LastOf(Voting /*any*/) { return Voting::kWitness; }
constexpr auto LastOf(MetadataCommand::Kind /*any*/) {
  return MetadataCommand::Kind::kSalvageSlots;
}
constexpr auto LastOf(OwnerReport::State /*any*/) { return OwnerReport::State::kResigned; }
constexpr auto LastOf(Seeking::Stance /*any*/) { return Seeking::Stance::kOverrules; }
constexpr auto LastOf(Probe::Kind /*any*/) { return Probe::Kind::kBusy; }

template <typename T>
concept Scalar = std::is_integral_v<T> || std::is_enum_v<T>;
template <typename T>
concept Compound = requires(T& value) { FieldsOf(value); };

class Writer {
 public:
  std::string Take() { return std::move(out_); }

  void Put(Scalar auto scalar) {
    auto value = static_cast<uint64_t>(scalar);
    for (; value >= 128; value >>= 7) out_.push_back(static_cast<char>(value | 128));
    out_.push_back(static_cast<char>(value));
  }
  void Put(absl::Duration length) {
    Put(absl::ToInt64Nanoseconds(std::min(length, kLongestLease)));
  }
  void Put(float number) { Put(std::bit_cast<uint32_t>(number)); }
  void Put(const ConfigValue& value) {
    Put(value.bytes.size());
    out_.append(value.bytes);
  }
  void Put(const std::string& text) {
    Put(std::min(text.size(), kMostTextBytes));
    out_.append(text, 0, kMostTextBytes);
  }
  template <typename Tag>
  void Put(const RandomId<Tag>& id) {
    out_.append(reinterpret_cast<const char*>(id.bytes.data()), id.bytes.size());
  }
  void Put(const std::map<std::string, std::string>& metadata) {
    Put(metadata.size());
    for (const auto& [key, value] : metadata) {
      Put(key);
      Put(value.size());
      out_.append(value);
    }
  }
  void Put(const SlotSet& slots) { Put(SlotRuns(slots)); }
  void Put(const SlotRuns& slots) {
    const std::span<const SlotRange> ranges = slots.Ranges();
    Put(ranges.size());
    int next = 0;
    for (const SlotRange& range : ranges) {
      Put(range.first.value - next);
      Put(range.last.value - range.first.value);
      next = range.last.value + 1;
    }
  }
  template <typename T>
  void Put(const std::vector<T>& items) {
    Put(items.size());
    for (const T& item : items) Put(item);
  }
  template <typename T>
  void Put(const SharedList<T>& items) {
    Put(items.size());
    for (const T& item : items) Put(item);
  }
  template <typename T>
  void Put(const std::optional<T>& item) {
    Put(item.has_value());
    if (item) Put(*item);
  }
  template <typename T>
  void Put(const std::shared_ptr<const T>& item) {
    Put(item != nullptr);
    if (item != nullptr) Put(*item);
  }
  // --- What names a hosted replica: see stored_ids.h ---------------------------------------------
  void Put(const SharedList<Replica>& replicas) {
    std::vector<StoredReplica> stored;
    stored.reserve(replicas.size());
    for (const auto& [id, storage_id, leaving, filling] : replicas)
      stored.push_back(
          {{ToggleStoredId(id.node, id.shard), storage_id}, id.shard, leaving, filling});
    std::ranges::sort(stored, {}, &StoredReplica::id);
    Put(stored);
  }
  void Put(const ShardDescriptor& shard) {
    if (!shard.hosted) return PutFields(shard);
    ShardDescriptor stored = shard;
    ToggleStoredIds(stored);
    PutFields(stored);
  }
  void Put(ReplicaReport report) {
    ToggleStoredIds(report);
    PutFields(report);
  }
  void Put(MetadataCommand command) {
    command.node = ToggleStoredId(command.node, command.shard);
    PutFields(command);
  }
  void Put(Promise promise) {
    if (promise.hosted) promise.to.node = ToggleStoredId(promise.to.node, promise.shard);
    PutFields(promise);
  }

  void Put(const Compound auto& value) { PutFields(value); }

 private:
  void PutFields(const Compound auto& value) {
    const size_t begin = out_.size();
    out_.push_back(0);  // Most lengths take one byte.
    std::apply([&](const auto&... fields) { (this->Put(fields), ...); }, FieldsOf(value));
    const size_t size = out_.size() - begin - 1;
    out_[begin] = static_cast<char>(size);
    if (size < 128) return;
    Writer length;
    length.Put(size);
    out_.replace(begin, 1, length.out_);
  }

  std::string out_;
};

// After the first error everything reads as zero and empty.
class Reader {
 public:
  explicit Reader(std::string_view bytes) : rest_(bytes) {}
  bool ok() const { return ok_; }

  template <Scalar T>
  void Get(T& value) {
    if constexpr (std::is_enum_v<T>) {
      value = static_cast<T>(Number(static_cast<uint64_t>(LastOf(value))));
    } else {
      value = static_cast<T>(Number(std::numeric_limits<T>::max()));
    }
  }
  void Get(absl::Duration& length) {
    const auto most = static_cast<uint64_t>(absl::ToInt64Nanoseconds(kLongestLease));
    length = absl::Nanoseconds(static_cast<int64_t>(Number(most)));
  }
  void Get(float& number) {
    number = std::bit_cast<float>(static_cast<uint32_t>(Number(UINT32_MAX)));
    if (!std::isfinite(number) || number < 0) Fail();
  }
  void Get(ConfigValue& value) { value.bytes = Cut(Number(kMaxConfigBytes)); }
  void Get(std::string& text) { text = Cut(Number(kMostTextBytes)); }
  template <typename Tag>
  void Get(RandomId<Tag>& id) {
    std::ranges::copy(Cut(id.bytes.size()), id.bytes.begin());
  }
  void Get(std::map<std::string, std::string>& metadata) {
    for (uint64_t left = Number(NodeDetails::kMaxPairs); left > 0 && ok_; --left) {
      std::string key;
      Get(key);
      Spend(128);
      metadata[key] = Cut(Number(NodeDetails::kMaxValueBytes));
    }
  }
  void Get(SlotSet& slots) {
    SlotRuns runs;
    Get(runs);
    runs.AddTo(slots);
  }
  void Get(SlotRuns& slots) {
    uint64_t next = 0;
    for (uint64_t left = Number(kSlotCount); left > 0 && ok_; --left) {
      const uint64_t first = next + Number(kSlotCount), last = first + Number(kSlotCount);
      if (last >= kSlotCount) return Fail();
      slots.Append({SlotId{static_cast<uint16_t>(first)}, SlotId{static_cast<uint16_t>(last)}});
      next = last + 1;
    }
  }
  template <typename T>
  void Get(std::vector<T>& items) {
    items.resize(Number(std::min(rest_.size(), memory_ / sizeof(T))));
    memory_ -= items.size() * sizeof(T);
    for (T& item : items) Get(item);
  }
  template <typename T>
  void Get(SharedList<T>& items) {
    std::optional<std::decay_t<decltype(ListKey(T()))>> last;
    for (uint64_t left = Number(rest_.size()); left > 0 && ok_; --left) {
      T item;
      Get(item);
      Spend(sizeof(T));
      if (last >= ListKey(item)) return Fail();
      last = ListKey(item);
      items.Insert(std::move(item));
    }
    items.ShrinkToFit();
  }
  template <typename T>
  void Get(std::optional<T>& item) {
    if (Number(1) == 1) Get(item.emplace(T()));
  }
  template <typename T>
  void Get(std::shared_ptr<const T>& item) {
    if (Number(1) == 0) return;
    auto read = std::make_shared<T>();
    Get(*read);
    item = std::move(read);
  }
  // --- What names a hosted replica: see stored_ids.h ---------------------------------------------
  void Get(SharedList<Replica>& replicas) {
    std::optional<NodeId> last;
    for (uint64_t left = Number(kMaxHosted); left > 0 && ok_; --left) {
      StoredReplica stored;
      Get(stored);
      Spend(sizeof(Replica));
      if (std::exchange(last, stored.id.node) >= stored.id.node) return Fail();
      replicas.Insert({{ToggleStoredId(stored.id.node, stored.shard), stored.shard},
                       stored.id.storage_id,
                       stored.leaving,
                       stored.filling});
    }
    replicas.ShrinkToFit();
  }
  void Get(Content& content) {
    GetFields(content);
    for (ShardDescriptor& shard : content.shards) ConvertIfHosted(shard, content);
  }
  void Get(ReplicaReport& report) {
    GetFields(report);
    ToggleStoredIds(report);
  }

  void Get(Compound auto& value) { GetFields(value); }

 private:
  // Missing fields keep their defaults, and further ones are skipped.
  void GetFields(Compound auto& value) {
    const std::string_view own = Cut(Number(SIZE_MAX));
    const std::string_view after = std::exchange(rest_, own);
    std::apply([&](auto&&... fields) { ((rest_.empty() ? void() : this->Get(fields)), ...); },
               FieldsOf(value));
    if (ok_) rest_ = after;
  }

  uint64_t Number(uint64_t most) {
    uint64_t value = 0;
    for (int shift = 0; shift < 64 && !rest_.empty(); shift += 7) {
      const auto byte = static_cast<uint8_t>(rest_.front());
      rest_.remove_prefix(1);
      value |= static_cast<uint64_t>(byte & 127) << shift;
      if (byte >= 128) continue;
      if (value <= most) return value;
      break;
    }
    Fail();
    return 0;
  }
  std::string_view Cut(uint64_t size) {
    if (size > rest_.size()) Fail();
    const std::string_view bytes = rest_.substr(0, size);
    rest_.remove_prefix(bytes.size());
    return bytes;
  }
  void Spend(size_t bytes) {
    if (bytes > memory_) return Fail();
    memory_ -= bytes;
  }
  void Fail() {
    ok_ = false;
    rest_ = {};
  }

  std::string_view rest_;
  size_t memory_ = kMostMemory;
  bool ok_ = true;
};

template <typename T>
std::string Write(const T& value, char format = kFormat) {
  Writer out;
  out.Put(static_cast<uint8_t>(format));
  out.Put(value);
  return out.Take();
}

template <typename T>
std::optional<T> Read(std::string_view bytes, char format = kFormat) {
  if (!bytes.starts_with(format)) return std::nullopt;
  std::optional<T> value(std::in_place);
  Reader in(bytes.substr(1));
  in.Get(*value);
  if (!in.ok()) value.reset();
  return value;
}

bool Fits(const VersionPtr& version, uint64_t cluster) {
  return version == nullptr || (IsSound(*version) && version->cluster == cluster);
}

bool IsSound(const Seal& seal) {
  const auto sound = [](const HeldSet& held) { return metadata::IsSound(held.set); };
  return seal.sets.size() <= kMaxMembers && std::ranges::all_of(seal.sets, sound);
}

bool IsSound(const HostReport& hosting) {
  const auto sound = [](const ReplicaReport& replica) {
    return replica.successors.size() <= placement::kMaxListedCopies &&
           (!replica.in_sync || metadata::IsSound(*replica.in_sync));
  };
  const auto is_level = [](const LagReport& one) { return one.level <= 2 * LagReport::kTooMuch; };
  return hosting.lag_reports.size() <= kMaxMembers &&
         std::ranges::all_of(hosting.lag_reports, is_level) && hosting.copies >= 1 &&
         hosting.copies <= kMaxCopies && hosting.weight >= 1 &&
         hosting.weight <= placement::kMaxWeight && hosting.replicas.size() <= kMaxHosted &&
         std::ranges::is_sorted(hosting.replicas, {}, &ReplicaReport::shard) &&
         std::ranges::all_of(hosting.replicas, sound);
}

bool IsSound(const OwnerReport& owner) {
  return owner.weight >= 1 && owner.weight <= placement::kMaxWeight &&
         owner.successions.size() <= kMaxSuccessions &&
         (!owner.load || owner.load->pieces.size() <= kMostLoadPieces);
}

bool IsSound(const std::optional<CarryOver>& carry_over) {
  return !carry_over ||
         (carry_over->token <= kGreatestToldToken &&
          (carry_over->config == nullptr ||
           (carry_over->config->version <= kGreatestToldToken && carry_over->config->IsSound())));
}

bool IsSound(const Report& report) {
  const Requests& requests = report.requests;
  return (report.owner == nullptr || IsSound(*report.owner)) && IsSound(report.carry_over) &&
         report.expired_fences.size() <= kSlotCount &&
         (report.hosting == nullptr || IsSound(*report.hosting)) &&
         report.leads.size() <= kMaxHosted &&
         std::ranges::is_sorted(report.leads, {}, &Lead::shard) &&
         (!requests.exports || requests.exports->exports.size() <= kMaxExports) &&
         (!requests.in_sync || metadata::IsSound(*requests.in_sync));
}

}  // namespace

std::string Encode(const ControlMessage& message) { return Write(message); }

std::string Encode(Saved saved) {
  // Most of the time both versions are the same, and one is enough.
  if (saved.raft && saved.raft->accepted->stamp == saved.raft->committed->stamp) {
    saved.raft->accepted = nullptr;
  }
  return Write(saved);
}

std::string Encode(const Probe& probe) { return Write(probe, kProbeFormat); }

bool IsProbe(std::string_view bytes) { return bytes.starts_with(kProbeFormat); }

std::optional<Probe> DecodeProbe(std::string_view bytes) {
  std::optional<Probe> probe = Read<Probe>(bytes, kProbeFormat);
  if (probe && probe->subjects.size() > kMaxMembers) probe.reset();
  return probe;
}

std::optional<ControlMessage> DecodeControlMessage(std::string_view bytes) {
  std::optional<ControlMessage> message = Read<ControlMessage>(bytes);
  if (!message) return message;
  const Raft::Message said = message->raft.value_or(Raft::Message());
  const bool sound =
      Fits(said.proposal, said.cluster) && Fits(said.commit, said.cluster) &&
      Fits(message->newest, said.cluster) && (!message->seal || IsSound(*message->seal)) &&
      (!message->report || (message->raft && IsSound(*message->report))) &&
      (said.commit == nullptr || said.commit->stamp == said.committed) &&
      message->clock.value_or(0) <= kGreatestToldToken &&
      (!message->seeking || IsSound(message->seeking->carry_over)) &&
      message->relayed.size() <= kMostRelayed &&
      std::ranges::all_of(message->relayed, [](const Relayed& one) { return IsSound(one.report); });
  const auto is_sound = [](const Profile& profile) { return metadata::IsSound(profile); };
  if (!sound || (message->bulletin && !std::ranges::all_of(message->bulletin->profiles, is_sound)))
    message.reset();
  return message;
}

std::optional<Saved> DecodeSaved(std::string_view bytes) {
  std::optional<Saved> saved = Read<Saved>(bytes);
  if (!saved || !saved->raft) return saved;
  Raft::State& state = *saved->raft;
  if (state.committed == nullptr) return std::nullopt;
  if (state.accepted == nullptr) state.accepted = state.committed;
  const bool sound = IsSound(*state.committed) && Fits(state.accepted, state.committed->cluster) &&
                     state.accepted->stamp >= state.committed->stamp;
  if (!sound) return std::nullopt;
  const auto is_member = [&](const NodeId& id) {
    return state.accepted->content->Find(id) != nullptr ||
           state.committed->content->Find(id) != nullptr;
  };
  // A promise to a replica whose node has left can keep its stored id, since it only runs out.
  for (Promise& promise : saved->promises) {
    const NodeId host = ToggleStoredId(promise.to.node, promise.shard);
    promise.hosted = !is_member(promise.to.node) && is_member(host);
    if (promise.hosted) promise.to.node = host;
  }
  return saved;
}

}  // namespace clusterkit::metadata
