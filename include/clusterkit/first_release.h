// What lets a struct take a member of the first release at the position of its successor. New
// programs need nothing of this.

#ifndef CLUSTERKIT_FIRST_RELEASE_H_
#define CLUSTERKIT_FIRST_RELEASE_H_

#include <array>
#include <bit>
#include <concepts>
#include <optional>

#include "clusterkit/types.h"

// Such members share an anonymous union, for which compilers warn of programs that were clean: the
// -Wall of clang asks for braces around the union, and the -Wextra of both for a value although the
// union has a default. A program built with -Werror would break.
#ifndef CLUSTERKIT_KEEP_INITIALIZER_WARNINGS
#pragma GCC diagnostic ignored "-Wmissing-field-initializers"
#ifdef __clang__
#pragma clang diagnostic ignored "-Wmissing-braces"
#endif
#endif

namespace clusterkit {

// The type of ReplicationStatus::link_up: a bool that is stored as the std::optional<NodeId> with
// which it shares its bytes. A value given by position arrives here, so it takes either type.
class LinkUpFlag {
 public:
  // What `true` is stored as: the host did not say to whom the link leads.
  static constexpr NodeId kUnnamed{{'t', 'h', 'e', ' ', 'p', 'r', 'i', 'm', 'a', 'r',
                                    'y', ',', ' ', 'u', 'n', 'n', 'a', 'm', 'e', 'd'}};

  // NOLINTBEGIN(google-explicit-constructor)
  LinkUpFlag() = default;
  LinkUpFlag(const std::optional<NodeId>& to) : bytes_(std::bit_cast<Bytes>(to)) {}
  LinkUpFlag(const NodeId& to) : LinkUpFlag(std::optional(to)) {}
  LinkUpFlag(std::nullopt_t none) : LinkUpFlag(std::optional<NodeId>(none)) {}
  template <std::convertible_to<bool> Bool>
  LinkUpFlag(const Bool& up) : LinkUpFlag(up ? std::optional(kUnnamed) : std::nullopt) {}
  operator bool() const { return std::bit_cast<std::optional<NodeId>>(bytes_).has_value(); }
  // NOLINTEND(google-explicit-constructor)

 private:
  using Bytes = std::array<unsigned char, sizeof(std::optional<NodeId>)>;
  Bytes bytes_;
};

}  // namespace clusterkit

#endif  // CLUSTERKIT_FIRST_RELEASE_H_
