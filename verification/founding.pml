/*
 * Nodes with seeds make a new cluster, and may lose their state files.  Machine n has the number n
 * at first, and the number NODES + n after the loss.  A set of numbers is given by bits.
 *
 * Each node names one proposer, which makes the first version.  That only chooses the founders, so
 * here a node may seal any set that is large enough and has a seed, also one with lost numbers.
 * EXPECT stands for the greatest count that a founder needs.  The seal is that of switch.pml, whose
 * voters decide as one here.  A seal is heard long after its file was lost.
 *
 * Members dial the seeds for ever, and a node that listens hears them unless it is cut off
 * (CUT_OFF).
 *
 * F1  No cluster begins while a node of another one lives.
 * F2  If a majority of any founders keeps its files, nothing is stuck until all are in a cluster.
 */

#ifndef NODES
#define NODES 4
#endif
#ifndef EXPECT
#define EXPECT 3
#endif
#ifndef LOSSES
#define LOSSES 1
#endif
#ifndef SEEDS                           /* machines, by bits */
#define SEEDS 31
#endif

#define IN(set, n) ((set) >> (n) & 1)
#define FOUR(s, n) (IN(s, n) + IN(s, n + 1) + IN(s, n + 2) + IN(s, n + 3))
#define SIZE(s)    (FOUR(s, 0) + FOUR(s, 4))
#define NUMBER(n)  ((n) + NODES * IN(lost, n))
#define ME         NUMBER(_pid)
#define LIVING     (((1 << NODES) - 1 & ~lost) | lost << NODES)
#define EVER       ((1 << NODES) - 1 | lost << NODES)

byte lost, listened;                    /* machines, by bits */
byte seal[8];                           /* by number: a set; saved */
byte cluster[8];                        /* by number: the set that founded it */
byte choice;                            /* 0 between steps */

bool F1 = true, F2 = true;

#define HAVE(a, s) ((a[0] == s) | (a[1] == s) << 1 | (a[2] == s) << 2 | (a[3] == s) << 3 | \
                    (a[4] == s) << 4 | (a[5] == s) << 5 | (a[6] == s) << 6 | (a[7] == s) << 7)
#define MEMBERS     (LIVING & ~HAVE(cluster, 0))
#define SEALED      HAVE(seal, seal[ME])
#define MOST(s)     (2 * SIZE((s) & seal[ME]) > SIZE(seal[ME]))
#define IS_FREE     (cluster[ME] == 0 && seal[ME] == 0)

#ifdef NO_FOUNDER_COUNT                 /* those that the name has resolved to so far */
#define ENOUGH true
#else
#define ENOUGH (SIZE(choice) >= EXPECT)
#endif

#ifdef NEEDS_NO_SEED
#define HAS_SEED true
#else
#define HAS_SEED ((choice | choice >> NODES) & SEEDS & (1 << NODES) - 1)
#endif

#ifdef LEAVES_OUT                       /* as the switch of a running cluster does */
#define AGREED MOST(SEALED)
#else
#define AGREED (SEALED == seal[ME])
#endif

#ifdef NEVER_ABANDONS
#define MAY_ABANDON false
#else
#define MAY_ABANDON MOST(LIVING)
#endif

#ifdef CUT_OFF
#define IS_DIALLED false
#else
#define IS_DIALLED (MEMBERS != 0)
#endif

/* The founders learn of the decision later, and do nothing until then. */
inline decide(outcome) {
  choice = SEALED;
  for (i : 0 .. 7) {
    if
    :: IN(choice, i) -> cluster[i] = outcome; seal[i] = 0
    :: else
    fi
  }
  choice = 0; i = 0; set = 0
}

#define ADD(n) if :: IN(EVER, n) -> choice = choice | 1 << n :: true fi;

active [NODES] proctype Node() {
  byte i, set;
end:
  do
  :: d_step { IS_FREE && !IN(listened, _pid) && !IS_DIALLED ->
       printf("node %d listens, and nobody dials it\n", ME); listened = listened | 1 << _pid }
  :: atomic { IS_FREE && IN(listened, _pid) ->
       choice = 1 << ME; ADD(0) ADD(1) ADD(2) ADD(3) ADD(4) ADD(5) ADD(6) ADD(7)
       if
       :: ENOUGH && HAS_SEED -> printf("node %d seals the set %d\n", ME, choice); seal[ME] = choice
       :: else
       fi;
       choice = 0 }
  :: d_step { seal[ME] != 0 && AGREED && MOST(SEALED & LIVING) ->
       printf("the cluster %d BEGINS\n", seal[ME]);
       F1 = MEMBERS == 0; assert(F1); set = seal[ME]; decide(set) }
  :: d_step { seal[ME] != 0 && MAY_ABANDON ->
       printf("the founding %d is abandoned\n", seal[ME]); decide(0) }
#ifdef FORGETS_SEAL                     /* the others have heard of the seal, and count it */
  :: d_step { cluster[ME] != 0 && IN(cluster[ME], ME) ->
       printf("node %d has not heard of the outcome, and goes on without its seal\n", ME);
       cluster[ME] = 0 }
#endif
  :: d_step { cluster[ME] == 0 && MEMBERS != 0 ->
       do
       :: IN(MEMBERS, i) -> break
       :: else -> i++
       od;
       printf("node %d joins the cluster %d\n", ME, cluster[i]);
       cluster[ME] = cluster[i]; seal[ME] = 0; i = 0 }
  :: d_step { !IN(lost, _pid) && SIZE(lost) < LOSSES ->
       printf("node %d loses its file\n", _pid);
       cluster[_pid] = 0; lost = lost | 1 << _pid; listened = listened & ~(1 << _pid) }
  :: _pid == 0 && timeout -> F2 = 2 * LOSSES >= EXPECT || MEMBERS == LIVING; assert(F2); break
  od
}
