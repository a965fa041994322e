#include "clusterkit/http/endpoint.h"

#include <arpa/inet.h>
#include <httplib.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <csignal>
#include <functional>
#include <memory>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "adapters/os/origin.h"
#include "admin/http/acceptor.h"
#include "admin/http/bounded_stream.h"
#include "admin/http/status_json.h"
#include "base/status_macros.h"
#include "base/strings.h"

namespace clusterkit::http {

// The source of the page at /, which the build joins from the folder page.
extern const std::string_view kStatusPage;

namespace {

constexpr size_t kMaxEvents = 500;  // In one answer.
constexpr size_t kMaxRequestBytes = 8192;
constexpr BoundedStream::Limits kLimits{kMaxRequestBytes, std::chrono::seconds(1),
                                        std::chrono::seconds(5)};
constexpr std::chrono::milliseconds kRequestTimeInCrowd{100};

// One request on each connection, within bounds.
class BoundedServer final : public httplib::Server {
 public:
  // `waiting`: the connections that have no thread yet.
  void Serve(int socket, const std::atomic<bool>& stopping, const std::atomic<size_t>& waiting) {
    try {
      BoundedStream stream(socket, kLimits, &stopping, {&waiting, kRequestTimeInCrowd});
      ProcessOne(*this, stream);
    } catch (...) {
      // Whatever a request can make the parser throw, it is over.
    }
  }

 private:
  // Later versions of cpp-httplib also want both addresses, which no page asks for.
  template <typename Self>
  static bool ProcessOne(Self& self, httplib::Stream& stream) {
    bool closed = false;
    const auto whole = [](httplib::Request& request) {
      // The library would repeat a page for each of hundreds of ranges.
      request.ranges.clear();
      // It would also prefer Brotli, which takes twenty times as long.
      const bool gzip = request.get_header_value("Accept-Encoding").contains("gzip");
      request.headers.erase("Accept-Encoding");
      if (gzip) request.headers.emplace("Accept-Encoding", "gzip");
    };
    if constexpr (requires { self.process_request(stream, true, closed, nullptr); }) {
      return self.process_request(stream, /*close_connection=*/true, closed, whole);
    } else {
      return self.process_request(stream, "", 0, "", 0, /*close_connection=*/true, closed, whole);
    }
  }
};

uint64_t SinceOf(const httplib::Request& request) {
  int64_t since = 0;
  const std::string text = request.get_param_value("since");
  return absl::SimpleAtoi(text, &since) && since > 0 ? static_cast<uint64_t>(since) : 0;
}

using OurNames = std::array<std::string, 2>;  // Each may be empty.

// Whether the header Host names this server. A page of somebody else may have its own name lead to
// our address, and would then read what we answer; the browser tells us that name. Programs that
// are no browsers may send none.
bool NamesUs(std::string_view host, const OurNames& names) {
  if (host.empty()) return true;
  const bool v6 = host.front() == '[';
  host = v6 ? host.substr(1, host.find(']') - 1) : host.substr(0, host.rfind(':'));
  const auto is_host = [host](const std::string& name) {
    // A name with a dot at its end is the same name.
    return !name.empty() &&
           absl::EqualsIgnoreCase(absl::StripSuffix(Av(host), "."), absl::StripSuffix(name, "."));
  };
  in6_addr address;
  return inet_pton(v6 ? AF_INET6 : AF_INET, std::string(host).c_str(), &address) == 1 ||
         absl::EqualsIgnoreCase(Av(host), "localhost") ||
         // No stranger can own a name of a pod in Kubernetes.
         absl::EndsWithIgnoreCase(Av(host), ".svc") ||
         absl::EndsWithIgnoreCase(Av(host), ".cluster.local") ||
         std::ranges::any_of(names, is_host);
}

// Decides before the library reads a body, which it would unpack without a bound.
bool Refuse(const httplib::Request& request, const OurNames& names, httplib::Response& response) {
  const auto refuse = [&](int status, const char* why) {
    response.status = status;
    response.set_content(why, "text/plain");
    return true;
  };
  if (request.method != "GET" && request.method != "HEAD") {
    response.set_header("Allow", "GET, HEAD");
    return refuse(405, "This server takes GET and HEAD only.\n");
  }
  const std::string length = request.get_header_value("Content-Length");
  if ((!length.empty() && length != "0") || request.has_header("Transfer-Encoding"))
    return refuse(413, "This server takes no body.\n");
  if (NamesUs(request.get_header_value("Host"), names)) return false;
  return refuse(
      403,
      "This server answers to its IP addresses, to localhost, and to the host name that it "
      "announced at its start, so that no foreign page can read it through your browser. "
      "Ask for it by its address, or start it with --hostname=NAME "
      "(NodeDetails::hostname), where NAME is the name in your URL.\n");
}

class Routes {
 public:
  Routes(std::string our_name, Site site)
      : names_{std::move(our_name), site.hostname}, site_(std::move(site)) {
    server_.set_payload_max_length(kMaxRequestBytes);
    server_.set_default_headers({{"Cache-Control", "no-store"},
                                 {"X-Content-Type-Options", "nosniff"},
                                 {"Referrer-Policy", "no-referrer"},
                                 {"Content-Security-Policy",
                                  "default-src 'none'; style-src 'unsafe-inline'; "
                                  "script-src 'unsafe-inline'; connect-src 'self'; "
                                  "img-src data:; frame-ancestors 'none'"}});
    server_.set_pre_routing_handler(
        [this](const httplib::Request& request, httplib::Response& response) {
          using Routing = httplib::Server::HandlerResponse;
          return Refuse(request, names_, response) ? Routing::Handled : Routing::Unhandled;
        });
    RouteAll();
    server_.set_error_handler([](const httplib::Request&, httplib::Response& response) {
      if (!response.body.empty()) return;
      response.set_content(absl::StrCat("error ", response.status, "\n"), "text/plain");
    });
  }

