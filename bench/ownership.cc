// ownership shares        how evenly a group shares its slots, and how many it moves
// ownership token ARGS    what TokenFor, Hold and OwnerOf cost at a member that is alone
// ownership waits ARGS    a member for ownership.py, which prints the time of each call
// ownership hurries ARGS  the same with wait_for_leases off

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "clusterkit/server/group.h"
#include "controller/test_shares.h"

namespace clusterkit {
namespace {

double Seconds() {
  return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count();
}

// Each shard is the worst of 20 joins and 20 losses in turn, and of five Zipf loads.
int Shares() {
  std::puts(
      "members | slots off even | moved/least: join, loss | Zipf: fullest/mean before, after; "
      "hottest slot/mean; plans");
  for (const size_t members : {3, 10, 200, 2000}) {
    metadata::test::Sharing sharing(members);
    double uneven = 0, join = 0, loss = 0;
    for (size_t round = 0; round < 20; ++round) {
      const double joined = sharing.Join();
      join = std::max(join, joined / static_cast<int>(kSlotCount / (members + 1)));
      const size_t lost = round * 7919 % members;
      const double had = sharing.shares[lost].slots.Count();
      loss = std::max(loss, sharing.Lose(lost) / had);
      uneven = std::max(uneven, sharing.Unevenness());
    }
    std::printf("%7zu | %.2f | %.2f, %.2f", members, uneven, join, loss);
    for (const double exponent : {0.7, 1.0}) {
      double before = 0, after = 0, hottest = 0;
      int plans = 0;
      for (int salt = 0; salt < 5; ++salt) {
        metadata::test::Sharing loaded = sharing;
        const std::vector<float> loads = metadata::test::ZipfLoads(exponent, salt);
        before = std::max(before, loaded.Fullest(loads));
        int made = 0;
        while (made < 100 && loaded.EvenLoad(loads) > 0) ++made;
        plans = std::max(plans, made);
        after = std::max(after, loaded.Fullest(loads));
        hottest =
            std::max(hottest, *std::ranges::max_element(loads) * static_cast<double>(members));
      }
      std::printf(" | s=%.1f: %.2f, %.2f; %.2f; %d", exponent, before, after, hottest, plans);
    }
    std::puts("");
  }
  return 0;
}

int Fail(const absl::Status& error) {
  std::fprintf(stderr, "%s\n", error.ToString().c_str());
  return 1;
}

// Prints the time of one call, while one and then two threads make nothing but such calls.
template <typename Call>
void Time(const char* what, Call call) {
  constexpr uint32_t kCalls = 10'000'000;
  std::printf("%-24s", what);
  for (const uint32_t threads : {1, 2}) {
    std::atomic<uint32_t> answers = 0;
    const double began = Seconds();
    std::vector<std::jthread> callers;
    while (callers.size() < threads) {
      callers.emplace_back([&] {
        uint32_t own = 0;
        for (uint32_t i = 0; i < kCalls; ++i) own += call(i) ? 1 : 0;
        answers += own;
      });
    }
    callers.clear();
    std::printf(" | %u threads: %5.1f ns, %u refused", threads, (Seconds() - began) * 1e9 / kCalls,
                threads * kCalls - answers);
  }
  std::puts("");
}

int Token(int argc, char** argv) {
  const auto options = Group::Options::FromCommandLine(argc, argv);
  if (!options.ok()) return Fail(options.status());
  const auto started = Group::Start(*options);
  if (!started.ok()) return Fail(started.status());
  const Group& group = **started;
  while (!group.TokenFor(SlotId{kSlotCount - 1})) std::this_thread::yield();
  std::vector<std::string> keys(1024);
  for (size_t i = 0; i < keys.size(); ++i) keys[i] = "tenant-" + std::to_string(1000 + i);
  const auto key = [&keys](uint32_t i) -> const std::string& { return keys[i % 1024]; };
  Time("TokenFor(key)", [&](uint32_t i) { return group.TokenFor(key(i)); });
  Time("Hold(key)", [&](uint32_t i) { return group.Hold(key(i)); });
  Time("Hold(the same key)", [&](uint32_t /*i*/) { return group.Hold(key(0)); });
  Time("OwnerOf(key)", [&](uint32_t i) { return group.OwnerOf(key(i)); });
  return 0;
}

int Member(bool waits, int argc, char** argv) {
  const absl::StatusOr<Group::Options> read = Group::Options::FromCommandLine(argc, argv);
  if (!read.ok()) return Fail(read.status());
  const auto say = [](int slots) {
    std::printf("%.6f %d\n", Seconds(), slots);
    std::fflush(stdout);
  };
  Group::Options options = *read;
  options.grants.wait_for_leases = waits;
  options.grants.gained = [say](const Grant& grant) { say(grant.slots.Count()); };
  options.grants.lost = [say](const Grant& grant) { say(-grant.slots.Count()); };
  const auto group = Group::Start(options);
  return group.ok() ? (*group)->Wait() : Fail(group.status());
}

}  // namespace
}  // namespace clusterkit

int main(int argc, char** argv) {
  const std::string_view mode = argc > 1 ? argv[1] : "";
  if (mode == "shares") return clusterkit::Shares();
  if (mode == "token") return clusterkit::Token(argc - 1, argv + 1);
  if (mode == "waits" || mode == "hurries")
    return clusterkit::Member(mode == "waits", argc - 1, argv + 1);
  std::puts("usage: ownership shares | (token | waits | hurries) PORT --seeds=PORT,...");
  return 2;
}
