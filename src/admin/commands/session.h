// The commands of clusterkit-ctl, without sockets and without a terminal.
//
// A command reads the overview of a node, checks that the operator's wish is safe, asks the nodes
// to carry it out, and follows the result. It reaches the nodes and the operator only through a
// Console. The tool has a real one, and the simulator has its own, so campaigns run the same
// commands under faults.

#ifndef CLUSTERKIT_ADMIN_COMMANDS_SESSION_H_
#define CLUSTERKIT_ADMIN_COMMANDS_SESSION_H_

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "admin/overview/assessment.h"

namespace clusterkit::ctl {

using admin::Overview;

// HOST:PORT, or a PORT of 127.0.0.1.
absl::StatusOr<Endpoint> ParseAddress(const std::string& text);

std::string BytesText(uint64_t bytes);

// What a command needs of the machine on which it runs: a real one, or a simulated one.
class Console {
 public:
  // See client::Connection.
  class Channel {
   public:
    virtual ~Channel() = default;
    virtual absl::Status Send(std::string_view frame) = 0;
    virtual absl::StatusOr<std::string> Receive(absl::Duration timeout) = 0;
  };

  virtual ~Console() = default;
  // As an operator, to the client port of a node. It may be called within InParallel().
  virtual absl::StatusOr<std::unique_ptr<Channel>> Open(const Endpoint& node,
                                                        absl::Duration timeout) = 0;
  virtual absl::Time Now() = 0;
  virtual void Sleep(absl::Duration time) = 0;
  // Calls `work` so often, perhaps at the same time, and returns when all calls have ended.
  virtual void InParallel(int count, absl::FunctionRef<void()> work) = 0;
  virtual void Print(const std::string& line) = 0;
  // Cancelled: the operator does not agree.
  virtual absl::Status Confirm(const std::string& question) = 0;
};

// Thread-safe, but for set_address().
class Session {
 public:
  static constexpr absl::Duration kForAnAnswer = absl::Seconds(5);
  static constexpr absl::Duration kForOtherNodes = absl::Seconds(2);

  // `console` outlives this. `timeout` is that of --timeout, or zero.
  Session(Console& console, Endpoint address, absl::Duration timeout)
      : console_(console), address_(std::move(address)), timeout_(timeout) {}

  Console& console() const { return console_; }
  void set_address(Endpoint address) { address_ = std::move(address); }
  // Prints a line, whatever bytes it has.
  void Say(const std::string& line) const { console_.Print(admin::Printable(line)); }
  // --timeout, or `usual` without it.
  absl::Duration TimeLimit(absl::Duration usual) const {
    return timeout_ > absl::ZeroDuration() ? timeout_ : usual;
  }

  absl::StatusOr<std::unique_ptr<Console::Channel>> Connect(const Endpoint& node,
                                                            absl::Duration timeout) const;
  // One request on a connection of its own, to this node and no other at its address. Unavailable
  // or PermissionDenied: there was no answer.
  absl::StatusOr<v1::OperatorResponse> Ask(const Overview::Node& node, v1::OperatorRequest request,
                                           absl::Duration timeout = kForAnAnswer) const;
  // The same to the node of an overview itself, at the address at which it has just answered.
  absl::StatusOr<v1::OperatorResponse> AskFirst(const Overview& overview,
                                                v1::OperatorRequest request,
                                                absl::Duration timeout = kForAnAnswer) const;
  // The cluster as the node at the address alone sees it.
  absl::StatusOr<Overview> Glance() const;
  // The cluster as the node at the address sees it, with what all others say within two seconds.
  absl::StatusOr<Overview> Look() const;
  // Looks again and again until `done` returns true or an error. Looks that fail are repeated for a
  // while. DeadlineExceeded, with `late`, after `limit`.
  absl::Status Await(absl::Duration limit, const std::string& late,
                     const std::function<absl::StatusOr<bool>(const Overview&)>& done) const;

 private:
  absl::StatusOr<v1::OperatorResponse> Ask(const Endpoint& node, const v1::OperatorRequest& request,
                                           absl::Duration timeout) const;

  Console& console_;
  Endpoint address_;
  const absl::Duration timeout_;
};

// The node with this address, or whose id begins so. NotFound, or InvalidArgument for several.
absl::StatusOr<Overview::Node> FindNode(const Overview& overview, const std::string& name);

// Prints a line of progress when it has changed, once a second at most.
class Progress {
 public:
  explicit Progress(const Session& session) : session_(session) {}
  void Show(const std::string& line);

 private:
  const Session& session_;
  std::string shown_;
  absl::Time shown_at_ = absl::InfinitePast();
};

}  // namespace clusterkit::ctl

#endif  // CLUSTERKIT_ADMIN_COMMANDS_SESSION_H_
