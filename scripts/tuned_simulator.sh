#!/usr/bin/env bash
# Builds build/tuned/bin/clusterkit-sim with profile-guided and link-time optimisation. That takes
# two builds of the libraries, and so pays only for a campaign of many thousand seeds. The program
# gives the same results as that of the release build, which this script checks on a few seeds if
# that program is there.
#
#   scripts/tuned_simulator.sh [--servers|--groups|--pods|--chaos]
#
# The option names the campaign to tune for. The default is --servers.
set -euo pipefail
case ${1:-} in -h | --help) exec sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0" ;; esac
cd "$(dirname "$0")/.."
# shellcheck source=toolchain.sh
source scripts/toolchain.sh

campaign=${1:---servers} directory=build/tuned
tuned=$directory/bin/clusterkit-sim plain=build/release/bin/clusterkit-sim

# Each profile differs, so the compiler's cache would only fill up. Link-time optimisation inlines
# across libraries, where g++ warns of paths that cannot be taken.
build() {
  cmake --preset release -B "$directory" -DCMAKE_CXX_COMPILER=g++ -DCLUSTERKIT_COMPONENTS=sim \
    -DCLUSTERKIT_BUILD_{TESTS,EXAMPLES,BENCH,TOOLS}=OFF -DCLUSTERKIT_WERROR=OFF \
    -DCMAKE_INTERPROCEDURAL_OPTIMIZATION=ON -DCMAKE_CXX_FLAGS_RELEASE="-O2 -DNDEBUG $1" >/dev/null
  CCACHE_DISABLE=1 cmake --build "$directory" --target clusterkit-sim
}

# The counters are not atomic, so each process has only one thread.
run() { "$1" "$campaign" --seeds "$2" --jobs 1 --no-coverage --out "$directory/failures"; }

build -fprofile-generate
find "$directory" -name '*.gcda' -delete
run "$tuned" 0-47 &
run "$tuned" 48-95 || { wait; exit 1; }
wait $!
build "-fprofile-use -Wno-missing-profile"

summary() { run "$1" 96-111 2>/dev/null; }
if [[ -x $plain ]] && ! diff <(summary "$plain") <(summary "$tuned"); then
  echo "tuned_simulator: $plain has other results; if it is out of date, build it again" >&2
  exit 1
fi
