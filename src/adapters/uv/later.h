// Runs functions at the end of a turn of the loop.

#ifndef CLUSTERKIT_ADAPTERS_UV_LATER_H_
#define CLUSTERKIT_ADAPTERS_UV_LATER_H_

#include <uv.h>

#include <functional>
#include <utility>
#include <vector>

namespace clusterkit::uv {

// A function runs when all that has arrived was read. Unlike Loop::Post(), this takes no system
// call. Loop thread only.
class Later {
 public:
  explicit Later(uv_loop_t* loop) : state_(new State) {
    uv_idle_init(loop, &state_->idle);
    uv_check_init(loop, &state_->check);
    state_->check.data = state_->idle.data = state_;
  }
  ~Later() {
    const auto closed = [](uv_handle_t* handle) {
      auto* state = static_cast<State*>(handle->data);
      if (--state->open == 0) delete state;
    };
    uv_close(reinterpret_cast<uv_handle_t*>(&state_->idle), closed);
    uv_close(reinterpret_cast<uv_handle_t*>(&state_->check), closed);
  }
  void Add(std::function<void()> then) {
    state_->all.push_back(std::move(then));
    if (state_->all.size() > 1) return;
    uv_idle_start(&state_->idle, [](uv_idle_t*) {});  // So that nobody waits for more.
    uv_check_start(&state_->check, [](uv_check_t* check) {
      auto* state = static_cast<State*>(check->data);
      uv_idle_stop(&state->idle);
      uv_check_stop(check);
      for (const auto& next : std::exchange(state->all, {})) next();
    });
  }

 private:
  struct State {
    uv_idle_t idle;
    uv_check_t check;
    int open = 2;
    std::vector<std::function<void()>> all;
  };
  State* state_;  // Deletes itself when libuv is done with it.
};

}  // namespace clusterkit::uv

#endif  // CLUSTERKIT_ADAPTERS_UV_LATER_H_
