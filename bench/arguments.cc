#include "arguments.h"

#include <CLI/CLI.hpp>

#include <cstdlib>
#include <limits>
#include <type_traits>

namespace clusterkit::bench {

void ReadArguments(int argc, char** argv, std::initializer_list<Argument> arguments) {
  CLI::App app;
  for (const Argument& argument : arguments) {
    const bool bracketed = argument.name.starts_with('[');
    const std::string name =
        bracketed ? argument.name.substr(1, argument.name.size() - 2) : argument.name;
    const auto add = [&]<typename T>(T* value) -> CLI::Option* {
      if constexpr (std::is_same_v<T, bool>) {
        return app.add_flag(name, *value);
      } else if constexpr (std::is_arithmetic_v<T>) {
        const CLI::Range range(static_cast<T>(argument.least), argument.most
                                                                   ? static_cast<T>(*argument.most)
                                                                   : std::numeric_limits<T>::max());
        return app.add_option(name, *value)->check(range);
      } else {
        return app.add_option(name, *value);
      }
    };
    CLI::Option* option = std::visit(add, argument.value)->capture_default_str();
    option->required(!bracketed && !name.starts_with("--"));
    if (!argument.choices.empty()) option->check(CLI::IsMember(argument.choices));
  }
  try {
    app.parse(argc, argv);
  } catch (const CLI::Error& error) {
    std::exit(app.exit(error) == 0 ? 0 : 2);  // NOLINT(concurrency-mt-unsafe): no thread runs yet.
  }
}

}  // namespace clusterkit::bench
