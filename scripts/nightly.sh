#!/usr/bin/env bash
# What takes too long for every change. The sanitizers come first: all tests with ASan and UBSan,
# and those with threads under TSan. Then come fuzzing, simulations of seeds that nobody has run,
# planted mistakes, the models, the linters without their cache, packages, an upgrade from the
# release, and real processes under faults (power cuts need root and loop devices). At the end are
# the builds with other compilers, with the newest libraries, for arm64, and as a Conan package.
#
#   scripts/nightly.sh [seconds for each fuzz target, 600] [seeds, 20000] [minutes of soak, 30]
#   scripts/nightly.sh --short     a sample of each stage, for an hour with warm caches
#
# What the fuzzers keep and find is in build/fuzz/kept and build/fuzz/found; the log of a seed that
# failed is in build/nightly, as is that of the soak. If the soak fails, its last lines name a
# directory with the servers' logs and data.
set -euo pipefail
case ${1:-} in -h | --help) exec sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0" ;; esac
cd "$(dirname "$0")/.."

cuts=300 storm=300 asan=--asan tsan=() mutants=() models=--all fixed=250-499 judged=()
lint_cache=("XDG_CACHE_HOME=$PWD/build/nightly/cache") newest=() rounds=() outage=600
if [[ ${1:-} == --short ]]; then
  set -- 5 80 1
  cuts=10 storm=20 asan=--asan-library tsan=(-R '^(server_test|example_sharded_rocksdb)$')
  mutants=(--sample 4) models=--changed fixed=250-269 judged=(--no-coverage) lint_cache=()
  rounds=(storm kill@controller) outage=60
  newest=(--target {contract,sim_contract,server,client,custom_transport,wire}_test
          {service_unit,rocks_store}_test)
fi
seconds=${1:-600} seeds=${2:-20000} minutes=${3:-30}
if [[ ! $seconds =~ ^[1-9][0-9]*$ || ! $seeds =~ ^[1-9][0-9]*$ ||
      ! $minutes =~ ^[1-9][0-9]*$ ]]; then
  sed -n '2,13s/^# \{0,1\}//p' "$0" >&2
  exit 2
fi

# shellcheck source=stages.sh
source scripts/stages.sh
# shellcheck source=toolchain.sh
source scripts/toolchain.sh
out=$PWD/build/nightly bin=$PWD/build/release/bin
mkdir -p "$out"

logged() {  # logged <name> <command>...: keeps the output in a file, and shows its end.
  local log=$out/$1.log status=0
  shift
  "$@" >"$log" 2>&1 || status=$?
  tail -n 40 "$log"
  printf 'all of the output is in %s\n' "$log"
  return "$status"
}

packages() {
  scripts/package.sh build/shared &&
    python3 -B scripts/check_exports.py build/shared &&
    tests/consumer/run.sh build/shared &&
    tests/consumer/debs.sh build/shared
}

# A seed or a script must mean the same run in each build, or a failure cannot be repeated.
same_runs() {
  local kind preset
  for preset in release asan; do
    for kind in --no-large --servers --groups --pods; do
      "build/$preset/bin/clusterkit-sim" "$kind" --seeds 0-1999 --print &&
        "build/$preset/bin/clusterkit-sim" "$kind" --seeds 0-3 --jobs 1 --trace | grep '^+' ||
        return
    done >"$out/runs-$preset.txt"
  done
  cmp "$out/runs-release.txt" "$out/runs-asan.txt"
}

scripts/install_deps.sh --all
stage "ASan and UBSan" scripts/test.sh "$asan"
stage "TSan" scripts/test.sh --tsan "${tsan[@]}"
stage "the release build" scripts/build.sh release
stage "fuzzing: $seconds s for each target" scripts/fuzz.sh "$seconds"

# A band of its own for each day, clear of the seeds that the tests use.
first=$((1000000 + ($(date -u +%s) / 86400) * seeds))
last=$((first + seeds - 1))
stage "simulation: seeds $first to $last" \
  logged sim "$bin/clusterkit-sim" --seeds "$first-$last" "${judged[@]}" --out "$out"
