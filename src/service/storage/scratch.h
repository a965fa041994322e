// Memory for a text that is made anew for each write.

#ifndef CLUSTERKIT_SERVICE_STORAGE_SCRATCH_H_
#define CLUSTERKIT_SERVICE_STORAGE_SCRATCH_H_

#include <string>
#include <utility>

namespace clusterkit {

class Scratch {
 public:
  // An empty string, with the memory of the last one that was given back.
  std::string Take() {
    text_.clear();
    return std::move(text_);
  }
  void GiveBack(std::string text) {
    if (text.capacity() <= kMostKeptBytes) text_ = std::move(text);
  }

 private:
  static constexpr size_t kMostKeptBytes = 8 << 10;
  std::string text_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SERVICE_STORAGE_SCRATCH_H_
