/*
 * Three copies of a shard restart at any time, and one of them may have gone back in time.
 *
 * Records are numbered in the order in which they are written, and a log is the set of its records.
 * So of two logs the greater number has come further, by term and then by offset.  That a winner is
 * an in-sync replica, and that a replaced leader commits nothing, is shown by rows.pml.
 *
 * C1  A leader has all acknowledged records.
 *     With WAIT_OVER a winner may give up waiting for the others, which can lose records.  Then C1
 *     is that no copy drops a record that it knows to be committed.
 */

#define N 3
#define RECORDS 4
#define NONE N
#define BIT(n) (1 << (n))
#define COUNT(s) (((s) & 1) + (((s) >> 1) & 1) + (((s) >> 2) & 1))

byte log[N];
byte committed[N];                      /* what a copy knows to be committed                  */
bool verified[N];                       /* it has caught up with a leader since its start     */
byte target[N];                         /* the leader's log when the link began               */
byte linked;                            /* the copies that follow the leader (bits)           */
byte in_sync = 7;
byte winner = NONE;
bool leads;                             /* the winner has written the first record of its term */
byte told;                              /* the copies that told of no more than it has (bits) */
byte written, acknowledged, has, k;
bool went_back;

/* Only some runs depend on the commit index; the others have far fewer states without it. */
#if defined(ONLY_COMMITTED) || defined(WAIT_OVER)
#define KNOWN(records) (records)
#else
#define KNOWN(records) 0
#endif

inline end_term() {
  winner = NONE; leads = false; linked = 0; told = 0; target[0] = 0; target[1] = 0; target[2] = 0
}
inline append(i) { log[i] = log[i] | BIT(written); written++ }
inline drop_last(i) {
  k = RECORDS - 1;
  do :: log[i] & BIT(k) -> break :: else -> k-- od;
  log[i] = log[i] & ~BIT(k); committed[i] = committed[i] & log[i]; k = 0
}
inline restart(i) {
  verified[i] = false; target[i] = 0; linked = linked & ~BIT(i);
  if :: winner == i -> end_term() :: else fi
}

#ifdef HEARS_NOBODY
#define HEARD(i) true
#else
#define HEARD(i) (2 * COUNT((told | BIT(i)) & in_sync) > COUNT(in_sync))
#endif
#if defined(NO_CHECK) || defined(WAIT_OVER)
#define MAY_LEAD(i) true
#else
#define MAY_LEAD(i) (verified[i] || HEARD(i))
#endif
#ifdef ONLY_COMMITTED
#define FURTHER(i) (committed[i] > log[winner])
#else
#define FURTHER(i) (log[i] > log[winner])
#endif
#ifdef DROPS_COMMITTED
#define MAY_FOLLOW(i) true
#else
#define MAY_FOLLOW(i) ((committed[i] & ~log[winner]) == 0)
#endif
#define ON_ALL(s) \
  (((s) & 1 -> log[0] : 255) & ((s) & 2 -> log[1] : 255) & ((s) & 4 -> log[2] : 255))

active [N] proctype Copy() {
  byte me = _pid;
end:
  do
#ifndef WAIT_OVER
  :: atomic { restart(me) }
#endif
  :: atomic { me == 0 && !went_back && log[me] != 0 ->
       went_back = true; restart(me);
       do :: log[me] != 0 -> drop_last(me) :: break od }
  :: atomic { (in_sync & BIT(me)) && written < RECORDS ->
       end_term(); winner = me;
#ifdef WRITES_FIRST
       if :: append(me) :: skip fi
#endif
     }
  :: atomic { winner != NONE && winner != me && !leads && !MAY_LEAD(winner) && !FURTHER(me) ->
       told = told | BIT(me) }
  :: atomic { winner == me && !leads && written < RECORDS && MAY_LEAD(me) ->
#ifndef WAIT_OVER
       has = log[me]; assert((has & acknowledged) == acknowledged); has = 0;
#endif
       leads = true; verified[me] = true; told = 0; linked = BIT(me); append(me) }
  :: atomic { winner == me && leads && written < RECORDS -> append(me) }
  /* A safe write is acknowledged when all in-sync replicas have it. */
  :: atomic { winner == me && leads && (linked & in_sync) == in_sync ->
       committed[me] = KNOWN(ON_ALL(in_sync));
#ifndef WAIT_OVER
       acknowledged = acknowledged | ON_ALL(in_sync)
#endif
     }
  :: atomic { leads && winner != me && !(linked & BIT(me)) && MAY_FOLLOW(me) ->
       log[me] = log[me] & log[winner];
       has = log[me]; assert((has & committed[me]) == committed[me]); has = 0;
       linked = linked | BIT(me); target[me] = (verified[me] -> 0 : log[winner]);
#ifdef VERIFIED_AT_ONCE
       verified[me] = true
#endif
     }
  :: atomic { leads && winner != me && (linked & BIT(me)) ->
       if
       :: log[me] != log[winner] ->
          do :: (log[winner] & ~log[me]) & BIT(k) -> break :: else -> k++ od;
          log[me] = log[me] | BIT(k); k = 0
       :: committed[me] = committed[me] | (committed[winner] & log[me])
       :: log[me] == log[winner] -> in_sync = in_sync | BIT(me)
       fi;
       if :: log[me] >= target[me] -> verified[me] = true; target[me] = 0 :: else fi }
  /* A copy is left behind, if two others have what the leader has. */
  :: atomic { leads && winner != me && in_sync == 7 && (linked | BIT(me)) == 7 &&
              ON_ALL(7 & ~BIT(me)) == log[winner] ->
       in_sync = 7 & ~BIT(me) }
  od
}
