// Reads what clients of an example sent and heard, in the order of time, and says whether a single
// machine could have given these answers. Status 1: it could not.
//
//   call NUMBER INCR key, or GET key, or SET key value
//   return NUMBER value    of the key after the request; each key begins with 0
//   refuse NUMBER          nothing was done

#include <iostream>
#include <map>
#include <string>

#include "sim/history.h"

int main(int argc, char** argv) {
  constexpr char kUsage[] = "usage: check_history < HISTORY\n";
  const std::string first_word = argc > 1 ? argv[1] : "";
  if (first_word == "--help" || first_word == "-h") return std::cout << kUsage, 0;
  if (argc > 1) return std::cerr << kUsage, 2;
  std::map<std::string, clusterkit::sim::History> histories;  // By key.
  std::map<int, std::pair<std::string, size_t>> requests;
  std::string what, command, key, answer;
  for (int number = 0; std::cin >> what >> number;) {
    if (what == "call") {
      std::cin >> command >> key;
      if (command == "SET") std::cin >> command;  // The value stands for the request.
      requests[number] = {key, histories[key].Call(command)};
      continue;
    }
    const auto& [of, request] = requests.at(number);
    if (what == "refuse") {
      histories[of].Refuse(request);
    } else {
      std::cin >> answer;
      histories[of].Return(request, answer);
    }
  }
  int status = 0;
  for (const auto& [of, history] : histories) {
    const absl::Status found = history.CheckLinearizable(
        [](std::string& state, const std::string& request) {
          if (request == "GET") return state;
          return state = request == "INCR" ? std::to_string(std::stoi(state) + 1) : request;
        },
        "0");
    std::cout << of << ": " << history.answered() << " answers, " << found << "\n";
    if (!found.ok()) status = 1;
  }
  return status;
}
