/*
 * Sets of copies of one shard whose voters stay the same.
 *
 * Copies A, B and C; A is the primary of epoch 1, and all three are in its first
 * set.  One write is followed: some primary executes it at some moment, copies get
 * it or drop it, and a primary may call it safe.  Other writes matter only as this
 * one does, so one is enough.
 *
 * There is no clock.  What was sent may arrive at any later time, in any order, any
 * number of times, or never.  So loss, delay, sleeping processes, and restarts with
 * all that was durable need no steps of their own.
 *
 * An election is one step.  Votes that were given earlier are the same as votes
 * given now by voters that heard nothing in between; votes of lost elections are the
 * same as voters that do not hear of sets.  (election.pml looks at votes closely.)
 *
 * docs/versioning.md has the rules of safe writes; the -D switches plant defects.
 */

#ifndef MOST1
#define MOST1  3                        /* sets that the primary of epoch 1 may make */
#endif
#ifndef MOST2
#define MOST2  1                        /* the same for epoch 2 */
#endif
#define FIRST2   (MOST1 + 1)            /* sets are numbered in the order of (epoch, version) */
#define EPOCH(i) ((i) < FIRST2 -> 1 : 2)
#define LAST(e)  ((e) == 1 -> MOST1 : MOST1 + MOST2)

#define A 0
#define B 1
#define C 2
#define NOBODY 3
#define BIT(n)    (1 << (n))
#define LETTER(n) (65 + (n))            /* for %c */

/* A copy is the data, not the node: a node that lost its data holds another copy, D. */
byte lost = NOBODY;                     /* the node that lost its data; at most one does */
#ifdef SAME_NAME
#define COPY(n) BIT(n)
#else
#define COPY(n) (lost == (n) -> BIT(3) : BIT(n))
#endif

/* ----------------------------------------------------------------- state */

byte members[7];                        /* of each set: copies (bits); 0 = not proposed    */
byte newest[3];                         /* by epoch: the set proposed last, 0 = none       */

/* A voter: the set that it holds, whether it voted at epoch 2, and whether it accepted the
 * newest set of epoch 1 before one of epoch 2.  Voters are kept sorted: they are alike. */
byte voter[3];
#define HOLDS(v)    (voter[v] & 7)
#define VOTED       8
#define TOOK1       16
#define MAY_VOTE(v) (!(voter[v] & VOTED) && HOLDS(v) < FIRST2)   /* at epoch 2 */
#define TOOK(v, e)  (HOLDS(v) == newest[e] || ((e) == 1 && (voter[v] & TOOK1)))

byte primary[3];                        /* by epoch: who won it                            */
byte follows[3];                        /* by node: the epoch whose log it took; 0 = none  */
byte has;                               /* nodes that have the write (bits)                */
byte by;                                /* epoch in which it was executed; 0 = not yet     */
byte safe;                              /* epochs whose primary has acknowledged it (bits) */

/* What the primary of an epoch knows. */
byte joined[3];                         /* copies that took over its log                   */
byte confirmed[3];                      /* copies that have the write, in its log          */
byte must_have[3];                      /* copies that a safe write waits for              */
bool began[3];                          /* a set of its epoch is committed                 */

#define LEADS(e)  (primary[e] != NOBODY && follows[primary[e]] == (e))
#define IN_LOG(e) (confirmed[e] != 0)

byte spare;

inline sort_voters() {
  if :: voter[0] > voter[1] -> spare = voter[0]; voter[0] = voter[1]; voter[1] = spare :: else fi;
  if :: voter[1] > voter[2] -> spare = voter[1]; voter[1] = voter[2]; voter[2] = spare :: else fi;
  if :: voter[0] > voter[1] -> spare = voter[0]; voter[0] = voter[1]; voter[1] = spare :: else fi;
  spare = 0
}


/* ------------------------------------------------------------- elections */

#ifdef NO_SETS                          /* elections as they are without sets */
#define IN_SYNC(c, v, w) true
#elif defined(EACH_VOTER)               /* each voter refuses who is not in the set that it holds */
#define IN_SYNC(c, v, w) (members[HOLDS(v)] & members[HOLDS(w)] & COPY(c))
#else  /* the winner is in the greatest set that a majority holds */
#define IN_SYNC(c, v, w) (members[(HOLDS(v) > HOLDS(w) -> HOLDS(v) : HOLDS(w))] & COPY(c))
#endif

#ifdef AT_ONCE  /* waits for whom its voters know, not for a set of its own */
#define MAY_BEGIN(e)     true
#define KNOWN_TO(v, w)   members[HOLDS(v)] | members[HOLDS(w)]
#else
#define MAY_BEGIN(e)     began[e]
#define KNOWN_TO(v, w)   0
#endif

