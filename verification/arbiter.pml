/*
 * Nodes share an arbiter: one value with a read and a compare-and-set, here called a swap.  A swap
 * may take effect late, also after its caller has given up, and its answer may be late or lost.
 * Nodes pass their mandate on in pongs, which may be late.  A node may restart from an old disk.
 *
 * Time goes in ticks, and a mandate is the number of ticks that are left of it.  No value is
 * written twice, so a swap that takes effect makes all earlier reads and all other open swaps
 * useless.  The model drops those at once.  Any member may renew, and any node may take over,
 * whether or not a majority backs it.
 *
 * A1  No two groups have a mandate at the same time.
 * T1  Each gain has a greater token than all before it.
 */

#ifdef RESTORES
#define TERM 1
#define TAKEOVERS 1
#define GAINS 2
#define PONGS
#else
#define RESTORES 0
#endif
#ifndef NODES
#define NODES 2
#endif
#ifndef TERM
#define TERM 2
#endif
#ifndef TAKEOVERS                       /* that are tried */
#define TAKEOVERS 2
#endif
#ifndef GAINS
#define GAINS 0
#endif
#define FORMER 9                        /* a group that ran before it had an arbiter */

#define IDLE     0
#define READS    1
#define SWAPPING 2
#define SWAPPED  3

typedef Value { byte id, top }          /* a group and its ceiling; id 0: empty */
Value value, call[NODES], stray;        /* stray: a swap whose caller has given up */
byte state[NODES], age[NODES];          /* of the call */
byte watched[NODES];                    /* 0: has not read this value; else 1 + the ticks since */
byte tried[NODES], base[NODES];         /* the group that it tries to found, and its base */

byte group[NODES], token[NODES];        /* its metadata, and the greatest token there */
byte mandate[NODES], ceiling[NODES];
bool restored[NODES], behind[NODES];    /* behind: the consensus gives it no grant */

/* One ping is on its way at a time. */
byte pinger = NODES, ping_age, pong_mandate, pong_ceiling, pong_token;

byte last_token, gains, takeovers, restores, i, j;
bool A1 = true, T1 = true, REACH = true;

#define MAX(a, b) ((a) > (b) -> (a) : (b))
#define LEFT(whole, gone) ((whole) > (gone) -> (whole) - (gone) : 0)
#define ROOM (GAINS > 0)                /* between the tokens and a new ceiling */
#define ME _pid

#ifdef RENEWS_ENDED
#define HAS_RIGHT true
#else
#define HAS_RIGHT (mandate[ME] > 0 || value.id == 0)
#endif

#ifdef CLAIMS_ANY_VALUE
#define MAY_RENEW true
#else
#define MAY_RENEW (HAS_RIGHT && (value.id == group[ME] || value.id == 0))
#endif

#ifdef WAITS_TOO_LITTLE
#define HAS_WAITED (watched[ME] >= TERM)
#else
#define HAS_WAITED (watched[ME] > TERM)
#endif

#ifdef COUNTS_FROM_ANSWER
#define SWAP_LEFT TERM
#else
#define SWAP_LEFT LEFT(TERM, age[ME])
#endif

#ifdef COUNTS_FROM_PONG
#define PONG_LEFT pong_mandate
#else
#define PONG_LEFT LEFT(pong_mandate, ping_age)
#endif

#ifdef TAKES_FROM_LATER
#define PONG_COUNTS true
#else
#define PONG_COUNTS (pong_token <= token[ME])
#endif

#ifdef NO_CEILING
#define IS_BELOW true
#else
#define IS_BELOW (token[ME] < ceiling[ME])
#endif

#ifdef IGNORES_CEILING
#define NEXT_BASE token[ME]
#else
#define NEXT_BASE MAX(value.top, token[ME])
#endif

#ifdef LOWERS_CEILING
#define NEXT_CEILING (token[ME] + ROOM)
#else
#define NEXT_CEILING MAX(value.top, token[ME] + ROOM)
#endif

#ifdef LAGGING                          /* a member may miss versions */
#define HEARS(n) (n == ME)
#else
#define HEARS(n) (n == ME || group[n] == group[ME] && !restored[n])
#endif

inline end_call(n) { call[n].id = 0; call[n].top = 0; state[n] = IDLE; age[n] = 0 }
inline end_ping() {
  pinger = NODES; ping_age = 0; pong_mandate = 0; pong_ceiling = 0; pong_token = 0
}

inline store(swap) {
  value.id = swap.id; value.top = swap.top; stray.id = 0; stray.top = 0;
  printf("the arbiter stores group %d and the ceiling %d\n", value.id, value.top);
  for (i : 0 .. NODES - 1) {
    watched[i] = 0;
    if :: state[i] == SWAPPING -> end_call(i) :: else fi;
    if :: tried[i] != value.id && state[i] != SWAPPED -> tried[i] = 0; base[i] = 0 :: else fi
  }
  i = 0
}

/* Takes `j` ticks. */
inline take_mandate(bound) {
  mandate[ME] = MAX(mandate[ME], j); ceiling[ME] = MAX(ceiling[ME], bound);
  printf("node %d of group %d has %d ticks of a mandate\n", ME, group[ME], mandate[ME]);
  for (i : 0 .. NODES - 1) {
    A1 = A1 && (mandate[ME] == 0 || mandate[i] == 0 || group[i] == group[ME])
  }
  i = 0; j = 0; assert(A1)
}

