// Memory whose content outlasts the process, for Service::CallWatch::Notes().

#ifndef CLUSTERKIT_SRC_SERVER_NOTE_FILE_H_
#define CLUSTERKIT_SRC_SERVER_NOTE_FILE_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

#include "absl/status/status.h"

namespace clusterkit {

// A mapped file that is never synced. It keeps no descriptor.
class NoteFile {
 public:
  NoteFile() = default;
  NoteFile(const NoteFile&) = delete;
  NoteFile& operator=(const NoteFile&) = delete;
  ~NoteFile();

  // Call it once. It creates or extends the file. After an error, words() stays empty.
  absl::Status Open(const std::string& path, size_t words);
  std::span<uint64_t> words() const { return words_; }

 private:
  std::span<uint64_t> words_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVER_NOTE_FILE_H_
