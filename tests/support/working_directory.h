// Changes the working directory of the process, as a daemon does, and goes back at the end.

#ifndef CLUSTERKIT_TESTS_SUPPORT_WORKING_DIRECTORY_H_
#define CLUSTERKIT_TESTS_SUPPORT_WORKING_DIRECTORY_H_

#include <filesystem>
#include <string>
#include <system_error>

namespace clusterkit {

class WorkingDirectory {
 public:
  explicit WorkingDirectory(const std::string& path) { std::filesystem::current_path(path); }
  ~WorkingDirectory() {
    std::error_code ignored;
    std::filesystem::current_path(before_, ignored);
  }
  WorkingDirectory(const WorkingDirectory&) = delete;
  WorkingDirectory& operator=(const WorkingDirectory&) = delete;

 private:
  const std::filesystem::path before_ = std::filesystem::current_path();
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_TESTS_SUPPORT_WORKING_DIRECTORY_H_
