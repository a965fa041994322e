#!/usr/bin/env bash
# Checks examples/deploy. The manifests go to a kube-apiserver that is started on loopback, the
# units to systemd-analyze, and the alerts to promtool. No cluster of yours is contacted.
# tests/kubernetes/run.sh runs the files.
#
# Programs that are not in PATH are put into ~/.cache/clusterkit: kube-apiserver and etcd by
# micromamba, and promtool by apt-get. If one is still missing, the check that needs it fails.
set -euo pipefail
case ${1:-} in -h | --help) exec sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0" ;; esac
if [[ $# -gt 0 ]]; then
  echo "check_deploy: there are no arguments: see --help" >&2
  exit 2
fi
cd "$(dirname "$0")/.."

cache=${XDG_CACHE_HOME:-$HOME/.cache}/clusterkit
PATH=$PATH:$cache/kubernetes/bin:$cache/promtool/usr/bin
has() { command -v "$1" >/dev/null; }

# The promtool of Debian 12 is part of the server's package, and installing that would start the
# server. The package of conda-forge has no promtool.
unpack_promtool() (
  mkdir -p "$cache/promtool" && cd "$cache/promtool" &&
    { apt-get -qq download promtool 2>/dev/null || apt-get -qq download prometheus; } &&
    dpkg-deb --extract ./*.deb . && rm ./*.deb
)

if ! { has kube-apiserver && has etcd; } && has micromamba; then
  micromamba create --yes --quiet --prefix "$cache/kubernetes" --channel conda-forge \
    kubernetes-server etcd || echo "check_deploy: micromamba has failed" >&2
fi
if ! has promtool && has apt-get; then
  unpack_promtool || echo "check_deploy: promtool was not unpacked; try apt-get update" >&2
fi

python3 -B tests/examples/test_deploy_files.py -v
