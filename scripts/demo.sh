#!/usr/bin/env bash
# Shows workers that share their jobs, a service that grows and heals by itself, and a failover
# among six kvservers.
#
#   scripts/demo.sh [--node-timeout MS] [--keys N] [--tls] [--keep]
#
# Installs what is missing first (see scripts/install_deps.sh). Needs about two minutes and ports
# of its own choice on 127.0.0.1; leaves nothing running, and no files if all went well.
set -euo pipefail
case ${1:-} in -h | --help) exec sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0" ;; esac
cd "$(dirname "$0")/.."

printf 'Dependencies and build\n'
scripts/install_deps.sh --demo
scripts/build.sh release workers sharded_counter clusterkit-ctl kvserver
python3 -B scripts/demo_workers.py build/release/bin/workers
python3 -B scripts/demo_growth.py build/release/bin/sharded_counter
exec python3 -B scripts/demo.py --server build/release/bin/kvserver "$@"
