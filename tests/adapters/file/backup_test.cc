// The folder of a backup.

#include "clusterkit/file/backup.h"

#include <filesystem>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_replace.h"
#include "adapters/file/checksum.h"
#include "support/catch.h"
#include "support/temp_dir.h"
#include "support/working_directory.h"

namespace clusterkit {
namespace {

struct BackupFolder {
  BackupFolder() {
    const std::unique_ptr<BackupWriter> writer = Writer();
    REQUIRE(writer->Add(SlotId{3}, "one").ok());
    REQUIRE(writer->Add(SlotId{3}, "two").ok());
    REQUIRE(writer->Add(SlotId{9}, "from a node that has died").ok());
    REQUIRE(writer->GoBackTo(SlotId{9}).ok());
    REQUIRE(writer->Add(SlotId{kSlotCount - 1}, "last").ok());
    REQUIRE(writer->Finish().ok());
  }
  std::unique_ptr<BackupWriter> Writer(const std::string& name = "") const {
    return BackupWriter::Create(path + name, 7, absl::FromUnixSeconds(1000)).value();
  }
  std::string Get(const std::string& name) const {
    std::ifstream in(path + name, std::ios::binary);
    return {std::istreambuf_iterator<char>(in), {}};
  }
  void Put(const std::string& name, const std::string& text) const {
    std::ofstream(path + name, std::ios::binary) << text;
  }
  absl::Status Check() const {
    const absl::StatusOr<BackupReader> reader = BackupReader::Open(path);
    return reader.ok() ? reader->Verify() : reader.status();
  }
  std::vector<std::string> Pieces(uint16_t slot) const {
    std::vector<std::string> all;
    auto pieces = BackupReader::Open(path).value().Pieces(SlotId{slot});
    for (std::string piece; !(piece = pieces().value()).empty();) all.push_back(piece);
    return all;
  }

  TempDir dir;
  const std::string path = dir.File("a backup");
};

TEST_CASE("A backup has the pieces of each slot, in these bytes") {
  const BackupFolder f;
  CHECK(f.Check().ok());
  CHECK(f.Pieces(3) == std::vector<std::string>{"one", "two"});
  CHECK(f.Pieces(9).empty());
  CHECK(f.Pieces(kSlotCount - 1) == std::vector<std::string>{"last"});
  CHECK(f.Get("/backup.index")
            .starts_with("clusterkit backup 1\nid 7\nbegan 1000\nslots\n0 0 0 30 0"));
  std::string second("\x03\0\0\0", 4);
  for (int shift = 0; shift < 64; shift += 8)
    second.push_back(static_cast<char>((file::Checksum("two") ^ 7 ^ 15) >> shift));
  CHECK(f.Get("/backup.data").substr(15, 15) == second + "two");
  CHECK(file::Checksum("123456789") == 0x995dc9bbdf1939fa);
}

TEST_CASE("Each changed or missing byte of a backup's data is found") {
  const BackupFolder f;
  const std::string data = f.Get("/backup.data");
  for (size_t at = 0; at < data.size(); at += 2) {
    std::string changed = data;
    changed[at] ^= 0x10;
    f.Put("/backup.data", changed);
    REQUIRE(absl::IsDataLoss(f.Check()));
  }
  f.Put("/backup.data", data.substr(1));
  CHECK_THAT(f.Check().ToString(), Catch::Contains("incomplete"));
}

TEST_CASE("An index is read whatever its line ends, and refused if it is damaged, gone or newer") {
  const BackupFolder f;
  const std::string index = f.Get("/backup.index");
  f.Put("/backup.index", absl::StrReplaceAll(index, {{"\n", " \r\n"}}) + "\n\n");
  CHECK(f.Check().ok());
  for (const std::string& bad :
       {absl::StrReplaceAll(index, {{"0 30 0", "30 0 0"}}), index.substr(0, 500), std::string()}) {
    f.Put("/backup.index", bad);
    CHECK(absl::IsDataLoss(f.Check()));
  }
  f.Put("/backup.index", "\xef\xbb\xbf" + index);
  CHECK_THAT(f.Check().ToString(), Catch::Contains("is ASCII: it begins with \"\\xef\\xbb\\xbf"));
  f.Put("/backup.index", "clusterkit backup 2 anything");
  CHECK_THAT(f.Check().ToString(), Catch::Contains("newer release"));
  std::filesystem::remove(f.path + "/backup.index");
  CHECK_THAT(f.Check().ToString(), Catch::Contains("incomplete"));
  CHECK(absl::IsNotFound(BackupReader::Open(f.path + "/none").status()));
}

TEST_CASE("A writer overwrites no backup, shares no folder, and leaves nothing if it gives up") {
  const BackupFolder f;
  CHECK(absl::IsAlreadyExists(BackupWriter::Create(f.path, 8, absl::UnixEpoch()).status()));
  CHECK(f.Check().ok());
  std::unique_ptr<BackupWriter> writer = f.Writer("/other");
  CHECK(absl::IsFailedPrecondition(
      BackupWriter::Create(f.path + "/other", 8, absl::UnixEpoch()).status()));
  CHECK(writer->Add(SlotId{5}, std::string(BackupWriter::kMaxPieceBytes, 'x')).ok());
  CHECK_FALSE(writer->Add(SlotId{5}, std::string(BackupWriter::kMaxPieceBytes + 1, 'x')).ok());
  CHECK_FALSE(writer->Add(SlotId{4}, "late").ok());
  writer.reset();
  CHECK_FALSE(std::filesystem::exists(f.path + "/other"));
}

TEST_CASE("a backup stays in its folder when the working directory changes") {
  const TempDir home, elsewhere;
  const WorkingDirectory first(home.path());
  const auto writer = BackupWriter::Create("./saved/", 7, absl::UnixEpoch()).value();
  const WorkingDirectory second(elsewhere.path());
  CHECK(writer->Finish().status() == absl::OkStatus());
  CHECK(BackupReader::Open(home.File("saved")).status() == absl::OkStatus());
}

}  // namespace
}  // namespace clusterkit
