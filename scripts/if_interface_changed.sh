#!/usr/bin/env bash
# Runs a test that compiles users' programs, unless the public headers, the build's description and
# those tests are as they were in a commit that has passed. Ends with status 77 then. The comments
# of the headers do not count.
#
#   scripts/if_interface_changed.sh COMMAND...
#
# With CLUSTERKIT_ALL_TESTS=1, as in scripts/nightly.sh, the test always runs.
set -euo pipefail
case ${1:--h} in -h | --help) exec sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0" ;; esac

# After a change of these paths, put a commit here in which .ci/run has passed.
passed=6e7e1427
paths=(CMakeLists.txt cmake include proto 'src/*CMakeLists.txt'
       'tools/*CMakeLists.txt' tests/consumer
       ':(exclude,glob)tests/*/CMakeLists.txt')

root=$(dirname "$0")/..

without_comments() { g++ -x c++ -std=c++20 -fpreprocessed -dD -E -P -w -; }

is_unchanged() {
  local changed path before after
  changed=$(git -C "$root" diff --name-only --no-renames "$passed" -- "${paths[@]}") || return 1
  while read -r path; do
    if [[ -z $path ]]; then continue; fi
    [[ $path == include/*.h ]] || return 1
    before=$(git -C "$root" show "$passed:$path" | without_comments) || return 1
    after=$(without_comments <"$root/$path") || return 1
    [[ $before == "$after" ]] || return 1
  done <<<"$changed"
}

if [[ -z ${CLUSTERKIT_ALL_TESTS:-} ]] && is_unchanged 2>/dev/null &&
   [[ -z $(git -C "$root" ls-files --others --exclude-standard -- "${paths[@]}") ]]; then
  printf 'skipped: the public interface is that of %s; CLUSTERKIT_ALL_TESTS=1 runs it\n' "$passed"
  exit 77
fi
exec "$@"
