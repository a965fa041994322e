/*
 * The switch from implicit voters to the record, with two ballots.  Nodes 0 to 2 are the old
 * voters, and node 3 is a replica.  A founder may take any node for failed and leave it out.  The
 * outcome of a ballot is committed once, as consensus.pml allows, and nodes learn it late.
 *
 * With SETS the voters have stored in-sync sets, as releases up to 0.4 did without metadata, and
 * the model first plays how those came about.  Node 0 is the primary.  In-sync set 1 has
 * nodes 0 and 3, and is agreed.  Node 0 may propose set 2, itself alone.  Node 3 may be elected and
 * propose set 3, itself alone.  Voter 1 may lose its ledger, and node 3 may restart.
 *
 * W1  At most one ballot comes into force.
 * W2  No living node stays sealed while each ballot keeps a majority of its old voters (LIVE:
 *     one node may die).
 * C1  A row with a proven set has no set below one that the old voters agreed, then or later.
 */

#ifndef BALLOTS
#define BALLOTS 2
#endif

#define OLD        7
#define ME         (1 << _pid)
#define IN(set, n) ((set) >> (n) & 1)
#define SIZE(s)    (IN(s, 0) + IN(s, 1) + IN(s, 2) + IN(s, 3))
#define MOST(s, l) (2 * SIZE((s) & (l)) > SIZE(l))
#define MAX(x, y)  ((x) > (y) -> (x) : (y))
#define IN_FORCE   1
#define ABANDONED  2

/* By ballot. */
byte participants[3], list[3], answered[3], outcome[3];
byte greatest[3], admitted[3], claimants[3];        /* from the answers */

byte saved[4];                          /* the greatest ballot that a node has adopted */
byte sealed, switched, knows_outcome, dead;

byte ledger[3] = 1, acks[4], agreed = 1, proposed = 1;
byte voted;                             /* for node 3; these voters accept no set of node 0 */
bool wiped, restarted;

bool W1 = true, W2 = true, C1 = true;

#define ALIVE       (!IN(dead, _pid))
#define OLD_RULES(n) (!IN(sealed | switched, n))
#define ADMITTED(n) ((n) < 3 && !((n) == 1 && wiped))
#define AT(b)       (((saved[0] == (b)) | (saved[1] == (b)) << 1 | (saved[2] == (b)) << 2 | \
                      (saved[3] == (b)) << 3) & ~dead)
#define MINE        saved[_pid]

#if defined(COUNTS_REPLICAS)
#define ENOUGH(s) (2 * SIZE(s) > SIZE(OLD))
#elif defined(TRUSTS_ADDRESSES)         /* other nodes have the addresses of voters 1 and 2 */
#define ENOUGH(s) (MOST(s, OLD) || IN(s, 0))
#else
#define ENOUGH(s) MOST(s, OLD)
#endif

#ifdef FOUNDER_ALONE
#define FIRST_LIST(s) ME
#else
#define FIRST_LIST(s) ((s) & OLD)
#endif

#ifdef LEAVES_SEAL                      /* for a greater ballot, whoever shows it */
#define OVERTAKEN (MINE == 1 && AT(2) != 0)
#elif defined(KEEPS_SEAL)
#define OVERTAKEN false
#else
#define OVERTAKEN (MINE == 1 && (AT(2) & participants[1]) != 0)
#endif

#ifdef FOUNDS_WHILE_SEALED
#define MAY_FOUND (!IN(switched, _pid))
#else
#define MAY_FOUND OLD_RULES(_pid)
#endif

#ifdef VOTES_WHILE_SEALED
#define ACTS(n) (!IN(switched, n))
#else
#define ACTS(n) OLD_RULES(n)
#endif

#ifdef COUNTS_UNADMITTED
#define PROVEN(b) true
#else
#define PROVEN(b) MOST(admitted[b], OLD)
#endif

#define SAME_VIEWS(b) (claimants[b] < 2)

#define ELECTED MOST(voted, OLD)

inline seal(b) {
  printf("node %d is sealed in ballot %d, and answers\n", _pid, b);
  MINE = b; sealed = sealed | ME; knows_outcome = knows_outcome & ~ME;
  answered[b] = answered[b] | ME;
#ifdef SETS
  if
  :: ADMITTED(_pid) ->
       admitted[b] = admitted[b] | ME; greatest[b] = MAX(greatest[b], ledger[_pid])
  :: else
  fi;
  if
  :: _pid == 0 || _pid == 3 && ELECTED -> claimants[b]++
  :: else
  fi
#endif
}

inline learn(b, result) {
  printf("node %d takes ballot %d for ended (in force: %d)\n", _pid, b, result == IN_FORCE);
  MINE = b; sealed = sealed & ~ME; knows_outcome = knows_outcome | ME;
  switched = switched | (result == IN_FORCE) << _pid
}

