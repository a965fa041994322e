#!/usr/bin/env bash
# Runs the tests of the Python client with a newer Python than the system's: the one in $PYTHON,
# which needs the packages protobuf and setuptools, or else the newest for which conda-forge has
# them. Without $PYTHON and micromamba it says so, and tests nothing.
#
#   scripts/newest_python.sh [directory of the built programs, build/release/bin]
set -euo pipefail
case ${1:-} in -h | --help) exec sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0" ;; esac
EXAMPLES_BIN=$(realpath "${1:-$(dirname "$0")/../build/release/bin}")
export EXAMPLES_BIN
cd "$(dirname "$0")/.."

if [[ -z ${PYTHON:-} ]]; then
  if ! command -v micromamba >/dev/null; then
    printf 'newest_python: skipped: set PYTHON to a newer Python, or put micromamba into PATH\n'
    exit 0
  fi
  prefix=${XDG_CACHE_HOME:-$HOME/.cache}/clusterkit/newest-python
  rm -rf "$prefix"  # An update would keep to the minor version that is there.
  micromamba create --yes --quiet --prefix "$prefix" --channel conda-forge python protobuf
  # In one step with the above, these could lead to an older Python.
  micromamba install --yes --quiet --prefix "$prefix" --channel conda-forge \
    setuptools gunicorn gevent
  PYTHON=$prefix/bin/python
fi

# Without protobuf, the tests would turn to the system's Python.
"$PYTHON" -c 'import sys, google.protobuf as p; print(sys.version, "protobuf", p.__version__)'
status=0
for subject in python python_programs fork gunicorn wheel; do
  "$PYTHON" -B "tests/client/test_$subject.py" || status=1
done
"$PYTHON" -B tests/client/test_conformance.py -k Python || status=1
exit "$status"
