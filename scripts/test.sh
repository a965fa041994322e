#!/usr/bin/env bash
# Runs the tests: installs what is missing, builds, runs everything, sums up.
#
#   scripts/test.sh            the release build, all tests but the slow ones, which have label ci
#   scripts/test.sh --all      the release build, all tests
#   scripts/test.sh --ci       what the last run left out: label ci, and what was skipped
#   scripts/test.sh --asan     instead the build with AddressSanitizer and UBSan, by clang
#   scripts/test.sh --asan-library
#                              the same at -O0, for the contract tests and the fuzz corpora alone
#   scripts/test.sh --tsan     instead that with ThreadSanitizer, for the tests of label threads
#   scripts/test.sh --skipped  of the release build only what was skipped the last time
#   scripts/test.sh -L unit    only tests whose label matches (unit contract scenario sim examples
#                              process docs repo model consumer released threads ci)
#   scripts/test.sh --no-run   with any of these: only builds
set -euo pipefail
case ${1:-} in -h | --help) exec sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0" ;; esac
cd "$(dirname "$0")/.."

presets=() select=() quick=() all=no run=yes
while [[ $# -gt 0 ]]; do
  case "$1" in
    --asan | --asan-library | --tsan) presets+=("${1#--}") ;;
    --all) all=yes ;;
    --no-run) run=no ;;
    --ci) select=(--ci) ;;  # Which tests those are is known once the build is configured.
    --skipped)
      if [[ ! -s build/release/tests.xml ]]; then
        printf 'test: build/release has no results yet; run scripts/test.sh first\n' >&2
        exit 1
      fi
      select=(-R "$(python3 -B scripts/test_summary.py --skipped build/release)")
      if [[ -z ${select[1]} ]]; then
        printf 'test: nothing was skipped\n'
        exit 0
      fi
      ;;
    -L | -R) select+=("$1" "${2:?$1 needs an expression}"); shift ;;
    *) sed -n '2,14s/^# \{0,1\}//p' "$0" >&2; exit 2 ;;
  esac
  shift
done
if [[ ${#presets[@]} -eq 0 ]]; then presets=(release); fi
if [[ ${select[0]:-} == --ci && (${#select[@]} -gt 1 || ${presets[*]} != release) ]]; then
  printf 'test: --ci takes no other option\n' >&2
  exit 2
fi
if [[ ${#select[@]} -eq 0 && $all == no && ${presets[*]} == release ]]; then
  select=(-LE '^ci$') quick=(quick)
fi

started=$SECONDS
say() {
  local now=$((SECONDS - started))
  printf '\n=== %s  [%d:%02d]\n' "$*" $((now / 60)) $((now % 60))
}

results=()
run_tests() {  # run_tests <preset>
  local preset=$1 directory=$PWD/build/$1
  say "$preset: test"
  ctest --preset "$preset" --show-only=json-v1 >"$directory/tests.json"
  if [[ ${select[0]:-} == --ci ]]; then
    select=(-R "$(python3 -B scripts/test_summary.py --left-out "$directory")")
  fi
  rm -f "$directory/tests.xml"
  local places=2  # For each core: see tests/CMakeLists.txt.
  if [[ $preset == release ]]; then places=4; fi
  # Its exit status says no more than the summary does.
  ctest --preset "$preset" --parallel "$((places * $(nproc)))" "${select[@]}" \
    --output-junit "$directory/tests.xml" --test-output-size-passed 65536 \
    --test-output-size-failed 262144 --test-output-truncation head || true
  if [[ ! -s $directory/tests.xml ]]; then
    printf 'test: ctest left no results for %s\n' "$preset" >&2
    exit 1
  fi
  results+=("$directory")
}

say "dependencies"
more=()
# These presets use clang, because g++ takes about twice as long to compile with the sanitizers.
if [[ ${presets[*]} == *san* ]]; then more=(--all); fi
scripts/install_deps.sh "${more[@]}"
# shellcheck source=toolchain.sh
source scripts/toolchain.sh

for preset in "${presets[@]}"; do
  say "$preset: build"
  targets=("${quick[@]}")
  if [[ $preset == tsan ]]; then
    targets=(with_threads)
  elif [[ $preset == asan-library || ($preset == asan && ${#select[@]} -gt 0) ]]; then
    # Only what the tests run: each is named like its target.
    cmake --preset "$preset" -UCLUSTERKIT_COMPONENTS >/dev/null
    mapfile -t targets < <(ctest --preset "$preset" "${select[@]}" --show-only=json-v1 2>/dev/null |
      python3 -c '
import json, sys
for test in json.load(sys.stdin)["tests"]:
    print(test["name"])')
    if [[ ${#targets[@]} -eq 0 ]]; then
      printf 'test: no test of %s is selected\n' "$preset" >&2
      exit 1
    fi
  fi
  scripts/build.sh "$preset" "${targets[@]}"
  if [[ $run == yes ]]; then run_tests "$preset"; fi
done
if [[ $run == no ]]; then exit 0; fi

say "summary"
python3 -B scripts/test_summary.py "${results[@]}" | tee build/test_summary.txt
