/*
 * Sets of copies while voters join, give their slots away and are forgotten, in any order.
 *
 * FIRST voters are there at the start, and the other nodes may join.  At some moment a majority
 * accepts a set.  All nodes learn of a change of voters at once, and a node gets the answers of
 * voters in one step: news that travels is the subject of copies_voters.pml and copies_fewer.pml.
 * One voter always stays, though it may be a new one.
 *
 * C1  After that, each majority that may answer has a voter that knows the set.
 */

#ifndef NODES
#define NODES 4                         /* 5 at most                                         */
#endif
#ifndef LOSSES
#define LOSSES 3
#endif
#ifndef FIRST
#define FIRST 2
#endif
#define BIT(n) (1 << (n))
#define COUNT(s) (((s) & 1) + ((s) >> 1 & 1) + ((s) >> 2 & 1) + ((s) >> 3 & 1) + ((s) >> 4 & 1))
#define HALF(s) ((COUNT(s) + 1) / 2)

byte voters = BIT(FIRST) - 1;
byte admitted = BIT(FIRST) - 1;         /* former voters too, if they were                   */
byte former;                            /* gave their slots away, and still answer           */
byte joined = FIRST;                    /* the next node to join                             */
byte hearing;                           /* nodes that have lost voters                       */
byte knows;                             /* who holds the set                                 */
byte to_hear[NODES];
byte lost[NODES];                       /* the lost voters that a node has not heard         */
bool decided;
byte v, some, i;                        /* within a step: who acts, and who answers          */

#define MAY_GO ((voters & BIT(v)) && COUNT(former) < LOSSES)
#define ANSWERING (voters & admitted & ~hearing)

#ifdef ADMITTED_ALONE                   /* a node keeps the vote that it had when alone      */
#define KEEPS_VOTE(s) (s)
#else
#define KEEPS_VOTE(s) 0
#endif
#if defined(SWAP_UNNOTICED)             /* only fewer voters begin a hearing                 */
#define NOTICING(come) ((come) -> 0 : voters)
#elif defined(NEW_NOTICE_NOTHING)       /* only admitted voters begin a hearing              */
#define NOTICING(come) (voters & admitted)
#else
#define NOTICING(come) (voters | hearing | (come))
#endif
#ifdef ALL_SUFFICE                      /* all others have told, whatever they have lost     */
#define WARNED (hearing & BIT(v))
#else
#define WARNED (hearing & voters)
#endif
#ifdef COUNTS_NO_LOST
#define MAY_KNOW (voters & ~(some & ~admitted))
#else
#define MAY_KNOW (lost[v] | voters & ~(some & ~admitted))
#endif
#ifdef ANY_FORMER_TELLS                 /* even one that has lost voters itself              */
#define TELLING former
#else
#define TELLING (admitted & BIT(v) -> former : former & ~hearing)
#endif

inline end_hearing() { hearing = hearing & ~BIT(v); to_hear[v] = 0; lost[v] = 0 }
inline learn() { knows = knows | (knows & some -> BIT(v) : 0) }

inline join() {
  printf("V%d joins\n", joined + 1);
  voters = voters | BIT(joined); admitted = admitted | KEEPS_VOTE(BIT(joined)); joined++
}

/* `come`: the node that gets the slots of v, if that node is a new voter. */
inline go(come) {
  printf("V%d is a voter no more\n", v + 1);
  for (i : 0 .. NODES - 1) {
    if
    :: i != v && (NOTICING(come) & BIT(i)) ->
       to_hear[i] = (to_hear[i] > HALF(voters) -> to_hear[i] : HALF(voters));
       lost[i] = lost[i] | BIT(v); hearing = hearing | BIT(i)
    :: else
    fi
  }
  voters = voters & ~BIT(v); former = former | BIT(v)
}

/* A forgotten voter is a former voter that nobody happens to hear. */
active proctype Cluster() {
  do
  :: atomic {
       select(v : 0 .. NODES - 1);
       if
       :: joined < NODES -> join()
       :: MAY_GO && COUNT(voters) > 1 -> go(0)
       :: MAY_GO && joined < NODES -> go(BIT(joined)); join()
       :: v == 0 || ((hearing | voters & ~admitted) & BIT(v)) ->
          select(some : 1 .. BIT(NODES) - 1);
          if
          :: v == 0 && !decided && !(some & ~ANSWERING) && 2 * COUNT(some) > COUNT(voters) ->
             printf("the voters with the bits %d accept a set\n", some);
             knows = some; decided = true
          :: !(some & ~(lost[v] & TELLING)) ->
             printf("V%d hears the former voters with the bits %d\n", v + 1, some);
             learn(); lost[v] = lost[v] & ~some
          :: (hearing & BIT(v)) && !(some & ~voters) &&
             (COUNT(some & admitted) >= to_hear[v] || COUNT(some & admitted) >= HALF(MAY_KNOW) ||
              COUNT(some & ANSWERING) >= HALF(voters)) ->
             printf("V%d has heard enough, of the bits %d\n", v + 1, some);
             learn(); end_hearing()
          :: (voters & ~admitted & BIT(v)) && !(some & ~voters) &&
             (COUNT(some & ANSWERING) >= HALF(voters) || (some == voters && !WARNED)) ->
             printf("V%d is admitted, by the bits %d\n", v + 1, some);
             learn(); end_hearing(); admitted = admitted | BIT(v)
          :: else
          fi
       :: else
       fi;
       v = 0; some = 0; i = 0 }
  :: decided && 2 * COUNT(ANSWERING & ~knows) > COUNT(voters) -> assert(!decided)
  od
}
