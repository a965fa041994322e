#!/usr/bin/env bash
# Builds the chat server, and runs three members until Ctrl-C. They take lines of text at the ports
# 8001 to 8003.
set -euo pipefail
case ${1:-} in -h | --help) exec sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0" ;; esac
cd "$(dirname "$0")/../.."

scripts/install_deps.sh --demo
scripts/build.sh release rooms
directory=$(mktemp -d)
trap 'jobs -p | xargs -r kill 2>/dev/null; wait; rm -r "$directory"' EXIT
for port in 7001 7002 7003; do
  build/release/bin/rooms "$port" --seeds=7001,7002,7003 --directory="$directory" &
done
wait
