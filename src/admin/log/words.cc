#include "admin/log/words.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/strings.h"

namespace clusterkit {

std::string Counted(size_t count, std::string_view noun) {
  return absl::StrCat(count, " ", Av(noun), count == 1 ? "" : "s");
}

std::string InWords(const std::vector<std::string>& names) {
  constexpr size_t kMostListed = 5, kExamples = 3;
  if (names.size() <= 1) return absl::StrJoin(names, "");
  if (names.size() <= kMostListed)
    return absl::StrCat(absl::StrJoin(names.begin(), names.end() - 1, ", "), " and ", names.back());
  return absl::StrCat(absl::StrJoin(names.begin(), names.begin() + kExamples, ", "), " and ",
                      names.size() - kExamples, " more");
}

std::string Subject(std::string_view noun, std::vector<std::string> names,
                    std::string_view singular, std::string_view plural) {
  std::ranges::sort(names);
  const bool one = names.size() == 1;
  return absl::StrCat("the ", Av(noun), one ? " " : "s ", InWords(names),
                      singular.empty() ? "" : " ", Av(one ? singular : plural));
}

std::string AsSentence(std::string_view text) {
  std::string sentence(text);
  if (sentence.empty()) return sentence;
  sentence.front() = absl::ascii_toupper(sentence.front());
  if (sentence.back() != '.') sentence += '.';
  return sentence;
}

std::string NoticeInLog(std::string_view notice) {
  return AsSentence(absl::StrCat("Notice: ", Av(notice)));
}

}  // namespace clusterkit
