/*
 * Leases under the record.  Three nodes may be voters.  The primaries 0 and 1 ask them for leases;
 * all other primaries appear in the record only, since their pings can only make a voter refuse
 * more.  Primary 0 begins with the slot, in row 0.  Node 1 is the primary of row 1 (SLOTS), or else
 * a replica in row 0.
 *
 * The index of a version is its stamp.  An uncommitted version may be replaced by one with the same
 * number (BRANCH).  Voter 0 may save slowly and restart (RESTART).  The list of voters may change
 * (LISTS).  Otherwise any two majorities share a voter, so only voter 0 is modelled: the others
 * are taken to back every primary and to accept every version.
 *
 * With SWAPS a fourth node takes the vote of voter 2 in a joint change, as in consensus.pml.  With
 * SPLIT voters 0 and 2 hear only primary 0 and voter 3 only primary 1, which shortens the search.
 *
 * There is no clock.  An answer lasts until somebody has to wait for its end, and a primary may
 * have received any subset of its answers.
 *
 * L1  Two primaries never serve the slot under a lease at the same time.
 */

#ifndef VERSIONS
#define VERSIONS 3                      /* after the first one */
#endif

#ifdef LISTS
#define FIRST_VOTERS 7
#else
#define FIRST_VOTERS 1
#endif

#ifdef SWAPS
#define PAIRS 8
#else
#define PAIRS 6
#endif

#define OTHER      2
#define NONE       15
#define IN(set, n) ((set) >> (n) & 1)
#define SIZE(s)    (IN(s, 0) + IN(s, 1) + IN(s, 2) + IN(s, 3))
#define MOST(s, l) (2 * SIZE((s) & (l)) > SIZE(l))
#define JOINT(s, l) (MOST(s, (l) & ~4) && MOST(s, (l) & ~8))
#define QUORUM(s, l) ((l) == 15 -> JOINT(s, l) : MOST(s, l))
#if defined(LEASE_BY_FORMER_LIST)
#define LEASED(s, l) MOST(s, ((l) == 15 -> 7 : (l)))
#elif defined(LEASE_BY_NEXT_LIST)
#define LEASED(s, l) MOST(s, ((l) == 15 -> 11 : (l)))
#else
#define LEASED(s, l) QUORUM(s, l)
#endif
#define MAX(x, y)  ((x) > (y) -> (x) : (y))
#ifdef SLOTS
#define ROW(p)     (p)
#else
#define ROW(p)     0
#endif

typedef Version { byte number, voters, owner, primary[2], fenced_at[2], seized_at[2] }
Version record[VERSIONS + 1];
byte newest, last, committed = 1, acks; /* last: the newest committed version */

byte applied[2], floor[2], handed_at[2];

/* By PAIR.  A promise is kept only while its answer can count. */
#define PAIR(v, p) (2 * (v) + (p))
byte answer[8] = NONE;                  /* the stamp that the answer names */
byte told[8] = NONE;                    /* the promise */
byte durable[4];

byte saving, saved[2] = NONE, to_save[2] = NONE, saved_commit;   /* voter 0 */
bool restarted;

byte list_at, early;                    /* early: answers from before the commit of list_at */
bool forgotten, removal_is_recent;      /* of primary 0 */

bool L1 = true;
byte a, b, c, serving;                  /* 0 between steps */

#define NEW             record[newest]
#define LEADS(p, s)     (record[s].primary[ROW(p)] == (p))
#define FENCED(p, s)    record[s].fenced_at[ROW(p)]
#define SEIZED(p, s)    record[s].seized_at[ROW(p)]
#define TELLS(p)        record[applied[p]].number
#define PENDING(v)      ((v) == 0 && saving != 0 -> saving : durable[v])
#define ALLOWS(p, s)    (LEADS(p, s) && TELLS(p) >= FENCED(p, s) && TELLS(p) >= SEIZED(p, s))
#define STALE(v, p, s)  (told[PAIR(v, p)] != NONE && \
                         (!LEADS(p, s) || FENCED(p, s) > told[PAIR(v, p)]))
#define BLOCKS(v, p, s) (STALE(v, 1 - p, s) && \
                         (ROW(0) == ROW(1) || SEIZED(p, s) > told[PAIR(v, 1 - p)]))

#if defined(BACKS_BY_PENDING)
#define MAY_BACK(v, p) ALLOWS(p, PENDING(v))
#define NAMED(v)       PENDING(v)
#elif defined(BACKS_BY_DURABLE)
#define MAY_BACK(v, p) ALLOWS(p, durable[v])
#define NAMED(v)       durable[v]
#else
#define MAY_BACK(v, p) (ALLOWS(p, durable[v]) && ALLOWS(p, PENDING(v)))
#define NAMED(v)       durable[v]
#endif

#if defined(NO_ANSWER_FLOOR)
#define COUNTS(p, s) true
#elif defined(FLOOR_BY_NUMBER)
#define COUNTS(p, s) (record[s].number >= record[floor[p]].number)
#else
#define COUNTS(p, s) ((s) >= floor[p])
#endif

