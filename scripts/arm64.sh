#!/usr/bin/env bash
# Cross-compiles all libraries for arm64, and runs the core's tests under the emulator qemu-user.
# It compiles without optimisation, to save time. It needs Debian and micromamba. It installs the
# emulator, and puts Debian's arm64 libraries and conda-forge's cross compiler under
# ~/.cache/clusterkit.
#
#   scripts/arm64.sh
#
# Unoptimised code is very slow in the emulator, so only these tests run:
# - unit_test, with two seeds of each campaign, and without the seven cases in `too_slow` below;
# - the cases of wire_test that compare messages with their golden bytes;
# - five scenarios, which must print the same as on any other processor.
# The tests of sockets, files, services and whole processes do not run.
set -euo pipefail
case ${1:-} in -h | --help) exec sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0" ;; esac
cd "$(dirname "$0")/.."

cache=${XDG_CACHE_HOME:-$HOME/.cache}/clusterkit/arm64
sysroot=$cache/sysroot
compiler=$cache-gcc
packages=(libc6-dev libabsl-dev libprotobuf-dev libuv1-dev libssl-dev libcpp-httplib-dev
          nlohmann-json3-dev librocksdb-dev catch2)

# With a state of its own, apt takes this for an arm64 machine on which nothing is installed.
arm64_apt() {
  apt-get -qq -o APT::Architecture=arm64 -o APT::Architectures=arm64 -o Dir::State="$cache/apt" \
    -o Dir::State::status=/dev/null -o Dir::Cache="$cache/apt" -o APT::Sandbox::User="$(id -un)" \
    "$@"
}

make_sysroot() {
  rm -rf "$cache"
  mkdir -p "$cache"/apt/{lists,archives}/partial "$sysroot"
  arm64_apt update
  arm64_apt install --yes --download-only --no-install-recommends "${packages[@]}"
  local package link
  for package in "$cache"/apt/archives/*.deb; do dpkg-deb --extract "$package" "$sysroot"; done
  # An absolute link would lead to the files of this machine.
  find "$sysroot" -type l -lname '/*' -print0 | while IFS= read -r -d '' link; do
    ln --symbolic --force --no-target-directory "$sysroot$(readlink "$link")" "$link"
  done
  # So would the absolute paths in some packages' files for CMake, such as Snappy's.
  find "$sysroot/usr/lib" -name '*.cmake' -type f \
    -exec sed -i -E "s|([\";])/usr|\\1$sysroot/usr|g" {} +
  rm -r "$cache/apt"
}

if ! command -v micromamba >/dev/null; then
  printf 'arm64: micromamba is missing: install it, and put it into PATH\n' >&2
  exit 2
fi
scripts/install_deps.sh --arm64
# shellcheck source=toolchain.sh
source scripts/toolchain.sh
if [[ ! -x $compiler/bin/aarch64-conda-linux-gnu-g++ ]]; then
  micromamba create --yes --quiet --prefix "$compiler" --channel conda-forge \
    'gxx_impl_linux-aarch64>=15'
fi
# The code that protoc writes needs the library of the same version.
contents="${packages[*]} for $(protoc --version)"
if [[ ! -f $cache/contents || $(<"$cache/contents") != "$contents" ]]; then
  make_sysroot
  printf '%s\n' "$contents" >"$cache/contents"
fi

# As in scripts/build.sh.
export CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=1 CCACHE_COMPILERCHECK='%compiler% --version'
cmake -S . -B build/arm64 -G Ninja --toolchain "$PWD/cmake/Arm64Toolchain.cmake" \
  -DCMAKE_CXX_COMPILER="$compiler/bin/aarch64-conda-linux-gnu-g++" \
  -DCMAKE_SYSROOT="$sysroot" -DCMAKE_BUILD_TYPE=Debug -DCMAKE_CXX_FLAGS_DEBUG=-O0 \
  -DCLUSTERKIT_BUILD_EXAMPLES=OFF -DCLUSTERKIT_BUILD_BENCH=OFF -DCLUSTERKIT_BUILD_TOOLS=OFF \
  -UCLUSTERKIT_COMPONENTS
cmake --build build/arm64 --target libraries clusterkit_rocksdb unit_test wire_test scenario_test

status=0
run() {  # run <test program> <argument>...
  printf 'arm64: %s\n' "${CLUSTERKIT_SCENARIO:-$1}"
  qemu-aarch64 -L "$sysroot" "build/arm64/bin/$1" --warn NoTests "${@:2}" || status=1
}
too_slow=('the map agrees with a slot-by-slot twin' 'the death of the controller costs no timeout'
          'damaged bytes are refused' 'a difference is refused just when'
          'balance by load comes to rest' 'hiccups that peers have had alike'
          'every slot may have an owner of its own')
filters=()
for name in "${too_slow[@]}"; do filters+=("~$name*"); done
CLUSTERKIT_SEEDS=0-1 run unit_test "${filters[@]}"
run wire_test '*golden*'
for scenario in meet_and_gossip failover_basic epoch_story votes_survive_restart slot_move; do
  CLUSTERKIT_SCENARIO=$scenario.txt run scenario_test
done
exit "$status"
