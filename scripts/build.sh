#!/usr/bin/env bash
# Configures and builds one preset; binaries land in build/<preset>/bin.
#
#   scripts/build.sh <release|debug|asan|asan-library|tsan|fuzz> [target...]
set -euo pipefail
case ${1:-} in -h | --help) exec sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0" ;; esac
cd "$(dirname "$0")/.."

if [[ $# -lt 1 || $1 == -* ]]; then
  sed -n '2,4s/^# \{0,1\}//p' "$0" >&2
  exit 2
fi
preset=$1
shift

# shellcheck source=toolchain.sh
source scripts/toolchain.sh

# What another clone of the project has compiled need not be compiled here again. The compiler may
# be a wrapper script, whose age says nothing about its version.
export CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=1 CCACHE_COMPILERCHECK='%compiler% --version'

targets=()
for target in "$@"; do targets+=(--target "$target"); done

# A build from before knows only the libraries that there were.
if ! log=$(cmake --preset "$preset" -UCLUSTERKIT_COMPONENTS 2>&1); then
  printf '%s\n' "$log" >&2
  printf 'build: configuring %s failed; after a change of the compiler, delete build/%s\n' \
    "$preset" "$preset" >&2
  exit 1
fi
if ! cmake --build --preset "$preset" "${targets[@]}"; then
  printf 'build: %s failed; the compiler'\''s messages are above\n' "$preset" >&2
  exit 1
fi
