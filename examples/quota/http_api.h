// The quota service over HTTP.
//
//   POST /take?tenant=NAME&amount=N      N is 1 unless it is given, and 0 only reads.
//
// The answer is 200 with the tenant's count, 400 for a bad request, or 429 over the limit. After
// 503 nothing was counted, and after 500 the request may have been counted.
//
// The port asks for no credentials. So it answers 403 to web pages, and unless it is open, to all
// machines but this one and those of the other members.

#ifndef CLUSTERKIT_EXAMPLES_QUOTA_HTTP_API_H_
#define CLUSTERKIT_EXAMPLES_QUOTA_HTTP_API_H_

#include <httplib.h>

#include <atomic>
#include <functional>
#include <string>
#include <thread>

#include "quotas.h"

class HttpApi {
 public:
  // So many requests run at a time. As many threads again answer further ones with 503.
  static constexpr int kMaxOpen = 64;

  // `quotas` outlives this. `open_to_all`: callers are admitted from any machine.
  HttpApi(Quotas& quotas, bool open_to_all);
  // Answers the requests that are open.
  ~HttpApi();

  // An empty host stands for all addresses. Connections wait until Serve() is called.
  absl::Status Bind(const std::string& host, uint16_t port);
  // If the system refuses to accept connections, the API ends, and its thread calls `on_failure`.
  void Serve(std::function<void()> on_failure);
  bool failed() const { return failed_; }

 private:
  std::atomic<int> open_ = 0;
  std::atomic<bool> failed_ = false;
  httplib::Server server_;
  int socket_ = -1;
  std::thread thread_;
};

#endif  // CLUSTERKIT_EXAMPLES_QUOTA_HTTP_API_H_