  absl::Status Listen(const std::string& address, int port) {
    return acceptor_.Start(address, port, std::bind_front(&BoundedServer::Serve, &server_));
  }

 private:
  using Content = std::optional<std::string>;  // Empty: not available now.

  void Route(const char* path, const char* type, std::function<Content(uint64_t since)> make) {
    server_.Get(path, [type, make = std::move(make)](const httplib::Request& request,
                                                     httplib::Response& response) {
      if (Content content = make(SinceOf(request))) {
        response.set_content(*std::move(content), type);
      } else {
        response.status = 503;
        response.set_content("not available now\n", "text/plain");
      }
    });
  }
  void RouteProbe(const char* path, const std::function<absl::Status()>& probe) {
    if (!probe) return;
    server_.Get(path, [&probe](const httplib::Request&, httplib::Response& response) {
      const absl::Status status = probe();
      response.status = status.ok() ? 200 : 503;
      response.set_content(absl::StrCat(status.ok() ? "ok" : status.message(), "\n"), "text/plain");
    });
  }
  EventRing::Range KeptEvents() const {
    return site_.events != nullptr ? site_.events->range() : EventRing::Range();
  }
  void RouteAll() {
    Route("/", "text/html; charset=utf-8", [](uint64_t) { return std::string(kStatusPage); });
    Route("/metrics", "text/plain; version=0.0.4; charset=utf-8",
          [this](uint64_t) { return site_.metrics(); });
    Route("/status.json", "application/json", [this](uint64_t) -> Content {
      const std::optional<Report> report = site_.report();
      return report ? Content(StatusJson(*report, KeptEvents())) : std::nullopt;
    });
    Route("/events", "application/json", [this](uint64_t since) {
      if (site_.events == nullptr) return EventsJson(site_.run_id, {}, {});
      return EventsJson(site_.run_id, KeptEvents(), site_.events->After(since, kMaxEvents));
    });
    RouteProbe("/healthz", site_.health);
    RouteProbe("/readyz", site_.readiness);
  }

  const OurNames names_;
  const Site site_;
  BoundedServer server_;
  Acceptor acceptor_;  // The last, because its threads use the others.
};

struct Listening final : Endpoint {
  std::shared_ptr<Routes> routes;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Endpoint>> Endpoint::Start(const std::string& address, int port,
                                                          const std::string& our_name,
                                                          const Site& site) {
  // cpp-httplib ignores SIGPIPE for the whole process. The host keeps its handler, because
  // BoundedStream raises no signal.
  struct sigaction before = {};
  sigaction(SIGPIPE, nullptr, &before);
  auto endpoint = std::make_unique<Listening>();
  endpoint->routes = os::OwnedByThisProcess(new Routes(our_name, site));
  sigaction(SIGPIPE, &before, nullptr);
  CLUSTERKIT_RETURN_IF_ERROR(endpoint->routes->Listen(address, port));
  return endpoint;
}

}  // namespace clusterkit::http
