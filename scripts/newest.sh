#!/usr/bin/env bash
# Builds the library and its tests with the newest compiler and libraries of conda-forge, and runs
# the tests that need no other program. Needs micromamba.
#
#   scripts/newest.sh [argument of cmake --build]...
set -euo pipefail
case ${1:-} in -h | --help) exec sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0" ;; esac
cd "$(dirname "$0")/.."

if ! command -v micromamba >/dev/null; then
  printf 'newest: micromamba is missing: install it, and put it into PATH\n' >&2
  exit 2
fi
prefix=${XDG_CACHE_HOME:-$HOME/.cache}/clusterkit/newest
packages=(gxx_linux-64 libabseil libprotobuf rocksdb catch2 cpp-httplib nlohmann_json cli11 libuv
          openssl liblzf zlib bzip2 snappy lz4-c zstd gflags cmake ninja pkg-config)
action=create
if [[ -d $prefix/conda-meta ]]; then action=update; fi
micromamba "$action" --yes --quiet --prefix "$prefix" --channel conda-forge "${packages[@]}"
micromamba list --prefix "$prefix" |
  grep -E '^ *(gxx_linux-64|libabseil|libprotobuf|rocksdb|catch2|cpp-httplib) '

inside() { micromamba run --prefix "$prefix" "$@"; }
# Without optimisation, which halves the time.
inside cmake -S . -B build/newest -G Ninja -DCMAKE_BUILD_TYPE=Debug -DCMAKE_CXX_FLAGS=-O0 \
  -DCMAKE_CXX_FLAGS_DEBUG= -DCMAKE_PREFIX_PATH="$prefix" \
  -DCLUSTERKIT_BUILD_BENCH=OFF
inside cmake --build build/newest --parallel "$(nproc)" "$@"
inside ctest --test-dir build/newest --parallel "$(nproc)" --output-on-failure --timeout 600 \
  -R '^(contract|sim_contract|server|client|custom_transport|wire|service_unit|rocks_store)_test$'
