/*
 * The voters replicate the record.  Controllers are elected and change the list of voters, and one
 * node may come back with its first state file (RESTORE).
 *
 * A version is a number here.  A published version may reach any node at any later time.  A
 * controller accepts its own version as any other voter does, so the version may leave before the
 * controller has saved it, and the controller may crash in between.
 *
 * With SWAPS one voter is replaced by a joint change.  The list then names both the outgoing and
 * the incoming voter, and these two share one vote, which counts only if both give it.  That is
 * the same as a majority of the former list together with a majority of the next one.
 *
 * S1  A term has at most one controller.
 * R1  The committed versions form one chain.
 * R2  Whichever node dies, a controller can be elected if each list keeps a majority (LIVE).
 * R3  A controller can be elected if the outgoing and the incoming voter of a swap die (LIVE).
 */

#ifndef NODES
#define NODES    4
#endif
#ifndef LIST
#define LIST     7                      /* the first voters, by bits */
#endif
#ifndef TERMS
#define TERMS    3
#endif
#ifndef VERSIONS
#define VERSIONS 3                      /* with the first one, which all nodes hold */
#endif
#ifndef SHARED
#define SHARED   0                      /* the two voters of a swap in the first version */
#endif
#ifndef CHANGING
#define CHANGING ALL                    /* the nodes that may be added or removed */
#endif
#ifndef VICTIM
#define VICTIM   0                      /* the node whose file is restored */
#endif

#define ALL        ((1 << NODES) - 1)
#define ME         (1 << _pid)
#define IN(set, n) ((set) >> (n) & 1)
#define SIZE(s)    (IN(s, 0) + IN(s, 1) + IN(s, 2) + IN(s, 3) + IN(s, 4))
#define MOST(s, l) (2 * SIZE((s) & (l)) > SIZE(l))
#define LOWEST(s)  ((s) & -(s))
#define STAMP(v)   (8 * made_in[v] + (v))

byte made_in[VERSIONS] = 1;             /* the term of a version */
byte voters[VERSIONS] = LIST;
byte shared[VERSIONS] = SHARED;         /* the two voters of a swap, or none */
byte history[VERSIONS] = 1;             /* the version and its ancestors, by bits */
byte versions = 1, committed = 1, terms_won = 2;

byte term[NODES] = 1;                   /* a node has voted in its term */
byte accepted[NODES];
byte latest[NODES];                     /* of a controller: the version that it has in memory */
byte count[NODES];                      /* votes for a candidate, acks for a controller */
#define FOLLOWER   0
#define CANDIDATE  1
#define CONTROLLER 2
byte role[5] = {2, 0, 0, 0, 0};         /* node 0 is the controller of term 1 */

bool restored, recovering;
byte heard;                             /* by the recovering node */
byte readmits;                          /* versions that name its recovery number */
#define ABSTAINS (recovering && _pid == VICTIM)

bool S1 = true, R1 = true, R2 = true, R3 = true;
byte a, b, c;                           /* 0 between steps */

/* The two lists of a version.  Without a swap both are its voters. */
#define LIST_A(v) (voters[v] & ~LOWEST(shared[v]))
#define LIST_B(v) (voters[v] & ~(shared[v] - LOWEST(shared[v])))
#if defined(LIST_OF_FOUR)
#define QUORUM(s, v) MOST(s, voters[v])
#elif defined(EITHER_LIST)
#define QUORUM(s, v) (MOST(s, LIST_A(v)) || MOST(s, LIST_B(v)))
#elif defined(FORMER_LIST_ONLY)
#define QUORUM(s, v) MOST(s, LIST_B(v))
#elif defined(NEXT_LIST_ONLY)
#define QUORUM(s, v) MOST(s, LIST_A(v))
#else
#define QUORUM(s, v) (MOST(s, LIST_A(v)) && MOST(s, LIST_B(v)))
#endif

#ifdef VOTES_FOR_OLDER
#define UP_TO_DATE(n) true
#else
#define UP_TO_DATE(n) (STAMP(accepted[n]) >= STAMP(accepted[_pid]))
#endif

#ifdef ACCEPTS_OLD_TERM
#define IN_TIME(v) true
#else
#define IN_TIME(v) (made_in[v] >= term[_pid])
#endif

