// Keeps the descriptors of the library away from the numbers 0 to 2.

#ifndef CLUSTERKIT_ADAPTERS_OS_STANDARD_FILES_H_
#define CLUSTERKIT_ADAPTERS_OS_STANDARD_FILES_H_

#include <fcntl.h>
#include <unistd.h>

#include <initializer_list>

namespace clusterkit::os {

// Call it before opening a descriptor that stays. With one of these numbers, a file or a socket
// would get all that the program prints, and libuv aborts when it closes one.
//
// Each closed number gets a placeholder, on which reads and writes fail as before, and which other
// programs do not inherit. If none can be opened, the caller's own attempt fails too.
inline void ReserveStandardFiles() {
  for (const int number : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    if (fcntl(number, F_GETFD) >= 0) continue;
    const int placeholder = open("/", O_PATH | O_CLOEXEC);
    if (placeholder > STDERR_FILENO) close(placeholder);  // Another thread has taken the number.
  }
}

}  // namespace clusterkit::os

#endif  // CLUSTERKIT_ADAPTERS_OS_STANDARD_FILES_H_