/* A note that primary p sent when it had applied version s. */
#ifdef RELEASE_BY_TOLD
#define RELEASES(v, p, s) (!LEADS(p, s) && record[s].number >= told[PAIR(v, p)])
#else
#define RELEASES(v, p, s) (floor[p] > answer[PAIR(v, p)])
#endif

#ifdef ASSUMES_ACCEPTED
#define ASSUMED record[durable[0]].number
#else
#define ASSUMED saved_commit
#endif

#if defined(NO_LIST_WAIT)
#define ALL_APPLIED true
#elif defined(SKIPS_REMOVED)
#define ALL_APPLIED ((forgotten || applied[0] >= list_at) && applied[1] >= list_at)
#else
#define ALL_APPLIED ((forgotten || applied[0] >= list_at) && applied[1] >= list_at && \
                     !removal_is_recent)
#endif

#ifdef OWN_LIST
#define MAY_USE(p, s) ((s) == applied[p])
#define WITHIN(x, s)  ((x) != NONE)
#else
#define MAY_USE(p, s) ((s) >= applied[p])
#define WITHIN(x, s)  ((x) <= (s))
#endif
#define ANSWERED(p, s) (WITHIN(answer[p], s) | WITHIN(answer[2 + p], s) << 1 | \
                        WITHIN(answer[4 + p], s) << 2 | WITHIN(answer[6 + p], s) << 3)
#define KNOWS(p, s)    ((s) == applied[p] || answer[p] == (s) || answer[2 + p] == (s) || \
                        answer[4 + p] == (s) || answer[6 + p] == (s))

#ifdef BRANCH
#define MAY_PUBLISH (newest < VERSIONS)
#else
#define MAY_PUBLISH (newest < VERSIONS && newest == last)
#endif

inline check_leases() {
  for (a : 0 .. 1) {
    for (b : 0 .. newest) {
      c = MAY_USE(a, b) && KNOWS(a, b) && LEASED(ANSWERED(a, b), record[b].voters);
      c = c && LEADS(a, applied[a]) && record[applied[a]].owner == ROW(a);
      serving = serving | (c && applied[a] >= handed_at[a]) << a
    }
  }
  L1 = serving != 3; assert(L1);
  a = 0; b = 0; c = 0; serving = 0
}

inline expire(pair) { answer[pair] = NONE; told[pair] = NONE; early = early & ~(1 << (pair)) }

inline publish() {
  newest++; acks = 0;
  NEW.number = record[last].number + 1;
  NEW.voters = record[last].voters; NEW.owner = record[last].owner;
  for (a : 0 .. 1) {
    NEW.primary[a] = record[last].primary[a];
    NEW.fenced_at[a] = record[last].fenced_at[a]; NEW.seized_at[a] = record[last].seized_at[a]
  }
  a = 0; printf("version %d follows version %d: ", newest, last)
}

inline elect(row, p) {
  publish(); printf("node %d is the primary of row %d\n", p, row);
  NEW.primary[row] = p; NEW.fenced_at[row] = NEW.number
}

inline commit() {
  printf("version %d is committed\n", newest);
  last = newest; committed = committed | 1 << newest; acks = 0
}

inline accept(v, s) {
  printf("voter %d has saved version %d\n", v, s);
  durable[v] = s;
#ifdef LISTS
  acks = acks | (s != last && s == newest) << v;
  if
  :: QUORUM(acks, NEW.voters) ->
       if
       :: NEW.voters != record[last].voters || list_at == s ->
            list_at = s;
            for (a : 0 .. PAIRS - 1) { early = early | (answer[a] != NONE) << a }
            a = 0
       :: else
       fi;
       commit()
  :: else
  fi
#endif
}

inline apply(p, s) {
  printf("node %d applies version %d\n", p, s);
  if
  :: !LEADS(p, s) || FENCED(p, s) != FENCED(p, applied[p]) ||
     SEIZED(p, s) != SEIZED(p, applied[p]) -> floor[p] = s
  :: else
  fi;
  applied[p] = s;
  for (a : 0 .. PAIRS / 2 - 1) {
    if
    :: answer[PAIR(a, p)] != NONE && !COUNTS(p, answer[PAIR(a, p)]) -> expire(PAIR(a, p))
    :: else
    fi
  }
  a = 0
}

inline back(v, p) {
#ifndef BACKS_BOTH
  if
  :: BLOCKS(v, p, durable[v]) || BLOCKS(v, p, PENDING(v)) ->
       printf("voter %d waits out its promise to node %d\n", v, 1 - p); expire(PAIR(v, 1 - p))
  :: else
  fi;
#endif
  printf("voter %d backs node %d\n", v, p);
  expire(PAIR(v, p)); answer[PAIR(v, p)] = NAMED(v); told[PAIR(v, p)] = TELLS(p);
  check_leases()
}

#define SLOW(v) (RESTARTS && (v) == 0 && !restarted)
#ifdef RESTART
#define RESTARTS true
#else
#define RESTARTS false
#endif

#ifdef SPLIT
#define HEARS(v, p) ((v) == 1 || (p) == ((v) == 3))
#else
#define HEARS(v, p) true
#endif

