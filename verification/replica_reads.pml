/* A replica answers reads by a probe, while its primary writes and may be replaced unawares. The
 * replica may have left the in-sync set, and it applies entries before their commit. The primary
 * begins with an entry that its predecessor has acknowledged, and that it has not committed itself.
 * Logs are prefixes of the primary's, so their lengths stand for them. confirmed_reads.pml has the
 * leases that can take the place of the round.
 *
 * Q2  A replica's answer has all writes that were acknowledged before its probe.
 * Q3  A replica's answer has no write that a failover can take back.
 */

#define ENTRIES 3

byte primary = 1, successor = 1, replica;   /* The lengths of their logs. */
byte commit, told;                          /* The commit index, and as the replica knows it. */
byte acknowledged = 1;
bool in_sync, replaced;

mtype = { IDLE, SENT, ARRIVED, ANSWERED };
mtype probe = IDLE;
byte needed, awaited, proven;
bool confirmed;

bool Q2 = true, Q3 = true, REACH = true;

init {
  if
  :: in_sync = true; replica = 1
  :: skip
  fi;
end:
  do
  :: atomic {
       if
       :: primary < ENTRIES -> primary++; printf("the primary appends entry %d\n", primary)
       :: replica < primary -> replica++; printf("the replica applies entry %d\n", replica)
       :: !replaced && successor < primary -> successor++
       :: commit < successor && (!in_sync || commit < replica) ->
          commit++; acknowledged = (commit > acknowledged -> commit : acknowledged);
          printf("the primary commits entry %d\n", commit)
       :: told < commit -> told = commit
       :: in_sync -> in_sync = false; printf("the replica leaves the in-sync set\n")
       :: !replaced -> replaced = true; printf("the successor is elected\n")
       :: replaced -> acknowledged = ENTRIES + 1; printf("the successor acknowledges a write\n")
       :: probe == IDLE || probe == ANSWERED ->
          probe = SENT; needed = acknowledged; printf("the replica sends a probe\n")
       :: probe == SENT -> probe = ARRIVED; awaited = primary; confirmed = false
       :: probe == ARRIVED && !replaced -> confirmed = true; printf("a round is confirmed\n")
       :: probe == ARRIVED &&
#ifndef PROBE_NEEDS_NO_ROUND
          confirmed &&
#endif
#ifndef PROBE_NEEDS_NO_COMMIT
          commit >= awaited &&
#endif
          true -> probe = ANSWERED; proven = commit; told = commit;
          printf("the probe is answered\n")
       :: probe == ANSWERED &&
#ifndef READS_BEFORE_APPLYING
          replica >= proven &&
#endif
#ifndef SHOWS_UNCOMMITTED
          replica <= told &&
#endif
          true -> Q2 = replica >= needed; Q3 = replica <= successor;
          REACH = in_sync || replica < 2;
          printf("the replica answers with %d entries\n", replica)
       fi;
       assert(Q2);
       assert(Q3);
#ifdef REACH_OUT_OF_SYNC
       assert(REACH);
#endif
     }
  od
}
