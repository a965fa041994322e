/* Of three nodes, one may be slow and another may die. Each node leads some shard and reports the
 * nodes that hold its writes up; the controller has the last report of each, however old. Some
 * reports are accidents and name any node. A node whose links are slow finds all others late alike.
 * The model follows one shard, with a copy at each node and a `min_copies` of two. rows.pml shows
 * that no change of a set or a primary loses a write, whatever its reason.
 *
 * The model has no times. It assumes that a slow node is reported again within a node timeout, and
 * that hiccups of all nodes cause no more than two accidents.
 *
 * V1  Fewer than half of the nodes are set aside.
 * V2  No in-sync set has fewer than two copies, and at rest the primary and two of its set live.
 * V3  At rest and with all alive, the slow node alone is set aside, and has no role.
 * V4  There is one verdict at most for the slow node, and one for each accident.
 */

#define NODES 3
#define ACCIDENTS 2
#define NONE NODES
#define BIT(n) (1 << (n))
#define HAS(set, n) (((set) >> (n)) & 1)
#define ALL (BIT(NODES) - 1)
#define COUNT(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2))
#define ALIVE (ALL & ~BIT(dead))

byte slow, dead = NONE, primary, controller;
bool slow_links, calm;
byte aside, in_sync = ALL;   /* Sets of nodes, as are the reports. */
byte said[NODES];
byte accidents, verdicts;

bool V1 = true, V2 = true, V3 = true, V4 = true, REACH = true;

/* What a node reports once it has compared the others for long enough. Two copies cannot be
 * compared. */
#define SLOW (dead == NONE -> BIT(slow) & ALL : 0)
#ifdef REPORTS_ALL_PEERS
#define TRUTH(n) ((n) == slow && slow_links && dead == NONE -> ALL & ~BIT(n) : SLOW)
#else
#define TRUTH(n) ((n) == slow && slow_links -> 0 : SLOW)
#endif

byte n, other, blame, most, worst, wanted, reported;
bool fresh;

/* Computes what the controller and the primary would do now. */
inline look() {
  most = 0; worst = NONE; reported = 0; fresh = true;
  for (n : 0 .. NODES - 1) {
    reported = reported | said[n];
    fresh = fresh && (n == dead || said[n] == TRUTH(n));
    blame = (HAS(aside, n) -> 0 : 3 * COUNT(said[n] & ~aside & ~BIT(n)));
    for (other : 0 .. NODES - 1) {
      blame = blame + (HAS(aside, other) -> 0 : 4 * HAS(said[other], n))
    }
    if
    :: !HAS(aside, n) && blame > most -> most = blame; worst = n
    :: else
    fi
  }
  wanted = (ALIVE & ~aside) | BIT(primary);
  wanted = (COUNT(wanted) < 2 -> ALIVE : wanted);
#ifdef LEAVES_ALONE
  wanted = (ALIVE & ~aside) | BIT(primary);
#endif
#ifdef STAYS_IN_SYNC
  wanted = ALIVE;
#endif
  n = 0; other = 0; blame = 0; most = 0
}

#ifdef NO_LIMIT
#define HAS_ROOM true
#else
#define HAS_ROOM (2 * (COUNT(aside) + 1) < NODES)
#endif
/* A node timeout is long enough for all reports to be renewed. */
#ifdef RETURNS_UNPROVEN
#define WELL (aside & ALIVE)
#else
#define WELL (fresh * (aside & ALIVE & ~reported))
#endif
#define ELIGIBLE (in_sync & ALIVE)
#ifdef KEEPS_PRIMARY
#define HEIRS 0
#else
#define HEIRS (in_sync & ALIVE & ~aside)
#endif

inline one_of(set, node) {
  if
  :: HAS(set, 0) -> node = 0
  :: HAS(set, 1) -> node = 1
  :: HAS(set, 2) -> node = 2
  fi
}

init {
  atomic {
    if
    :: one_of(ALL, slow)
    :: one_of(ALL, slow); slow_links = true
    :: slow = NONE
    fi;
    one_of(ALL, controller);
    printf("node %d is slow, and node %d the controller\n", slow, controller);
    d_step { look() }
  }
end:
  do
  :: atomic {
       if
       :: !calm -> calm = true
       :: !calm && accidents < ACCIDENTS ->
          accidents++; one_of(ALIVE, n); one_of(ALL, other); said[n] = said[n] | BIT(other);
          printf("node %d reports node %d by accident\n", n, other)
       :: !calm && dead == NONE ->
          one_of(ALL & ~BIT(slow), dead); said[dead] = 0; printf("node %d dies\n", dead)
       :: !fresh -> one_of(ALIVE, n); said[n] = TRUTH(n); printf("node %d reports\n", n)
       :: worst != NONE && HAS_ROOM ->
          aside = aside | BIT(worst); verdicts++; printf("node %d is set aside\n", worst)
       :: WELL != 0 -> one_of(WELL, n); aside = aside & ~BIT(n); printf("node %d returns\n", n)
       :: primary != dead && in_sync != wanted ->
          in_sync = wanted; V2 = COUNT(in_sync) >= 2;
          printf("the in-sync set becomes %d\n", in_sync)
       :: primary != dead && HAS(aside, primary) && HEIRS != 0 ->
          one_of(HEIRS, primary); printf("the shard is handed to node %d\n", primary)
       :: primary == dead && ELIGIBLE != 0 ->
          one_of(ELIGIBLE, primary); printf("node %d is elected\n", primary)
       :: controller == dead -> one_of(ALIVE, controller)
#ifndef KEEPS_OFFICE
       :: HAS(aside, controller) && 2 * (COUNT(ALIVE) - 1) > NODES ->
          one_of(ALIVE & ~aside, controller); printf("node %d is the controller\n", controller)
#endif
       :: else ->
          V2 = primary != dead && COUNT(in_sync & ALIVE) >= 2;
          V3 = dead != NONE || (aside == (BIT(slow) & ALL) && !HAS(in_sync, slow) &&
                                primary != slow && controller != slow);
          printf("all is at rest\n")
       fi;
       d_step { look() };
       REACH = !(HAS(aside, primary) && primary == slow && dead == 0);
       V1 = 2 * COUNT(aside) < NODES;
       V4 = verdicts <= accidents + 1;
       assert(V1);
       assert(V2);
       assert(V3);
       assert(V4);
#ifdef REACH_SLOW_ELECTED
       assert(REACH);
#endif
     }
  od
}
