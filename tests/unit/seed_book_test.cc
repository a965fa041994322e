// Which nodes at the addresses of seeds count as those of one application, and when they may found.

#include "engine/seeds/seed_book.h"

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "support/catch.h"

namespace clusterkit::record::seed_book_test {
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
  Prospect AmongSeekers() const {
    return Survey([](const NodeId& /*node*/) { return true; });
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
  CHECK(absl::StrContains(book.Survey(nobody).objection, "a cluster answers at 10.0.0.1"));
  CHECK(book.AmongSeekers().objection.empty());  // That node has forgotten its cluster since.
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

TEST_CASE("a foreign cluster at one address of a name does not hold a founding up") {
  Book book("billing", {"10.0.0.1", "10.0.0.2"}, /*lists_self=*/true);
  CHECK_FALSE(book.Hears("10.0.0.1", Book::OtherSeeds(kTheirs)));
  book.Hears("10.0.0.2", book.SameSeeds(0));
  const auto seeks = [](const NodeId& node) { return node.bytes[0] == '2'; };
  CHECK(book.Survey(seeks).objection.empty());
  CHECK(book.Survey(seeks).needs == 2);
  CHECK(absl::StrContains(book.Trouble(), "other seeds answer at 10.0.0.1"));
}

TEST_CASE("a founding needs more than half of a name's addresses") {
  Book book("workers", {"10.0.0.1", "10.0.0.2", "10.0.0.3"}, /*lists_self=*/true);
  book.Hears("10.0.0.1", book.SameSeeds(0));
  CHECK(absl::StrContains(book.AmongSeekers().objection, "half of the 4 addresses"));
  book.Hears("10.0.0.2", book.SameSeeds(0));
  CHECK(book.AmongSeekers().objection.empty());
  CHECK(book.AmongSeekers().needs == 3);
  book.OnSilent(BusAt("10.0.0.2"));
  CHECK_FALSE(book.AmongSeekers().objection.empty());
}

TEST_CASE("further addresses of the node's own machine do not hold a founding up") {
  CHECK(Book("localhost", {"::1"}, true, "127.0.0.1").AmongSeekers().objection.empty());
  CHECK(Book("node9", {}, true, "node9").AmongSeekers().objection.empty());
  Book book("node9", {"192.168.0.9"}, /*lists_self=*/true);
  CHECK_FALSE(book.AmongSeekers().objection.empty());
  book.OnOwnHost("192.168.0.9");
  CHECK(book.AmongSeekers().objection.empty());
}

TEST_CASE("a balancer that leads back to the node does not make the node its own seed") {
  Book book("balancer", {"10.0.0.1"}, /*lists_self=*/false);
  book.OnOwnHost("10.0.0.1");
  CHECK_FALSE(book.ListsSelf());
  CHECK(book.Hears("10.0.0.1", book.SameSeeds(kTheirs)));
}

TEST_CASE("at the address of a lost member, only a node without other seeds is invited") {
  Book book("10.0.0.1", {"10.0.0.1"}, /*lists_self=*/false);
  book.SetLost({BusAt("10.0.0.5")}, book.now);
  CHECK_FALSE(book.Hears("10.0.0.5", Book::OtherSeeds(0), kOurs));
  CHECK(book.Hears("10.0.0.5", {.names = {1}, .alone = true}, kOurs));
}

}  // namespace
}  // namespace clusterkit::record::seed_book_test
