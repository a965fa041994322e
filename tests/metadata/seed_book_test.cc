// Which nodes at the addresses of seeds count as those of one application, and when they may found.

#include "metadata/bootstrap/seed_book.h"

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "support/catch.h"

namespace clusterkit::metadata::seed_book_test {
namespace {

constexpr uint16_t kBusPort = 17000;
constexpr uint64_t kTheirs = 77, kOurs = 55;

Endpoint BusAt(const std::string& host) { return {host, kBusPort}; }

// The book of the node at 10.0.0.9.
struct Book : SeedBook {
  Book(const std::string& name, const std::vector<std::string>& hosts, bool lists_self,
       const std::string& own = "10.0.0.9") {
    std::vector<Endpoint> buses;
    buses.reserve(hosts.size());
    for (const std::string& host : hosts) buses.push_back(BusAt(host));
    SetSeeds({{{BusAt(name), buses, lists_self}}}, BusAt(own), now);
  }

  SeedGreeting SameSeeds(uint64_t cluster) const {
    SeedGreeting greeting = Greeting();
    greeting.cluster = cluster;
    return greeting;
  }
  static SeedGreeting OtherSeeds(uint64_t cluster) {
    return {.names = {1}, .shares_name = true, .cluster = cluster};
  }
  bool Hears(const std::string& host, const SeedGreeting& theirs, uint64_t own_cluster = 0) {
    NodeId id;
    id.bytes[0] = static_cast<uint8_t>(host.back());
    return OnAnswer(BusAt(host), id, theirs, SameSeeds(own_cluster), now);
  }
  RollCall AmongSeekers(const BootstrapOrder& order = {}) const {
    return CallRoll(order, [](const NodeId& /*node*/) { return true; });
  }

