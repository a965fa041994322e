#!/usr/bin/env bash
# Checks the models exhaustively and shows that every planted defect is found.
#
#   run.sh                 the short runs, one table; exit status 1 when one is not as expected
#   run.sh --all           also the long ones, which take up to two minutes and 5 GB each
#   run.sh --changed       the short runs of those models that passed.txt does not vouch for
#   run.sh --record        the same, and if all are as expected writes passed.txt, to be committed
#   run.sh --trace SWITCH  the shortest counterexample (or witness) of one run, in words
#
# Needs spin 6.5 and gcc.  Everything temporary lives in one mktemp directory.
set -euo pipefail
case ${1:-} in -h | --help) exec sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0" ;; esac
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# model | name | expected: pass, or the property that fails | -D switches
#
# S1 one winner per shard and epoch.  S2 wins come in the order of the epochs.
# S3 no second win before the first winner's round has ended.  P1 progress.
# L1 no two leases for one shard at a time.  D1 no two majorities without a common voter.
# C1 whoever is elected has all safe writes.  C2 no copy that has them is refused for ever.
# C3 lost elections do not keep a living primary from going on.  O1 one shard serves a slot.
# R1 committed versions form one chain.  R2, R3 a controller can be elected.
# W1 one ballot of the switch comes into force.  W2 no node stays sealed.
# G1, G2 a forced generation costs no later write, no newer version.  G3 a side ends in one.
# F1 founders make one cluster.  F2 all founders end in it.  E1 a repeated write counts once.
# Q1 no read is stale.  Q2, Q3 a replica's answer is as young as its probe, and committed.
# T1 the tokens of a slot grow.  V1 to V4: see slow_nodes.pml.  P2, P3: see pre_votes.pml.
# K1 no member serves state that lacks an acknowledged write.
# A1 one group has a mandate.  M1 a merge leaves a group alive.  M2, T2: see merge.pml.
# "reached": the property is an inverted one and shows that something can happen.
runs='
election    | -                   | pass    |
election    | PROGRESS            | pass    | -DPROGRESS
election    | REACH_WIN           | reached | -DREACH_WIN -DEPOCHS=2
election    | REACH_TWO_EPOCHS    | reached | -DREACH_TWO_EPOCHS -DEPOCHS=2
election    | REACH_RESTARTED     | reached | -DREACH_RESTARTED -DEPOCHS=2
election    | LEDGER_BY_PRIMARY   | S1      | -DLEDGER_BY_PRIMARY -DEPOCHS=2
election    | VOTE_BEFORE_DURABLE | S1      | -DVOTE_BEFORE_DURABLE -DEPOCHS=2
election    | COUNT_DUPLICATES    | S1      | -DCOUNT_DUPLICATES -DEPOCHS=2
election    | COUNT_ANY_EPOCH     | S1      | -DCOUNT_ANY_EPOCH -DEPOCHS=2
election    | NO_ROUND_WAIT       | S3      | -DNO_ROUND_WAIT -DEPOCHS=2
election    | FORGETS_ROUND       | S3      | -DFORGETS_ROUND -DEPOCHS=2
election    | EPOCH_NOT_DURABLE   | S3      | -DEPOCH_NOT_DURABLE -DEPOCHS=2
election    | WITHDRAW_ANY_EPOCH  | S3      | -DWITHDRAW_ANY_EPOCH
replacement | -                   | pass    |
replacement | PROGRESS            | pass    | -DPROGRESS
replacement | REACH_NEW_VOTER     | reached | -DREACH_NEW_VOTER -DEPOCHS=2
replacement | REACH_DISJOINT      | reached | -DREACH_DISJOINT -DEPOCHS=2
replacement | ANY_ANSWERS         | S1      | -DANY_ANSWERS -DEPOCHS=2
replacement | NO_WAIT             | S1      | -DNO_WAIT -DEPOCHS=2
replacement | HEARS_ONE           | S1      | -DHEARS_ONE -DEPOCHS=2
replacement | HEARS_STRANGERS     | S1      | -DHEARS_STRANGERS -DEPOCHS=2
replacement | NO_FLOOR            | S1      | -DNO_FLOOR -DEPOCHS=2
replacement | VIEW_NOT_DURABLE    | S1      | -DVIEW_NOT_DURABLE -DEPOCHS=2
replacement | TELLS_EARLY         | S2      | -DTELLS_EARLY -DEPOCHS=2
lease       | -                   | pass    |
lease       | ANY_ANSWERS         | L1      | -DANY_ANSWERS
lease       | OWN_ANSWER          | L1      | -DOWN_ANSWER
lease       | CONFIRMS_AT_ONCE    | L1      | -DCONFIRMS_AT_ONCE
lease       | VOTES_AT_ONCE       | L1      | -DVOTES_AT_ONCE
lease       | CONFIRMS_OLD        | L1      | -DCONFIRMS_OLD
lease       | CONFIRMS_BOTH       | L1      | -DCONFIRMS_BOTH
lease       | NOT_TOLD            | L1      | -DNOT_TOLD
lease       | TELLS_EARLY         | L1      | -DTELLS_EARLY
lease       | HEARS_HALF          | L1      | -DHEARS_HALF
lease       | ABSTAINER_TELLS     | L1      | -DABSTAINER_TELLS
lease       | TAKES_NO_OVER       | L1      | -DTAKES_NO_OVER -DLEASE=2 -DSILENCE=3 -DROUND=1
heirs       | -                   | pass    |
heirs       | ONLY_THE_NAMED      | L1      | -DONLY_THE_NAMED -DKEEPS_DATA
heirs       | VOTE_IS_NO_SUPPORT  | L1      | -DVOTE_IS_NO_SUPPORT -DKEEPS_DATA
heirs       | CONSENT_FOR_ALL     | L1      | -DCONSENT_FOR_ALL
two_voters  | THREE_VOTERS        | pass    | -DVOTERS=3
two_voters  | -                   | pass    |
two_voters  | FIVE_VOTERS         | pass    | -DVOTERS=5
two_voters  | HALF_ADMITS         | D1      | -DHALF_ADMITS
two_voters  | TELLS_ANYWAY        | D1      | -DTELLS_ANYWAY -DVOTERS=3
two_voters  | OWN_ANSWER          | D1      | -DOWN_ANSWER -DVOTERS=5
short_leases | -                     | pass    |
short_leases | REACH_EARLY_GRANT     | reached | -DREACH_EARLY_GRANT
short_leases | SAVES_NO_LONG_PROMISE | L1      | -DSAVES_NO_LONG_PROMISE
short_leases | UNCLEAN_WAITS_BRIEFLY | L1      | -DUNCLEAN_WAITS_BRIEFLY
pre_votes | -               | pass    |
pre_votes | REACH_CANDIDACY | reached | -DREACH_CANDIDACY
pre_votes | BARE_PRE_VOTE   | P2      | -DBARE_PRE_VOTE
pre_votes | ROUND_NEVER_EXPIRES | P3  | -DROUND_NEVER_EXPIRES
confirmed_reads | -                   | pass    |
confirmed_reads | REACH_OVERLAP       | reached | -DREACH_OVERLAP
confirmed_reads | NO_ROUND            | Q1      | -DNO_ROUND
confirmed_reads | CONFIRMS_ANY_TERM   | Q1      | -DCONFIRMS_ANY_TERM
confirmed_reads | IGNORES_READ_MODE   | Q1      | -DIGNORES_READ_MODE
confirmed_reads | TRUSTS_ANY_ELECTION | Q1      | -DTRUSTS_ANY_ELECTION
confirmed_reads | KEEPS_READS         | Q1      | -DKEEPS_READS
confirmed_reads | NO_ECHO             | Q1      | -DNO_ECHO
shared_rounds | -                   | pass    |
shared_rounds | REACH_ONE_PING      | reached | -DREACH_ONE_PING
shared_rounds | CLOSES_LATE         | Q1      | -DCLOSES_LATE
shared_rounds | LOSES_CLOSE         | Q1      | -DLOSES_CLOSE
shared_rounds | PONG_OVERTAKES      | Q1      | -DPONG_OVERTAKES
shared_rounds | TAKES_LATEST_ROUND  | Q1      | -DTAKES_LATEST_ROUND
shared_rounds | IGNORES_PING_NUMBER | Q1      | -DIGNORES_PING_NUMBER
shared_rounds | ANY_CONNECTION      | Q1      | -DANY_CONNECTION
shared_rounds | NEEDS_NO_CONFIRM    | Q1      | -DNEEDS_NO_CONFIRM
replica_reads | -                     | pass    |
replica_reads | REACH_OUT_OF_SYNC     | reached | -DREACH_OUT_OF_SYNC
replica_reads | PROBE_NEEDS_NO_ROUND  | Q2      | -DPROBE_NEEDS_NO_ROUND
replica_reads | PROBE_NEEDS_NO_COMMIT | Q2      | -DPROBE_NEEDS_NO_COMMIT
replica_reads | READS_BEFORE_APPLYING | Q2      | -DREADS_BEFORE_APPLYING
replica_reads | SHOWS_UNCOMMITTED     | Q3      | -DSHOWS_UNCOMMITTED
slow_nodes | -                   | pass    |
slow_nodes | REACH_SLOW_ELECTED  | reached | -DREACH_SLOW_ELECTED
slow_nodes | NO_LIMIT            | V1      | -DNO_LIMIT
slow_nodes | LEAVES_ALONE        | V2      | -DLEAVES_ALONE
slow_nodes | STAYS_IN_SYNC       | V3      | -DSTAYS_IN_SYNC
slow_nodes | KEEPS_PRIMARY       | V3      | -DKEEPS_PRIMARY
slow_nodes | KEEPS_OFFICE        | V3      | -DKEEPS_OFFICE
slow_nodes | REPORTS_ALL_PEERS   | V3      | -DREPORTS_ALL_PEERS
slow_nodes | RETURNS_UNPROVEN    | V4      | -DRETURNS_UNPROVEN
groups      | -              | pass    |
groups      | REACH_MOVE     | reached | -DREACH_MOVE
groups      | NO_FENCE       | O1      | -DNO_FENCE
groups      | BACKS_OLD      | O1      | -DBACKS_OLD
groups      | DRAINS_UNSAVED | O1      | -DDRAINS_UNSAVED
groups      | KEEPS_LEASE    | O1      | -DKEEPS_LEASE
groups      | RELEASES_EARLY | O1      | -DRELEASES_EARLY
groups      | ANY_TERM       | O1      | -DANY_TERM
groups      | KEEPS_TERM     | T1      | -DKEEPS_TERM
custody     | -                    | pass    |
custody     | REACH_IMPORT         | reached | -DREACH_IMPORT
custody     | REACH_REGAIN         | reached | -DREACH_REGAIN
custody     | TRUSTS_OWN_STATE     | K1      | -DTRUSTS_OWN_STATE
custody     | ANY_TENURE           | K1      | -DANY_TENURE
custody     | TAKES_LATE_PIECES    | K1      | -DTAKES_LATE_PIECES
custody     | BELIEVES_LATE_REPORT | K1      | -DBELIEVES_LATE_REPORT
repeats     | -                     | pass |
repeats     | FORGETS_SILENTLY      | E1   | -DFORGETS_SILENTLY
repeats     | RESTART_KEEPS_HORIZON | E1   | -DRESTART_KEEPS_HORIZON
repeats     | SNAPSHOT_KEEPS_WRITES | E1   | -DSNAPSHOT_KEEPS_WRITES
repeats     | HORIZON_GOES_AHEAD    | E1   | -DHORIZON_GOES_AHEAD
repeats     | SNAPSHOT_KEEPS_NEWEST | E1   | -DSNAPSHOT_KEEPS_NEWEST
restart     | -                   | pass    |
restart     | WAIT_OVER           | pass    | -DWAIT_OVER
restart     | NO_CHECK            | C1      | -DNO_CHECK
restart     | ONLY_COMMITTED      | C1      | -DONLY_COMMITTED
restart     | WRITES_FIRST        | C1      | -DWRITES_FIRST
restart     | VERIFIED_AT_ONCE    | C1      | -DVERIFIED_AT_ONCE
restart     | HEARS_NOBODY        | C1      | -DHEARS_NOBODY
restart     | DROPS_COMMITTED     | C1      | -DWAIT_OVER -DDROPS_COMMITTED
consensus | LIVE             | pass | -DLIVE
consensus | FOUR_VERSIONS    | pass | -DVERSIONS=4 -DTERMS=2
consensus | RESTORE          | pass | -DRESTORE -DCHANGING=8
consensus | RESTORE_FOLLOWER | pass | -DRESTORE -DCHANGING=8 -DTERMS=2 -DVICTIM=1
consensus | RESTORE_OF_FIVE  | pass | -DRESTORE -DNODES=5 -DLIST=31 -DVERSIONS=1 -DTERMS=2
consensus | VOTES_FOR_OLDER  | R1   | -DVOTES_FOR_OLDER
consensus | ACCEPTS_OLD_TERM | R1   | -DACCEPTS_OLD_TERM
consensus | TWO_AT_ONCE      | S1   | -DTWO_AT_ONCE -DTERMS=2
consensus | REMOVED_ACCEPTS  | R2   | -DREMOVED_ACCEPTS -DLIVE
consensus | NO_RECOVERY      | S1   | -DRESTORE -DCHANGING=8 -DTERMS=2 -DNO_RECOVERY
consensus | HEARS_VOTERS     | S1   | -DRESTORE -DCHANGING=8 -DTERMS=2 -DHEARS_VOTERS
consensus | HEARS_DURABLE    | R1   | -DRESTORE -DCHANGING=8 -DTERMS=2 -DVICTIM=1 -DHEARS_DURABLE
consensus | KEEPS_STANDING   | S1   | -DRESTORE -DCHANGING=8 -DKEEPS_STANDING
consensus |HEARS_MAJORITY|S1| -DRESTORE -DNODES=5 -DLIST=31 -DVERSIONS=1 -DTERMS=2 -DHEARS_MAJORITY
consensus | SWAPS            | pass | -DSWAPS -DLIVE
consensus | BOTH_DIE | pass | -DSWAPS -DONLY_SWAPS -DLIVE -DCHANGING=12 -DVERSIONS=4 -DTERMS=2
consensus | LIST_OF_FOUR     | R3   | -DSWAPS -DONLY_SWAPS -DLIVE -DCHANGING=12 -DLIST_OF_FOUR
consensus | EITHER_LIST      | S1   | -DSWAPS -DEITHER_LIST
consensus | FORMER_LIST_ONLY | S1   | -DSWAPS -DFORMER_LIST_ONLY -DCHANGING=12
consensus | NEXT_LIST_ONLY   | S1   | -DSWAPS -DNEXT_LIST_ONLY -DCHANGING=12
consensus | ENDS_WITH_ANY    | S1   | -DSWAPS -DENDS_WITH_ANY
consensus | ENDS_AT_ELECTION | S1   | -DSWAPS -DLIST=15 -DSHARED=12 -DENDS_AT_ELECTION
rows      | -                | pass |
rows      | ELECTS_ANY       | C1   | -DELECTS_ANY
rows      | SAME_NUMBER      | C1   | -DSAME_NUMBER
rows      | PROCESS_ONLY     | C1   | -DPROCESS_ONLY
rows      | UNELECTED_GIVES  | C1   | -DUNELECTED_GIVES
rows      | ANY_SET_VERSION  | C1   | -DANY_SET_VERSION
rows      | ADDS_UNCHECKED   | C1   | -DADDS_UNCHECKED
rows      | NEWEST_SET_ONLY  | C1   | -DNEWEST_SET_ONLY
rows      | RESUMES          | C1   | -DRESUMES
moves | -                   | pass |
moves | TWO_SHARDS          | pass | -DSHARDS=2 -DVERSIONS=6
moves | TAKE_WITHOUT_ID     | O1   | -DTAKE_WITHOUT_ID
moves | FORCE_KEEPS_MOVE    | O1   | -DFORCE_KEEPS_MOVE
moves | TAKES_LATE_DATA     | C1   | -DTAKES_LATE_DATA
moves | DROPS_EARLY         | C1   | -DDROPS_EARLY
moves | TARGET_SERVES_EARLY | O1   | -DTARGET_SERVES_EARLY
moves | ENDS_UNCOMMITTED    | O1   | -DENDS_UNCOMMITTED
record_leases | SLOTS+RESTART       | pass | -DSLOTS -DRESTART
record_leases | SLOTS+BRANCH        | pass | -DSLOTS -DBRANCH
record_leases | RESTART+BRANCH      | pass | -DRESTART -DBRANCH -DVERSIONS=4
record_leases | LISTS               | pass | -DLISTS
record_leases | BACKS_BOTH          | L1   | -DBACKS_BOTH
record_leases | NO_ANSWER_FLOOR     | L1   | -DSLOTS -DNO_ANSWER_FLOOR
record_leases | FLOOR_BY_NUMBER     | L1   | -DSLOTS -DBRANCH -DFLOOR_BY_NUMBER
record_leases | TAKE_DROPS_FENCE    | L1   | -DSLOTS -DTAKE_DROPS_FENCE
record_leases | BACKS_BY_PENDING    | L1   | -DRESTART -DBACKS_BY_PENDING
record_leases | BACKS_BY_DURABLE    | L1   | -DRESTART -DBACKS_BY_DURABLE
record_leases | SAVES_NO_PROMISES   | L1   | -DRESTART -DSAVES_NO_PROMISES
record_leases | RELEASE_BY_TOLD     | L1   | -DRESTART -DRELEASE_BY_TOLD
record_leases | ASSUMES_ACCEPTED    | L1   | -DRESTART -DBRANCH -DSLOTS -DASSUMES_ACCEPTED
record_leases | NO_LIST_WAIT        | L1   | -DLISTS -DNO_LIST_WAIT
record_leases | SKIPS_REMOVED       | L1   | -DLISTS -DSKIPS_REMOVED
record_leases | OWN_LIST            | L1   | -DLISTS -DOWN_LIST
record_leases | SWAPS+SPLIT          | pass | -DLISTS -DSWAPS -DSPLIT
record_leases | LEASE_BY_FORMER_LIST | L1   | -DLISTS -DSWAPS -DSPLIT -DLEASE_BY_FORMER_LIST
record_leases | LEASE_BY_NEXT_LIST   | L1   | -DLISTS -DSWAPS -DSPLIT -DLEASE_BY_NEXT_LIST
record_leases | SWAP_ENDS_EARLY      | L1   | -DLISTS -DSWAPS -DSPLIT -DNO_LIST_WAIT
switch | LIVE                | pass | -DLIVE
switch | SETS                | pass | -DSETS -DBALLOTS=1
switch | COUNTS_REPLICAS     | W1   | -DCOUNTS_REPLICAS
switch | TRUSTS_ADDRESSES    | W1   | -DTRUSTS_ADDRESSES
switch | FOUNDS_WHILE_SEALED | W1   | -DFOUNDS_WHILE_SEALED
switch | LEAVES_SEAL         | W1   | -DLEAVES_SEAL
switch | SEAL_TIMES_OUT      | W1   | -DSEAL_TIMES_OUT
switch | FOUNDER_ALONE       | W2   | -DLIVE -DFOUNDER_ALONE
switch | KEEPS_SEAL          | W2   | -DLIVE -DKEEPS_SEAL
switch | UNSEALS_SILENTLY    | W2   | -DLIVE -DUNSEALS_SILENTLY
switch | VOTES_WHILE_SEALED  | C1   | -DSETS -DBALLOTS=1 -DVOTES_WHILE_SEALED
switch | COUNTS_UNADMITTED   | C1   | -DSETS -DBALLOTS=1 -DCOUNTS_UNADMITTED
generation | -                   | pass |
generation | ONE_CUT             | pass | -DCUTS=1
generation | ADOPTS_BY_STAMP     | G1   | -DADOPTS_BY_STAMP
generation | OWN_RECORD          | G2   | -DOWN_RECORD
generation | PLEDGED_GOES_ON     | G2   | -DPLEDGED_GOES_ON
generation | PLEDGE_TIMES_OUT    | G2   | -DPLEDGE_TIMES_OUT
generation | ASKS_NO_PLEDGES     | G3   | -DCUTS=1 -DASKS_NO_PLEDGES
generation | MAKERS_PLEDGE       | G3   | -DCUTS=1 -DMAKERS_PLEDGE
founding | -                   | pass | -DCUT_OFF
founding | SOLE_SEED           | pass | -DNODES=2 -DEXPECT=1 -DSEEDS=1
founding | CUT_OFF             | F1   | -DNODES=2 -DEXPECT=1 -DSEEDS=1 -DCUT_OFF
founding | NEEDS_NO_SEED       | F1   | -DNODES=2 -DEXPECT=1 -DSEEDS=1 -DNEEDS_NO_SEED
founding | EXPECTS_HALF        | F1   | -DEXPECT=2 -DLOSSES=0
founding | NO_FOUNDER_COUNT    | F1   | -DNODES=3 -DLOSSES=0 -DNO_FOUNDER_COUNT
founding | LEAVES_OUT          | F1   | -DLOSSES=0 -DLEAVES_OUT
founding | FORGETS_SEAL        | F1   | -DLOSSES=0 -DFORGETS_SEAL
founding | NEVER_ABANDONS      | F2   | -DNODES=3 -DNEVER_ABANDONS
arbiter | -                    | pass | -DERRORS -DPONGS
arbiter | THREE_NODES          | pass | -DNODES=3 -DTERM=1 -DPONGS
arbiter | GAINS                | pass | -DTERM=1 -DGAINS=3 -DERRORS -DLAGGING
arbiter | RESTORES             | pass | -DRESTORES
arbiter | REACH_SUCCESSOR      | reached | -DRESTORES -DREACH_SUCCESSOR
arbiter | WAITS_TOO_LITTLE     | A1   | -DWAITS_TOO_LITTLE
arbiter | WATCHES_FROM_REQUEST | A1   | -DWATCHES_FROM_REQUEST
arbiter | COUNTS_FROM_ANSWER   | A1   | -DCOUNTS_FROM_ANSWER
arbiter | COUNTS_FROM_PONG     | A1   | -DPONGS -DCOUNTS_FROM_PONG
arbiter | TRUSTS_READ          | A1   | -DERRORS -DTRUSTS_READ
arbiter | CLAIMS_ANY_VALUE     | A1   | -DCLAIMS_ANY_VALUE
arbiter | KEEPS_MANDATE        | A1   | -DNODES=3 -DTERM=1 -DPONGS -DKEEPS_MANDATE
arbiter | NO_CEILING           | T1   | -DTERM=1 -DGAINS=3 -DERRORS -DLAGGING -DNO_CEILING
arbiter | IGNORES_CEILING      | T1   | -DTERM=1 -DGAINS=3 -DERRORS -DLAGGING -DIGNORES_CEILING
arbiter | LOWERS_CEILING       | T1   | -DTERM=1 -DGAINS=3 -DPONGS -DLAGGING -DLOWERS_CEILING
arbiter | RENEWS_ENDED         | T1   | -DRESTORES -DRENEWS_ENDED
arbiter | TAKES_FROM_LATER     | T1   | -DRESTORES -DTAKES_FROM_LATER
arbiter | RESTORES+LAGGING     | T1   | -DRESTORES -DLAGGING
holders | -                    | pass |
holders | REACH_TAKEOVERS      | reached | -DREACH_TAKEOVERS
holders | NO_ENTRY             | A1   | -DNO_ENTRY
holders | TRUSTS_ENTRY         | A1   | -DTRUSTS_ENTRY
holders | WITHDRAWS_LATE       | A1   | -DWITHDRAWS_LATE
holders | LISTS_FIRST          | A1   | -DLISTS_FIRST
holders | FORCED_DELETION      | A1   | -DFORCED_DELETION
merge   | -                    | pass |
merge   | TOKENS               | pass | -DTOKENS -DELDERS=2 -DYOUNGERS=2
merge   | REACH_YOUNGER        | reached | -DREACH_YOUNGER
merge   | BOTH_YIELD           | M2   | -DBOTH_YIELD
merge   | BACKERS_YIELD        | M1   | -DBACKERS_YIELD
merge   | YIELDS_EARLY         | M1   | -DELDERS=2 -DYOUNGERS=2 -DQUIET=2
merge   | ELDER_STAYS          | M2   | -DELDER_STAYS
merge   | COMPARES_NEWEST      | T2   | -DTOKENS -DELDERS=2 -DYOUNGERS=2 -DCOMPARES_NEWEST
merge   | KEEPS_GRANTS         | T2   | -DTOKENS -DELDERS=2 -DYOUNGERS=2 -DKEEPS_GRANTS
'

