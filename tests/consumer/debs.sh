#!/usr/bin/env bash
# Unpacks the packages of a build of shared libraries into a directory, and builds and runs app/
# against that, as if they were installed; also with the package for programs alone. Then runs
# examples/sharded_counter, built in the same way, and asks it with the packaged clusterkit-ctl.
#
#   tests/consumer/debs.sh <build directory of scripts/package.sh>
set -euo pipefail
source "$(dirname "$0")/lib.sh"
build=$(build_directory "$@")

runtime=$(find "$build/deb" -maxdepth 1 -name 'libclusterkit[0-9]*.deb')
development=$(find "$build/deb" -maxdepth 1 -name 'libclusterkit-dev_*.deb')
[[ -f $runtime && -f $development ]] || fail "no packages in $build/deb: see scripts/package.sh"

says() { grep -qE "$2" <<<"$1" || fail "not in $1: $2"; }
version=$(dpkg-deb --field "$runtime" Version)
depends=$(dpkg-deb --field "$runtime" Depends)
for library in libabsl libprotobuf-lite libuv1 libssl3 'libstdc\+\+6' libc6; do
  says "$depends" "$library"
done
depends=$(dpkg-deb --field "$development" Depends)
for library in "$(dpkg-deb --field "$runtime" Package) \(= $version\)" libabsl-dev libuv1-dev; do
  says "$depends" "$library"
done
step "dependencies can be had" apt-get --simulate --no-download install "$runtime" "$development"

# A file that is in both packages could not be installed.
files() { dpkg-deb --fsys-tarfile "$1" | tar -t | grep -v '/$' | sort; }
both=$(comm -12 <(files "$runtime") <(files "$development"))
[[ -z $both ]] || fail "in both packages: $both"

step "unpack" dpkg-deb --extract "$development" "$work/root"
step "unpack" dpkg-deb --extract "$runtime" "$work/root"
copy_app
step "configure" configure app "$work/build" -DCMAKE_PREFIX_PATH="$work/root/usr"
step "build" cmake --build "$work/build"
cp -r "$here/service" "$work/service"
cp -r "$root/examples/sharded_counter" "$work/service"
step "configure a service" configure service "$work/served" -DCMAKE_PREFIX_PATH="$work/root/usr"
step "build the service" cmake --build "$work/served"

step "unpack the libraries alone" dpkg-deb --extract "$runtime" "$work/alone"
rm -r "$work/root"
LD_LIBRARY_PATH=$(dirname "$(find "$work/alone" -name 'libclusterkit_core.so.*' | head -n 1)")
export LD_LIBRARY_PATH
"$work/build/app"

tools=$(find "$build/deb" -maxdepth 1 -name 'clusterkit-tools_*.deb')
[[ -f $tools ]] || fail "no package of the tools in $build/deb"
says "$(dpkg-deb --field "$tools" Depends)" "$(dpkg-deb --field "$runtime" Package) \(= $version\)"
step "unpack the tools" dpkg-deb --extract "$tools" "$work/alone"
# A search path of their own would lead them to Debian's libstdc++, although a newer one is there.
while read -r file; do
  if readelf --dynamic "$file" | grep -E 'RPATH|RUNPATH'; then fail "$file has a search path"; fi
done < <(find "$work/alone" -type f \( -path '*/bin/*' -o -name '*.so.*' \))
for tool in clusterkit-ctl clusterkit-top; do
  step "run $tool" "$work/alone/usr/bin/$tool" --help
done

port=$(PYTHONPATH=$root/scripts python3 -B -c 'import kvtools; print(*kvtools.free_ports(1))')
(cd "$work/served" && exec ./service "$port" --seeds="$port" --copies=1 >service.log 2>&1) &
service=$!
trap 'kill -KILL "$service" || true; rm -rf "$work"' EXIT
counts() {
  for _ in {1..100}; do
    sleep 0.2
    [[ $(exec 3<>"/dev/tcp/127.0.0.1/$port" && echo INCR key >&3 && head -n 1 <&3) == 1 ]] && return
  done
  cat "$work/served/service.log"
  return 1
}
step "the service counts" counts
says "$("$work/alone/usr/bin/clusterkit-ctl" "$port" status)" "12 shards"
printf '%s: passed\n' "$name"
