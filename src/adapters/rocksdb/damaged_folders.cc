#include "adapters/rocksdb/damaged_folders.h"

#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"

namespace clusterkit::rocks {
namespace {

namespace fs = std::filesystem;

constexpr int kMostDamagedFolders = 3;

std::string WithoutLastSlash(std::string path) {
  while (path.size() > 1 && path.back() == '/') path.pop_back();
  return path;
}
std::string Beside(const std::string& path, int number) {
  return absl::StrCat(WithoutLastSlash(path), ".damaged-", number);
}
std::string Inside(const std::string& path, int number) {
  return absl::StrCat(WithoutLastSlash(path), "/damaged-", number);
}
std::string Unfinished(const std::string& path) {
  return WithoutLastSlash(path) + "/damaged-unfinished";
}

// The files move one by one, so their folder gets its name only when it has them all.
std::error_code MoveFilesInto(const std::string& inside, const std::string& folder) {
  std::error_code error;
  std::vector<fs::path> files;
  for (fs::directory_iterator file(folder, error), end; !error && file != end;
       file.increment(error)) {
    if (file->is_regular_file(error)) files.push_back(file->path());
  }
  const fs::path unfinished = Unfinished(folder);
  if (!error) fs::create_directory(unfinished, error);
  for (const fs::path& file : files) {
    if (!error) fs::rename(file, unfinished / file.filename(), error);
  }
  if (!error) fs::rename(unfinished, inside, error);
  return error;
}

}  // namespace

bool IsPartlySetAside(const std::string& path) {
  std::error_code error;
  return fs::is_directory(Unfinished(path), error);
}

absl::StatusOr<std::string> SetAside(const std::string& path) {
  const std::string folder = WithoutLastSlash(path);
  std::error_code error;
  for (int number = 1; number <= kMostDamagedFolders; ++number) {
    std::string beside = Beside(path, number), inside = Inside(path, number);
    if (fs::exists(beside, error) || fs::exists(inside, error)) continue;
    if (!fs::is_symlink(folder, error) && !IsPartlySetAside(path)) {
      fs::rename(folder, beside, error);
      if (!error) return beside;
    }
    error = MoveFilesInto(inside, folder);
    if (!error) return inside;
    return absl::DataLossError(absl::StrCat("it cannot be set aside: ", error.message()));
  }
  return absl::DataLossError(absl::StrCat(kMostDamagedFolders, " damaged databases are in ", folder,
                                          ".damaged-* already: check the disk, and delete them"));
}

std::vector<std::string> SetAsideFolders(const std::string& path) {
  std::vector<std::string> folders;
  std::error_code error;
  for (int number = 1; number <= kMostDamagedFolders; ++number) {
    for (const std::string& folder : {Beside(path, number), Inside(path, number)}) {
      if (fs::is_directory(folder, error)) folders.push_back(folder);
    }
  }
  return folders;
}

std::vector<std::string> UnsalvagedFolders(const std::string& path) {
  std::vector<std::string> folders;
  std::error_code error;
  for (const std::string& folder : SetAsideFolders(path)) {
    if (fs::exists(folder + kSalvageReceipt, error) && !fs::exists(folder + kSalvageRequest, error))
      continue;
    const fs::path whole = fs::canonical(folder, error);
    folders.push_back(error ? folder : whole.string());
  }
  return folders;
}

}  // namespace clusterkit::rocks
