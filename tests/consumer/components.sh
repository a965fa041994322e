#!/usr/bin/env bash
# Installs a finished build component by component. With core alone, a program of the core is built
# where neither protobuf, libuv nor OpenSSL can be found; all components together are the whole
# installation.
#
#   tests/consumer/components.sh <build directory>
set -euo pipefail
source "$(dirname "$0")/lib.sh"
build=$(build_directory "$@")
prefix=$work/prefix
copy_app
copy_parts

install_component "$build" "$prefix" core
without=(-DCMAKE_DISABLE_FIND_PACKAGE_{Protobuf,PkgConfig,OpenSSL}=ON)
step "configure a program of the core" configure parts "$work/core" -DPARTS=core \
  -DCMAKE_PREFIX_PATH="$prefix" "${without[@]}"
step "build it" cmake --build "$work/core"
"$work/core/core_app"
needed=$(readelf --dynamic "$work/core/core_app" | grep NEEDED)
use_pkgconfig_of "$prefix"
needed+=$(pkg-config --static --libs clusterkit-core)
! grep -E 'lib(uv|protobuf|ssl)|-l(uv|protobuf|ssl)' <<<"$needed" || fail "core alone needs more"

if configure app "$work/missing" -DCMAKE_PREFIX_PATH="$prefix" >"$work/log" 2>&1; then
  fail "components that are not installed were found"
fi
grep -q 'is not installed; there are: core' "$work/log" || fail "no word of what is installed"

for component in node wire file uv tls service server redis sim umbrella; do
  install_component "$build" "$prefix" "$component"
done
step "the components of release 0.1 suffice" configure app "$work/old" -DCMAKE_PREFIX_PATH="$prefix"
step "also for pkg-config" pkg-config --exists --print-errors clusterkit clusterkit-server
for component in client rocksdb postgres kubernetes tools; do
  install_component "$build" "$prefix" "$component"
done
step "install the whole" cmake --install "$build" --prefix "$work/whole"
step "compare" diff -r "$prefix" "$work/whole"
