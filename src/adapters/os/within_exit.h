// Tells the destructor of a global object from that of any other.

#ifndef CLUSTERKIT_ADAPTERS_OS_WITHIN_EXIT_H_
#define CLUSTERKIT_ADAPTERS_OS_WITHIN_EXIT_H_

#include <unwind.h>

#include <chrono>
#include <cstdint>
#include <cstdlib>

namespace clusterkit::os {

// How long the destructor of a global waits for a loop that makes no turn. A callback there may
// have called exit() as well, which newer versions of glibc block for good.
inline constexpr std::chrono::seconds kPatienceAtExit{10};

// Whether exit() is on the calling thread's stack. False if that cannot be unwound. A flag that an
// exit handler sets would come too late for the globals that are younger than the handler.
inline bool WithinExit() {
  bool found = false;
  _Unwind_Backtrace(
      [](_Unwind_Context* frame, void* result) {
        if (_Unwind_GetRegionStart(frame) == reinterpret_cast<uintptr_t>(&std::exit)) {
          *static_cast<bool*>(result) = true;
        }
        return _URC_NO_REASON;
      },
      &found);
  return found;
}

}  // namespace clusterkit::os

#endif  // CLUSTERKIT_ADAPTERS_OS_WITHIN_EXIT_H_