#define WINS(c, v, w) \
  :: d_step { primary[2] == NOBODY && follows[c] && MAY_VOTE(v) && MAY_VOTE(w) && \
              IN_SYNC(c, v, w) -> \
       printf("%c WINS epoch 2 by voters that hold sets %d and %d\n", LETTER(c), \
              HOLDS(v), HOLDS(w)); \
       primary[2] = c; follows[c] = 2; joined[2] = COPY(c); \
       confirmed[2] = (has & BIT(c) -> COPY(c) : 0); must_have[2] = COPY(c) | KNOWN_TO(v, w); \
       voter[v] = voter[v] | VOTED; voter[w] = voter[w] | VOTED; sort_voters() }

/* C1: whoever can win has every write that was called safe.  Epoch 3 is only this question. */
#define WOULD_WIN(c, v, w) \
  :: d_step { safe && follows[c] && !(has & BIT(c)) && IN_SYNC(c, v, w) -> \
       printf("%c WINS epoch 3 by voters that hold sets %d and %d\n", LETTER(c), \
              HOLDS(v), HOLDS(w)); \
       assert(has & BIT(c)) }

#ifdef LIVE
/* C2: no majority refuses a copy that is in each set that may count: the greatest that a majority
 * holds, and all after it.  The third voter may be gone for good. */
#define LEAST_COMMITTED(v, w, u) \
  (HOLDS(v) > HOLDS(w) -> MIDDLE(HOLDS(w), HOLDS(v), HOLDS(u)) \
                        : MIDDLE(HOLDS(v), HOLDS(w), HOLDS(u)))
#define MIDDLE(low, high, third) \
  ((third) > (high) -> (high) : ((third) > (low) -> (third) : (low)))
#define IN(c, i, from) ((i) < (from) || !members[i] || (members[i] & COPY(c)))
#define IN_ALL(c, from) \
  (IN(c, 1, from) && IN(c, 2, from) && IN(c, 3, from) && \
   IN(c, 4, from) && IN(c, 5, from) && IN(c, 6, from))
#define REFUSED(c, v, w, u) \
  :: d_step { follows[c] && IN_ALL(c, LEAST_COMMITTED(v, w, u)) && !IN_SYNC(c, v, w) -> \
       printf("%c is refused for ever by voters that hold sets %d and %d\n", LETTER(c), \
              HOLDS(v), HOLDS(w)); \
       assert(IN_SYNC(c, v, w)) }
/* C3: the votes of elections that nobody wins do not end the work of a living primary.  It cannot
 * make sets any more that a majority accepts, but it can win the next epoch, if C2 holds. */
#ifdef ONE_TERM                         /* a primary does not stand for its own place */
#define MAY_STAND_AGAIN false
#else
#define MAY_STAND_AGAIN true
#endif
#define LOST_VOTE(v) \
  :: d_step { primary[2] == NOBODY && MAY_VOTE(v) -> \
       printf("a voter votes for somebody who does not win\n"); voter[v] = voter[v] | VOTED; \
       sort_voters() }
#define LOST_ELECTIONS \
  LOST_VOTE(0) LOST_VOTE(1) LOST_VOTE(2) \
  :: d_step { primary[2] == NOBODY && LEADS(1) && !MAY_STAND_AGAIN && \
              (voter[0] & VOTED) + (voter[1] & VOTED) + (voter[2] & VOTED) > VOTED -> \
       printf("no majority accepts a set of %c any more\n", LETTER(primary[1])); \
       assert(MAY_STAND_AGAIN) }
#else
#define REFUSED(c, v, w, u)
#define LOST_ELECTIONS
#endif

#define CANDIDATE(c) \
  WINS(c, 0, 1) WINS(c, 0, 2) WINS(c, 1, 2) \
  WOULD_WIN(c, 0, 1) WOULD_WIN(c, 0, 2) WOULD_WIN(c, 1, 2) \
  REFUSED(c, 0, 1, 2) REFUSED(c, 0, 2, 1) REFUSED(c, 1, 2, 0)

/* ------------------------------------------------------------------ sets */

#define WAITS_FOR(n, e) \
  :: d_step { LEADS(e) && newest[e] < LAST(e) && (joined[e] & COPY(n) & ~must_have[e]) -> \
       printf("%c (epoch %d) waits for %c, too\n", LETTER(primary[e]), e, LETTER(n)); \
       must_have[e] = must_have[e] | COPY(n) }

