#include "http_api.h"

#include <netdb.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <future>
#include <memory>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/strip.h"

namespace {

constexpr int kOk = 200, kUnknown = 500;
constexpr std::array<std::pair<absl::StatusCode, int>, 6> kRefusals = {
    {{absl::StatusCode::kInvalidArgument, 400},
     {absl::StatusCode::kPermissionDenied, 403},
     {absl::StatusCode::kResourceExhausted, 429},
     {absl::StatusCode::kUnavailable, 503},
     {absl::StatusCode::kDeadlineExceeded, 503},
     {absl::StatusCode::kCancelled, 503}}};

// `host` may be a name, and `address` is numeric.
bool HasAddress(const std::string& host, absl::string_view address) {
  addrinfo* found = nullptr;
  if (getaddrinfo(host.c_str(), nullptr, nullptr, &found) != 0) return false;
  const absl::Cleanup release = [found] { freeaddrinfo(found); };
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    std::array<char, NI_MAXHOST> text = {};
    if (getnameinfo(one->ai_addr, one->ai_addrlen, text.data(), text.size(), nullptr, 0,
                    NI_NUMERICHOST) == 0 &&
        address == text.data())
      return true;
  }
  return false;
}

absl::Status Admit(const Quotas& quotas, bool open_to_all, const httplib::Request& request) {
  // A browser adds this header to each POST, and any page can make it send one.
  if (request.has_header("Origin"))
    return absl::PermissionDeniedError("this API takes no requests of web pages");
  const absl::string_view peer = absl::StripPrefix(request.remote_addr, "::ffff:");
  if (open_to_all || absl::StartsWith(peer, "127.") || peer == "::1") return absl::OkStatus();
  if (std::ranges::any_of(quotas.group().Members(), [&](const clusterkit::MemberInfo& member) {
        return HasAddress(member.address.host, peer);
      }))
    return absl::OkStatus();
  return absl::PermissionDeniedError(
      absl::StrCat(peer, " is not the machine of a member: pass --open-clients where no ",
                   "stranger reaches this port"));
}

Quotas::Answer TakeAndWait(Quotas& quotas, const std::string& tenant, uint32_t amount) {
  const auto promise = std::make_shared<std::promise<Quotas::Answer>>();
  std::future<Quotas::Answer> answer = promise->get_future();
  quotas.Take(tenant, amount,
              [promise](Quotas::Answer used) { promise->set_value(std::move(used)); });
  // A message ends within 5 s, unless the group is destroyed first.
  if (answer.wait_for(std::chrono::seconds(10)) == std::future_status::ready) return answer.get();
  return absl::UnknownError("the member has stopped before the answer came");
}

Quotas::Answer Take(Quotas& quotas, std::atomic<int>& open, const httplib::Request& request) {
  uint32_t amount = 1;
  if (request.has_param("amount") && !absl::SimpleAtoi(request.get_param_value("amount"), &amount))
    return absl::InvalidArgumentError("the amount is a whole number from 0 to 4294967295");
  const std::string tenant = request.get_param_value("tenant");
  const absl::Cleanup end = [&open] { --open; };
  if (++open > HttpApi::kMaxOpen) return absl::UnavailableError("too many requests are open");
  const Quotas::Answer used = TakeAndWait(quotas, tenant, amount);
  // If the database has refused a late write, the second try finds the new owner or the new count.
  return absl::IsUnavailable(used.status()) ? TakeAndWait(quotas, tenant, amount) : used;
}

void Answer(const Quotas::Answer& used, httplib::Response& response) {
  response.status = used.ok() ? kOk : kUnknown;
  for (const auto& [code, number] : kRefusals) {
    if (used.status().code() == code) response.status = number;
  }
  response.set_content(
      used.ok() ? absl::StrCat(*used, "\n") : absl::StrCat(used.status().message(), "\n"),
      "text/plain");
}

}  // namespace

HttpApi::HttpApi(Quotas& quotas, bool open_to_all) {
  server_.new_task_queue = [] { return new httplib::ThreadPool(size_t{2} * kMaxOpen); };
  server_.set_keep_alive_max_count(1);  // An idle connection would take a thread.
  server_.set_tcp_nodelay(true);
  server_.set_payload_max_length(4096);
  server_.set_socket_options([this](int socket) {
    constexpr int kOn = 1;
    setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &kOn, sizeof kOn);
    socket_ = socket;
  });
  server_.Post("/take", [this, &quotas, open_to_all](const httplib::Request& request,
                                                     httplib::Response& response) {
    const absl::Status admitted = Admit(quotas, open_to_all, request);
    Answer(admitted.ok() ? Take(quotas, open_, request) : admitted, response);
  });
}

HttpApi::~HttpApi() {
  if (!thread_.joinable()) return;
  server_.stop();
  thread_.join();
}

absl::Status HttpApi::Bind(const std::string& host, uint16_t port) {
  const bool bound = host.empty()
                         ? server_.bind_to_port("::", port) || server_.bind_to_port("0.0.0.0", port)
                         : server_.bind_to_port(host, port);
  // The library's own backlog of five connections is too short for a burst.
  if (bound && listen(socket_, SOMAXCONN) == 0) return absl::OkStatus();
  return absl::UnavailableError(
      absl::StrCat("the API cannot listen at port ", port, ": choose another by --api-port"));
}

void HttpApi::Serve(std::function<void()> on_failure) {
  thread_ = std::thread([this, on_failure = std::move(on_failure)] {
    failed_ = !server_.listen_after_bind();
    if (failed_) on_failure();
  });
  // Until the server runs, stop() has no effect.
  while (!server_.is_running() && !failed_) std::this_thread::yield();
}