long_runs='
merge       | THREE_EACH          | pass    | -DYOUNGERS=3 -DYIELDS=2
consensus   | AMID_A_SWAP | pass | -DSWAPS -DLIST=15 -DSHARED=12 -DONLY_SWAPS -DVERSIONS=4
election    | TWO_CRASHES         | pass    | -DCRASHES=2
election    | NO_CLOCKS           | pass    | -DNO_ROUND_WAIT -DFORGETS_ROUND -DONLY_S1
replacement | NO_CLOCKS           | pass    | -DTELLS_EARLY -DONLY_S1
lease       | TELLS_ANYWAY        | L1      | -DTELLS_ANYWAY
'

# Runs one model in $work/run; leaves pan's report in $work/run/log.
check() { # model expected switches...
  local model=$1 expected=$2 search=''
  shift 2
  rm -rf "$work/run" && mkdir "$work/run" && cd "$work/run"
  [ "$expected" = pass ] || search=-DBFS      # breadth first finds a shortest trace
  spin -a "$@" "$here/$model.pml" > log 2>&1 &&
    gcc -w -O1 -DSAFETY $search -DMEMLIM=7000 -o pan pan.c >> log 2>&1 &&
    ./pan -m100000 -w24 >> log 2>&1 || true
}

# What pan's report amounts to, in one word.
verdict() {
  local log=$work/run/log
  if grep -qE 'max search depth too small|out of memory|MEMLIM|Search not completed' "$log" &&
     ! grep -q 'errors: 1' "$log"; then echo truncated
  elif grep -q 'errors: 0' "$log"; then echo pass
  elif ! grep -q 'errors: 1' "$log"; then echo broken
  elif grep -q 'pan:1: invalid end state' "$log"; then echo deadlock
  elif [ "$1" = reached ]; then echo reached
  elif grep -qE 'assertion violated [A-Z][0-9] ' "$log"; then
    sed -nE 's/.*assertion violated ([A-Z][0-9]) .*/\1/p' "$log"
  elif grep -qE 'assertion violated .*members' "$log"; then echo C2
  elif grep -qE 'assertion violated 0 ' "$log"; then echo C3
  elif grep -qE 'assertion violated .*(has&|confirmed|!\((set[23]|[rp]_won)\))' "$log"; then echo C1
  elif grep -qE 'assertion violated .*decided' "$log"; then echo C1
  elif grep -qE 'assertion violated .*living' "$log"; then echo O1
  elif grep -qE 'assertion violated .*for_p' "$log"; then echo L1
  elif grep -qE 'assertion violated .*(majorities|admitted)' "$log"; then echo D1
  elif grep -qE 'assertion violated .*won.*!=epoch' "$log"; then echo S1
  elif grep -qE 'assertion violated .*won.*<epoch' "$log"; then echo S2
  elif grep -qE 'assertion violated .*won.*open' "$log"; then echo S3
  elif grep -qE 'assertion violated .*won.*won' "$log"; then echo P1
  else echo other; fi
}

