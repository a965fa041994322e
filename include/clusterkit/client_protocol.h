// What a client and a node of a service say to each other, as plain values. The fields mean what
// they do in proto/clusterkit/v1/client.proto.

#ifndef CLUSTERKIT_CLIENT_PROTOCOL_H_
#define CLUSTERKIT_CLIENT_PROTOCOL_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clusterkit/slot.h"
#include "clusterkit/types.h"

namespace clusterkit::client {

// The entries of each list in a frame: requests, answers or numbers.
inline constexpr size_t kMaxBatch = 4096;
inline constexpr size_t kMaxTableNodes = 16384;
inline constexpr size_t kMaxRunReplicas = 16;
inline constexpr absl::Duration kLongestWait = absl::Minutes(1);  // Of one attempt.
// A request, or an answer without an address, takes at most so much beside its data. The rest of a
// frame of requests takes no more.
inline constexpr size_t kEnvelopeBytes = 64;

struct Request {
  uint64_t number = 0;
  SlotId slot;
  std::string data = {};
  bool write = false;
  bool fast = false;
  std::optional<absl::Time> since = {};  // Set for a write that counts once.
  bool owner = false;
  std::optional<std::string> until_not = {};  // Set for a read that waits, for so long:
  absl::Duration wait = {};
  std::optional<absl::Duration> max_age = {};  // Set if a replica may answer.
  bool page = false;
  std::optional<absl::Duration> timeout = {};  // Of this attempt. Unset: the node's own patience.
  friend bool operator==(const Request&, const Request&) = default;
};

struct Requests {
  std::vector<Request> requests = {};
  uint64_t client = 0;
  uint64_t answered_below = 0;
  bool wants_table = false;
  bool ping = false;
  std::vector<uint64_t> cancel = {};
  uint64_t lasting_id = 0;
  friend bool operator==(const Requests&, const Requests&) = default;
};

struct Answer {
  enum class Kind : uint8_t {
    kDone,
    kElsewhere,
    kRefused,
    kUnknown,
    kUntimely,
    kInvalid,
    kLimited,
    kTooLong,
  };
  uint64_t number = 0;
  Kind kind = Kind::kDone;
  std::string text = {};
  Endpoint to = {};
  absl::Time use_since = {};
  absl::StatusCode error = absl::StatusCode::kOk;  // With kInvalid: see Outcome::error.
  friend bool operator==(const Answer&, const Answer&) = default;
};

struct Hello {
  std::string cluster_name = {};
  uint64_t max_request_bytes = 0;
  uint64_t max_frame_bytes = 0;
  bool tracks_calls = true;
  friend bool operator==(const Hello&, const Hello&) = default;
};

struct Table {
  struct Run {
    SlotRange slots;
    uint32_t node = 0;                    // An index of `nodes`.
    std::vector<uint32_t> replicas = {};  // Likewise.
    friend bool operator==(const Run&, const Run&) = default;
  };
  std::vector<Endpoint> nodes = {};
  std::vector<Run> runs = {};
  std::vector<std::string> zones = {};  // Of the first nodes. The others have none.
  std::vector<Run> leaderless = {};
  friend bool operator==(const Table&, const Table&) = default;
};

// The version of the cluster metadata on which a node's tables and redirections rest.
struct Version {
  // False for both of two versions that cannot be compared.
  bool IsLaterThan(const Version& other) const {
    return cluster == other.cluster ? number > other.number : generation > other.generation;
  }

  uint64_t cluster = 0;
  uint64_t generation = 0;
  uint64_t number = 0;
  uint64_t lasting_id = 0;
  friend bool operator==(const Version&, const Version&) = default;
};

struct Answers {
  std::vector<Answer> answers = {};
  absl::Time time = {};
  std::optional<Hello> hello = {};
  std::optional<Table> table = {};
  std::string farewell = {};
  std::optional<Version> version = {};
  std::vector<uint64_t> waiting = {};
  friend bool operator==(const Answers&, const Answers&) = default;
};

// The owner of a slot and its fencing token: the answer to Client::OwnerOf and Request::owner.
struct Owner {
  Endpoint address;  // The owner's ServerOptions::host and port.
  NodeId id;
  uint64_t token = 0;
  std::map<std::string, std::string> metadata = {};  // See NodeDetails.
  friend bool operator==(const Owner&, const Owner&) = default;
};
std::string FormatOwner(const Owner& owner);
absl::StatusOr<Owner> ParseOwner(std::string_view text);  // InvalidArgument: malformed.

// The answer to Request::page.
struct Page {
  std::vector<std::pair<SlotId, std::string>> answers = {};  // Ascending, and none is empty.
  uint32_t next = 0;                                         // At most kSlotCount.
  friend bool operator==(const Page&, const Page&) = default;
};
std::string FormatPage(const Page& page);
// InvalidArgument: the text is malformed, or is no page that begins with `first`.
absl::StatusOr<Page> ParsePage(std::string_view text, SlotId first);

}  // namespace clusterkit::client

#endif  // CLUSTERKIT_CLIENT_PROTOCOL_H_