#ifdef REMOVED_ACCEPTS
#define NAMED(v) true
#else
#define NAMED(v) IN(voters[v], _pid)
#endif

#define OWN_TERM (made_in[latest[_pid]] == term[_pid])
#define MAY_CHANGE (OWN_TERM && IN(committed, latest[_pid]))

#define SWAPPING   (shared[latest[_pid]] != 0)

/* Whether the next version may add or remove node n, and whether the controller may publish it. */
#if defined(ENDS_WITH_ANY)
#define MAY_TOGGLE(n) MAY_CHANGE
#elif defined(ENDS_AT_ELECTION)
#define MAY_TOGGLE(n) ((MAY_CHANGE || !OWN_TERM) && IN(shared[latest[_pid]], n))
#elif defined(ONLY_SWAPS)
#define MAY_TOGGLE(n) (MAY_CHANGE && IN(shared[latest[_pid]], n))
#else
#define MAY_TOGGLE(n) (MAY_CHANGE && (!SWAPPING || IN(shared[latest[_pid]], n)))
#endif

#if defined(HEARS_MAJORITY)
#define HEARD_ENOUGH MOST(heard, voters[accepted[_pid]])
#elif defined(HEARS_VOTERS)
#define HEARD_ENOUGH ((voters[accepted[_pid]] & ~(heard | ME)) == 0)
#else
#define HEARD_ENOUGH ((heard | ME) == ALL)
#endif

#ifdef HEARS_DURABLE
#define TOLD(n) accepted[n]
#else
#define TOLD(n) (role[n] == CONTROLLER -> latest[n] : accepted[n])
#endif

inline step_down() { role[_pid] = FOLLOWER; count[_pid] = 0; latest[_pid] = 0 }

inline see_term(t) {
  if
  :: t > term[_pid] -> term[_pid] = t; step_down()
  :: else
  fi
}

inline take(v) {
  see_term(made_in[v]);
  accepted[_pid] = v;
#ifndef KEEPS_STANDING
  if
  :: role[_pid] == CANDIDATE -> step_down()
  :: else
  fi
#endif
}

inline count_vote(n) {
  count[n] = count[n] | ME;
  if
  :: QUORUM(count[n], accepted[n]) ->
       printf("node %d WINS term %d\n", n, term[n]);
       S1 = !IN(terms_won, term[n]); assert(S1);
       terms_won = terms_won | 1 << term[n];
       role[n] = CONTROLLER; latest[n] = accepted[n]; count[n] = 0
  :: else
  fi
}

inline count_ack(v) {
  for (a : 0 .. NODES - 1) {
    if
    :: role[a] == CONTROLLER && latest[a] == v && made_in[v] == term[a] && !IN(committed, v) ->
         count[a] = count[a] | ME;
         if
         :: QUORUM(count[a], v) ->
              printf("version %d is COMMITTED\n", v);
              committed = committed | 1 << v; count[a] = 0;
              for (b : 0 .. VERSIONS - 1) {
                R1 = !IN(committed, b) || IN(history[v], b) || IN(history[b], v); assert(R1)
              }
         :: else
         fi
    :: else
    fi
  }
  a = 0; b = 0
}

inline publish(toggled, pair) {
  made_in[versions] = term[_pid];
  voters[versions] = voters[latest[_pid]] ^ (toggled);
  shared[versions] = pair;
  history[versions] = history[latest[_pid]] | 1 << versions;
  readmits = readmits | recovering << versions;
  printf("node %d publishes version %d after %d, with the voters %d and the swap %d (by bits)\n",
         _pid, versions, latest[_pid], voters[versions], shared[versions]);
  latest[_pid] = versions; count[_pid] = 0; versions++
}

/* Sets `found` if one of the living nodes gets the votes of its list. */
inline find_winner(living, found) {
  for (a : 0 .. NODES - 1) {
    c = 0;
    for (b : 0 .. NODES - 1) { c = c | (STAMP(accepted[b]) <= STAMP(accepted[a])) << b }
    b = accepted[a];
    found = found || (IN(voters[b] & (living), a) && QUORUM(c & (living), b))
  }
  a = 0; b = 0; c = 0
}

inline check_election() {
  R2 = false;
  for (a : 0 .. versions - 1) { R2 = R2 || !QUORUM(ALL & ~ME, a) }
  find_winner(ALL & ~ME, R2);
  printf("node %d dies\n", _pid);
  assert(R2)
}

