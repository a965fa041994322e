/*
 * An operator forces a new generation of the record, at up to two nodes.  Nodes 0 to 2 are the
 * voters of the parent generation, and node 3 is a replica.  The network is whole at first, changes
 * CUTS times, and has at most two sides.  The parent may publish one more version, and its in-sync
 * copies, nodes 0 and 1, may acknowledge one safe write.  The id of a child is 1 or 2.
 *
 * G1  No node gives up a write that was acknowledged after its new generation was made.
 * G2  No node gives up a version that is newer than the base of its new generation.
 * G3  If the network is cut only once, the nodes of a side end in one generation, unpledged.
 */

#ifndef CUTS
#define CUTS 2
#endif

#define VOTERS     7
#define COPIES     3
#define ME         (1 << _pid)
#define IN(set, n) ((set) >> (n) & 1)
#define MOST(s)    (IN(s, 0) + IN(s, 1) + IN(s, 2) >= 2)
#define ASKING     1
#define MADE       2
#define GIVEN_UP   3

byte side, cuts;                        /* the nodes that are cut off from node 3 */
byte accepted;                          /* the nodes that hold the parent's new version */
bool acknowledged;

/* By child. */
byte phase[3], maker[3], pledged[3], members[3], base[3], adopted[3];
bool misses_write[3];

bool G1 = true, G2 = true, G3 = true;

#define REACH     (IN(side, _pid) -> side : 15 & ~side)
#define PARENT    (15 & ~(adopted[1] | adopted[2]))
#define FREE      (PARENT & ~(pledged[1] | pledged[2]))
#define MAKES(c)  (phase[c] == ASKING && maker[c] == _pid)
#define HEARS(c)  IN(REACH, maker[c])
#define HEALTHY   MOST(REACH & FREE & VOTERS)

#ifdef PLEDGED_GOES_ON
#define WORKING PARENT
#else
#define WORKING FREE
#endif

#if defined(ADOPTS_BY_STAMP)            /* unless the node hears a majority of the parent */
#define MAY_ADOPT(c) (IN(members[c], _pid) || IN(accepted, _pid) <= base[c] && !HEALTHY)
#else
#define MAY_ADOPT(c) IN(members[c], _pid)
#endif

#ifdef OWN_RECORD
#define TOLD(c) (maker[c] == _pid && IN(accepted, _pid))
#else
#define TOLD(c) IN(accepted, _pid)
#endif

#ifdef ASKS_NO_PLEDGES
#define ALL_PLEDGED(c) true
#else
#define ALL_PLEDGED(c) ((REACH & ~members[c]) == 0)
#endif

#ifdef MAKERS_PLEDGE                    /* to each other, and both go on */
#define MAY_PLEDGE(c) true
#else
#define MAY_PLEDGE(c) (!MAKES(3 - c))
#endif

#ifdef PLEDGE_TIMES_OUT
#define RELEASED(c) (!MAKES(c))
#else
#define RELEASED(c) (HEARS(c) && (phase[c] == GIVEN_UP || phase[c] == MADE && !MAY_ADOPT(c)))
#endif

inline pledge(c) {
  printf("node %d pledges itself to child %d\n", _pid, c);
  pledged[c] = pledged[c] | ME;
  if
  :: phase[c] == ASKING -> members[c] = members[c] | ME; base[c] = base[c] | TOLD(c)
  :: else
  fi
}

inline adopt(c) {
  printf("node %d adopts child %d\n", _pid, c);
  G1 = !misses_write[c] || !IN(COPIES, _pid); assert(G1);
  G2 = IN(accepted, _pid) <= base[c]; assert(G2);
  adopted[c] = adopted[c] | ME; pledged[1] = pledged[1] & ~ME; pledged[2] = pledged[2] & ~ME;
  phase[3 - c] = (MAKES(3 - c) -> GIVEN_UP : phase[3 - c])
}

#define WITH_CHILD(c) \
  :: d_step { phase[c] == 0 && IN(PARENT, _pid) && !HEALTHY && !MAKES(3 - c) && \
              (c == 2 || !IN(pledged[2], _pid)) -> \
       printf("the operator asks node %d for child %d\n", _pid, c); \
       phase[c] = ASKING; maker[c] = _pid; pledge(c) } \
  :: d_step { phase[c] == ASKING && HEARS(c) && IN(PARENT & ~members[c], _pid) && !HEALTHY && \
              MAY_PLEDGE(c) -> pledge(c) } \
  :: d_step { MAKES(c) && ALL_PLEDGED(c) -> \
       printf("node %d MAKES child %d\n", _pid, c); phase[c] = MADE; adopt(c) } \
  :: d_step { MAKES(c) && (HEALTHY || (REACH & ~PARENT) != 0 && !IN(members[3 - c], _pid) || \
                           c == 1 && phase[2] == ASKING && HEARS(2)) -> \
       printf("node %d gives child %d up\n", _pid, c); phase[c] = GIVEN_UP } \
  :: d_step { IN(pledged[c], _pid) && RELEASED(c) -> \
       printf("node %d drops its pledge to child %d\n", _pid, c); pledged[c] = pledged[c] & ~ME } \
  :: d_step { IN(PARENT, _pid) && (REACH & adopted[c]) != 0 && MAY_ADOPT(c) -> adopt(c) }

#define CUT(s) \
  :: d_step { _pid == 0 && cuts < CUTS && side != s -> \
       printf("the nodes %d (by bits) are cut off from the others\n", s); side = s; cuts++ }

#define SETTLED(s) (((s) & FREE) == (s) || ((s) & adopted[1]) == (s) || ((s) & adopted[2]) == (s))

active [4] proctype Node() {
end:
  do
  WITH_CHILD(1) WITH_CHILD(2)
  CUT(0) CUT(1) CUT(2) CUT(3) CUT(4) CUT(5) CUT(6) CUT(7)
  :: d_step { IN(WORKING & ~accepted, _pid) && (_pid == 0 || (REACH & accepted & PARENT) != 0) ->
       printf("node %d accepts the new version of the parent\n", _pid); accepted = accepted | ME }
  :: d_step { _pid == 0 && !acknowledged && (REACH & WORKING & COPIES) == COPIES ->
       printf("the parent ACKNOWLEDGES the write\n"); acknowledged = true;
       misses_write[1] = phase[1] == MADE; misses_write[2] = phase[2] == MADE }
  :: _pid == 0 && timeout ->
       G3 = cuts > 1 || SETTLED(side) && SETTLED(15 & ~side); assert(G3); break
  od
}
