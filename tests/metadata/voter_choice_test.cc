#include "metadata/voter_choice.h"

#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/str_cat.h"
#include "clusterkit/random.h"
#include "support/catch.h"
#include "support/view_builder.h"

namespace clusterkit::metadata {
namespace {

// Contender n lives on the host that letter n names, and has failed if that letter is a capital.
// Contender 1 is the controller. Returns the lists that follow `voters`, which has a digit for each
// voter. A swap of voter 2 for voter 4 is written "13(2>4)", and may end `voters`. `zones` is
// empty, or has a letter for each contender. `slow` has a digit for each contender on probation.
std::string Changes(std::string_view hosts, std::string_view voters, VoterPolicy policy = {},
                    std::string_view zones = "", std::string_view slow = "") {
  const auto id = [](size_t n) { return MemberId{TestNode(static_cast<uint8_t>(n)), n}; };
  const auto named = [&](char digit) { return id(static_cast<size_t>(digit - '0')); };
  std::vector<Contender> members;
  for (const char host : hosts) {
    health::Evidence evidence{.failed = host < 'a'};
    if (slow.find(std::to_string(members.size() + 1)) != std::string_view::npos)
      evidence.probation = absl::Seconds(1);
    members.push_back({id(members.size() + 1), std::string(1, static_cast<char>(host | 0x20)),
                       health::Judge(evidence)});
    if (!zones.empty()) members.back().zone = zones[members.size() - 1];
  }
  VoterList list;
  const size_t swap = voters.find('(');
  for (const char voter : voters.substr(0, swap)) list = list.With(named(voter));
  if (swap != std::string_view::npos) {
    const MemberId outgoing = named(voters[swap + 1]);
    list = list.With(outgoing).Swapping(outgoing, named(voters[swap + 3]));
  }
  std::string changes;
  while (const auto next = NextVoters(list, members, id(1), policy)) {
    REQUIRE(next->MayFollow(list));
    list = *next;
    if (!changes.empty()) changes += ' ';
    for (const MemberId& voter : list) {
      if (!list.swap || !list.swap->Has(voter)) changes += std::to_string(voter.storage_id);
    }
    if (list.swap)
      absl::StrAppend(&changes, "(", list.swap->outgoing.storage_id, ">",
                      list.swap->incoming.storage_id, ")");
    REQUIRE(changes.size() < 100);
  }
  return changes;
}

TEST_CASE("the list of voters gets the greatest odd length, one voter at a time") {
  CHECK(Changes("ab", "1").empty());
  CHECK(Changes("abcd", "1") == "12 123");
  CHECK(Changes("abcdefg", "123") == "1234 12345");
  CHECK(Changes("abcde", "12345", {4}) == "1234 123");
}

TEST_CASE("a healthy member gets a vote before a slow one, and loses it after a slow one") {
  CHECK(Changes("abcd", "1", {}, "", "2") == "13 134");
  CHECK(Changes("abCde", "123", {3}) == "12(3>4) 124");
  CHECK(Changes("abCde", "123", {3}, "", "4") == "12(3>5) 125");
  CHECK(Changes("abcde", "12345", {3}, "", "2") == "1345 134");
}

TEST_CASE("slowness alone changes no list of voters, and does not outweigh a third zone") {
  CHECK(Changes("abcd", "123", {}, "", "2").empty());
  CHECK(Changes("abcd", "123", {}, "xxyz", "4") == "13(2>4) 134");
  CHECK(Changes("abcd", "123", {}, "xxyz", "3") == "13(2>4) 134");
}

TEST_CASE("the list of voters does not grow to an even length and stop there") {
  CHECK(Changes("abC", "1").empty());
}

TEST_CASE("a failed voter is swapped for its successor in one joint change") {
  CHECK(Changes("aBcd", "123") == "13(2>4) 134");
  CHECK(Changes("aBcdef", "12345") == "1345(2>6) 13456");
  CHECK(Changes("aBc", "123").empty());
}

TEST_CASE("a swap is called off if the incoming voter is worse off than the outgoing one") {
  CHECK(Changes("abcD", "13(2>4)") == "123");
  CHECK(Changes("aBc", "13(2>4)") == "123");
  CHECK(Changes("aBcD", "13(2>4)") == "134");
  CHECK(Changes("aBcDe", "13(2>4)") == "134 13(4>5) 135");
  CHECK(Changes("abcd", "23(1>4)") == "123");
}

TEST_CASE("dead members do not count towards the number of voters") {
  CHECK(Changes("abCDe", "1234") == "123 12(3>5) 125");
  CHECK(Changes("abCde", "123") == "12(3>4) 124");
  CHECK(Changes("abcDE", "12345") == "1234 123");
  CHECK(Changes("abcdE", "12345") == "1234 123");
}

TEST_CASE("a failed voter is replaced before the list grows, so that no quorum needs a newcomer") {
  CHECK(Changes("abCdef", "123") == "12(3>4) 124 1245 12456");
  CHECK(Changes("abCdefg", "123", {}, "xyzxyxy") == "12(3>4) 124 1245 12456");
}

TEST_CASE("the seat of a node that is no member goes at once") {
  CHECK(Changes("abc", "129") == "12 123");
}

TEST_CASE("a living voter goes after a member on another host has come") {
  CHECK(Changes("aabc", "123") == "13(2>4) 134");
}

TEST_CASE("the outage of one host gives no other host a majority of the voters") {
  CHECK(Changes("abCa", "123").empty());
  CHECK(Changes("aaAa", "123") == "12(3>4) 124");
}

TEST_CASE("voters are spread over zones before they are spread over hosts") {
  CHECK(Changes("abcdef", "123", {3}, "xxxyyz") == "12(3>4) 124 14(2>6) 146");
  CHECK(Changes("aab", "1", {3}, "xxx") == "13 123");
  CHECK(Changes("aabc", "123", {3}, "xxxx") == "13(2>4) 134");
}

TEST_CASE("the outage of one zone gives no other zone a majority of the voters") {
  CHECK(Changes("abCde", "123", {3}, "xyzxy").empty());
  CHECK(Changes("abCde", "12345", {}, "xyzxy").empty());
  CHECK(Changes("abCdef", "123", {3}, "xyzxyz") == "12(3>6) 126");
}

TEST_CASE("the zone of a failed worker keeps no seat") {
  CHECK(Changes("abCd", "123", {.failed_return = false}, "xyzx") == "12(3>4) 124");
  CHECK(Changes("abcDE", "12345", {.failed_return = false}, "yyzxx") == "1234 123");
}

TEST_CASE("the outage of a zone with two voters leaves the list in three zones") {
  CHECK(Changes("abcDE", "12345", {}, "yyzxx").empty());
  // The second voter of the zone has failed when the first had gone already.
  CHECK(Changes("abcDE", "1234", {}, "yyzxx") == "134");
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
    CHECK(Changes(hosts, "123", {}, zones).size() < 80);
  }
}

}  // namespace
}  // namespace clusterkit::metadata
