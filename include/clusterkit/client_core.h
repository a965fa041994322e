// A client of a service without clock, network or threads: which node gets which request, and when
// a request is repeated. Client (client/client.h) runs it on sockets, and the simulator on its own
// network. docs/client.md has the rules.
//
// The client keeps a table of each slot's primary, and sends each request straight to that node. A
// node that does not lead the slot names the one that does, so the table corrects itself by use. A
// request that was refused or never sent has not run, and the client repeats it until its deadline.
// The hard case is a write whose link breaks before the answer, because it may have run. The client
// repeats such a write only if the service can recognize the repetition. Otherwise the caller
// learns that the outcome is unknown.

#ifndef CLUSTERKIT_CLIENT_CORE_H_
#define CLUSTERKIT_CLIENT_CORE_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clusterkit/slot.h"
#include "clusterkit/time.h"
#include "clusterkit/types.h"

namespace clusterkit::client {

// What a client and a node of a service say to each other, as plain values. The fields mean what
// they do in proto/clusterkit/v1/client.proto.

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

namespace clusterkit {

// The limits and timeouts of a client. All numbers and durations must be above zero.
struct ClientCoreOptions {
  // How many calls may be open at a time, and their total bytes. Further calls are refused.
  size_t max_calls = 4096;
  size_t max_call_bytes = size_t{64} << 20;
  // If a request gets no answer for this long, the client asks other nodes for the slot's primary.
  absl::Duration suspect_after = absl::Milliseconds(200);
  // The client closes a connection whose node has owed it a sign of life for this long.
  absl::Duration silence_timeout = absl::Seconds(3);
  // Only nodes with this Options::cluster_name are used. If unset, the first node sets the name.
  // Whatever this says, a client of a service stays with the first cluster that answers it. If only
  // other clusters answer later, its calls end with FailedPrecondition at their deadlines.
  std::optional<std::string> cluster_name = {};
  // How many reads with `until_not` may be open. They do not count toward the two limits above,
  // but have a separate allowance of `max_call_bytes`.
  size_t max_waiters = 16384;
  // Reads with `max_age` prefer nodes in this ServerOptions::zone. Empty means no preference.
  std::string zone = {};
};

// Returns true if a read with `until_not` timed out while the primary was watching, so nothing has
// changed. Any other DeadlineExceeded of such a read means an outage, during which the answer may
// have changed. A primary that is cut off from its cluster still counts as watching for up to 5 s.
bool IsUnchanged(const absl::Status& status);

// For one thread at a time. After one or more inputs call Poll(), and do what it returns.
class ClientCore {
 public:
  // The answer of the state machine, or an error. Unknown: a write may have been executed, or may
  // still be, but not twice. After any other error nothing was changed.
  using Result = absl::StatusOr<std::string>;
  using Done = absl::AnyInvocable<void(Result)>;

  struct Call {
    SlotId slot;
    bool write = false;
    bool fast = false;
    std::string data = {};
    Instant deadline = Instant::InfiniteFuture();  // It is kept to a millisecond.
    Done done = nullptr;
    bool owner = false;  // Instead of a read. The result is for client::ParseOwner.
    // A read may have one of these three: see CallOptions in client/client.h. With `page` it reads
    // `slot` and some that follow, and the result is for client::ParsePage.
    std::optional<std::string> until_not = {};
    std::optional<absl::Duration> max_age = {};
    bool page = false;
    // With `write`: a message to a group. Nobody would recognize a repetition, so the call ends in
    // Unknown as soon as an attempt may have been executed.
    bool message = false;
  };

  struct CallId {
    uint64_t value = 0;  // Never zero for a call, and never used again.
  };

  // To be carried out in this order.
  struct Effects {
    struct Dial {
      LinkId link;
      Endpoint to;
    };
    struct Send {
      LinkId link;
      client::Requests requests;
    };
    struct Finished {
      Done done;
      Result result;
    };
    std::vector<LinkId> closes;
    std::vector<Dial> dials;
    std::vector<Send> sends;
    std::vector<Finished> finished;
    Instant poll_at = Instant::InfiniteFuture();  // Even if no input comes.
    std::vector<absl::Status> notices;  // For a log: why a connection has ended or failed.
  };

  // `seeds` are client ports. `random` differs from that of every other client, since it makes the
  // name under which writes count once. So a forked child must make its own, with a new `random`.
  // InvalidArgument: there is no seed, one lacks its host or port, or an option is out of range.
  static absl::StatusOr<std::unique_ptr<ClientCore>> Create(const std::vector<Endpoint>& seeds,
                                                            const ClientCoreOptions& options,
                                                            uint64_t random);
  ~ClientCore();

  // If this succeeds, the call is moved from, and comes back once in Effects::finished.
  // ResourceExhausted: it would exceed a limit of the options. InvalidArgument: the slot is out of
  // range, the data could never be sent, or the fields contradict each other. Cancelled: after
  // Shutdown().
  absl::Status Submit(Call& call);
  // The same, for a call that may be cancelled.
  absl::StatusOr<CallId> Begin(Call& call);
  // Finishes the call with Cancelled, or with Unknown if it is a write that may have been executed,
  // and has the nodes drop it. Ignores a call that has finished.
  void Cancel(CallId call);
  // These three ignore links that are closed.
  void OnAnswers(LinkId link, client::Answers answers, Instant now);
  // A part of a frame has arrived, so the node is not silent.
  void OnBytes(LinkId link, Instant now);
  // The link could not be made, has ended, or has brought nonsense. PermissionDenied and
  // FailedPrecondition mean that the node will not have this client.
  void OnLinkDown(LinkId link, const absl::Status& why, Instant now);
  // Finishes all calls, with Cancelled or Unknown, and closes all links.
  void Shutdown(Instant now);
  Effects Poll(Instant now);

  // OK once a node has greeted this client. Until then it tells what each seed has done, as
  // Unavailable, or as the error of OnLinkDown() if no seed will have this client.
  absl::Status contact() const;

 private:
  class Impl;
  explicit ClientCore(std::unique_ptr<Impl> impl);
  const std::unique_ptr<Impl> impl_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_CLIENT_CORE_H_
