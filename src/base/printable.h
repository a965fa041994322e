// Text of a peer, on its way to a log or a terminal.

#ifndef CLUSTERKIT_SRC_BASE_PRINTABLE_H_
#define CLUSTERKIT_SRC_BASE_PRINTABLE_H_

#include <string>
#include <string_view>

namespace clusterkit {

// Each byte that is not printable ASCII becomes a question mark.
inline std::string PrintableAscii(std::string_view text) {
  std::string result(text);
  for (char& c : result) {
    if (c < ' ' || c > '~') c = '?';
  }
  return result;
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_BASE_PRINTABLE_H_
