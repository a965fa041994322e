// Each value of the benchmarks begins with this mark, by which call_counter.cc finds its copies.

#ifndef CLUSTERKIT_BENCH_VALUE_MARK_H_
#define CLUSTERKIT_BENCH_VALUE_MARK_H_

#include <string_view>

namespace clusterkit::bench {

inline constexpr std::string_view kValueMark = "\xf1val";

}  // namespace clusterkit::bench

#endif  // CLUSTERKIT_BENCH_VALUE_MARK_H_
