// Resolves a host name without holding up anything else.
//
// uv_getaddrinfo() runs in libuv's thread pool, two lookups at a time, and a loop cannot end while
// one waits for the name server. Here each name has a thread of its own for as long as the system's
// resolver takes. That thread belongs to no loop, and a process may exit while it waits.

#ifndef CLUSTERKIT_UV_LOOKUP_H_
#define CLUSTERKIT_UV_LOOKUP_H_

#include <sys/socket.h>
#include <uv.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"

namespace clusterkit::uv {

// One question to the resolver. Create and destroy it on the thread of its loop. Lookups of one
// name that overlap in time share one query, in the whole process.
class Lookup {
 public:
  // Names that are resolved at a time. Further names wait their turn.
  static constexpr size_t kMaxNames = 256;

  // At least one IPv4 or IPv6 address, with the port, in the resolver's order. InvalidArgument: the
  // host cannot be a name. Unavailable: the name has no address, or the resolver failed.
  using Answer = absl::StatusOr<std::vector<sockaddr_storage>>;
  using Done = absl::AnyInvocable<void(Answer) &&>;

  // `done` is called once, from `loop` and never from here, and may destroy this Lookup. There is
  // no timeout but that of the system's resolver.
  Lookup(uv_loop_t* loop, const std::string& host, uint16_t port, Done done);
  // Cancels without waiting. The loop needs one more turn before it can be closed.
  ~Lookup();

  Lookup(const Lookup&) = delete;
  Lookup& operator=(const Lookup&) = delete;

 private:
  struct Impl;
  Impl* impl_;  // Outlives this until libuv has closed its handle.
};

}  // namespace clusterkit::uv

#endif  // CLUSTERKIT_UV_LOOKUP_H_