/* What may have been acknowledged while nobody waited for a copy, it must have by now. */
#define CAUGHT_UP(e) (joined[e] & (IN_LOG(e) && (by < (e) || (safe & BIT(e))) -> confirmed[e] : 15))

#ifdef PROPOSE_FIRST  /* proposes a copy, and waits for it once that is committed */
#define MAY_PROPOSE(e)       CAUGHT_UP(e)
#define WAIT_FOR_MEMBERS(e)  skip
#elif defined(NEWEST_ONLY)  /* waits for the members of the newest set, committed or not */
#define MAY_PROPOSE(e)       (CAUGHT_UP(e) & must_have[e])
#define WAIT_FOR_MEMBERS(e)  must_have[e] = members[newest[e]]
#elif defined(CHECK_FIRST)  /* looks whether a copy has everything, and then waits for it */
#define MAY_PROPOSE(e)       (checked[e] & must_have[e])
#define WAIT_FOR_MEMBERS(e)  must_have[e] = must_have[e] | members[newest[e]]
#elif defined(UNCHECKED)                /* a copy that follows is a member, whatever it has yet */
#define MAY_PROPOSE(e)       must_have[e]
#define WAIT_FOR_MEMBERS(e)  must_have[e] = must_have[e] | members[newest[e]]
#else
#define MAY_PROPOSE(e)       (CAUGHT_UP(e) & must_have[e])
#define WAIT_FOR_MEMBERS(e)  must_have[e] = must_have[e] | members[newest[e]]
#endif

#define PROPOSES(e, m) \
  :: d_step { LEADS(e) && newest[e] < LAST(e) && ((m) & COPY(primary[e])) && \
              !((m) & ~MAY_PROPOSE(e)) && (m) != members[newest[e]] -> \
       newest[e] = (newest[e] -> newest[e] + 1 : FIRST2); members[newest[e]] = m; \
       WAIT_FOR_MEMBERS(e); \
       if :: e == 1 -> voter[0] = voter[0] & ~TOOK1; voter[1] = voter[1] & ~TOOK1; \
                       voter[2] = voter[2] & ~TOOK1; sort_voters() \
          :: else fi; \
       printf("%c (epoch %d) proposes set %d:", LETTER(primary[e]), e, newest[e]); \
       if :: (m) & 1 -> printf(" A") :: else fi; if :: (m) & 2 -> printf(" B") :: else fi; \
       if :: (m) & 4 -> printf(" C") :: else fi; if :: (m) & 8 -> printf(" D") :: else fi; \
       printf("\n") }

#define ALL_SETS(e) \
  PROPOSES(e, 1) PROPOSES(e, 2) PROPOSES(e, 3) PROPOSES(e, 4) PROPOSES(e, 5) PROPOSES(e, 6) \
  PROPOSES(e, 7) PROPOSES(e, 8) PROPOSES(e, 9) PROPOSES(e, 10) PROPOSES(e, 11) PROPOSES(e, 12) \
  PROPOSES(e, 13) PROPOSES(e, 14)

#ifdef NO_EPOCH_CHECK                   /* accepts sets of an epoch below its vote */
#define MAY_ACCEPT(v, i) true
#else
#define MAY_ACCEPT(v, i) (EPOCH(i) == 2 || !(voter[v] & VOTED))
#endif

#define ACCEPTS(v, i) \
  :: d_step { (i) <= MOST1 + MOST2 && members[i] && (i) > HOLDS(v) && MAY_ACCEPT(v, i) -> \
       printf("a voter that held set %d accepts set %d\n", HOLDS(v), i); \
       voter[v] = (voter[v] & (VOTED | TOOK1)) | (i) | \
                  (EPOCH(i) == 2 && HOLDS(v) == newest[1] -> TOOK1 : 0); \
       sort_voters() }

#define MAJORITY(e) (TOOK(0, e) + TOOK(1, e) + TOOK(2, e) >= 2)

#define COMMITS(e) \
  :: d_step { LEADS(e) && newest[e] && MAJORITY(e) && \
              (must_have[e] != members[newest[e]] || !began[e]) -> \
       printf("%c (epoch %d) hears that set %d is committed\n", LETTER(primary[e]), e, newest[e]); \
       must_have[e] = members[newest[e]]; began[e] = true; NOTE_COMMITTED(e) }

#ifdef CHECK_FIRST
byte checked[3];
#define NOTE_COMMITTED(e) checked[e] = members[newest[e]]
#define EXTRA(e) \
  :: d_step { LEADS(e) && (UP_TO_DATE(e) & ~checked[e]) -> \
       printf("%c (epoch %d) sees who has everything\n", LETTER(primary[e]), e); \
       checked[e] = checked[e] | UP_TO_DATE(e) }
