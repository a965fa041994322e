#!/usr/bin/env bash
# Runs examples/deploy as it is shipped, under load, on a real Kubernetes and a real systemd. Both
# live in namespaces without a route out. It needs root, micromamba, nftables and PostgreSQL, and
# takes about 25 minutes.
#
#   tests/kubernetes/run.sh BIN     BIN has rooms, quota_service, sharded_rocksdb and clusterkit-ctl
#
# OUTAGE_SECONDS (600) is the time without the API server. The fetched programs stay in KUBE_HOME
# (/var/tmp/clusterkit-kubernetes), which other users must be able to enter: PostgreSQL is not root.
set -euo pipefail
case ${1:--h} in -h | --help) exec sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0" ;; esac
here=$(dirname "$(realpath "$0")") bin=$(realpath "$1")
export KUBE_HOME=${KUBE_HOME:-/var/tmp/clusterkit-kubernetes} PYTHONUNBUFFERED=1
mkdir -p "$KUBE_HOME"
if [[ ! -O $KUBE_HOME || -L $KUBE_HOME ]]; then
  echo "run: $KUBE_HOME is not your own folder: set KUBE_HOME to another one" >&2
  exit 2
fi
cluster=$here/cluster.sh
steps() { "$cluster" run /usr/bin/python3 -B "$here/steps.py" "$@"; }
[[ -d $KUBE_HOME/tools/deb/root ]] || "$cluster" fetch
[[ -d $KUBE_HOME/tools/debian ]] || "$here/machines.sh" fetch

trap '"$cluster" down; "$here/machines.sh" down' EXIT
"$cluster" up
for program in rooms sharded_rocksdb; do
  python3 -B "$here/image.py" "$program" "$KUBE_HOME/state/images/$program.tar" "$bin"
done
for n in 1 2 3 4; do "$cluster" node "$n" >/dev/null; done

status=0
steps prepare group_start store_start
steps group_{rollout,scale,zero,delete,force,evict,bad_rollout,arbiter_messages,laptop} &
steps store_{rollout,sick_rollout,delete,force,zero,evict,volume,grow_and_shrink,all_volumes} \
  store_{backup_and_restore,laptop} || status=1
wait $! || status=1
steps watching lost_machine api_outage store_verify || status=1
"$cluster" down
"$here/machines.sh" up && "$here/units.sh" "$here/../.." "$bin" || status=1
exit "$status"
