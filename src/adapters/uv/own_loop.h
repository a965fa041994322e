// A uv_loop_t of the library's own.

#ifndef CLUSTERKIT_ADAPTERS_UV_OWN_LOOP_H_
#define CLUSTERKIT_ADAPTERS_UV_OWN_LOOP_H_

#include <uv.h>

#include <memory>

#include "absl/status/statusor.h"

namespace clusterkit::uv {

class OwnLoop {
 public:
  // ResourceExhausted: descriptors are short.
  static absl::StatusOr<std::unique_ptr<OwnLoop>> Open();
  OwnLoop(const OwnLoop&) = delete;
  OwnLoop& operator=(const OwnLoop&) = delete;
  // Runs the loop until its handles are closed.
  ~OwnLoop();

  uv_loop_t* get() { return &loop_; }

 private:
  OwnLoop() = default;

  uv_loop_t loop_ = {};
  bool open_ = false;
};

}  // namespace clusterkit::uv

#endif  // CLUSTERKIT_ADAPTERS_UV_OWN_LOOP_H_