#define UP_TO_DATE(e) (joined[e] & (IN_LOG(e) -> confirmed[e] : 15))
#elif defined(GOES_ON)  /* a primary that restarts goes on from the last committed set */
byte committed[3];
#define NOTE_COMMITTED(e) committed[e] = newest[e]
#define EXTRA(e) \
  :: d_step { LEADS(e) && committed[e] && must_have[e] != members[committed[e]] -> \
       printf("%c (epoch %d) restarts, and remembers set %d\n", LETTER(primary[e]), e, \
              committed[e]); \
       must_have[e] = members[committed[e]] }
#elif defined(OWN_EPOCH)  /* a primary raises its epoch by itself, as when it takes slots */
#define NOTE_COMMITTED(e) skip
#define EXTRA(e) \
  :: d_step { safe && LEADS(e) -> \
       printf("%c (epoch %d) goes on as primary of epoch 3, which nobody gave it\n", \
              LETTER(primary[e]), e); \
       assert(IN_LOG(e)) }
#else
#define NOTE_COMMITTED(e) skip
#define EXTRA(e)
#endif

/* ---------------------------------------------------------------- writes */

#define WRITES(e) \
  :: d_step { LEADS(e) && !by -> \
       printf("%c (epoch %d) executes the write\n", LETTER(primary[e]), e); \
       by = e; has = has | BIT(primary[e]); confirmed[e] = COPY(primary[e]) } \
  :: d_step { LEADS(e) && IN_LOG(e) && !(safe & BIT(e)) && MAY_BEGIN(e) && \
              !(must_have[e] & ~confirmed[e]) -> \
       printf("%c (epoch %d) calls the write SAFE\n", LETTER(primary[e]), e); \
       safe = safe | BIT(e); REACHED(e) }

/* Not everything above holds for lack of behaviour: a copy that was made anew is waited for, in
 * epoch 2, for a write that epoch 1 has called safe. */
#ifdef REACH_NEW_COPY
#define REACHED(e) assert(safe != 6 || !(must_have[2] & BIT(3)))
#else
#define REACHED(e) skip
#endif

#ifdef FOLLOWS_ANYBODY                  /* goes back to the log of a lower epoch */
#define MAY_FOLLOW(n, e) (follows[n] != (e))
#else
#define MAY_FOLLOW(n, e) (follows[n] < (e))
#endif

#define FOLLOWS(n, e) \
  :: d_step { primary[e] != NOBODY && primary[e] != (n) && MAY_FOLLOW(n, e) -> \
       printf("%c takes over the log of epoch %d\n", LETTER(n), e); \
       if :: IN_LOG(e) && (!follows[n] || (has & BIT(n))) -> \
               has = has | BIT(n); confirmed[e] = confirmed[e] | COPY(n) \
          :: else -> has = has & ~BIT(n) fi; \
       follows[n] = e; joined[e] = joined[e] | COPY(n) } \
  :: d_step { follows[n] == (e) && IN_LOG(e) && !(has & BIT(n)) -> \
       printf("%c gets the write, in the log of epoch %d\n", LETTER(n), e); \
       has = has | BIT(n); confirmed[e] = confirmed[e] | COPY(n) }

#define LOSES_DATA(n) \
  :: d_step { lost == NOBODY -> \
       printf("%c restarts without its data\n", LETTER(n)); \
       lost = n; has = has & ~BIT(n); follows[n] = 0 }

#define NODE(n) \
  CANDIDATE(n) WAITS_FOR(n, 1) WAITS_FOR(n, 2) FOLLOWS(n, 1) FOLLOWS(n, 2) LOSES_DATA(n)
#define VOTER(v) ACCEPTS(v, 2) ACCEPTS(v, 3) ACCEPTS(v, 4) ACCEPTS(v, 5) ACCEPTS(v, 6)
#define PRIMARY(e) ALL_SETS(e) COMMITS(e) WRITES(e) EXTRA(e)

active proctype Shard() {
  d_step {
    primary[1] = A; primary[2] = NOBODY; follows[A] = 1; follows[B] = 1; follows[C] = 1;
    members[1] = 7; newest[1] = 1; joined[1] = 7; must_have[1] = 7; began[1] = true;
    NOTE_COMMITTED(1);
    voter[0] = 1; voter[1] = 1; voter[2] = 1
  }
end:
  do
  NODE(A) NODE(B) NODE(C) VOTER(0) VOTER(1) VOTER(2) PRIMARY(1) PRIMARY(2) LOST_ELECTIONS
  od
}