inline check_swap() {
  R3 = false;
  find_winner(ALL & ~CHANGING, R3);
  printf("both voters of the swap die\n");
  assert(R3)
}

#define MAY_PUBLISH (role[_pid] == CONTROLLER && versions < VERSIONS)
#define IS_NEWER(v) (v < versions && STAMP(v) > STAMP(accepted[_pid]))

#define IN_TERM(t) \
  :: d_step { t <= TERMS && t > term[_pid] && IN(voters[accepted[_pid]], _pid) && !ABSTAINS -> \
       printf("node %d stands in term %d\n", _pid, t); \
       see_term(t); role[_pid] = CANDIDATE; count_vote(_pid) }

#define WITH_VERSION(v) \
  :: d_step { IS_NEWER(v) && !IN(committed, v) && IN_TIME(v) && NAMED(v) && !ABSTAINS -> \
       printf("node %d accepts version %d\n", _pid, v); take(v); count_ack(v) } \
  :: d_step { IS_NEWER(v) && IN(committed, v) -> \
       printf("node %d takes the committed version %d\n", _pid, v); take(v) }

#define WITH_NODE(n) \
  :: d_step { n < NODES && role[n] == CANDIDATE && term[n] > term[_pid] && UP_TO_DATE(n) && \
              IN(voters[accepted[n]], _pid) && !ABSTAINS -> \
       printf("node %d votes for node %d\n", _pid, n); see_term(term[n]); count_vote(n) } \
  :: d_step { n < NODES && n != _pid && IN(CHANGING, n) && MAY_PUBLISH && MAY_TOGGLE(n) -> \
       publish(1 << n, 0) } \
  :: d_step { n < NODES && n != _pid && ABSTAINS && !IN(heard, n) -> \
       printf("node %d hears node %d\n", _pid, n); \
       heard = heard | 1 << n; see_term(term[n]); a = TOLD(n); \
       accepted[_pid] = (IS_NEWER(a) -> a : accepted[_pid]); a = 0 }

/* Node `out` is to give its vote to node `in`. */
#define SWAP(out, in) \
  :: d_step { MAY_PUBLISH && MAY_CHANGE && !SWAPPING && out != _pid && \
              IN(CHANGING & voters[latest[_pid]], out) && \
              IN(CHANGING & ~voters[latest[_pid]], in) -> publish(1 << in, 1 << out | 1 << in) }

active [NODES] proctype Node() {
end:
  do
  IN_TERM(2) IN_TERM(3)
  WITH_VERSION(1) WITH_VERSION(2) WITH_VERSION(3) WITH_VERSION(4)
  WITH_NODE(0) WITH_NODE(1) WITH_NODE(2) WITH_NODE(3) WITH_NODE(4)
  :: d_step { MAY_PUBLISH && !OWN_TERM -> publish(0, shared[latest[_pid]]) }
#ifdef SWAPS
  SWAP(0, 3) SWAP(1, 3) SWAP(2, 3) SWAP(3, 2) SWAP(1, 2)
#endif
#ifdef TWO_AT_ONCE
  :: d_step { MAY_PUBLISH && MAY_CHANGE && _pid < 2 -> publish(12, 0) }
#endif
#ifdef LIVE
  :: d_step { check_election() }
#ifdef ONLY_SWAPS
  :: d_step { check_swap() }
#endif
#endif
#ifdef RESTORE
  :: d_step { MAY_PUBLISH && MAY_CHANGE -> publish(0, shared[latest[_pid]]) }
  :: d_step { _pid == VICTIM && !restored ->
       printf("node %d comes back with its first file\n", _pid);
       restored = true; term[_pid] = 1; accepted[_pid] = 0; step_down();
#ifndef NO_RECOVERY
       recovering = true
#endif
     }
  :: d_step { ABSTAINS && IN(committed & readmits, accepted[_pid]) ->
       printf("node %d has recovered by a commit\n", _pid);
       recovering = false; heard = 0; readmits = 0 }
  :: d_step { ABSTAINS && HEARD_ENOUGH &&
              (IN(committed, accepted[_pid]) || NAMED(accepted[_pid])) ->
       printf("node %d has recovered by what it heard\n", _pid);
       recovering = false; heard = 0; readmits = 0 }
#endif
  od
}
