// A visitor made of lambdas.

#ifndef CLUSTERKIT_BASE_OVERLOADED_H_
#define CLUSTERKIT_BASE_OVERLOADED_H_

namespace clusterkit {

template <typename... Cases>
struct Overloaded : Cases... {
  using Cases::operator()...;
};
template <typename... Cases>
Overloaded(Cases...) -> Overloaded<Cases...>;

}  // namespace clusterkit

#endif  // CLUSTERKIT_BASE_OVERLOADED_H_
