#!/usr/bin/env bash
# Unpacks the nats-server and the etcd of Debian unstable, for bench/beside_etcd.py. It installs
# nothing, and leaves the machine's own lists of packages alone.
#
#   bench/fetch_peers.sh [directory, build/peers]
set -euo pipefail
case ${1:-} in -h | --help) exec sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0" ;; esac

peers=$(realpath -m "${1:-$(dirname "$0")/../build/peers}")
# shellcheck disable=SC2016  # apt fills the field in.
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sort -u | sed -n 1p)
if [[ -z $mirror ]]; then
  echo "fetch_peers: apt knows no mirror of Debian: run apt-get update on a Debian machine" >&2
  exit 2
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir -p lists/partial "$peers"
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror unstable main" >sources
own=(-qq -o "Dir::Etc::SourceList=$work/sources" -o Dir::Etc::SourceParts=/dev/null
     -o "Dir::State::Lists=$work/lists" -o "Dir::Cache=$work" -o "APT::Sandbox::User=$(id -un)")
apt-get "${own[@]}" update
apt-get "${own[@]}" download nats-server etcd-server
for package in ./*.deb; do dpkg-deb --extract "$package" root; done
find root/usr/*bin -type f \( -name nats-server -o -name etcd \) -exec cp {} "$peers" \;
"$peers/nats-server" --version
"$peers/etcd" --version | sed -n 1p