inline check() {
  W1 = outcome[1] != IN_FORCE || outcome[2] != IN_FORCE; assert(W1);
#ifdef SETS
  C1 = (outcome[1] != IN_FORCE || !PROVEN(1) || greatest[1] >= agreed) &&
       (outcome[2] != IN_FORCE || !PROVEN(2) || greatest[2] >= agreed);
  assert(C1)
#endif
}

inline decide(result) { outcome[MINE] = result; learn(MINE, result); check() }

#define FOUND(s, b) \
  :: d_step { ALIVE && MAY_FOUND && IN(s, _pid) && ENOUGH(s) && b > MINE && b <= BALLOTS && \
              participants[b] == 0 -> found(s, b) }

inline found(s, b) {
  printf("node %d founds ballot %d with the nodes %d (by bits)\n", _pid, b, s);
  participants[b] = s; list[b] = FIRST_LIST(s); seal(b)
}

#define WITH_BALLOT(b) \
  FOUND(3, b) FOUND(5, b) FOUND(6, b) FOUND(7, b) FOUND(9, b) \
  FOUND(11, b) FOUND(13, b) FOUND(14, b) FOUND(15, b) \
  :: d_step { ALIVE && OLD_RULES(_pid) && b > MINE && IN(participants[b], _pid) && \
              (AT(b) & sealed) != 0 -> seal(b) } \
  :: d_step { ALIVE && (AT(b) & switched) != 0 && !IN(switched, _pid) -> learn(b, IN_FORCE) } \
  :: d_step { ALIVE && (AT(b) & knows_outcome & ~switched) != 0 && MINE == b && \
              IN(sealed, _pid) -> learn(b, ABANDONED) }

#define MAY_COMMIT (ALIVE && IN(sealed & list[MINE], _pid) && MOST(AT(MINE), list[MINE]))

#define WITH_SET(k, condition) \
  :: d_step { ADMITTED(_pid) && ACTS(_pid) && condition && k > ledger[_pid] -> \
       printf("voter %d accepts set %d\n", _pid, k); \
       ledger[_pid] = k; acks[k] = acks[k] | ME; \
       agreed = (MOST(acks[k], OLD) -> MAX(agreed, k) : agreed); check() }

#define KEEPS_MAJORITY(b) \
  (participants[b] == 0 || MOST(~dead, participants[b] & OLD))

active [4] proctype Node() {
end:
  do
  WITH_BALLOT(1) WITH_BALLOT(2)
  :: d_step { MAY_COMMIT && outcome[MINE] != ABANDONED && answered[MINE] == participants[MINE] &&
              SAME_VIEWS(MINE) ->
       printf("ballot %d is IN FORCE\n", MINE); decide(IN_FORCE) }
  :: d_step { MAY_COMMIT && outcome[MINE] != IN_FORCE ->
       printf("ballot %d is abandoned\n", MINE); decide(ABANDONED) }
  :: d_step { ALIVE && IN(sealed, _pid) && OVERTAKEN ->
       printf("node %d sees a greater ballot\n", _pid); learn(1, ABANDONED);
#ifdef UNSEALS_SILENTLY
       knows_outcome = knows_outcome & ~ME
#endif
     }
#ifdef SEAL_TIMES_OUT
  :: d_step { IN(sealed, _pid) ->
       printf("node %d ends its seal by itself\n", _pid); sealed = sealed & ~ME }
#endif
#ifdef SETS
  WITH_SET(2, proposed == 2 && !IN(voted, _pid)) WITH_SET(3, ELECTED)
  :: d_step { _pid == 0 && ACTS(0) && proposed == 1 ->
       printf("node 0 proposes set 2\n"); proposed = 2 }
  :: d_step { _pid == 3 && !ELECTED && ACTS(1) && ACTS(2) && ACTS(3) && !wiped &&
              ledger[1] == 1 && ledger[2] == 1 ->
       printf("voters 1 and 2 elect node 3\n"); voted = 6 }
  :: d_step { _pid == 1 && !wiped && OLD_RULES(1) ->
       printf("voter 1 loses its ledger\n"); wiped = true; ledger[1] = 0 }
  :: d_step { _pid == 3 && ELECTED && !restarted -> printf("node 3 restarts\n"); restarted = true }
#endif
#ifdef LIVE
  :: d_step { dead == 0 -> printf("node %d dies\n", _pid); dead = ME }
  :: _pid == 0 && timeout ->
       W2 = (sealed & ~dead) == 0 || !KEEPS_MAJORITY(1) || !KEEPS_MAJORITY(2); assert(W2); break
#endif
  od
}
