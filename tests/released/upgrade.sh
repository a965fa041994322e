#!/usr/bin/env bash
# Upgrades clusters of each release to a finished build, node by node and under writes.
#
#   tests/released/upgrade.sh [build directory]     (build/release)
#
# Each release is built once, without optimisation, into build/released/<commit>: about four minutes
# of processor time each. CLUSTERKIT_RELEASED_BIN_<commit> names a directory with its programs
# instead. Status 77: a release is not in the git history.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
today=${1:-$root/build/release}/bin
[[ -x $today/kvserver ]] || { echo "upgrade.sh: build $today/kvserver first" >&2; exit 2; }

build_release() {  # build_release <commit> <directory>
  if ! git -C "$root" cat-file -e "$1" 2>/dev/null; then
    echo "skipped: the release $1 is not in the git history of $root"
    exit 77
  fi
  mkdir -p "$2/sources"
  git -C "$root" archive "$1" | tar -x -C "$2/sources"
  # The hash tables of Debian's Abseil need <cstdint>, and with GCC 16 they no longer get it.
  cmake -S "$2/sources" -B "$2" -DCMAKE_CXX_FLAGS="-O0 -Wno-cpp -include cstdint" \
    -DCLUSTERKIT_UNITY=ON -DCLUSTERKIT_WERROR=OFF -DCLUSTERKIT_BUILD_TESTS=OFF \
    -DCLUSTERKIT_BUILD_BENCH=OFF >"$2/log"
  local targets=(kvserver)
  for example in sharded_rocksdb session_store smallest_worker lock_service; do
    if [[ -x $today/$example ]] && grep -rqF "add_executable($example " "$2/sources/examples"; then
      targets+=("$example")
    fi
  done
  cmake --build "$2" --parallel "$(nproc)" --target "${targets[@]}" >>"$2/log"
}

status=0
for stored in "$here"/stored/*/; do
  commit=$(basename "$stored")
  variable=CLUSTERKIT_RELEASED_BIN_$commit
  programs=${!variable:-$root/build/released/$commit/bin}
  if [[ -z ${!variable:-} ]]; then build_release "$commit" "$root/build/released/$commit"; fi
  echo "upgrade from $commit"
  python3 -B "$here/upgrade.py" "$programs" "$today" || status=1
  if [[ -x $programs/session_store && -x $today/session_store ]]; then
    python3 -B "$root/tests/client/beside_release.py" "$programs" "$today" || status=1
  fi
  if [[ -x $programs/lock_service && -x $today/lock_service ]]; then
    python3 -B "$here/upgrade_locks.py" "$programs" "$today" || status=1
  fi
done
exit "$status"
