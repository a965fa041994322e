// The grammar of the log.

#ifndef CLUSTERKIT_ADMIN_LOG_WORDS_H_
#define CLUSTERKIT_ADMIN_LOG_WORDS_H_

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "clusterkit/server/options.h"

namespace clusterkit {

// Takes the sentences of the log.
using LogWriter = std::function<void(LogLevel level, const std::string& text)>;

// What the log calls a process and the whole.
struct LogNouns {
  static LogNouns Of(bool group) {
    return group ? LogNouns{"member", "group"} : LogNouns{"node", "cluster"};
  }
  const char* node;
  const char* cluster;
};

// "1 slot", "2 slots".
std::string Counted(size_t count, std::string_view noun);
// "a", "a and b", "a, b and c", and beyond five "a, b, c and 9 more".
std::string InWords(const std::vector<std::string>& names);
// "the node a has", "the nodes a and b have". Without verbs, it ends after the names.
std::string Subject(std::string_view noun, std::vector<std::string> names,
                    std::string_view singular = {}, std::string_view plural = {});
// With a capital and a full stop.
std::string AsSentence(std::string_view text);
// A notice keeps its letters, because it may begin with a name, and people search logs for it.
std::string NoticeInLog(std::string_view notice);

}  // namespace clusterkit

#endif  // CLUSTERKIT_ADMIN_LOG_WORDS_H_
