#!/usr/bin/env bash
# Shows chat rooms that survive a rollout in memory, workers that share their jobs, a service that
# grows and heals by itself, and a failover among six kvservers.
#
#   scripts/demo.sh [--node-timeout MS] [--keys N] [--tls] [--keep]
#
# Installs what is missing first (see scripts/install_deps.sh), and builds the programs of each act
# just before that act. Needs ports of its own choice on 127.0.0.1; leaves nothing running, and no
# files if all went well.
set -euo pipefail
case ${1:-} in -h | --help) exec sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0" ;; esac
cd "$(dirname "$0")/.."

say() { printf '\n=== %s  [%d:%02d]\n' "$*" $((SECONDS / 60)) $((SECONDS % 60)); }

say "Dependencies"
scripts/install_deps.sh --demo
say "Building the library and a chat server"
scripts/build.sh release rooms
say "Act 1 of 4: state in memory"
python3 -B scripts/demo_rooms.py build/release/bin/rooms
say "Building the workers"
scripts/build.sh release workers
say "Act 2 of 4: workers"
python3 -B scripts/demo_workers.py build/release/bin/workers
say "Building a replicated service and the operator's tool"
scripts/build.sh release sharded_counter clusterkit-ctl
say "Act 3 of 4: a service"
python3 -B scripts/demo_growth.py build/release/bin/sharded_counter
say "Building kvserver"
scripts/build.sh release kvserver
say "Act 4 of 4: kvserver"
exec python3 -B scripts/demo.py --server build/release/bin/kvserver "$@"
