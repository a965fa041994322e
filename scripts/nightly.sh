#!/usr/bin/env bash
# What takes too long for every change: fuzzing, simulations of seeds that nobody has run yet, all
# planted mistakes, the long searches of the models, and with sanitizers all tests and a cluster of
# kvserver under load and faults; then safe writes while servers are killed, hung and cut off.
#
#   scripts/nightly.sh [seconds for each fuzz target, 600] [seeds, 20000] [minutes of soak, 30]
#
# What the fuzzers keep and find is in build/fuzz/kept and build/fuzz/found; the log of a seed that
# failed is in build/nightly, as is that of the soak. If the soak fails, its last lines name a
# directory with the servers' logs and data.
set -euo pipefail
cd "$(dirname "$0")/.."

seconds=${1:-600} seeds=${2:-20000} minutes=${3:-30}
if [[ ! $seconds =~ ^[1-9][0-9]*$ || ! $seeds =~ ^[1-9][0-9]*$ ||
      ! $minutes =~ ^[1-9][0-9]*$ ]]; then
  sed -n '2,11s/^# \{0,1\}//p' "$0" >&2
  exit 2
fi

out=$PWD/build/nightly
mkdir -p "$out"
failed=()
say() { printf '\n=== nightly: %s\n' "$*"; }

scripts/install_deps.sh --all

say "fuzz: $seconds s for each target"
scripts/fuzz.sh "$seconds" || failed+=("fuzz: see build/fuzz/found")

say "simulation: build"
scripts/build.sh release clusterkit-sim
# A band of its own for each day, clear of the seeds that the tests use.
first=$((1000000 + ($(date -u +%s) / 86400) * seeds))
last=$((first + seeds - 1))
say "simulation: seeds $first to $last"
if ! build/release/bin/clusterkit-sim --seeds "$first-$last" --out "$out" >"$out/sim.log"; then
  failed+=("simulation: see $out/sim.log")
fi
cat "$out/sim.log"

say "simulation of a service: data on disk, and in memory"
scripts/build.sh release service_under_simulation
for flag in "" --memory; do
  build/release/bin/service_under_simulation "$first-$((first + seeds / 4))" $flag |
    tee "$out/service$flag.log" || failed+=("service: see $out/service$flag.log")
done

say "planted mistakes"
scripts/mutants.sh | tee "$out/mutants.log" || failed+=("planted mistakes: see $out/mutants.log")

say "models"
verification/run.sh --all | tee "$out/models.log" || failed+=("models: see $out/models.log")

say "all tests with ASan+UBSan"
scripts/test.sh --asan || failed+=("tests with ASan+UBSan")

say "soak: $minutes minutes"
if ! KVSERVER=$PWD/build/asan/bin/kvserver python3 -B tests/process/soak.py "$minutes" \
    >"$out/soak.log" 2>&1; then
  failed+=("soak: see $out/soak.log")
fi
tail -n 20 "$out/soak.log"

say "storm: safe writes for $minutes minutes"
scripts/build.sh release kvserver
if ! KVSERVER=$PWD/build/release/bin/kvserver python3 -B tests/process/storm.py $((60 * minutes)) \
    >"$out/storm.log" 2>&1; then
  failed+=("storm: see $out/storm.log")
fi
tail -n 20 "$out/storm.log"

say "storm: histories of sharded_rocksdb"
scripts/build.sh release sharded_rocksdb check_history
STORM_SECONDS=300 python3 -B tests/examples/test_sharded_rocksdb.py || failed+=("sharded_rocksdb")

say "clusters with valkey-server, if it is installed"
for others in valkey-server redis-server,valkey-server; do
  KVSERVER=$PWD/build/release/bin/kvserver KVSERVER_MIXED_WITH=$others \
    python3 -B tests/process/test_mixed_cluster.py || failed+=("a cluster with $others")
done

say "each public header alone, and a project built by clang"
scripts/build.sh release
for compiler in g++ clang++-14; do
  if ! python3 -B tests/consumer/headers.py build/release "$compiler" >"$out/headers.log"; then
    failed+=("headers with $compiler: see $out/headers.log")
  fi
done
if ! tests/consumer/subproject.sh clang++-14 >"$out/subproject.log"; then
  failed+=("project built by clang: see $out/subproject.log")
fi

say "summary"
if [[ ${#failed[@]} -gt 0 ]]; then
  printf '%s\n' "${failed[@]}"
  exit 1
fi
printf 'nothing found\n'