inline start_over(next, first) {
  group[ME] = next; token[ME] = first; restored[ME] = false; behind[ME] = false;
  tried[ME] = 0; base[ME] = 0;
#ifndef KEEPS_MANDATE
  mandate[ME] = 0; ceiling[ME] = 0;
#endif
  if :: pinger == ME -> end_ping() :: else fi
}

inline give_up() {
  if :: state[ME] == SWAPPING -> stray.id = call[ME].id; stray.top = call[ME].top :: else fi;
  end_call(ME)
}

/* A node joins a group that has had a mandate, however long ago. */
#define JOIN(n) \
  :: d_step { group[n] != 0 && group[n] != group[ME] && value.id != 0 && \
              state[ME] == IDLE && !behind[n] -> \
       printf("node %d joins group %d\n", ME, group[n]); start_over(group[n], token[n]); \
       restored[ME] = restored[n]; take_mandate(0) }

active [NODES] proctype Node() {
  if :: ME == 0 -> group[ME] = FORMER :: true fi;
end:
  do
#ifdef WATCHES_FROM_REQUEST
  :: d_step { state[ME] == IDLE -> printf("node %d asks for the value\n", ME); state[ME] = READS }
#endif
  :: d_step { state[ME] <= READS && watched[ME] == 0 ->
       printf("node %d reads the value\n", ME); watched[ME] = 1 + age[ME]; end_call(ME) }
  :: d_step { state[ME] == IDLE && group[ME] != 0 && MAY_RENEW ->
       printf("node %d begins to renew\n", ME);
       call[ME].id = group[ME]; call[ME].top = NEXT_CEILING; state[ME] = SWAPPING }
  :: d_step { state[ME] == IDLE && HAS_WAITED && takeovers < TAKEOVERS ->
       printf("node %d begins to take over\n", ME);
       takeovers++; tried[ME] = takeovers; base[ME] = NEXT_BASE;
       call[ME].id = tried[ME]; call[ME].top = base[ME] + ROOM; state[ME] = SWAPPING }
  :: d_step { state[ME] == IDLE && tried[ME] != 0 && value.id == tried[ME] ->
       printf("node %d reads that its swap has taken effect\n", ME);
#ifdef TRUSTS_READ
       start_over(value.id, base[ME]); j = TERM; take_mandate(value.top)
#else
       call[ME].id = value.id; call[ME].top = value.top; state[ME] = SWAPPING
#endif
     }
  :: d_step { state[ME] == SWAPPING -> state[ME] = SWAPPED; store(call[ME]) }
  :: d_step { state[ME] == SWAPPED ->
       if
       :: call[ME].id != group[ME] ->
            printf("node %d founds group %d\n", ME, call[ME].id); start_over(call[ME].id, base[ME])
       :: else
       fi;
       j = SWAP_LEFT; take_mandate(call[ME].top); end_call(ME) }
#ifdef ERRORS
  :: d_step { state[ME] >= SWAPPING ->
       printf("node %d gets an error for its swap\n", ME); give_up() }
#endif
  JOIN(0) JOIN(1) JOIN(NODES - 1)
#ifdef PONGS
  :: d_step { pinger == NODES && group[ME] != 0 -> pinger = ME }
  :: d_step { pinger < NODES && pinger != ME && pong_mandate == 0 &&
              group[pinger] == group[ME] && mandate[ME] > 0 ->
       pong_mandate = mandate[ME]; pong_ceiling = ceiling[ME]; pong_token = token[ME] }
  :: d_step { pinger == ME && pong_mandate > 0 && PONG_COUNTS ->
       printf("node %d gets a pong\n", ME); j = PONG_LEFT; take_mandate(pong_ceiling); end_ping() }
  :: d_step { pinger == ME -> end_ping() }
#endif
  :: d_step { mandate[ME] > 0 && IS_BELOW && !behind[ME] && gains < GAINS ->
       printf("node %d gains a slot with the token %d\n", ME, token[ME] + 1);
       T1 = token[ME] >= last_token; assert(T1); last_token = token[ME] + 1; gains++;
#ifdef REACH_SUCCESSOR
       REACH = gains < 2 || takeovers == 0 || restores == 0; assert(REACH);
#endif
       for (i : 0 .. NODES - 1) {
         if
         :: HEARS(i) -> token[i] = last_token
         :: else -> behind[i] = behind[i] || group[i] == group[ME] && !restored[i]
         fi
       }
       i = 0 }
  :: d_step { restores < RESTORES && group[ME] != 0 && token[ME] > 0 ->
       printf("node %d restarts from an older disk, and a majority backs it\n", ME);
       restores++; give_up(); watched[ME] = 0; start_over(group[ME], token[ME] - 1);
       restored[ME] = true }
  od
}

active proctype World() {
end:
  do
  :: d_step { stray.id != 0 -> store(stray) }
  :: d_step {
       printf("a tick passes\n");
       for (i : 0 .. NODES - 1) {
         mandate[i] = LEFT(mandate[i], 1);
         if :: watched[i] > 0 && watched[i] <= TERM -> watched[i]++ :: else fi;
         if :: state[i] != IDLE && age[i] < TERM -> age[i]++ :: else fi
       }
       i = 0;
       if :: pinger < NODES && ping_age < TERM -> ping_age++ :: else fi }
  od
}
