/*
 * Three founders make a new cluster, and may lose their state files.  Founder n has the number n
 * at first, and the number 3 + n after the loss.  A set of numbers is given by bits.  Numbers and
 * pledges may be heard long after they were told.  A founder's list of voters is its set.
 *
 * A cluster that has committed may have further members.  They dial the founders for ever, and a
 * founder that listens hears them unless it is cut off (CUT_OFF).
 *
 * F1  At most one cluster commits a version.
 * F2  If at most one file is lost, all founders end in one cluster that has committed.
 */

#ifndef LOSSES
#define LOSSES 2
#endif

#define IN(set, n) ((set) >> (n) & 1)
#define SIZE(s)    (IN(s, 0) + IN(s, 1) + IN(s, 2) + IN(s, 3) + IN(s, 4) + IN(s, 5))
#define NUMBER(n)  ((n) + 3 * IN(lost, n))
#define MINE       (1 << NUMBER(_pid))

byte lost, listened;                    /* founders, by bits */
byte known[3] = {1, 2, 4};              /* the number last heard from each address */
byte pledge[3];                         /* saved */
byte pledged[64];                       /* by set: the numbers that have ever pledged to it */
byte cluster[3];                        /* the set that founded it */
byte committed;

bool F1 = true, F2 = true;

#define HOLDS(n)  (cluster[n] == cluster[_pid] && IN(cluster[n], NUMBER(n)))
#define IS_FREE   (cluster[_pid] == 0)
#define SMALLEST  ((pledge[_pid] & (MINE - 1)) == 0)

#ifdef NO_FOUNDER_COUNT                 /* those that the name has resolved to so far */
#define COMPLETE true
#else
#define COMPLETE (SIZE(known[_pid]) == 3)
#endif

#ifdef NO_PLEDGES
#define AGREED true
#else
#define AGREED (pledged[pledge[_pid]] == pledge[_pid])
#endif

#ifdef PLEDGES_ONCE
#define MAY_PLEDGE (pledge[_pid] == 0)
#else
#define MAY_PLEDGE (pledge[_pid] != known[_pid])
#endif

#ifdef CUT_OFF
#define IS_DIALLED false
#else
#define IS_DIALLED (committed != 0)
#endif

inline join(set) {
  printf("founder %d saves the record of the cluster %d\n", _pid, set);
  cluster[_pid] = set; pledge[_pid] = 0; known[_pid] = 0;
  if
  :: 2 * (HOLDS(0) + HOLDS(1) + HOLDS(2)) > SIZE(cluster[_pid]) ->
       printf("the cluster %d COMMITS\n", cluster[_pid]);
       F1 = committed == 0 || committed == cluster[_pid]; assert(F1); committed = cluster[_pid]
  :: else
  fi
}

/* A founder knows that a number from after the loss has replaced the one from before. */
#define WITH_FOUNDER(n) \
  :: d_step { IS_FREE && (known[_pid] & 9 << n) == 0 -> \
       printf("founder %d hears the number %d\n", _pid, n); known[_pid] = known[_pid] | 1 << n } \
  :: d_step { IS_FREE && IN(lost, n) && !IN(known[_pid], 3 + n) -> \
       printf("founder %d hears the number %d\n", _pid, 3 + n); \
       known[_pid] = known[_pid] & ~(1 << n) | 8 << n } \
  :: d_step { IS_FREE && cluster[n] != 0 && (cluster[n] & MINE) != 0 -> join(cluster[n]) }

active [3] proctype Founder() {
end:
  do
  WITH_FOUNDER(0) WITH_FOUNDER(1) WITH_FOUNDER(2)
  :: d_step { IS_FREE && committed != 0 -> join(committed) }
  :: d_step { IS_FREE && !IN(listened, _pid) && !IS_DIALLED ->
       printf("founder %d listens, and nobody dials it\n", _pid); listened = listened | 1 << _pid }
  :: d_step { IS_FREE && IN(listened, _pid) && COMPLETE && MAY_PLEDGE ->
       printf("founder %d pledges itself to the set %d\n", _pid, known[_pid]);
       pledge[_pid] = known[_pid]; pledged[known[_pid]] = pledged[known[_pid]] | MINE }
  :: d_step { IS_FREE && pledge[_pid] != 0 && SMALLEST && AGREED -> join(pledge[_pid]) }
  :: d_step { !IN(lost, _pid) && SIZE(lost) < LOSSES ->
       printf("founder %d loses its file\n", _pid);
       lost = lost | 1 << _pid; listened = listened & ~(1 << _pid);
       known[_pid] = MINE; pledge[_pid] = 0; cluster[_pid] = 0 }
  :: _pid == 0 && timeout ->
       F2 = SIZE(lost) > 1 || committed != 0 && cluster[0] == committed &&
            cluster[1] == committed && cluster[2] == committed;
       assert(F2); break
  od
}
