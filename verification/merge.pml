/*
 * Two groups of one application find each other, and their members yield one by one.  A node that
 * yields takes a new id, so its former group counts it as replaced.  A set of nodes is given by
 * bits.  At first each node votes, and one voter of three may be dead, or two of the elder's.
 *
 * While the network is stormy, any lease may be renewed or not, and any hello may be heard or not.
 * A lease lasts until the next tick, and a hello is heard in its own tick or the next.  At any
 * moment the network may become calm: then a group with a majority has leases, and all hellos are
 * heard.
 *
 * M1  One of the groups always has a majority of its voters.
 * M2  In a calm network all living nodes end in one group, after a bounded number of steps.
 * T2  Then each grant has a greater token than any that the other group has given out.
 */

#ifndef ELDERS
#define ELDERS 3
#endif
#ifndef YOUNGERS
#define YOUNGERS 1
#endif
#ifndef YIELDS                          /* in the storm */
#define YIELDS 3
#endif
#ifndef QUIET                           /* ticks: more than two leases, with their hellos */
#define QUIET 3
#endif
#define NODES   (ELDERS + YOUNGERS)
#define ELDER   0
#define YOUNGER 1

#define IN(set, n) ((set) >> (n) & 1)
#define SIZE(s)    (IN(s, 0) + IN(s, 1) + IN(s, 2) + IN(s, 3) + IN(s, 4) + IN(s, 5))
#define MAX(a, b)  ((a) > (b) -> (a) : (b))
#define ME         _pid
#define BIT        (1 << ME)
#define MINE       IN(members[YOUNGER], ME)
#define IS_MEMBER  IN(members[ELDER] | members[YOUNGER], ME)

byte members[2];                        /* that live, and have not yielded */
byte voters[2], replaced[2];            /* replaced: the voters that have yielded */
byte dead, mourned[2];                  /* mourned: dead, and still in the metadata */
byte quiet[NODES];                      /* ticks since it has held or backed a lease */
byte said[2];                           /* ticks for which a hello with a lease may still come */

byte newest[2], oldest[2];              /* the tokens of a group's grants */
byte heritage[NODES];

byte yields, i, quorum;
bool ready, calm, M1 = true, M2 = true, T2 = true, REACH = true;

#define PRESENT(g)      (voters[g] & ~replaced[g] & ~dead)
#define IS_QUORUM(s, g) (2 * SIZE(s) > SIZE(voters[g]))
#define WORKS(g)        IS_QUORUM(PRESENT(g), g)

#define RECOVERS(g)     (members[g] != 0 && mourned[g] == 0 && \
                         !IS_QUORUM(voters[g] & ~replaced[g], g))

#define HEARD(g) (calm -> WORKS(g) : said[g] > 0)
#define IS_QUIET (calm -> !WORKS(MINE) : quiet[ME] >= QUIET)

#if defined(BOTH_YIELD)
#define GIVES_WAY true
#elif defined(ELDER_STAYS)
#define GIVES_WAY (MINE == YOUNGER)
#else
#define GIVES_WAY (MINE == YOUNGER || IS_QUIET)
#endif

#ifdef COMPARES_NEWEST
#define MUST_RAISE(g) (heritage[ME] > newest[g])
#else
#define MUST_RAISE(g) (heritage[ME] >= oldest[g])
#endif

inline stir(set) {
  for (i : 0 .. NODES - 1) { if :: IN(set, i) -> quiet[i] = 0 :: else fi }
  i = 0
}

inline join(g) {
  printf("node %d joins group %d\n", ME, g);
  members[g] = members[g] | BIT;
#ifdef TOKENS
  if
  :: MUST_RAISE(g) ->
       newest[g] = MAX(newest[g], heritage[ME]) + 1;
#ifndef KEEPS_GRANTS
       oldest[g] = newest[g]
#endif
  :: else
  fi;
  heritage[ME] = 0
#endif
}

inline choose_voters(g, set) {
  voters[g] = set; replaced[g] = 0; mourned[g] = 0; stir(set)
}

