/*
 * Sets of copies while voters are forgotten and new voters join, in any order.
 *
 * FIRST voters are there at the start, and the other nodes may join.  At some moment a majority
 * accepts a set.  All nodes learn of a change of voters at once: news that travels is the subject
 * of copies_voters.pml and copies_fewer.pml.
 * One admitted voter always stays, and no voter comes in the step in which another goes.
 *
 * C1  After that, each majority that may answer has a voter that knows the set.
 */

#define NODES 5
#ifndef FIRST
#define FIRST 3
#endif
#define BIT(n) (1 << (n))
#define COUNT(s) (((s) & 1) + ((s) >> 1 & 1) + ((s) >> 2 & 1) + ((s) >> 3 & 1) + ((s) >> 4 & 1))
#define HALF(n) (((n) + 1) / 2)

byte voters = BIT(FIRST) - 1;
byte joined = FIRST;                    /* the next node to join                             */
byte fresh;                             /* new voters that are not admitted yet              */
byte hearing;                           /* admitted voters that have lost others             */
byte knows;                             /* who holds the set                                 */
byte to_hear[NODES], lost[NODES];
byte told[NODES];                       /* who answered since the last change of voters      */
byte useful[NODES];                     /* those of them whose answer counts                 */
byte warned;                            /* new voters that were told of lost voters          */
bool decided;
byte i;

#define ANSWERING (voters & ~fresh & ~hearing)
#define OTHERS (COUNT(voters) - 1)

#ifdef ADMITTED_ALONE                   /* a witness admits itself before it meets anybody   */
#define IS_FRESH(v) 0
#else
#define IS_FRESH(v) BIT(v)
#endif
#ifdef ALL_SUFFICE                      /* all others have told, whatever they have lost     */
#define WARNED(v) false
#else
#define WARNED(v) (warned & BIT(v))
#endif
/* A voter that is still new after the loss was in no majority. */
#ifdef COUNTS_NO_LOST
#define EVER_VOTED(v) (COUNT(voters) - COUNT(told[v] & ~useful[v]))
#else
#define EVER_VOTED(v) (lost[v] + COUNT(voters) - COUNT(told[v] & ~useful[v]))
#endif

inline ask_anew() {
  for (i : 0 .. NODES - 1) { told[i] = 0; useful[i] = 0 }
  warned = 0; i = 0
}

inline goes_on(v) {
  fresh = fresh & ~BIT(v); hearing = hearing & ~BIT(v); warned = warned & ~BIT(v);
  to_hear[v] = 0; lost[v] = 0; told[v] = 0; useful[v] = 0
}

inline forget(v) {
  printf("V%d is forgotten\n", v + 1);
  for (i : 0 .. NODES - 1) {
    if
    :: (voters & ~fresh & BIT(i)) ->
       to_hear[i] = (to_hear[i] > HALF(COUNT(voters)) -> to_hear[i] : HALF(COUNT(voters)));
       lost[i]++; hearing = hearing | BIT(i)
    :: else
    fi
  }
  voters = voters & ~BIT(v); knows = knows & ~BIT(v);
  goes_on(v); ask_anew()
}

inline tells(u, v) {
  printf("V%d answers V%d\n", u + 1, v + 1);
  told[v] = told[v] | BIT(u);
  knows = knows | (knows & BIT(u) -> BIT(v) : 0);
  useful[v] = useful[v] | (BIT(u) & (fresh & BIT(v) -> ANSWERING : ~fresh));
  warned = warned | (hearing & BIT(u) -> fresh & BIT(v) : 0)
}

#define TELLS(u, v) \
  :: d_step { (u) != (v) && (voters & BIT(u)) && ((fresh | hearing) & BIT(v)) -> tells(u, v) }
#define VOTER(v) \
  :: d_step { (voters & BIT(v)) && COUNT(ANSWERING | hearing | BIT(v)) > 1 -> forget(v) } \
  :: d_step { (hearing & BIT(v)) && \
              (COUNT(useful[v]) + 1 >= to_hear[v] || \
               COUNT(useful[v]) + 1 >= HALF(EVER_VOTED(v))) -> \
       printf("V%d has heard enough\n", (v) + 1); goes_on(v) } \
  :: d_step { (fresh & BIT(v)) && \
              (COUNT(useful[v]) > OTHERS / 2 || (COUNT(told[v]) == OTHERS && !WARNED(v))) -> \
       printf("V%d is admitted\n", (v) + 1); goes_on(v) } \
  TELLS(0, v) TELLS(1, v) TELLS(2, v) TELLS(3, v) TELLS(4, v)

active proctype Cluster() {
  byte some;
end:
  do
  :: d_step { joined < NODES ->
       printf("V%d joins\n", joined + 1);
       voters = voters | BIT(joined); fresh = fresh | IS_FRESH(joined); joined++; ask_anew() }
  :: atomic { !decided ->
       select(some : 1 .. 31);
       if
       :: (some & ~ANSWERING) == 0 && 2 * COUNT(some) > COUNT(voters) ->
          printf("the voters with the bits %d accept a set\n", some); knows = some; decided = true
       :: else
       fi;
       some = 0 }
  :: decided && 2 * COUNT(ANSWERING & ~knows) > COUNT(voters) -> assert(!decided)
  VOTER(0) VOTER(1) VOTER(2) VOTER(3) VOTER(4)
  od
}
