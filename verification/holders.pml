/*
 * The arbiter's value lists the holders, which are the processes that may use the group's mandate.
 * A process takes over when no holder is left.  No mandate ever ends here, and any process may have
 * the mandate of any group that has existed, so no clock helps.  arbiter.pml has the clocks.
 *
 * Each pod runs one process at a time, which may be restarted.  A swap may take effect late, also
 * after its process has died, and its answer may be lost.  No value is written twice, so a swap
 * that takes effect makes all earlier reads and all other open swaps useless.
 *
 * A1  No two groups have a mandate that a process may use.
 */

#define N 3
#ifndef GROUPS
#define GROUPS 3
#endif
#define BIT(p) (1 << (p))
#define NONE 0
#define ENTERS 1
#define WITHDRAWS 2
#define TAKES_OVER 3

byte group = 1, holders = 1;            /* the value */
byte listed = 1;                        /* the pods that the API server knows */
byte runs = 1, ended;
byte entered[N];                        /* the group whose mandate the process may use */
bool fresh[N];                          /* the process has read the present value */
byte seen[N];                           /* its holders, but for those known to have ended */
byte early[N];                          /* for LISTS_FIRST: a list from before the read */
byte open[N], open_holders[N];          /* a swap of the pod that may still take effect */
bool waits[N];                          /* the present process waits for that swap */
byte answer[N];                         /* the group that an answer on its way will give */
bool A1 = true, REACH = true;
byte i;

#define APART(a, b) (entered[a] == 0 || entered[b] == 0 || entered[a] == entered[b])
#define IDLE (runs & BIT(p) && !waits[p] && answer[p] == 0)

inline check() { A1 = APART(0, 1) && APART(0, 2) && APART(1, 2); assert(A1) }
inline forget() {
  entered[p] = 0; fresh[p] = false; seen[p] = 0; early[p] = 0; waits[p] = false; answer[p] = 0
}
inline send(kind, next) { open[p] = kind; open_holders[p] = next; waits[p] = true }

proctype Pod(byte p) {
end:
  do
  :: d_step { !((listed | ended) & BIT(p)) -> listed = listed | BIT(p); runs = runs | BIT(p) }
  :: d_step { runs & BIT(p) -> forget() }
  :: d_step { runs & BIT(p) -> forget(); runs = runs & ~BIT(p); ended = ended | BIT(p) }
  :: d_step { ended & listed & BIT(p) -> listed = listed & ~BIT(p) }
#ifdef FORCED_DELETION
  :: d_step { runs & listed & BIT(p) -> listed = listed & ~BIT(p) }
#endif

  :: d_step { IDLE -> fresh[p] = true; seen[p] = holders;
#ifdef LISTS_FIRST
       if :: early[p] != 0 -> seen[p] = seen[p] & early[p] :: else fi;
#endif
#ifdef TRUSTS_ENTRY
       if :: holders & BIT(p) -> entered[p] = group :: else fi; check()
#endif
     }
#ifdef LISTS_FIRST
  :: d_step { IDLE -> early[p] = listed }
#endif
  :: d_step { IDLE && fresh[p] -> seen[p] = seen[p] & listed }
#ifdef NO_ENTRY
  :: d_step { IDLE -> entered[p] = group; check() }
#endif

  :: d_step { IDLE && fresh[p] -> send(ENTERS, seen[p] | BIT(p)) }
  :: d_step { IDLE && fresh[p] && seen[p] & BIT(p) -> send(WITHDRAWS, seen[p] & ~BIT(p));
#ifndef WITHDRAWS_LATE
       entered[p] = 0
#endif
     }
  :: d_step { IDLE && fresh[p] && seen[p] == 0 && group < GROUPS -> send(TAKES_OVER, BIT(p)) }

  :: d_step { open[p] != NONE ->
       holders = open_holders[p];
       if :: open[p] == TAKES_OVER -> group++ :: else fi;
       if :: waits[p] && open[p] != WITHDRAWS -> answer[p] = group :: else fi;
       i = 0;
       do
       :: i < N -> fresh[i] = false; seen[i] = 0; open[i] = NONE; open_holders[i] = 0;
                   waits[i] = false; i++
       :: else -> break
       od; i = 0 }
  :: d_step { waits[p] || answer[p] != 0 -> waits[p] = false; answer[p] = 0 }
  :: d_step { answer[p] != 0 -> entered[p] = answer[p]; answer[p] = 0; check();
#ifdef REACH_TAKEOVERS
       REACH = entered[p] < GROUPS; assert(REACH)
#endif
     }
  od
}

init { atomic { entered[0] = 1; run Pod(0); run Pod(1); run Pod(2) } }
