/*
 * The voters replicate the record.  Controllers are elected and change the list of voters, and one
 * node may come back with its first state file (RESTORE).
 *
 * A version is a number here.  A published version may reach any node at any later time.  A
 * controller accepts its own version as any other voter does, so the version may leave before the
 * controller has saved it, and the controller may crash in between.
 *
 * S1  A term has at most one controller.
 * R1  The committed versions form one chain.
 * R2  Whichever node dies, a controller can be elected if each list keeps a majority (LIVE).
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
#ifndef VICTIM
#define VICTIM   0                      /* the node whose file is restored */
#endif

#define ALL        ((1 << NODES) - 1)
#define ME         (1 << _pid)
#define IN(set, n) ((set) >> (n) & 1)
#define SIZE(s)    (IN(s, 0) + IN(s, 1) + IN(s, 2) + IN(s, 3) + IN(s, 4))
#define MOST(s, l) (2 * SIZE((s) & (l)) > SIZE(l))
#define STAMP(v)   (8 * made_in[v] + (v))

byte made_in[VERSIONS] = 1;             /* the term of a version */
byte voters[VERSIONS] = LIST;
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

bool S1 = true, R1 = true, R2 = true;
byte a, b, c;                           /* 0 between steps */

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
  :: MOST(count[n], voters[accepted[n]]) ->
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
         :: MOST(count[a], voters[v]) ->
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

inline publish(toggled) {
  made_in[versions] = term[_pid];
  voters[versions] = voters[latest[_pid]] ^ (toggled);
  history[versions] = history[latest[_pid]] | 1 << versions;
  readmits = readmits | recovering << versions;
  printf("node %d publishes version %d after %d, with the voters %d (by bits)\n",
         _pid, versions, latest[_pid], voters[versions]);
  latest[_pid] = versions; count[_pid] = 0; versions++
}

/* This node is dead.  Does one of the others get the votes of its list? */
inline check_election() {
  R2 = false;
  for (a : 0 .. versions - 1) { R2 = R2 || !MOST(ALL & ~ME, voters[a]) }
  for (a : 0 .. NODES - 1) {
    c = 0;
    for (b : 0 .. NODES - 1) { c = c | (STAMP(accepted[b]) <= STAMP(accepted[a])) << b }
    b = voters[accepted[a]];
    R2 = R2 || (a != _pid && IN(b, a) && MOST(c & ~ME, b))
  }
  printf("node %d dies\n", _pid);
  assert(R2);
  a = 0; b = 0; c = 0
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
  :: d_step { n < NODES && n != _pid && IN(CHANGING, n) && MAY_PUBLISH && MAY_CHANGE -> \
       publish(1 << n) } \
  :: d_step { n < NODES && n != _pid && ABSTAINS && !IN(heard, n) -> \
       printf("node %d hears node %d\n", _pid, n); \
       heard = heard | 1 << n; see_term(term[n]); a = TOLD(n); \
       accepted[_pid] = (IS_NEWER(a) -> a : accepted[_pid]); a = 0 }

#ifndef CHANGING
#define CHANGING ALL                    /* the nodes that may be added or removed */
#endif

active [NODES] proctype Node() {
end:
  do
  IN_TERM(2) IN_TERM(3)
  WITH_VERSION(1) WITH_VERSION(2) WITH_VERSION(3) WITH_VERSION(4)
  WITH_NODE(0) WITH_NODE(1) WITH_NODE(2) WITH_NODE(3) WITH_NODE(4)
  :: d_step { MAY_PUBLISH && !OWN_TERM -> publish(0) }
#ifdef TWO_AT_ONCE
  :: d_step { MAY_PUBLISH && MAY_CHANGE && _pid < 2 -> publish(12) }
#endif
#ifdef LIVE
  :: d_step { check_election() }
#endif
#ifdef RESTORE
  :: d_step { MAY_PUBLISH && MAY_CHANGE -> publish(0) }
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
