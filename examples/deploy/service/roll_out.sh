#!/usr/bin/env bash
# Replaces the pods of a service's StatefulSet that are older than its template. It stops a ready
# pod only while all pods are ready and `clusterkit-ctl status` says ok, so it never stops a second
# node. Pods that are not ready go first. You can interrupt it, and run it again.
#
#   roll_out.sh [NAME, store] [NAMESPACE, that of kubectl]
#
# It ends with status 1 if the service is not healthy within PATIENCE seconds (600) after a step.
set -euo pipefail
case ${1:-} in -h | --help) exec sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0" ;; esac
name=${1:-store} namespace=${2:-} patience=${PATIENCE:-600}
k() { kubectl ${namespace:+"--namespace=$namespace"} "$@"; }
# shellcheck disable=SC2016  # The pod's shell knows the address.
status() { k exec "$name-0" -- sh -c 'clusterkit-ctl "$POD_IP:7000" status'; }

fields='{.spec.replicas} {.metadata.generation} '
fields+='{.status.observedGeneration} {.status.updateRevision}'
# Each line has a pod's name, its revision, whether it is ready, and when it was deleted.
columns='{range .items[*]}{.metadata.name} {.metadata.labels.controller-revision-hash} '
columns+='ready={.status.conditions[?(@.type=="Ready")].status} '
columns+='{.metadata.deletionTimestamp}{"\n"}{end}'

deadline=$((SECONDS + patience))
while ((SECONDS < deadline)); do
  spec=$(k get "statefulset/$name" -o jsonpath="$fields")
  read -r replicas generation observed revision <<<"$spec"
  pods=$(k get pods --selector="app=$name" -o jsonpath="$columns")
  ready=0 settled=0 old_unready='' old_ready=''
  while read -r pod its_revision readiness deleted; do
    if [[ -z $pod || -n $deleted ]]; then continue; fi
    if [[ $readiness == ready=True ]]; then ready=$((ready + 1)); fi
    if [[ $readiness == ready=True || $its_revision != "$revision" ]]; then
      settled=$((settled + 1))
    fi
    if [[ $its_revision == "$revision" ]]; then continue; fi
    if [[ $readiness == ready=True ]]; then old_ready=$pod; else old_unready=$pod; fi
  done <<<"$pods"

  next=''
  if [[ $generation != "$observed" ]]; then
    :  # The controller has not seen the new template yet.
  elif [[ -n $old_unready ]] && ((settled == replicas || ready == 0)); then
    # An old pod that is unready for a moment must not follow a new one that cannot start.
    next=$old_unready
  elif ((ready == replicas)) && status >/dev/null 2>&1; then
    if [[ -z $old_ready ]]; then exec echo "all $replicas pods of $name are up to date"; fi
    next=$old_ready
  fi
  if [[ -n $next ]]; then
    k delete pod "$next" --timeout="${patience}s"
    deadline=$((SECONDS + patience))
  fi
  sleep 1
done
k get pods --selector="app=$name" >&2
status >&2 || true
echo "roll_out: $name is not healthy, so no further pod was stopped. Mend the cause above, or" \
  "apply the former template, and run this again." >&2
exit 1
