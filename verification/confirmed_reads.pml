/*
 * Three copies of a shard, and up to two elections, which an operator may force.  A primary reads
 * by its lease or by a round of confirmations, and changes between the two at any time.  One voter
 * stands for the voter that any two majorities share; its answer may be late.  A lease ends no
 * later than the promise that it rests on.
 *
 * Q1  A read is not answered if a later term had acknowledged a write when the read came.
 */

#define NODES 3
#define TERMS 3
#define IN(set, n) ((set) >> (n) & 1)
#define NONE  0
#define SAFE  1
#define SERVE 2
#define READS 3

byte primary, term = 1, in_sync = 7, unvouched;        /* the record */
byte knows[NODES], leads[NODES], waits_for[NODES];     /* terms, and a set */
byte promised[NODES], heard[NODES];                    /* the voter's: a term, a read mode */
byte promised_confirms;                                /* by bits */
byte mode, answer, answer_mode;                        /* of node 0; odd modes confirm */
byte grade[NODES];
byte acknowledged = 1;                                 /* the latest term with a write */
byte reader = NODES, confirmed;
bool stale;

bool Q1 = true, REACH = true;

#define MODE(n)        ((n) == 0 -> mode : 1)
#define RIVAL(m, n)    ((m) != (n) && promised[m] != 0)
#ifdef IGNORES_READ_MODE
#define CONFIRMS(m)    true
#else
#define CONFIRMS(m)    IN(promised_confirms, m)
#endif
#ifdef TRUSTS_ANY_ELECTION
#define FENCED(m)      true
#else
#define FENCED(m)      (promised[m] >= unvouched)
#endif
#define BLOCKS(m, n)   (RIVAL(m, n) && !(CONFIRMS(m) && FENCED(m)))
#define FOLLOWS(m, n)  (!IN(waits_for[n], m) || knows[m] == leads[n])

inline take(n, given) {
  if
  :: leads[n] != 0 && given > grade[n] -> grade[n] = given
  :: else
  fi
}

init {
  byte n, m, given;
  atomic { knows[0] = 1; knows[1] = 1; knows[2] = 1; leads[0] = 1; waits_for[0] = 7 }
  do
  :: atomic {
       select(n : 0 .. 2);
       if
       :: n != primary && term < TERMS ->
          primary = n; term++;
          if
          :: !IN(in_sync, n) -> unvouched = term
          :: else
          fi;
          printf("node %d is elected in term %d\n", n, term)
       :: knows[n] != term ->
          knows[n] = term; grade[n] = NONE; waits_for[n] = 0;
          leads[n] = (n == primary -> term : 0);
          if
          :: reader == n -> reader = NODES; confirmed = 0; stale = false
          :: else
          fi;
          if
          :: n == 0 -> answer = NONE; answer_mode = 0
          :: else
          fi;
          printf("node %d learns of term %d\n", n, term)
       :: leads[n] == term ->                                   /* a smaller or a first set */
          select(m : 1 .. 7);
          if
          :: IN(m, n) && (waits_for[n] == 0 || (m & ~waits_for[n]) == 0) &&
             (!IN(m, 0) || knows[0] == term) && (!IN(m, 1) || knows[1] == term) &&
             (!IN(m, 2) || knows[2] == term) ->
             in_sync = m; waits_for[n] = m;
             printf("node %d commits the set %d\n", n, m)
          :: else
          fi
       :: n == 0 && mode < 3 ->
          mode++;
#ifndef KEEPS_READS
          grade[0] = (grade[0] == READS -> SERVE : grade[0]);
#endif
          printf("node 0 takes read mode %d\n", mode)
       :: heard[n] < MODE(n) -> heard[n]++
       :: leads[n] == term && !BLOCKS(0, n) && !BLOCKS(1, n) && !BLOCKS(2, n) ->
          given = (RIVAL(0, n) || RIVAL(1, n) || RIVAL(2, n) -> SAFE
                                                             : (heard[n] % 2 -> SERVE : READS));
          promised[n] = term;
          promised_confirms = promised_confirms & ~(1 << n) | (heard[n] % 2) << n;
          if
          :: n == 0 && answer == NONE -> answer = given; answer_mode = heard[0]
          :: n != 0 -> given = (given == READS -> SERVE : given); take(n, given)
          :: else                                               /* the answer is lost */
          fi;
          printf("the voter backs node %d\n", n)
       :: n == 0 && answer != NONE ->
#ifdef NO_ECHO
          given = (answer == READS && mode % 2 -> SERVE : answer);
#else
          given = (answer == READS && answer_mode != mode -> SERVE : answer);
#endif
          take(0, given); answer = NONE; answer_mode = 0;
          printf("node 0 takes an answer of grade %d\n", given)
       :: promised[n] != 0 ->
          promised[n] = 0; grade[n] = NONE; promised_confirms = promised_confirms & ~(1 << n);
          if
          :: n == 0 -> answer = NONE; answer_mode = 0
          :: else
          fi;
          printf("the lease of node %d ends\n", n)
       :: grade[n] != NONE && waits_for[n] != 0 && FOLLOWS(0, n) && FOLLOWS(1, n) &&
          FOLLOWS(2, n) && leads[n] > acknowledged ->
          acknowledged = leads[n];
          REACH = !(n != 0 && grade[0] != NONE);
          printf("node %d acknowledges a write\n", n)
#ifdef NO_ROUND
       :: grade[n] != NONE -> Q1 = acknowledged <= leads[n]; printf("node %d reads\n", n)
#else
       :: grade[n] == READS -> Q1 = acknowledged <= leads[n]; printf("node %d reads\n", n)
#endif
       :: grade[n] != NONE && reader == NODES ->
          reader = n; confirmed = 1 << n; stale = acknowledged > leads[n];
          printf("node %d begins a round\n", n)
#ifdef CONFIRMS_ANY_TERM
       :: reader != NODES ->
#else
       :: reader != NODES && knows[n] == leads[reader] ->
#endif
          confirmed = confirmed | 1 << n
       :: reader == n && waits_for[n] != 0 && (waits_for[n] & ~confirmed) == 0 ->
          Q1 = !stale; reader = NODES; confirmed = 0; stale = false;
          printf("node %d answers the read\n", n)
       :: else
       fi;
       assert(Q1);
#ifdef REACH_OVERLAP
       assert(REACH);
#endif
       n = 0; m = 0; given = 0; REACH = true
     }
  od
}