each_run() { # callback, called with: model name expected switches...
  local model name expected switches
  while IFS='|' read -r model name expected switches; do
    [ -n "${model// /}" ] && "$1" ${model} ${name} ${expected} ${switches}
  done <<< "$runs"
  return 0
}

failures=0
row() {
  local model=$1 name=$2 expected=$3 from got mark=''
  shift 3
  check "$model" "$expected" "$@"
  got=$(verdict "$expected")
  if [ "$got" != "$expected" ]; then
    mark='  <-- not as expected'
    failures=$((failures + 1))
    cat "$work/run/log" >&2
  fi
  number() { sed -nE "s/^ *([0-9.e+]+) $1.*/\1/p" "$work/run/log" | head -1; }
  printf '%-16s %-20s %-9s %-9s %10s %12s %6s %7s %6s%s\n' "$model" "$name" "$expected" "$got" \
    "$(number 'states, stored')" "$(number transitions)" \
    "$(sed -nE 's/.*depth reached ([0-9]+).*/\1/p' "$work/run/log")" \
    "$(sed -nE 's/^State-vector ([0-9]+) byte.*/\1/p' "$work/run/log")" \
    "$(sed -nE 's/.*elapsed time ([0-9.e-]+) seconds.*/\1/p' "$work/run/log" | head -1)" "$mark"
}

