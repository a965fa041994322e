#!/usr/bin/env bash
# Builds the shared libraries and packs them for Debian.
#
#   scripts/package.sh [build directory, build/shared] [cmake argument...]
#
# libclusterkit<version>_*.deb, which programs need, libclusterkit-dev_*.deb, to build them, and
# clusterkit-tools_*.deb are then in deb/ of the build directory.
set -euo pipefail
case ${1:-} in -h | --help) exec sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0" ;; esac
cd "$(dirname "$0")/.."
# shellcheck source=toolchain.sh
source scripts/toolchain.sh

if [[ ${1:-} == -* ]]; then
  sed -n '2,7s/^# \{0,1\}//p' "$0" >&2
  exit 2
fi
build=${1:-build/shared}
shift || true

# As in scripts/build.sh.
export CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=1 CCACHE_COMPILERCHECK='%compiler% --version'

# Libraries of a package go where the architecture's are, which CMake knows for this prefix only.
cmake --preset release -B "$build" -DCMAKE_INSTALL_PREFIX=/usr -DBUILD_SHARED_LIBS=ON \
  -DCLUSTERKIT_BUILD_EXAMPLES=OFF -DCLUSTERKIT_BUILD_BENCH=OFF "$@" >/dev/null
cmake --build "$build" --target libraries
rm -rf "$build/deb"
(cd "$build" && cpack)
rm -r "$build/deb/_CPack_Packages"
