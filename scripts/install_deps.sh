#!/usr/bin/env bash
# Installs what is missing on Debian or Ubuntu; does nothing, and needs no network, if all is there.
#
#   scripts/install_deps.sh          what building and testing need
#   scripts/install_deps.sh --demo   what building kvserver and running scripts/demo.sh need
#   scripts/install_deps.sh --quota  what examples/quota needs, with PostgreSQL
#   scripts/install_deps.sh --arm64  what scripts/arm64.sh needs of Debian, above all an emulator
#   scripts/install_deps.sh --all    also clang with its sanitizers and fuzzer, linters, gcovr,
#                                    what draws the diagrams and the API reference, the browser
#                                    that kvserver's page is tested with, and gRPC and PostgreSQL
#                                    for the examples
#
# scripts/build.sh sees to GCC 16 and CMake 4.4. The tests with JavaScript clients also need
# Node.js 26, and are skipped without it.
set -euo pipefail
case ${1:-} in -h | --help) exec sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0" ;; esac

build=(libc6-dev binutils make ninja-build ccache pkg-config libabsl-dev libprotobuf-dev
       protobuf-compiler libuv1-dev libssl-dev libcpp-httplib-dev libncurses-dev nlohmann-json3-dev
       libcli11-dev liblzf-dev python3 openssl)
demo=(redis-tools libsqlite3-dev libasio-dev)
test=(catch2 libbenchmark-dev redis-server spin python3-redis python3-yaml iproute2 librocksdb-dev
      python3-protobuf python3-setuptools python3-wheel python3-gevent python3-gunicorn
      python3-prometheus-client curl git)
extra=(clang-22 libclang-rt-22-dev clang-format-22 clang-tidy-22 llvm-22 flake8 mypy shellcheck
       gcovr doxygen graphviz mscgen chromium dpkg-dev file libgrpc++-dev protobuf-compiler-grpc
       nftables e2fsprogs postgresql libpq-dev pgbouncer)

case "${1:-}" in
  "") wanted=("${build[@]}" "${demo[@]}" "${test[@]}") ;;
  --demo) wanted=("${build[@]}" "${demo[@]}") ;;
  --quota) wanted=("${build[@]}" curl postgresql libpq-dev) ;;
  --arm64) wanted=(qemu-user ninja-build ccache pkg-config protobuf-compiler python3) ;;
  --all) wanted=("${build[@]}" "${demo[@]}" "${test[@]}" "${extra[@]}") ;;
  *) sed -n '2,14s/^# \{0,1\}//p' "$0" >&2; exit 2 ;;
esac

say() { printf 'install_deps: %s\n' "$*"; }

if ! command -v dpkg-query >/dev/null; then
  say "this is not a Debian system; please see to it that these are here: ${wanted[*]}"
  exit 0
fi

missing=()
for package in "${wanted[@]}"; do
  status=$(dpkg-query -W -f='${db:Status-Status}' "$package" 2>/dev/null || true)
  [[ $status == installed ]] || missing+=("$package")
done
if [[ ${#missing[@]} -eq 0 ]]; then
  say "nothing is missing"
  exit 0
fi

root=()
if [[ $(id -u) -ne 0 ]]; then
  if ! command -v sudo >/dev/null; then
    say "missing: ${missing[*]}; installing needs root or sudo" >&2
    exit 1
  fi
  root=(sudo)
fi

# Packages that bring a server would start it. While this policy is in place they do not; only
# their programs are wanted.
servers=()
for package in "${missing[@]}"; do
  case $package in redis-server | postgresql) servers+=("$package") ;; esac
done
policy=/usr/sbin/policy-rc.d
if [[ ${#servers[@]} -gt 0 && ! -e $policy ]]; then
  printf '#!/bin/sh\nexit 101\n' | "${root[@]}" tee "$policy" >/dev/null
  "${root[@]}" chmod 755 "$policy"
  trap '"${root[@]}" rm -f "$policy"' EXIT
  on_boot=yes
fi

say "installing: ${missing[*]}"
"${root[@]}" apt-get update -qq
"${root[@]}" env DEBIAN_FRONTEND=noninteractive \
  apt-get install -y -qq --no-install-recommends "${missing[@]}"
if [[ -n ${on_boot:-} ]] && command -v systemctl >/dev/null; then
  "${root[@]}" systemctl disable --quiet "${servers[@]}" 2>/dev/null || true
fi
say "done"
