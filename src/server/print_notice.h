// Where notices go if the program takes none.

#ifndef CLUSTERKIT_SRC_SERVER_PRINT_NOTICE_H_
#define CLUSTERKIT_SRC_SERVER_PRINT_NOTICE_H_

#include <cstdio>

#include "absl/status/status.h"
#include "base/strings.h"
#include "clusterkit/printable.h"

namespace clusterkit {

inline void PrintNotice(const absl::Status& notice) {
  std::fprintf(stderr, "clusterkit: %s\n", PrintableText(Sv(notice.message())).c_str());
}

}  // namespace clusterkit

#endif  // CLUSTERKIT_SRC_SERVER_PRINT_NOTICE_H_
