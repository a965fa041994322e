// Keeps other users of the machine away from the files of a node.

#ifndef CLUSTERKIT_ADAPTERS_OS_PRIVATE_FILES_H_
#define CLUSTERKIT_ADAPTERS_OS_PRIVATE_FILES_H_

#include <sys/stat.h>
#include <unistd.h>

#include <string>
#include <tuple>

namespace clusterkit::os {

inline constexpr mode_t kPrivateFile = S_IRUSR | S_IWUSR;

// A mode that admits everybody is what the usual umask leaves. One that admits only a group is
// somebody's choice, such as for a backup agent, and stays.
inline mode_t Narrowed(mode_t mode) {
  return (mode & S_IRWXO) != 0 ? mode & ~mode_t{S_IRWXG | S_IRWXO} : mode;
}

// Narrows the mode of a file or a folder of this user. What others own or share, as /tmp, is left
// alone. A failure is ignored, because some file systems have no modes.
inline void Narrow(const std::string& path) {
  struct stat about = {};
  if (stat(path.c_str(), &about) != 0 || about.st_uid != geteuid()) return;
  const mode_t mode = about.st_mode & ALLPERMS;
  const bool own = S_ISREG(about.st_mode) || (S_ISDIR(about.st_mode) && (mode & S_ISVTX) == 0);
  if (own && Narrowed(mode) != mode) std::ignore = chmod(path.c_str(), Narrowed(mode));
}

}  // namespace clusterkit::os

#endif  // CLUSTERKIT_ADAPTERS_OS_PRIVATE_FILES_H_
