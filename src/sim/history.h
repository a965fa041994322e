// What clients sent and heard, and whether it could have come from a single machine that does one
// thing after the other.

#ifndef CLUSTERKIT_SRC_SIM_HISTORY_H_
#define CLUSTERKIT_SRC_SIM_HISTORY_H_

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"

namespace clusterkit::sim {

// Requests to one object, by any number of clients. Calls come in the order of time.
class History {
 public:
  // A client sends a request. The number names it in what follows.
  size_t Call(std::string request);
  // It hears the answer. Without this call nobody knows whether the request was done, and when.
  void Return(size_t number, std::string answer);
  // It hears that nothing was done.
  void Refuse(size_t number);

  size_t answered() const { return answered_; }

  // What the object does alone: executes a request, changes its state, and answers.
  using Model = std::function<std::string(std::string& state, const std::string& request)>;
  // OK if there is an order of all requests that were done, each at some moment between its call
  // and its answer, in which the object gives the answers that the clients heard. Otherwise
  // FailedPrecondition, with the first answer that fits no order. ResourceExhausted: too many
  // requests at a time, so that nobody knows.
  //
  // After Wing and Gong, "Testing and Verifying Concurrent Objects" (1993).
  absl::Status CheckLinearizable(const Model& model, const std::string& first_state = "") const;

 private:
  struct Request {
    std::string text;
    std::optional<std::string> answer;
    bool refused = false;
  };
  struct Moment {
    size_t request = 0;
    bool returns = false;
  };
  std::vector<Request> requests_;
  std::vector<Moment> moments_;
  size_t answered_ = 0;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SRC_SIM_HISTORY_H_
