#include "sim/history.h"

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"

namespace clusterkit::sim {
namespace {

constexpr size_t kMostPossibilities = 100000;

// One way in which all could have happened so far.
struct Possibility {
  std::string state;
  std::set<size_t> done;  // Requests that were done, and not answered yet.
  // Of those that are never answered it does not matter which one was done, but how many with the
  // same text.
  std::map<std::string, int> unanswered_done;
};

// A request that is never answered can still be done later. So of two possibilities that differ
// only in such requests, the one that has done fewer of each can go on in all ways that the other
// can. The other is left out: else n lost writes to one key would make 2^n possibilities.
class Possibilities {
 public:
  // False: one that is at least as good is here already.
  bool Add(const Possibility& next) {
    std::vector<Counts>& alike = all_[{next.state, next.done}];
    const auto better = [&](const Counts& other) { return AtMost(other, next.unanswered_done); };
    if (std::any_of(alike.begin(), alike.end(), better)) return false;
    std::erase_if(alike, [&](const Counts& other) { return AtMost(next.unanswered_done, other); });
    alike.push_back(next.unanswered_done);
    return true;
  }
  std::deque<Possibility> List() const {
    std::deque<Possibility> list;
    for (const auto& [key, alike] : all_) {
      for (const Counts& counts : alike) list.push_back({key.first, key.second, counts});
    }
    return list;
  }
  bool empty() const { return all_.empty(); }

 private:
  using Counts = std::map<std::string, int>;
  static bool AtMost(const Counts& few, const Counts& many) {
    return std::all_of(few.begin(), few.end(), [&](const auto& count) {
      const auto found = many.find(count.first);
      return found != many.end() && count.second <= found->second;
    });
  }

  std::map<std::pair<std::string, std::set<size_t>>, std::vector<Counts>> all_;
};

}  // namespace

size_t History::Call(std::string request) {
  moments_.push_back({requests_.size(), /*returns=*/false});
  requests_.push_back({std::move(request), std::nullopt, false});
  return requests_.size() - 1;
}

void History::Return(size_t number, std::string answer) {
  moments_.push_back({number, /*returns=*/true});
  requests_[number].answer = std::move(answer);
  ++answered_;
}

void History::Refuse(size_t number) { requests_[number].refused = true; }

// Goes through time, and keeps all possibilities. What nobody has heard the answer of yet is done
// no earlier than another answer needs it.
absl::Status History::CheckLinearizable(const Model& model, const std::string& first_state) const {
  std::deque<Possibility> possible = {{first_state, {}, {}}};
  std::set<size_t> pending;               // Called, and answered later.
  std::map<std::string, int> unanswered;  // Called, and never answered.
  for (const Moment& moment : moments_) {
    const Request& request = requests_[moment.request];
    if (request.refused) continue;
    if (!moment.returns) {
      if (request.answer) {
        pending.insert(moment.request);
      } else {
        ++unanswered[request.text];
      }
      continue;
    }
    Possibilities fitting, seen;
    size_t looked_at = 0;
    // Breadth first, so that the better possibilities come first.
    for (std::deque<Possibility> open = possible; !open.empty(); open.pop_front()) {
      Possibility now = std::move(open.front());
      if (!seen.Add(now)) continue;
      if (++looked_at > kMostPossibilities) {
        return absl::ResourceExhaustedError("too many requests at a time to tell");
      }
      if (now.done.contains(moment.request)) {
        now.done.erase(moment.request);
        fitting.Add(now);
        continue;
      }
      for (const size_t next : pending) {
        if (now.done.contains(next)) continue;
        Possibility then = now;
        if (model(then.state, requests_[next].text) != *requests_[next].answer) continue;
        then.done.insert(next);
        open.push_back(std::move(then));
      }
      for (const auto& [text, count] : unanswered) {
        const auto done = now.unanswered_done.find(text);
        if (done != now.unanswered_done.end() && done->second == count) continue;
        Possibility then = now;
        model(then.state, text);
        if (then.state == now.state) continue;  // It changes nothing.
        ++then.unanswered_done[text];
        open.push_back(std::move(then));
      }
    }
    if (fitting.empty()) {
      return absl::FailedPreconditionError(
          absl::StrCat("\"", request.text, "\" was answered with \"", *request.answer,
                       "\", which fits no order of the requests; the state could be \"",
                       possible.begin()->state, "\""));
    }
    pending.erase(moment.request);
    possible = fitting.List();
  }
  return absl::OkStatus();
}

}  // namespace clusterkit::sim
