// What all checkers share: the violations that they found, and the excuses that they used.

#ifndef CLUSTERKIT_SIM_CHECKER_H_
#define CLUSTERKIT_SIM_CHECKER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "clusterkit/types.h"

namespace clusterkit::sim {

// A broken rule, in words. A rule keeps its name; a run is repeated and shortened by it.
struct Violation {
  std::string rule;
  std::string text;
};
using Violations = std::vector<Violation>;
// The names of excuses that have suppressed a violation: see docs/internals/testing.md.
using Excuses = std::set<std::string>;

class Checker {
 public:
  explicit Checker(std::string rule) : rule_(std::move(rule)) {}
  virtual ~Checker() = default;
  const std::string& rule() const { return rule_; }
  // The first of them; what is broken once is often broken many times.
  const Violations& violations() const { return violations_; }
  // How often there was something to check. A checker that saw nothing proves nothing.
  uint64_t seen() const { return seen_; }
  const Excuses& excuses() const { return excuses_; }

  // For texts: what to call a node, and what to say of when. Without them: its id, and nothing.
  using NameOf = std::function<std::string(const NodeId&)>;
  using TimeNow = std::function<std::string()>;
  void SetNames(NameOf name_of, TimeNow time_now);

 protected:
  void Saw() { ++seen_; }
  std::string Who(const NodeId& id) const;
  void Report(std::string text);
  void Suppressed(const std::string& excuse) { excuses_.insert(excuse); }

 private:
  static constexpr size_t kMostKept = 20;
  const std::string rule_;
  NameOf name_of_;
  TimeNow time_now_;
  uint64_t seen_ = 0;
  Violations violations_;
  Excuses excuses_;
};

}  // namespace clusterkit::sim

#endif  // CLUSTERKIT_SIM_CHECKER_H_