stage "simulation: seeds $fixed" logged sim-fixed "$bin/clusterkit-sim" --seeds "$fixed" \
  --no-coverage --out "$out"
band=$first-$((first + seeds / 4))
stage "simulation of servers" \
  logged servers "$bin/clusterkit-sim" --servers --seeds "$band" --out "$out/servers"
stage "simulation of groups" \
  logged groups "$bin/clusterkit-sim" --groups --seeds "$band" --out "$out/groups"
stage "simulation of pods" \
  logged pods "$bin/clusterkit-sim" --pods --seeds "$band" --out "$out/pods"
stage "the simulator by clang" scripts/build.sh asan clusterkit-sim
stage "GCC and clang give the same runs" same_runs
stage "faults against real processes: seed $first" logged nemesis \
  python3 -B tests/process/nemesis/run.py --seed "$first" --bin "$bin" --out "$out" "${rounds[@]}"
stage "$cuts power cuts of real processes: seed $first" logged power \
  python3 -B tests/process/power/run.py --cuts "$cuts" --seed "$first" --bin "$bin" --out "$out"
stage "deployment: the files" logged deploy scripts/check_deploy.sh
stage "deployment: a real Kubernetes, and a real systemd" \
  logged kubernetes env OUTAGE_SECONDS="$outage" tests/kubernetes/run.sh "$bin"
stage "each system call of a start fails in turn" logged failing-calls \
  env CLUSTERKIT_FAIL_EACH_CALL=1 "$bin/host_test" "each call of*"

# The cache of the linters does not know the system's headers.
rm -rf "$out/cache"
stage "linters" env "${lint_cache[@]}" scripts/lint.py --build build/release
stage "planted mistakes" logged mutants scripts/mutants.sh "${mutants[@]}"
stage "models" logged models verification/run.sh "$models"
stage "shared libraries: build, exports, packages, consumers" packages
stage "programs of users" \
  env CLUSTERKIT_ALL_TESTS=1 scripts/test.sh -L '^consumer$'
stage "an upgrade from the latest release, node by node" logged releases tests/released/upgrade.sh

stage "kvserver with ASan, for the soak" scripts/build.sh asan kvserver
stage "soak: $minutes minutes" logged soak \
  env KVSERVER="$PWD/build/asan/bin/kvserver" python3 -B tests/process/soak.py "$minutes"
stage "storm: safe writes for $minutes minutes" logged storm \
  env KVSERVER="$bin/kvserver" python3 -B tests/process/storm.py $((60 * minutes))
stage "storm: histories of sharded_rocksdb" \
  env STORM_SECONDS="$storm" python3 -B tests/examples/test_sharded_rocksdb.py

for others in valkey-server redis-server,valkey-server; do
  stage "a cluster with $others, if installed" env KVSERVER="$bin/kvserver" \
    KVSERVER_MIXED_WITH="$others" python3 -B tests/process/test_mixed_cluster.py
done

for compiler in g++ clang++-22; do
  stage "each public header alone, by $compiler" \
    logged "headers-$compiler" python3 -B tests/consumer/headers.py build/release "$compiler"
done
# In a batch, a source can use what only another source has included.
stage "the simulator and its libraries without batches" scripts/build.sh debug clusterkit-sim
stage "without exceptions" python3 -B tests/consumer/no_exceptions.py build/release
stage "the newest compiler and libraries" logged newest scripts/newest.sh "${newest[@]}"
stage "the Python client with the newest Python, if there is one" \
  logged newest-python scripts/newest_python.sh "$bin"
stage "a project built by clang" logged subproject tests/consumer/subproject.sh clang++-22
stage "arm64: the libraries, and the core's tests under QEMU" logged arm64 scripts/arm64.sh
stage "the Conan package, and a program that uses it" logged conan scripts/conan.sh
sum_up_stages
