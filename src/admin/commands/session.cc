#include "admin/commands/session.h"

#include <algorithm>
#include <atomic>
#include <mutex>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "admin/overview/address_text.h"
#include "base/status_macros.h"
#include "clusterkit/describe.h"

namespace clusterkit::ctl {
namespace {

constexpr absl::Duration kBetweenLooks = absl::Milliseconds(200);
constexpr absl::Duration kLongestSilence = absl::Seconds(30);
constexpr int kMostAskers = 64;

v1::OperatorRequest StatusRequest(const std::string& node) {
  v1::OperatorRequest request;
  request.set_node(node);
  request.mutable_status();
  return request;
}

// An answer that did not come is Unavailable, whatever the cause, unless the node has refused us.
absl::Status NoAnswer(const absl::Status& why) {
  return absl::IsPermissionDenied(why) ? why : absl::UnavailableError(why.message());
}

}  // namespace

absl::StatusOr<Endpoint> ParseAddress(const std::string& text) {
  absl::StatusOr<Endpoint> address = ReadAddress(text);
  if (!address.ok() || address->port != 0) return address;
  return absl::InvalidArgumentError(absl::StrCat("'", text, "' is no address: no node has port 0"));
}

std::string BytesText(uint64_t bytes) {
  if (bytes < uint64_t{10} << 10) return absl::StrCat(bytes, " B");
  if (bytes < uint64_t{10} << 20) return absl::StrCat(bytes >> 10, " KiB");
  if (bytes < uint64_t{10} << 30) return absl::StrCat(bytes >> 20, " MiB");
  return absl::StrCat(bytes >> 30, " GiB");
}

absl::StatusOr<std::unique_ptr<Console::Channel>> Session::Connect(const Endpoint& node,
                                                                   absl::Duration timeout) const {
  auto connection = console_.Open(node, timeout);
  if (!connection.ok()) return NoAnswer(connection.status());
  return connection;
}

absl::StatusOr<v1::OperatorResponse> Session::Ask(const Endpoint& node,
                                                  const v1::OperatorRequest& request,
                                                  absl::Duration timeout) const {
  CLUSTERKIT_ASSIGN_OR_RETURN(const auto connection, Connect(node, timeout));
  if (absl::Status sent = connection->Send(request.SerializeAsString()); !sent.ok())
    return NoAnswer(sent);
  const absl::StatusOr<std::string> frame = connection->Receive(timeout);
  if (!frame.ok()) return NoAnswer(frame.status());
  v1::OperatorResponse response;
  if (!response.ParseFromString(*frame)) return absl::UnavailableError("the answer is malformed");
  if (response.code() == 0) return response;
  return absl::Status(static_cast<absl::StatusCode>(std::min(response.code(), 16U)),
                      response.text());
}

absl::StatusOr<v1::OperatorResponse> Session::Ask(const Overview::Node& node,
                                                  v1::OperatorRequest request,
                                                  absl::Duration timeout) const {
  request.set_node(node.id());
  return Ask(admin::AddressOf(node), request, timeout);
}

absl::StatusOr<v1::OperatorResponse> Session::AskFirst(const Overview& overview,
                                                       v1::OperatorRequest request,
                                                       absl::Duration timeout) const {
  request.set_node(overview.self());
  return Ask(address_, request, timeout);
}

absl::StatusOr<Overview> Session::Glance() const {
  absl::StatusOr<v1::OperatorResponse> first = Ask(address_, StatusRequest(""), kForAnAnswer);
  if (!first.ok()) return first.status();
  Overview overview = std::move(*first->mutable_overview());
  if (admin::Roster(overview).Find(overview.self()) == nullptr) {
    return absl::UnavailableError("the answer is no overview of a cluster");
  }
  return overview;
}

absl::StatusOr<Overview> Session::Look() const {
  CLUSTERKIT_ASSIGN_OR_RETURN(Overview overview, Glance());
  const std::vector<Overview::Node> nodes(overview.nodes().begin(), overview.nodes().end());
  const std::string self = overview.self();
  std::mutex merging;
  std::atomic<size_t> next = 0;
  const auto ask_others = [&] {
    for (size_t i = next++; i < nodes.size(); i = next++) {
      if (nodes[i].id() == self) continue;
      const auto answer =
          Ask(admin::AddressOf(nodes[i]), StatusRequest(nodes[i].id()), kForOtherNodes);
      const std::lock_guard lock(merging);
      if (answer.ok()) {
        admin::Merge(answer->overview(), overview);
      } else {
        Overview::Node& node = *overview.mutable_nodes(static_cast<int>(i));
        node.set_unanswered(std::string(answer.status().message()));
        node.set_refuses(absl::IsPermissionDenied(answer.status()) ||
                         absl::IsResourceExhausted(answer.status()));
      }
    }
  };
  console_.InParallel(std::min(overview.nodes_size(), kMostAskers) - 1, ask_others);
  return overview;
}

absl::Status Session::Await(
    absl::Duration limit, const std::string& late,
    const std::function<absl::StatusOr<bool>(const Overview&)>& done) const {
  const absl::Time end = console_.Now() + limit;
  for (absl::Time heard = console_.Now();; console_.Sleep(kBetweenLooks)) {
    const absl::StatusOr<Overview> overview = Look();
    if (overview.ok()) {
      heard = console_.Now();
      CLUSTERKIT_ASSIGN_OR_RETURN(const bool over, done(*overview));
      if (over) return absl::OkStatus();
    } else if (console_.Now() - heard >= kLongestSilence) {
      return overview.status();
    }
    if (console_.Now() >= end) {
      return absl::DeadlineExceededError(
          absl::StrCat("after ", absl::FormatDuration(limit), " ", late));
    }
  }
}

absl::StatusOr<Overview::Node> FindNode(const Overview& overview, const std::string& name) {
  constexpr size_t kShortestPrefix = 4;
  absl::StatusOr<Endpoint> address = ParseAddress(name);
  const auto plain = [](Endpoint endpoint) {
    if (endpoint.host == "localhost") endpoint.host = "127.0.0.1";
    return endpoint;
  };
  // The port of a node that has gone must not stand for another node whose id begins so.
  const bool is_port = address.ok() && name.size() <= std::string_view("65535").size();
  std::vector<const Overview::Node*> found;
  for (const Overview::Node& node : overview.nodes()) {
    const bool by_id = !is_port && name.size() >= kShortestPrefix && node.id().starts_with(name);
    if (by_id || (address.ok() && plain(*address) == plain(admin::AddressOf(node))))
      found.push_back(&node);
  }
  if (found.size() == 1) return *found.front();
  if (found.empty()) {
    return absl::NotFoundError(absl::StrCat("no node has the address or id '", name, "': see ",
                                            admin::CommandLine(overview, "status")));
  }
  const auto describe = [](std::string* out, const Overview::Node* node) {
    absl::StrAppend(out, admin::ShortId(node->id()), " (", admin::Word(node->health()), ")");
  };
  return absl::InvalidArgumentError(absl::StrCat(
      "'", name, "' stands for several nodes: name one of ", absl::StrJoin(found, ", ", describe)));
}

void Progress::Show(const std::string& line) {
  if (line == shown_ || session_.console().Now() - shown_at_ < absl::Seconds(1)) return;
  shown_ = line;
  shown_at_ = session_.console().Now();
  session_.Say(line);
}

}  // namespace clusterkit::ctl
