#!/usr/bin/env bash
# Installs a finished build into a directory of its own, builds app/ against that by CMake and by
# pkg-config, and runs it.
#
#   tests/consumer/run.sh <build directory>
set -euo pipefail
source "$(dirname "$0")/lib.sh"
build=$(build_directory "$@")

step "install" cmake --install "$build" --prefix "$work/prefix"
copy_app
step "configure" configure app "$work/build" -DCMAKE_PREFIX_PATH="$work/prefix"
step "build" cmake --build "$work/build"
"$work/build/app"

use_pkgconfig_of "$work/prefix"
for library in clusterkit clusterkit-{core,wire,node,file,uv,tls,sim}; do
  step "pkg-config $library" pkg-config --print-errors --exists "$library"
done
read -r -a flags <<<"$(pkg-config --cflags clusterkit)"
step "compile by pkg-config" g++ -std=c++20 "${flags[@]}" -c "$work/app/hello.cc" -o "$work/hello.o"
for static in "" --static; do
  read -r -a libs <<<"$(pkg-config $static --libs clusterkit)"
  step "link by pkg-config $static" g++ "$work/hello.o" "${libs[@]}" -o "$work/hello"
done

# Each library must link by its own file alone. With all of it taken in, every symbol is looked for.
printf 'int main() {}\n' >"$work/empty.cc"
step "compile an empty program" g++ -c "$work/empty.cc" -o "$work/empty.o"
for file in "$PKG_CONFIG_PATH"/clusterkit-*.pc; do
  library=$(basename "$file" .pc)
  read -r -a libs <<<"$(pkg-config --libs "$library")"
  step "link all of $library" g++ "$work/empty.o" -o "$work/empty" \
    -Wl,--whole-archive "-l${library/-/_}" -Wl,--no-whole-archive "${libs[@]}"
done
cp -r "$here/arbiters" "$work/arbiters"
for arbiter in postgres kubernetes; do
  if [[ ! -f $PKG_CONFIG_PATH/clusterkit-$arbiter.pc ]]; then continue; fi
  step "find $arbiter" configure arbiters "$work/$arbiter" -DARBITER="$arbiter" \
    -DCMAKE_PREFIX_PATH="$work/prefix"
  step "link $arbiter" cmake --build "$work/$arbiter"
done
printf 'consumer: passed\n'
