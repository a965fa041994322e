// A console for the commands of clusterkit-ctl, behind which a test plays the nodes.

#ifndef CLUSTERKIT_TESTS_ADMIN_SCRIPTED_CONSOLE_H_
#define CLUSTERKIT_TESTS_ADMIN_SCRIPTED_CONSOLE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "admin/commands/session.h"
#include "support/catch.h"

namespace clusterkit {

// Only the node "a" at port 1 answers, and the operator agrees to nothing.
class ScriptedConsole final : public ctl::Console {
 public:
  v1::Overview overview;
  // Answers each request other than that for the overview.
  std::function<void(const v1::OperatorRequest&, v1::OperatorResponse&)> answer;
  std::string printed;

  ScriptedConsole() {
    overview.set_self("a");
    AddNode("a").mutable_own();
  }

  // The node gets the next port.
  v1::Overview::Node& AddNode(const std::string& id) {
    v1::Overview::Node& node = *overview.add_nodes();
    node.set_id(id);
    node.set_host("host");
    node.set_port(static_cast<uint32_t>(overview.nodes_size()));
    return node;
  }

  absl::StatusOr<std::unique_ptr<Channel>> Open(const Endpoint& node,
                                                absl::Duration /*timeout*/) override {
    if (node.port != 1) return absl::UnavailableError("no answer");
    return std::make_unique<Answers>(*this);
  }
  absl::Time Now() override { return now_; }
  void Sleep(absl::Duration time) override { now_ += time; }
  void InParallel(int /*count*/, absl::FunctionRef<void()> work) override { work(); }
  void Print(const std::string& line) override { printed += line + "\n"; }
  absl::Status Confirm(const std::string& /*question*/) override { return absl::CancelledError(); }

 private:
  class Answers final : public Channel {
   public:
    explicit Answers(const ScriptedConsole& console) : console_(console) {}
    absl::Status Send(std::string_view frame) override {
      REQUIRE(request_.ParseFromString(std::string(frame)));
      return absl::OkStatus();
    }
    absl::StatusOr<std::string> Receive(absl::Duration /*timeout*/) override {
      v1::OperatorResponse response;
      if (request_.has_status()) {
        *response.mutable_overview() = console_.overview;
      } else {
        console_.answer(request_, response);
      }
      return response.SerializeAsString();
    }

   private:
    const ScriptedConsole& console_;
    v1::OperatorRequest request_;
  };

  absl::Time now_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_TESTS_ADMIN_SCRIPTED_CONSOLE_H_