found=''
trace() {
  local model=$1 name=$2 expected=$3
  [ "$name" = "$wanted" ] && [ "$expected" != pass ] || return 0
  shift 3
  found=yes
  check "$model" "$expected" "$@"
  echo "$model.pml $*: $(verdict "$expected")"
  cd "$work/run"
  spin -t -T -k "$model.pml.trail" "$@" "$here/$model.pml" | sed -nE '/^(spin:|#proc)/q; s/^/  /p'
}

# One line for each model, with a digest of all that its short runs depend on: its text, their
# switches and expected results, and the commands that search it. Models read no other file.
digests() {
  local model
  for model in $(cut -d '|' -f 1 <<< "$runs" | tr -d ' ' | LC_ALL=C sort -u); do
    printf '%s %s\n' "$model" "$({
      cat "$here/$model.pml"
      grep "^$model *|" <<< "$runs" | tr -d ' '
      sed -n '/^check() /,/^}/p' "$here/run.sh"
    } | sha256sum | cut -c 1-32)"
  done
}

case ${1-} in
--changed|--record)
  current=$(digests)
  while read -r model digest; do
    if grep -qsxF "$model $digest" "$here/passed.txt"; then
      echo "$model: unchanged since it passed"
      runs=$(sed "/^$model *|/d" <<< "$runs")
    fi
  done <<< "$current"
  each_run row
  [ "$failures" = 0 ] || { echo "$failures not as expected"; exit 1; }
  [ "$1" = --changed ] || echo "$current" > "$here/passed.txt"
  echo "all as expected"
  ;;
''|--all)
  [ "${1-}" = '' ] || runs+=$long_runs
  printf '%-16s %-20s %-9s %-9s %10s %12s %6s %7s %6s\n' \
    model switch expected result states transitions depth 'vector' seconds
  each_run row
  [ "$failures" = 0 ] && echo "all as expected" || { echo "$failures not as expected"; exit 1; }
  ;;
--trace)
  wanted=${2-}
  runs+=$long_runs
  each_run trace
  [ -n "$found" ] || { echo "no such switch: '$wanted'; see the table in $0" >&2; exit 2; }
  ;;
*)
  sed -n '2,10s/^# \{0,1\}//p' "$0"; exit 2 ;;
esac