#define ASK(n) if :: IN(PRESENT(MINE), n) -> quorum = quorum | 1 << n :: true fi;

active [NODES] proctype Node() {
end_unborn:
  ready;
end:
  do
  :: atomic { !calm && IS_MEMBER && WORKS(MINE) ->
       ASK(0) ASK(1) ASK(2) ASK(3) ASK(4) ASK(5)
       if
       :: IS_QUORUM(quorum, MINE) ->
            printf("node %d of group %d gets a lease from the nodes %d\n", ME, MINE, quorum);
#ifdef BACKERS_YIELD
            quorum = 0;
#endif
            said[MINE] = 2; stir(quorum | BIT)
       :: else
       fi;
       quorum = 0 }
  :: d_step { IS_MEMBER && HEARD(1 - MINE) && GIVES_WAY && (calm || yields < YIELDS) ->
       printf("node %d YIELDS, and leaves group %d\n", ME, MINE);
       i = MINE; heritage[ME] = newest[i];
       members[i] = members[i] & ~BIT; replaced[i] = replaced[i] | voters[i] & BIT;
       i = 0; quiet[ME] = 0; yields++;
       M1 = WORKS(ELDER) || WORKS(YOUNGER); assert(M1);
       M2 = yields <= 2 * NODES; assert(M2) }
  :: d_step { !IS_MEMBER && !IN(dead, ME) && WORKS(ELDER) -> join(ELDER) }
  :: d_step { !IS_MEMBER && !IN(dead, ME) && WORKS(YOUNGER) && !(calm && WORKS(ELDER)) ->
       join(YOUNGER) }
  :: d_step { IS_MEMBER && !WORKS(MINE) && RECOVERS(MINE) && !(calm && WORKS(1 - MINE)) ->
       printf("node %d recovers group %d\n", ME, MINE); choose_voters(MINE, BIT) }
  :: d_step { !calm && IS_MEMBER && WORKS(MINE) &&
              (voters[MINE] != members[MINE] || replaced[MINE] != 0) ->
       printf("group %d makes its members the voters\n", MINE); choose_voters(MINE, members[MINE]) }
  od
}

active proctype World() {
  atomic {
    members[ELDER] = (1 << ELDERS) - 1; members[YOUNGER] = (1 << NODES) - 1 - members[ELDER];
    voters[ELDER] = members[ELDER]; voters[YOUNGER] = members[YOUNGER];
    if :: ELDERS > 2 -> mourned[ELDER] = 1 :: ELDERS > 2 -> mourned[ELDER] = 3 :: true fi;
    if :: YOUNGERS > 2 -> mourned[YOUNGER] = 1 << ELDERS :: true fi;
    dead = mourned[ELDER] | mourned[YOUNGER];
    printf("the nodes %d are dead\n", dead);
    members[ELDER] = members[ELDER] & ~dead; members[YOUNGER] = members[YOUNGER] & ~dead;
#ifdef TOKENS
    oldest[ELDER] = 1; newest[ELDER] = 3; oldest[YOUNGER] = 2;
    if :: newest[YOUNGER] = 2 :: newest[YOUNGER] = 4 fi;
#endif
    ready = true
  }
  do
  :: d_step {
       printf("a tick passes\n");
       for (i : 0 .. NODES - 1) {
         if :: IN(members[ELDER], i) && quiet[i] < QUIET -> quiet[i]++ :: else fi
       }
       for (i : 0 .. 1) { if :: said[i] > 0 -> said[i]-- :: else fi }
       i = 0 }
  :: d_step { printf("the network becomes calm\n");
       calm = true; yields = 0; said[ELDER] = 0; said[YOUNGER] = 0; stir(63) };
     break
  od;
  timeout;
  d_step {
    i = members[YOUNGER] != 0;
    M2 = (members[i] | dead) == (1 << NODES) - 1 && WORKS(i); assert(M2);
#ifdef TOKENS
    T2 = oldest[i] > newest[1 - i]; assert(T2);
#endif
#ifdef REACH_YOUNGER
    REACH = i == ELDER; assert(REACH)
#endif
  }
}
