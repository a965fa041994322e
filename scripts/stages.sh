# shellcheck shell=bash
# Runs the stages of .ci/run and scripts/nightly.sh, which source this file in the root of the tree.
# A stage that fails does not stop the later ones.

stage_rows=() stages_failed=() total_passed=0 total_failed=0
# scripts/test.sh leaves its summary here.
test_summary=build/test_summary.txt

minutes() { printf '%d:%02d' $(($1 / 60)) $(($1 % 60)); }

# stage <title> <command>...
# Bash ignores set -e inside the command, so a function has to chain its steps with &&.
stage() {
  local title=$1 began=$SECONDS status=0 passed=0 failed=0 result=passed
  shift
  printf '\n=== %s  [%s]\n' "$title" "$(minutes "$SECONDS")"
  rm -f "$test_summary"
  "$@" || status=$?

  # A stage counts as its test cases if it has any, and otherwise as one.
  if [[ -f $test_summary && $(tail -n 1 "$test_summary") =~ ^([0-9]+)\ passed,\ ([0-9]+) ]]; then
    passed=${BASH_REMATCH[1]} failed=${BASH_REMATCH[2]}
  elif [[ $status -eq 0 ]]; then
    passed=1
  fi
  if [[ $status -ne 0 ]]; then
    result="FAILED with status $status"
    stages_failed+=("$title")
    failed=$((failed > 0 ? failed : 1))
  fi
  total_passed=$((total_passed + passed)) total_failed=$((total_failed + failed))
  local took
  took=$(minutes $((SECONDS - began)))
  printf '=== %s: %s in %s\n' "$title" "$result" "$took"
  stage_rows+=("$(printf '%-56s %7s  %s' "$title" "$took" "$result")")
}

# begin_early <name> <command>...
# Runs a command on what the next stages leave of the cores. `stage <title> finish <name>` waits for
# it, and has its output and status.
declare -A early_pids
begin_early() {
  mkdir -p build
  # Bash would have it ignore Ctrl-C.
  env --default-signal=INT nice -n 19 "${@:2}" </dev/null >"build/early-$1.log" 2>&1 &
  early_pids[$1]=$!
}

finish() {
  local status=0
  wait "${early_pids[$1]}" || status=$?
  cat "build/early-$1.log"
  return "$status"
}

# Prints the time of each stage and the totals. Status 1 if a stage failed.
sum_up_stages() {
  printf '\n%-56s %7s  %s\n' stage minutes result
  printf '%s\n' "${stage_rows[@]}"
  printf '%-56s %7s\n' "all stages" "$(minutes "$SECONDS")"
  printf '\n%d passed, %d failed\n' "$total_passed" "$total_failed"
  [[ ${#stages_failed[@]} -eq 0 ]]
}
