#include "kvserver/replication/newer_commands.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "clusterkit/slot.h"
#include "kvserver/data/text.h"

namespace kv {
namespace {

// Each function below hands a form that it does not know to `execute`, which refuses it.
using ExecuteKnown = absl::FunctionRef<bool(Args)>;
using KnownWords = std::vector<std::string_view>;

bool IsOneOf(std::string_view word, std::initializer_list<std::string_view> words) {
  return std::any_of(words.begin(), words.end(),
                     [word](std::string_view each) { return EqualsIgnoreCase(word, each); });
}

// SET key value [IFEQ|IFNE|IFDEQ|IFDNE operand] ...
bool ApplySet(Args args, ExecuteKnown execute) {
  for (size_t i = 3; i + 1 < args.size(); ++i) {
    if (!IsOneOf(args[i], {"IFEQ", "IFNE", "IFDEQ", "IFDNE"})) continue;
    KnownWords set(args.begin(), args.begin() + i);
    set.insert(set.end(), args.begin() + i + 2, args.end());
    return execute(set);
  }
  return execute(args);
}

// MSETEX count key value ... [NX|XX] [PXAT time|KEEPTTL]
bool ApplyMsetex(Args args, ExecuteKnown execute) {
  int64_t count = 0;
  const auto most = static_cast<int64_t>((args.size() - 2) / 2);
  if (!ParseInt(args[1], &count) || count < 1 || count > most) return execute(args);
  const size_t end = 2 + (2 * static_cast<size_t>(count));
  KnownWords set = {"SET", "", ""};
  for (const std::string_view option : args.subspan(end)) {
    if (!IsOneOf(option, {"NX", "XX"})) set.push_back(option);
  }
  for (size_t i = 2; i < end; i += 2) {
    set[1] = args[i];
    set[2] = args[i + 1];
    if (!execute(set)) return false;
  }
  return true;
}

// HSETEX or HGETDEL key [option...] FIELDS count ..., unless an option makes fields expire.
bool ApplyToFields(std::string_view command, Args args, ExecuteKnown execute) {
  size_t at = 2;
  while (at < args.size() && IsOneOf(args[at], {"NX", "XX", "FNX", "FXX", "KEEPTTL"})) ++at;
  if (at + 2 >= args.size() || !EqualsIgnoreCase(args[at], "FIELDS")) return execute(args);
  KnownWords words = {command, args[1]};
  words.insert(words.end(), args.begin() + at + 2, args.end());
  return execute(words);
}

bool DeleteSlots(std::string_view from, std::string_view to, Keyspace& keyspace,
                 ExecuteKnown execute) {
  int64_t first = 0;
  int64_t last = 0;
  if (!ParseInt(from, &first) || !ParseInt(to, &last)) return false;
  if (first < 0 || first > last || last >= clusterkit::kSlotCount) return false;
  for (int64_t number = first; number <= last; ++number) {
    const clusterkit::SlotId slot{static_cast<uint16_t>(number)};
    std::vector<std::string> keys;
    keyspace.ForEachInSlot(slot, keyspace.CountInSlot(slot),
                           [&keys](Entry& entry) { keys.emplace_back(entry.key()); });
    KnownWords del = {"DEL"};
    del.insert(del.end(), keys.begin(), keys.end());
    if (!keys.empty() && !execute(del)) return false;
  }
  return true;
}

// TRIMSLOTS RANGES count first last ...
bool ApplyTrimSlots(Args args, Keyspace& keyspace, ExecuteKnown execute) {
  if (args.size() % 2 == 0 || !EqualsIgnoreCase(args[1], "RANGES")) return execute(args);
  for (size_t i = 3; i < args.size(); i += 2) {
    if (!DeleteSlots(args[i], args[i + 1], keyspace, execute)) return false;
  }
  return true;
}

}  // namespace

bool ApplyInKnownCommands(Args args, Keyspace* slots, absl::FunctionRef<bool(Args)> execute) {
  if (args.size() < 2) return execute(args);
  const std::string_view name = args[0];
  if (EqualsIgnoreCase(name, "SET")) return ApplySet(args, execute);
  if (EqualsIgnoreCase(name, "MSETEX")) return ApplyMsetex(args, execute);
  if (EqualsIgnoreCase(name, "HSETEX")) return ApplyToFields("HSET", args, execute);
  if (EqualsIgnoreCase(name, "HGETDEL")) return ApplyToFields("HDEL", args, execute);
  if (IsOneOf(name, {"DELEX", "DELIFEQ"})) return execute(KnownWords{"DEL", args[1]});
  if (EqualsIgnoreCase(name, "TRIMSLOTS") && slots != nullptr) {
    return ApplyTrimSlots(args, *slots, execute);
  }
  if (EqualsIgnoreCase(name, "CLUSTER")) {
    // How a migration stands. Who owns which slot this node hears on the bus.
    if (IsOneOf(args[1], {"SETSLOT", "SYNCSLOTS"})) return true;
    if (EqualsIgnoreCase(args[1], "FLUSHSLOT") && args.size() > 2 && slots != nullptr) {
      return DeleteSlots(args[2], args[2], *slots, execute);
    }
  }
  return execute(args);
}

}  // namespace kv
