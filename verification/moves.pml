/*
 * The end of a move of one slot.  The record changes in one step, and each shard applies it late.
 * A shard is one log here.  Hand-offs and requests arrive at any later time, and any number of
 * times.  The id of a move is the version that opened it.  One safe write stands for all.
 *
 * A forced change of the owner excuses earlier writes, and shards that have not applied it yet:
 * their leases are the subject of record_leases.pml.
 *
 * O1  At most one shard serves the slot.
 * C1  A shard that serves the slot has the acknowledged write.
 */

#ifndef SHARDS
#define SHARDS   3
#endif
#ifndef VERSIONS
#define VERSIONS 4                      /* after the first one */
#endif

#define IN(set, n) ((set) >> (n) & 1)
#define ME         (1 << _pid)

byte newest, tainted_at;
byte owner[VERSIONS + 1];
byte move[VERSIONS + 1];                /* the id of the open move, or 0 */
byte target[VERSIONS + 1];              /* by id */
byte handed, carries, taken;            /* ids, by bits: handed off; with the write; Take sent */

byte applied[3];
byte pending[3];                        /* the move in a shard's log that has not ended there */
byte has;                               /* shards with the write */
bool acknowledged;

bool O1 = true, C1 = true;

#define OPEN(s)  move[applied[s]]
#define OWNS(s)  (owner[applied[s]] == (s))
#define HAS_ROOM (newest < VERSIONS)

#ifdef TARGET_SERVES_EARLY
#define MAY_SERVE(s) (pending[s] == 0 -> OWNS(s) : target[pending[s]] == (s))
#else
#define MAY_SERVE(s) (pending[s] == 0 && OWNS(s))
#endif
#define SERVES(s) (MAY_SERVE(s) && applied[s] >= tainted_at)

#ifdef TAKE_WITHOUT_ID
#define MAY_GRANT(id) (move[newest] != 0 && target[move[newest]] == target[id])
#else
#define MAY_GRANT(id) (move[newest] == (id))
#endif

#ifdef TAKES_LATE_DATA
#define EXPECTS(id) (applied[_pid] >= (id))
#else
#define EXPECTS(id) (OPEN(_pid) == (id))
#endif

#ifdef ENDS_UNCOMMITTED                 /* the source goes on as soon as it has sent CallOff */
#define HAS_ENDED (OPEN(_pid) != pending[_pid] || OWNS(_pid))
#else
#define HAS_ENDED (OPEN(_pid) != pending[_pid])
#endif

#ifdef FORCE_KEEPS_MOVE
#define AFTER_FORCE move[newest - 1]
#else
#define AFTER_FORCE 0
#endif

inline commit(shard, id) { owner[newest + 1] = shard; newest++; move[newest] = id }

#define WITH_VERSION(v) \
  :: d_step { v <= newest && v > applied[_pid] -> \
       printf("shard %d applies version %d\n", _pid, v); applied[_pid] = v } \
  :: d_step { IN(handed, v) && target[v] == _pid && EXPECTS(v) && pending[_pid] != v -> \
       printf("shard %d logs the data of move %d, and sends Take\n", _pid, v); \
       pending[_pid] = v; taken = taken | 1 << v; has = has & ~ME | IN(carries, v) << _pid } \
  :: d_step { HAS_ROOM && IN(taken, v) && target[v] == _pid && MAY_GRANT(v) -> \
       commit(_pid, 0); printf("version %d grants the Take of move %d\n", newest, v) }

active [SHARDS] proctype Shard() {
end:
  do
  WITH_VERSION(1) WITH_VERSION(2) WITH_VERSION(3) WITH_VERSION(4) WITH_VERSION(5) WITH_VERSION(6)
  :: d_step { HAS_ROOM && move[newest] == 0 && owner[newest] != _pid ->
       commit(owner[newest], newest); target[newest] = _pid;
       printf("version %d opens a move to shard %d\n", newest, _pid) }
  :: d_step { HAS_ROOM && move[newest] != 0 && owner[newest] == _pid ->
       commit(_pid, 0); printf("version %d calls the move off\n", newest) }
  :: d_step { HAS_ROOM && tainted_at == 0 && owner[newest] != _pid ->
       commit(_pid, AFTER_FORCE); printf("version %d forces the slot on shard %d\n", newest, _pid);
       tainted_at = newest; acknowledged = false; has = 0; carries = 0 }
  :: d_step { OWNS(_pid) && pending[_pid] == 0 && OPEN(_pid) != 0 && !IN(handed, OPEN(_pid)) ->
       printf("shard %d hands the slot off in move %d\n", _pid, OPEN(_pid));
       pending[_pid] = OPEN(_pid); handed = handed | 1 << OPEN(_pid);
       carries = carries | IN(has, _pid) << OPEN(_pid);
#ifdef DROPS_EARLY
       has = has & ~ME
#endif
     }
  :: d_step { pending[_pid] != 0 && HAS_ENDED ->
       printf("shard %d ends move %d, and keeps the data only as the owner\n", _pid, pending[_pid]);
       pending[_pid] = 0; has = (OWNS(_pid) -> has : has & ~ME) }
  :: d_step { SERVES(_pid) && !acknowledged ->
       printf("shard %d ACKNOWLEDGES the write\n", _pid); acknowledged = true; has = has | ME }
  :: d_step { SERVES(_pid) ->
       printf("shard %d serves the slot\n", _pid);
       O1 = SERVES(0) + SERVES(1) + SERVES(2) == 1; assert(O1);
       C1 = !acknowledged || IN(has, _pid); assert(C1) }
  od
}
