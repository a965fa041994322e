# shellcheck shell=bash
# For `source`: sees to it that PATH has GCC 16 and CMake 4.4, or ends the script with a message.
# If those in PATH are older, micromamba fetches both once, into ~/.cache/clusterkit/toolchain.

is_at_least() { sort --check=quiet --version-sort <<<"$2"$'\n'"${1:-0}"; }

# CMake judges a compiler that the user has named in CXX.
has_toolchain() {
  is_at_least "$(cmake --version 2>/dev/null | sed -n '1s/^cmake version //p')" 4.4 &&
    { [[ -n ${CXX:-} ]] || is_at_least "$(c++ -dumpversion 2>/dev/null)" 16; }
}

use_toolchain() {
  if has_toolchain; then return; fi
  local directory=${XDG_CACHE_HOME:-$HOME/.cache}/clusterkit/toolchain
  export PATH=$directory/bin:$PATH
  if has_toolchain; then return; fi
  if ! command -v micromamba >/dev/null; then
    printf '%s\n' "clusterkit needs GCC 16 and CMake 4.4, and PATH has older ones or none." \
      "Put them into PATH, or install micromamba and run this command again: it fetches both." >&2
    exit 1
  fi
  printf 'PATH lacks GCC 16 or CMake 4.4, so micromamba fetches both into %s\n' "$directory"
  "$(dirname "${BASH_SOURCE[0]}")/install_toolchain.sh" "$directory" || exit 1
}

use_toolchain