#define PING(v, p) \
  :: d_step { HEARS(v, p) && LEADS(p, applied[p]) && MAY_BACK(v, p) && COUNTS(p, NAMED(v)) -> \
       back(v, p) }

#define ACCEPT(v, s) \
  :: d_step { s <= newest && s > durable[v] && !SLOW(v) -> accept(v, s) }

#define APPLY(p, s) \
  :: d_step { IN(committed, s) && s > applied[p] -> apply(p, s) } \
  :: d_step { RESTARTS && IN(committed, s) && s <= applied[p] && told[p] != NONE && \
              RELEASES(0, p, s) -> \
       printf("voter 0 gets the note of node %d from version %d\n", p, s); told[p] = NONE }

#define WITH_VERSION(s) ACCEPT(0, s) APPLY(0, s) APPLY(1, s) \
  :: d_step { s <= newest && s > durable[0] && SLOW(0) && saving == 0 -> \
       printf("voter 0 begins to save version %d\n", s); saving = s; \
       to_save[0] = (STALE(0, 0, s) -> told[0] : NONE); \
       to_save[1] = (STALE(0, 1, s) -> told[1] : NONE) }

inline change_list(v) {
  if
  :: !ALL_APPLIED ->
       printf("the controller waits for one lease length\n"); removal_is_recent = false;
       for (a : 0 .. PAIRS - 1) {
         if
         :: IN(early, a) -> expire(a)
         :: else
         fi
       }
  :: else
  fi;
  publish(); NEW.voters = NEW.voters ^ 1 << v; early = 0;
  printf("the voters are %d (by bits)\n", NEW.voters)
}

proctype Events() {
end:
  do
  PING(0, 0) PING(0, 1)
  WITH_VERSION(1) WITH_VERSION(2) WITH_VERSION(3) WITH_VERSION(4)
#ifdef RESTART
  :: d_step { saving != 0 ->
       saved_commit = record[saving].number - !IN(committed, saving);
       accept(0, saving); saving = 0;
       saved[0] = to_save[0]; saved[1] = to_save[1]; to_save[0] = NONE; to_save[1] = NONE }
  :: d_step { !restarted ->
       printf("voter 0 restarts\n"); restarted = true;
       for (a : 0 .. 1) {
#ifdef SAVES_NO_PROMISES
         saved[a] = NONE;
#endif
         told[a] = (saved[a] == NONE && LEADS(a, durable[0]) -> ASSUMED : saved[a]);
         told[a] = (answer[a] == NONE -> NONE : told[a]); saved[a] = NONE; to_save[a] = NONE
       }
       a = 0; saving = 0; saved_commit = 0 }
#endif
#ifndef LISTS
  :: d_step { newest != last -> commit() }
  :: d_step { MAY_PUBLISH && record[last].primary[0] != 0 -> elect(0, 0) }
  :: d_step { MAY_PUBLISH && record[last].primary[0] == 0 -> elect(0, OTHER) }
#endif
#ifdef SLOTS
  :: d_step { MAY_PUBLISH ->
       publish(); printf("the other row seizes the slot\n");
       NEW.fenced_at[NEW.owner] = NEW.number; NEW.owner = 1 - NEW.owner;
       NEW.seized_at[NEW.owner] = NEW.number }
  :: d_step { MAY_PUBLISH ->            /* the primary of the source has stopped serving */
       publish(); printf("the other row takes the slot in an agreed move\n");
       a = NEW.owner; b = 1 - a; NEW.owner = b;
       handed_at[a] = (NEW.primary[a] == a -> newest : handed_at[a]);
#ifndef TAKE_DROPS_FENCE
       NEW.seized_at[b] = MAX(NEW.seized_at[b], MAX(NEW.seized_at[a], NEW.fenced_at[a]));
#endif
       a = 0; b = 0 }
#else
  :: d_step { MAY_PUBLISH && record[last].primary[0] != 1 -> elect(0, 1) }
#endif
#ifdef SWAPS
  :: d_step { MAY_PUBLISH && record[last].voters != 11 -> change_list(3) }
  :: d_step { MAY_PUBLISH && record[last].voters == 15 -> change_list(2) }
  PING(3, 0) PING(3, 1) ACCEPT(3, 1) ACCEPT(3, 2) ACCEPT(3, 3)
#elif defined(LISTS)
  :: d_step { MAY_PUBLISH && !forgotten && record[last].primary[0] == 0 ->
       elect(0, 1); printf("node 0 is no member any more\n");
       forgotten = true; removal_is_recent = true; list_at = newest }
  :: d_step { MAY_PUBLISH && IN(record[last].voters, 2) -> change_list(2) }
  :: d_step { MAY_PUBLISH && !IN(record[last].voters, 2) -> change_list(1) }
#endif
#ifdef LISTS
  PING(1, 0) PING(1, 1) PING(2, 0) PING(2, 1)
  ACCEPT(1, 1) ACCEPT(1, 2) ACCEPT(1, 3) ACCEPT(2, 1) ACCEPT(2, 2) ACCEPT(2, 3)
#endif
  od
}

init { atomic { record[0].voters = FIRST_VOTERS; record[0].primary[1] = 1; run Events() } }
