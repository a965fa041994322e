#include "http_api.h"

#include <netdb.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/strip.h"

namespace {

constexpr int kOk = 200, kUnknown = 500;
constexpr std::array<std::pair<absl::StatusCode, int>, 4> kRefusals = {
    {{absl::StatusCode::kInvalidArgument, 400},
     {absl::StatusCode::kPermissionDenied, 403},
     {absl::StatusCode::kResourceExhausted, 429},
     {absl::StatusCode::kUnavailable, 503}}};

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
  // A member that has only just joined may not be known here yet, and tries again.
  return {request.has_param("forwarded") ? absl::StatusCode::kUnavailable
                                         : absl::StatusCode::kPermissionDenied,
          absl::StrCat(peer, " is not the machine of a member: pass --open-clients where no ",
                       "stranger reaches this port")};
}

// A forwarded request is not forwarded again, so members with different views cannot form a loop.
absl::StatusOr<int64_t> Take(Quotas& quotas, std::atomic<int>& open,
                             const httplib::Request& request) {
  uint32_t amount = 1;
  if (request.has_param("amount") && !absl::SimpleAtoi(request.get_param_value("amount"), &amount))
    return absl::InvalidArgumentError("the amount is a whole number from 0 to 4294967295");
  const std::string tenant = request.get_param_value("tenant");
  if (request.has_param("forwarded")) return quotas.TakeHere(tenant, amount);
  const absl::Cleanup end = [&open] { --open; };
  if (++open > HttpApi::kMaxOpen) return absl::UnavailableError("too many requests are open");
  return quotas.Take(tenant, amount);
}

void Answer(const absl::StatusOr<int64_t>& used, httplib::Response& response) {
  response.status = used.ok() ? kOk : kUnknown;
  for (const auto& [code, number] : kRefusals) {
    if (used.status().code() == code) response.status = number;
  }
  response.set_content(
      used.ok() ? absl::StrCat(*used, "\n") : absl::StrCat(used.status().message(), "\n"),
      "text/plain");
}

}  // namespace

absl::StatusOr<int64_t> HttpPeers::TakeAt(const clusterkit::MemberInfo& owner,
                                          const std::string& tenant, uint32_t amount) {
  const auto told = owner.metadata.find(kApiPortKey);
  int port = 0;
  if (told == owner.metadata.end() || !absl::SimpleAtoi(told->second, &port))
    return absl::UnavailableError("the owner has not told its port yet");
  httplib::Client client(owner.address.host, port);
  client.set_tcp_nodelay(true);
  client.set_connection_timeout(std::chrono::milliseconds(500));
  client.set_read_timeout(std::chrono::seconds(3));
  const httplib::Result answer = client.Post(
      "/take",
      httplib::Params{{"tenant", tenant}, {"amount", absl::StrCat(amount)}, {"forwarded", "1"}});
  // Only a request that was never sent is safe to repeat.
  if (answer.error() == httplib::Error::Connection ||
      answer.error() == httplib::Error::ConnectionTimeout)
    return absl::UnavailableError("the owner cannot be reached");
  if (!answer) return absl::UnknownError("the owner has not answered");
  const absl::string_view text = absl::StripTrailingAsciiWhitespace(answer->body);
  if (int64_t used = 0; answer->status == kOk && absl::SimpleAtoi(text, &used)) return used;
  for (const auto& [code, number] : kRefusals) {
    if (answer->status == number) return absl::Status(code, text);
  }
  return absl::UnknownError(text);
}

void HttpPeers::Pause() { std::this_thread::sleep_for(std::chrono::milliseconds(5)); }

absl::Time HttpPeers::Now() {
  return absl::UnixEpoch() + absl::FromChrono(std::chrono::steady_clock::now().time_since_epoch());
}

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