  Instant now;
};

TEST_CASE("a member invites no node at a stale address, however that spells its seed") {
  Book book("workers", {"10.0.0.1", "10.0.0.2"}, /*lists_self=*/true);
  SeedGreeting stranger = GENERATE(true, false) ? book.SameSeeds(0) : Book::OtherSeeds(0);
  CHECK_FALSE(book.Hears("10.0.0.1", stranger, kOurs));
  stranger.cluster = kTheirs;
  CHECK_FALSE(book.Hears("10.0.0.1", stranger, kOurs));
  CHECK_FALSE(book.Hears("10.0.0.2", stranger, kOurs));
}

TEST_CASE("nodes whose seeds lead to each other are of one application") {
  Book book("workers", {"10.0.0.1", "10.0.0.2"}, /*lists_self=*/true);
  SeedGreeting peer = book.SameSeeds(GENERATE(uint64_t{0}, kTheirs));
  peer.leads_back = true;
  CHECK(book.Hears("10.0.0.1", peer, GENERATE(uint64_t{0}, kOurs)));
}

TEST_CASE("a new node joins the cluster at most addresses of its name, and founds none beside it") {
  Book book("workers", {"10.0.0.1", "10.0.0.2", "10.0.0.3"}, /*lists_self=*/false);
  CHECK_FALSE(book.Hears("10.0.0.1", book.SameSeeds(kTheirs)));
  const auto nobody = [](const NodeId& /*node*/) { return false; };
  CHECK(absl::StrContains(book.SignOfCluster(book.now, nobody), "a cluster answers at 10.0.0.1"));
  // That node has forgotten its cluster since.
  CHECK(book.SignOfCluster(book.now, [](const NodeId& /*node*/) { return true; }).empty());
  CHECK(book.Hears("10.0.0.2", book.SameSeeds(kTheirs)));
}

TEST_CASE("a name leads to nodes with other seeds only when no cache can be stale any more") {
  Book book("billing", {"10.0.0.1"}, /*lists_self=*/false);
  CHECK_FALSE(book.Hears("10.0.0.1", Book::OtherSeeds(kTheirs)));
  book.now = book.now + SeedBook::kLongestCache;
  CHECK(book.Hears("10.0.0.1", Book::OtherSeeds(kTheirs)));
}

TEST_CASE("an address, and the name of a machine of a fixed cluster, lead there at once") {
  CHECK(Book("10.0.0.1", {"10.0.0.1"}, false).Hears("10.0.0.1", Book::OtherSeeds(kTheirs)));
  SeedGreeting fixed = Book::OtherSeeds(kTheirs);
  fixed.shares_name = false;
  CHECK(Book("node1", {"10.0.0.1", "fd00::1"}, false).Hears("10.0.0.1", fixed));
}

TEST_CASE("a foreign cluster at one address of a name holds a founding up, unless it is excluded") {
  Book book("billing", {"10.0.0.1", "10.0.0.2"}, /*lists_self=*/true);
  CHECK_FALSE(book.Hears("10.0.0.1", Book::OtherSeeds(kTheirs)));
  book.Hears("10.0.0.2", book.SameSeeds(0));
  const auto seeks = [](const NodeId& node) { return node.bytes[0] == '2'; };
  CHECK(book.SignOfCluster(book.now, seeks).empty());
  CHECK(book.CallRoll({}, seeks).missing == std::vector{BusAt("10.0.0.1")});
  const SeedBook::RollCall roll = book.CallRoll({.without = {BusAt("10.0.0.1")}}, seeks);
  CHECK((roll.missing.empty() && roll.needs == 2));
  CHECK(absl::StrContains(book.Trouble(), "other seeds answer at 10.0.0.1"));
}

TEST_CASE("a founding needs all addresses of a name") {
  Book book("workers", {"10.0.0.1", "10.0.0.2", "10.0.0.3"}, /*lists_self=*/true);
  for (const char* host : {"10.0.0.1", "10.0.0.2"}) book.Hears(host, book.SameSeeds(0));
  CHECK(book.AmongSeekers().missing == std::vector{BusAt("10.0.0.3")});
  book.Hears("10.0.0.3", book.SameSeeds(0));
  CHECK(book.AmongSeekers().missing.empty());
  CHECK(book.AmongSeekers().needs == 4);
  book.OnSilent(BusAt("10.0.0.2"));
  CHECK(book.AmongSeekers().missing == std::vector{BusAt("10.0.0.2")});
}

TEST_CASE("a seed without an address holds a founding up, unless it is excluded by its name") {
  const Book book("node1", {}, /*lists_self=*/false);
  CHECK(book.AmongSeekers().missing == std::vector{BusAt("node1")});
  CHECK(book.AmongSeekers({.without = {BusAt("NODE1")}}).missing.empty());
}

TEST_CASE("further addresses of the node's own machine do not hold a founding up") {
  CHECK(Book("localhost", {"::1"}, true, "127.0.0.1").AmongSeekers().missing.empty());
  CHECK(Book("node9", {}, true, "node9").AmongSeekers().missing.empty());
  Book book("node9", {"192.168.0.9"}, /*lists_self=*/true);
  CHECK_FALSE(book.AmongSeekers().missing.empty());
  book.OnOwnHost("192.168.0.9");
  CHECK(book.AmongSeekers().missing.empty());
}

TEST_CASE("a balancer that leads back to the node does not make the node its own seed") {
  Book book("balancer", {"10.0.0.1"}, /*lists_self=*/false);
  book.OnOwnHost("10.0.0.1");
  CHECK_FALSE(book.AmongSeekers().missing.empty());
  CHECK(book.Hears("10.0.0.1", book.SameSeeds(kTheirs)));
}

TEST_CASE("a name that the node's own machine resolves to loopback is the node's own seed") {
  Book book("own-name", {"127.0.1.1"}, /*lists_self=*/false);
  book.OnOwnHost("127.0.1.1");
  CHECK(book.AmongSeekers().missing.empty());
}

TEST_CASE("at the address of a lost member, no node with other seeds is taken in") {
  Book book("10.0.0.1", {"10.0.0.1"}, /*lists_self=*/false);
  book.SetLost({BusAt("10.0.0.5")}, book.now);
  CHECK_FALSE(book.Hears("10.0.0.5", Book::OtherSeeds(0), kOurs));
  CHECK_FALSE(book.Hears("10.0.0.5", {.names = {1}, .alone = true}, kOurs));
}

}  // namespace
}  // namespace clusterkit::metadata::seed_book_test
