#include "engine/record/voter_choice.h"

#include <string>
#include <string_view>
#include <vector>

#include "clusterkit/random.h"
#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit::record {
namespace {

// Contender n lives on the host that letter n names, and has failed if that letter is a capital.
// Contender 1 is the controller. Returns the lists that follow `voters`, which has a digit for each
// voter. `zones` is empty, or has a letter for each contender.
std::string Changes(std::string_view hosts, std::string_view voters, size_t max_voters = 5,
                    std::string_view zones = "") {
  const auto seat = [](size_t n) { return Seat{TestNode(static_cast<uint8_t>(n)), n}; };
  std::vector<Contender> members;
  for (const char host : hosts) {
    const auto standing = host < 'a' ? Contender::Standing::kFailed : Contender::Standing::kReady;
    members.push_back(
        {seat(members.size() + 1), std::string(1, static_cast<char>(host | 0x20)), standing});
    if (!zones.empty()) members.back().zone = zones[members.size() - 1];
  }
  std::vector<Seat> list;
  for (const char voter : voters) list.push_back(seat(static_cast<size_t>(voter - '0')));
  std::string changes;
  while (const auto next = NextVoters(list, members, seat(1), max_voters)) {
    list = *next;
    if (!changes.empty()) changes += ' ';
    for (const Seat& voter : list) changes += std::to_string(voter.life);
    REQUIRE(changes.size() < 100);
  }
  return changes;
}

TEST_CASE("the list of voters gets the greatest odd length, one voter at a time") {
  CHECK(Changes("ab", "1").empty());
  CHECK(Changes("abcd", "1") == "12 123");
  CHECK(Changes("abcdefg", "123") == "1234 12345");
  CHECK(Changes("abcde", "12345", 4) == "1234 123");
}

TEST_CASE("the list of voters does not grow to an even length and stop there") {
  CHECK(Changes("abC", "1").empty());
}

TEST_CASE("a failed voter goes if there is a successor, and leaves no list of two") {
  CHECK(Changes("aBcd", "123") == "1234 134");
  CHECK(Changes("aBcdef", "12345") == "1345 13456");
  CHECK(Changes("aBc", "123").empty());
}

TEST_CASE("the seat of a node that is no member goes at once") {
  CHECK(Changes("abc", "129") == "12 123");
}

TEST_CASE("a living voter goes after a member on another host has come") {
  CHECK(Changes("aabc", "123") == "1234 134");
}

TEST_CASE("the outage of one host gives no other host a majority of the voters") {
  CHECK(Changes("abCa", "123").empty());
  CHECK(Changes("aaAa", "123") == "1234 124");
}

TEST_CASE("voters are spread over zones before they are spread over hosts") {
  CHECK(Changes("abcdef", "123", 3, "xxxyyz") == "1234 124 1246 146");
  CHECK(Changes("aab", "1", 3, "xxx") == "13 123");
  CHECK(Changes("aabc", "123", 3, "xxxx") == "1234 134");
}

TEST_CASE("the outage of one zone gives no other zone a majority of the voters") {
  CHECK(Changes("abCde", "123", 3, "xyzxy").empty());
  CHECK(Changes("abCdef", "123", 3, "xyzxyz") == "1236 126");
}

TEST_CASE("the list of voters comes to rest, wherever the members are") {
  Rng rng(1);
  for (int i = 0; i < 500; ++i) {
    std::string hosts = "a", zones = "x";
    while (hosts.size() < 8) {
      hosts += "abcdABC"[rng.Below(7)];
      zones += "xyz"[rng.Below(3)];
    }
    CAPTURE(hosts, zones);
    CHECK(Changes(hosts, "123", 5, zones).size() < 80);
  }
}

}  // namespace
}  // namespace clusterkit::record
