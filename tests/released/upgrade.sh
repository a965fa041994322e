#!/usr/bin/env bash
# Upgrades clusters of the latest release to a finished build, node by node and under writes.
#
#   tests/released/upgrade.sh [build directory]     (build/release)
#
# The release is built once, without optimisation, into build/released/<commit>, which takes some
# minutes. CLUSTERKIT_RELEASED_BIN names a directory with its programs instead. Status 77: the
# release is not in the git history.
set -euo pipefail
commit=2c9d826a  # 0.4.0
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
today=${1:-$root/build/release}/bin
[[ -x $today/kvserver ]] || { echo "upgrade.sh: build $today/kvserver first" >&2; exit 2; }

build_release() {  # build_release <directory>
  if ! git -C "$root" cat-file -e "$commit" 2>/dev/null; then
    echo "skipped: the release $commit is not in the git history of $root"
    exit 77
  fi
  mkdir -p "$1/sources"
  git -C "$root" archive "$commit" | tar -x -C "$1/sources"
  cmake -S "$1/sources" -B "$1" -DCMAKE_CXX_FLAGS=-O0 -DCLUSTERKIT_UNITY=ON \
    -DCLUSTERKIT_WERROR=OFF -DCLUSTERKIT_BUILD_TESTS=OFF -DCLUSTERKIT_BUILD_BENCH=OFF >"$1/log"
  local targets=(kvserver)
  for example in sharded_rocksdb session_store smallest_worker lock_service; do
    if [[ -x $today/$example ]]; then targets+=("$example"); fi
  done
  cmake --build "$1" --parallel "$(nproc)" --target "${targets[@]}" >>"$1/log"
}

programs=${CLUSTERKIT_RELEASED_BIN:-$root/build/released/$commit/bin}
if [[ -z ${CLUSTERKIT_RELEASED_BIN:-} ]]; then build_release "$root/build/released/$commit"; fi
status=0
for test in upgrade.py upgrade_clients.py; do
  python3 -B "$here/$test" "$programs" "$today" || status=1
done
exit "$status"
