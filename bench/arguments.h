// Reads the command line of a benchmark with CLI11. That library takes ten seconds to compile, so
// only one source includes it.

#ifndef CLUSTERKIT_BENCH_ARGUMENTS_H_
#define CLUSTERKIT_BENCH_ARGUMENTS_H_

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <variant>
#include <vector>

namespace clusterkit::bench {

struct Argument {
  // An option begins with "--". A positional argument is required, unless it is "[in brackets]".
  std::string name;
  std::variant<bool*, int*, int64_t*, double*, std::string*, std::vector<std::string>*> value;
  // The range of a number.
  int least = 0;
  std::optional<int> most = {};
  // The words that a string may be. Empty: any.
  std::vector<std::string> choices = {};
};

// Ends the program after --help, and with status 2 after a mistake.
void ReadArguments(int argc, char** argv, std::initializer_list<Argument> arguments);

}  // namespace clusterkit::bench

#endif  // CLUSTERKIT_BENCH_ARGUMENTS_H_
