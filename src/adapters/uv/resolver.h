// The threads of the process that wait for the system's resolver.

#ifndef CLUSTERKIT_ADAPTERS_UV_RESOLVER_H_
#define CLUSTERKIT_ADAPTERS_UV_RESOLVER_H_

#include <uv.h>

#include <cstddef>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "adapters/os/origin.h"
#include "adapters/uv/address.h"

namespace clusterkit::uv {

// Thread-safe, and never destroyed, since its threads may outlive main().
class Resolver {
 public:
  using Found = absl::StatusOr<std::vector<Address>>;  // With port 0.
  using Function = std::function<Found(const std::string& host)>;

  struct Waiter {
    std::string host;
    uv_async_t* wake = nullptr;  // Is signalled when `found` is set.
    std::optional<Found> found;  // The resolver's until Leave() has returned.
  };

  static Resolver& Instance();

  void Join(Waiter* waiter);
  // The resolver does not touch `waiter` afterwards.
  void Leave(Waiter* waiter);

  // Replaces the system's resolver for later queries. Null restores it.
  void SetFunctionForTest(Function function);

 private:
  struct Query {
    std::vector<Waiter*> waiters;
    bool running = false;
  };
  // An answer that came after its waiters had given up. The next waiter takes it, so that a name
  // server which is always slower than a dial's timeout still gets through.
  struct LateAnswer {
    std::vector<Address> addresses;
    absl::Time expires;
  };

  Resolver() = default;
  void Work();
  // These three need the mutex.
  bool StartThread();
  void Finish(const std::string& host, const Found& found);
  void DropExpiredAnswers();

  const os::Origin origin_;
  std::mutex mutex_;
  Function function_;
  std::map<std::string, Query> queries_;
  std::map<std::string, LateAnswer> late_answers_;  // At most Lookup::kMaxNames.
  size_t threads_ = 0;
};

}  // namespace clusterkit::uv

#endif  // CLUSTERKIT_ADAPTERS_UV_RESOLVER_H_
