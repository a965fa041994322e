// Turns an exception of the program's code into a status. Without exceptions it only calls.

#ifndef CLUSTERKIT_SRC_BASE_GUARDED_H_
#define CLUSTERKIT_SRC_BASE_GUARDED_H_

#include <exception>
#include <type_traits>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"

namespace clusterkit {

// `call` returns a Status or a StatusOr.
template <typename Call>
std::invoke_result_t<Call&> Guarded(Call&& call) {
#if defined(__cpp_exceptions)
  try {
    return call();
  } catch (const std::exception& thrown) {
    return absl::InternalError(absl::StrCat("exception: ", thrown.what()));
  } catch (...) {
    return absl::InternalError("exception of an unknown type");
  }
#else
  return call();
#endif
}

// The same for a listener, which returns nothing.
template <typename Listener, typename News>
absl::Status GuardedCall(const Listener& listener, const News& news) {
  return Guarded([&] {
    listener(news);
    return absl::OkStatus();
  });
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_BASE_GUARDED_H_
