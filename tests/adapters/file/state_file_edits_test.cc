// The state file as operators treat it: edited, saved by other editors, linked, shared, deleted.

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <filesystem>
#include <string>

#include "absl/strings/str_replace.h"
#include "adapters/file/files.h"
#include "adapters/file/nodes_conf.h"
#include "clusterkit/file/file_state_store.h"
#include "support/catch.h"
#include "support/temp_dir.h"
#include "support/view_builder.h"

namespace clusterkit {
namespace {

namespace fs = std::filesystem;

// A directory with the saved state of a voter that has voted.
struct Fixture {
  TempDir dir;
  const std::string path = dir.File("nodes.conf");
  PersistentState state;
  std::string text, warning;

  Fixture() {
    for (const uint8_t n : {1, 2, 3}) {
      NodeRecord& node = state.nodes.emplace_back();
      node.id = TestNode(n);
      node.shard = TestShard(n);
      node.bus = {"10.0.0." + std::to_string(n), 17000};
      node.client = {n == 3 ? "192.168.0.3" : node.bus.host, 7000};
      node.config_epoch = Epoch{n};
      state.slots.Bind(ViewBuilder::SlotsOf(n), node.id);
    }
    state.self = TestNode(1);
    state.current_epoch = Epoch{17};
    const VoteRecord vote{TestShard(2), Epoch{17}, TestNode(2), {}, {Epoch{17}, {}, {}}};
    state.ledger = VoteLedgerState{Epoch{3}, {.admitted = true}, {vote}};
    text = FormatNodesConf(state);
    Save(**FileStateStore::Open(path));
  }
  void Save(StateStore& store, bool sync = true) const {
    store.Save(state, sync,
               [](const absl::Status& status) { REQUIRE(status == absl::OkStatus()); });
  }
  std::string With(const std::string& before, const std::string& after) const {
    REQUIRE(text.find(before) != std::string::npos);
    return absl::StrReplaceAll(text, {{before, after}});
  }
  // As `sed -i` leaves it: a new file, so that nodes.conf.synced stays as it was.
  absl::StatusOr<PersistentState> Load(const std::string& edited) {
    fs::remove(path);
    WriteTextFile(path, edited);
    const auto store = FileStateStore::Open(path);
    absl::StatusOr<PersistentState> loaded = (*store)->Load();
    warning = (*store)->LoadWarning();
    return loaded;
  }
  PersistentState Loaded(const std::string& edited) {
    const absl::StatusOr<PersistentState> loaded = Load(edited);
    REQUIRE(loaded.status() == absl::OkStatus());
    return *loaded;
  }
  bool Refuses(const std::string& edited, const std::string& words) {
    const absl::Status status = Load(edited).status();
    UNSCOPED_INFO(status);
    return absl::IsDataLoss(status) && status.message().find(words) != std::string::npos;
  }
  bool Warns(const std::string& words) const { return warning.find(words) != std::string::npos; }
};

TEST_CASE("a state file reads the same however an editor saves it") {
  Fixture f;
  fs::remove(f.path + ".synced");
  const std::string bare = f.text.substr(0, f.text.size() - 1);
  for (const std::string& saved :
       {bare, f.With("\n", "\r\n"), f.With("\n", "\r"), f.text + "\n\n", f.With("\n", " \n"),
        f.With(" ", "\t"), absl::StrReplaceAll(bare, {{"\n", "\r\n"}})}) {
    CHECK((f.Loaded(saved) == f.state));
    CHECK(f.warning.empty());
  }
  CHECK(f.Refuses(std::string("\xFF\xFEv\0", 4), "save it as UTF-8"));
  CHECK(f.Refuses("\xEF\xBB\xBF" + f.text, "without a byte order mark"));
}

TEST_CASE("addresses may be rewritten as text, and the votes stay") {
  Fixture f;
  fs::remove(f.path + ".synced");
  const PersistentState all = f.Loaded(f.With("10.0.0.", "172.17.4."));
  CHECK(all.nodes[1].bus.host == "172.17.4.2");
  CHECK(all.nodes[2].bus.host == "172.17.4.3");
  CHECK((all.ledger == f.state.ledger));
  CHECK(f.Warns("was edited"));
  CHECK(f.Loaded(f.With("10.0.0.2", "10.0.0.7")).nodes[1].bus.host == "10.0.0.7");
  CHECK(f.Loaded(f.With("192.168.0.3", "192.168.0.4")).nodes[2].client.host == "192.168.0.4");
}

TEST_CASE("an operator may delete the line of a node, and change slots") {
  Fixture f;
  const size_t third = f.text.find(TestNode(3).ToHex());
  const std::string line = f.text.substr(third, f.text.find('\n', third) + 1 - third);
  const PersistentState without = f.Loaded(f.With(line, ""));
  CHECK(without.nodes.size() == 2);
  CHECK((without.ledger == f.state.ledger));
  CHECK(f.Loaded(f.With(" 100-199", " 0-99 100-150")).slots.CountOf(TestNode(1)) == 151);
}

TEST_CASE("one changed byte outside of an address never changes what is loaded") {
  Fixture f;
  fs::remove(f.path + ".synced");
  const auto without_addresses = [](PersistentState state) {
    for (NodeRecord& node : state.nodes) node.bus = node.client = {};
    return state;
  };
  for (size_t at = 0; at < f.text.size(); ++at) {
    std::string damaged = f.text;
    damaged[at] = static_cast<char>(damaged[at] ^ (1 << (at % 3)));
    const absl::StatusOr<PersistentState> loaded = f.Load(damaged);
    INFO(damaged);
    CHECK((!loaded.ok() || without_addresses(*loaded) == without_addresses(f.state)));
  }
  const std::string changed = f.With(" 100-199", " 100-198");
  CHECK(f.Refuses(changed, "line 1: by the checksum, the byte in column"));
  const std::string meant = changed.substr(0, changed.rfind(" checksum "));
  CHECK(f.Loaded(meant).slots.CountOf(TestNode(1)) == 99);
  CHECK((f.Loaded(meant + "\n").ledger == f.state.ledger));
}

TEST_CASE("changed votes are refused, and deleted votes are recalled") {
  Fixture f;
  CHECK(f.Refuses(f.With("ledger-floor 3", "ledger-floor 20"), "ledger-checksum"));
  const std::string slots = f.With(" 100-199", " 100");
  const std::string edited = slots.substr(0, slots.find(" hosts "));
  const PersistentState recalled = f.Loaded(edited);  // Without a last newline.
  CHECK(recalled.slots.CountOf(TestNode(1)) == 1);
  CHECK((recalled.ledger == VoteLedgerState{Epoch{3}, {}, f.state.ledger->votes}));
  CHECK(f.Warns("keeps the votes in"));
  fs::remove(f.path + ".synced");
  CHECK_FALSE(f.Loaded(edited).ledger.has_value());
  CHECK(f.Warns("waits as a new voter"));
}

TEST_CASE("a file that is cut off anywhere loses no vote, and the log says what was done") {
  Fixture f;
  for (size_t size = 0; size < f.text.size() - 1; ++size) {
    INFO(f.text.substr(0, size));
    const PersistentState loaded = f.Loaded(f.text.substr(0, size));
    CHECK((loaded.ledger->votes == f.state.ledger->votes && loaded.slots == f.state.slots));
    CHECK_FALSE(f.warning.empty());
  }
  const std::string cut = f.text.substr(0, f.text.find(" ledger-checksum") - 1);
  REQUIRE(f.Load(cut).ok());
  CHECK(ReadTextFile(f.path + ".unfinished") == cut);
  fs::remove(f.path + ".synced");
  CHECK(f.Refuses(cut, "the file was cut off"));
  WriteTextFile(f.path + ".synced", cut);
  CHECK(f.Refuses("", "Delete both"));
}

TEST_CASE("a file whose end was never written gives way to the synced one") {
  Fixture f;
  for (size_t zeros = 1; zeros < 100; ++zeros) {
    INFO(zeros);
    const std::string spoilt = f.text.substr(0, f.text.size() - zeros) + std::string(zeros, '\0');
    CHECK((f.Loaded(spoilt) == f.state));
    CHECK(f.Warns("as after a power cut"));
  }
}

TEST_CASE("an empty file is no first start while the synced one cannot be read") {
  Fixture f;
  fs::remove(f.path + ".synced");
  fs::create_directory(f.path + ".synced");
  CHECK(f.Refuses("", "cannot be read"));
}

TEST_CASE("a file of a newer format is refused as such, whatever its lines are") {
  Fixture f;
  CHECK(f.Refuses("a new kind of line\n" + f.With("format 2", "format 3"), "of a newer release"));
}

TEST_CASE("state files are closed to other users, unless only a group was admitted") {
  const Fixture f;
  const auto check = [&](fs::perms mode) {
    for (const auto& file : fs::directory_iterator(f.dir.path()))
      CHECK(file.status().permissions() == mode);
  };
  check(fs::perms(0600));
  for (const auto& [found, left] : {std::pair(0644, 0600), std::pair(0640, 0640)}) {
    for (const auto& file : fs::directory_iterator(f.dir.path()))
      fs::permissions(file, fs::perms(found));
    const auto store = FileStateStore::Open(f.path);
    check(fs::perms(left));
    f.Save(**store);
    check(fs::perms(left));
  }
}

TEST_CASE("a symbolic link stays, and its target is saved, locked and keeps its mode") {
  const Fixture f;
  fs::create_directory(f.dir.File("container"));
  const std::string link = f.dir.File("container/state");
  fs::create_symlink("../hop", link);
  fs::create_symlink(f.path, f.dir.File("hop"));
  const bool dangling = GENERATE(false, true);
  constexpr fs::perms kPrivate = fs::perms::owner_read | fs::perms::owner_write;
  fs::permissions(f.path, kPrivate);
  if (dangling) fs::remove(f.path);
  const auto store = FileStateStore::Open(link);
  f.Save(**store);
  f.Save(**store, /*sync=*/false);
  CHECK(fs::is_symlink(link));
  CHECK(ReadTextFile(f.path) == f.text);
  CHECK((dangling || fs::status(f.path).permissions() == kPrivate));
  CHECK(absl::IsFailedPrecondition(FileStateStore::Open(f.path).status()));
}

TEST_CASE("the lock that redis-server takes on the file itself is respected and held") {
  const Fixture f;
  const auto lock = [&f] {
    file::Descriptor file(open(f.path.c_str(), O_WRONLY | O_CLOEXEC));
    return flock(file.get(), LOCK_EX | LOCK_NB) == 0 ? std::move(file) : file::Descriptor();
  };
  file::Descriptor redis = lock();
  CHECK(absl::IsFailedPrecondition(FileStateStore::Open(f.path).status()));
  redis.Close();
  const auto store = FileStateStore::Open(f.path);
  CHECK(lock().get() < 0);
  for (const bool sync : {true, false}) {
    f.Save(**store, sync);
    CHECK(lock().get() < 0);
  }
}

TEST_CASE("files that were deleted under a running node return with the next save") {
  const Fixture f;
  const auto store = FileStateStore::Open(f.path);
  f.Save(**store);
  fs::remove(f.path);
  fs::remove(f.path + ".synced");
  f.Save(**store, /*sync=*/false);
  CHECK(ReadTextFile(f.path) == f.text);
  CHECK(ReadTextFile(f.path + ".synced") == f.text);
}

TEST_CASE("a file that cannot be replaced is overwritten after a copy is safe") {
  const Fixture f;
  const std::string copy = f.dir.File("copy");
  REQUIRE(file::OverwriteDurably(f.path, copy, "shorter\n") == absl::OkStatus());
  CHECK(ReadTextFile(copy) == "shorter\n");
  CHECK(ReadTextFile(f.path + ".synced") == "shorter\n");  // A second name of the same file.
}

}  // namespace
}  // namespace clusterkit
