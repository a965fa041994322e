#!/usr/bin/env bash
# Which lines of the protocol the unit tests, the scenarios and the simulations reach, file by file.
# The pages with the lines are in build/coverage/html.
#
#   scripts/coverage.sh [seeds of the campaign, 200]
#   scripts/coverage.sh --servers [seeds]   instead the campaign of servers alone, folder by folder
set -euo pipefail
case ${1:-} in -h | --help) exec sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0" ;; esac
cd "$(dirname "$0")/.."

servers=no
if [[ ${1:-} == --servers ]]; then servers=yes; shift; fi
seeds=${1:-200}
if [[ ! $seeds =~ ^[1-9][0-9]*$ ]]; then
  sed -n '2,6s/^# \{0,1\}//p' "$0" >&2
  exit 2
fi
say() { printf '\n=== coverage: %s\n' "$*"; }

scripts/install_deps.sh --all
# shellcheck source=toolchain.sh
source scripts/toolchain.sh
build=build/coverage
say "build"
if [[ $servers == yes ]]; then
  scripts/build.sh coverage clusterkit-sim
  find "$build" -name '*.gcda' -delete
  say "run"
  "$build/bin/clusterkit-sim" --servers --seeds "0-$((seeds - 1))" --jobs 1 --out "$build" \
    >"$build/campaign.log"
  say "lines of src"
  mkdir -p "$build/html"
  gcovr --root . --filter src/ --html-details "$build/html/index.html" --csv "$build/lines.csv" \
    "$build"
  awk -F '[,/]' 'NR > 1 { all[$2] += $(NF - 8); reached[$2] += $(NF - 7) }
    END { for (f in all) printf "%-12s %6d of %6d  %3.0f %%\n", f, reached[f], all[f],
                                100 * reached[f] / all[f] }' "$build/lines.csv" | sort
  exit
fi
scripts/build.sh coverage unit_test node_test scenario_test sim_unit_test sim_test clusterkit-sim
find "$build" -name '*.gcda' -delete

say "run"
for program in unit_test node_test scenario_test sim_unit_test sim_test; do
  # All but the hundred shards, which would take minutes and reach nothing more.
  "$build/bin/$program" "~just under half*" >"$build/$program.log" || {
    printf 'coverage: %s failed: see %s\n' "$program" "$build/$program.log" >&2
    exit 1
  }
done
"$build/bin/clusterkit-sim" --seeds "0-$((seeds - 1))" --no-large --no-coverage --jobs 1 \
  --out "$build" >"$build/campaign.log"

say "lines of the protocol"
mkdir -p "$build/html"
gcovr --root . --exclude-unreachable-branches \
  --filter 'src/(slots|view|events|membership|metadata|health|controller|node|bare_node)/' \
  --html-details "$build/html/index.html" --txt - "$build"
