/*
 * One row of the record: the primary of a shard, its term and its in-sync set.  The record changes
 * in one step here, as consensus.pml allows.  Three nodes apply it late, requests arrive late, and
 * the controller may take any primary for failed.  One node may restart, or lose its data.
 *
 * Bits 0 to 2 of a set are the first copies of the nodes, and bit 3 is the copy that replaces the
 * lost one.  One safe write stands for all.
 *
 * C1  The primary of the newest term has the acknowledged write.
 */

#ifndef TERMS
#define TERMS 2
#endif
#ifndef SETS
#define SETS  2                         /* proposed in all terms together */
#endif

#define NONE       7
#define IN(set, n) ((set) >> (n) & 1)
#ifdef SAME_NUMBER
#define COPY(n)    (1 << (n))
#else
#define COPY(n)    (emptied == (n) -> 8 : 1 << (n))
#endif

byte row_term = 1, row_set = 3, row_version;
byte primary[TERMS + 1];
byte elected_for[TERMS + 1] = 1;        /* a copy; 0 if none, or if its process has ended */

byte set_term[SETS + 1], set_members[SETS + 1], sets;   /* requests; the index is the version */

byte applied[3] = 1;                    /* the term that a node knows */
byte emptied = NONE;
bool disturbed, written, acknowledged;
byte has;                               /* nodes with the write */

/* What a node remembers as the primary of the term that it knows. */
byte waits[3] = {2, 0, 0};
byte caught_up[3] = {2, 0, 0};
byte proposed[3] = {2, 0, 0};
byte confirmed[3], last[3];
byte begun[3] = {1, 0, 0};              /* a set of its own term is committed */

bool C1 = true;
byte a;

#define MY_TERM applied[_pid]
#ifdef PROCESS_ONLY                     /* the election names no copy */
#define ELECTED(n) (elected_for[applied[n]] != 0)
#else
#define ELECTED(n) (elected_for[applied[n]] == COPY(n))
#endif
#define LEADS(n) (primary[applied[n]] == (n) && ELECTED(n))

#ifdef UNELECTED_GIVES
#define GIVES(n) (primary[applied[n]] == (n))
#else
#define GIVES(n) LEADS(n)
#endif

#define FOLLOWS(n) (applied[n] == MY_TERM)

#ifdef ELECTS_ANY
#define ADMITTED(c) true
#else
#define ADMITTED(c) (row_set & (c))
#endif

#ifdef ANY_SET_VERSION
#define MAY_GRANT(v) (set_term[v] == row_term)
#else
#define MAY_GRANT(v) (set_term[v] == row_term && v > row_version)
#endif

#ifdef ADDS_UNCHECKED
#define READY waits[_pid]
#else
#define READY caught_up[_pid]
#endif

inline forget() {
  waits[_pid] = 0; caught_up[_pid] = 0; proposed[_pid] = 0; confirmed[_pid] = 0;
  last[_pid] = 0; begun[_pid] = false
}

inline new_term(copy) {
  row_term++; row_version = 0; primary[row_term] = _pid; elected_for[row_term] = copy
}

/* The primary does without the copies that the set leaves out. */
inline narrow_to(members) {
  waits[_pid] = waits[_pid] & ~(proposed[_pid] & ~(members));
  caught_up[_pid] = caught_up[_pid] & waits[_pid];
  proposed[_pid] = proposed[_pid] & (members)
}

inline propose(others) {
  sets++; set_term[sets] = MY_TERM; set_members[sets] = others | COPY(_pid);
  printf("node %d proposes the set %d (by bits) as version %d\n", _pid, set_members[sets], sets);
  last[_pid] = sets; proposed[_pid] = proposed[_pid] | others;
#ifdef NEWEST_SET_ONLY
  narrow_to(others)
#endif
}

#define WITH_NODE(n) \
  :: d_step { n != _pid && GIVES(n) && FOLLOWS(n) -> \
       printf("node %d copies from node %d\n", _pid, n); \
       has = has & ~(1 << _pid) | IN(has, n) << _pid; \
       caught_up[n] = caught_up[n] | waits[n] & COPY(_pid); \
       confirmed[n] = confirmed[n] | IN(has, n) * COPY(_pid) } \
  :: d_step { n != _pid && LEADS(_pid) && sets < SETS && !(waits[_pid] & COPY(n)) -> \
       printf("node %d waits for node %d\n", _pid, n); waits[_pid] = waits[_pid] | COPY(n) }

#define WITH_TERM(t) \
  :: d_step { t <= row_term && t > MY_TERM -> \
       printf("node %d applies term %d\n", _pid, t); MY_TERM = t; forget() }

#define WITH_OTHERS(s) \
  :: d_step { LEADS(_pid) && sets < SETS && (s & ~READY) == 0 -> propose(s) }

/* The request may have left before the node lost the copy that it names. */
#define WITH_COPY(c) \
  :: d_step { row_term < TERMS && ADMITTED(c) -> \
       new_term(c); printf("node %d is elected in term %d\n", _pid, row_term) }

active [3] proctype Node() {
end:
  do
  WITH_NODE(0) WITH_NODE(1) WITH_NODE(2)
  WITH_TERM(2) WITH_TERM(3)
  WITH_OTHERS(0) WITH_OTHERS(1) WITH_OTHERS(2) WITH_OTHERS(3) WITH_OTHERS(4) WITH_OTHERS(5)
  WITH_OTHERS(6) WITH_OTHERS(8) WITH_OTHERS(9) WITH_OTHERS(10) WITH_OTHERS(12)
  WITH_COPY(1 << _pid) WITH_COPY(COPY(_pid))
  :: d_step { row_term < TERMS && primary[row_term] != _pid ->
       new_term(0); printf("the primary is forgotten, and node %d takes its place\n", _pid) }
  :: d_step { LEADS(_pid) && last[_pid] != 0 && MY_TERM == row_term && row_version == last[_pid] ->
       printf("node %d sees that its set is committed\n", _pid);
       narrow_to(row_set); last[_pid] = 0; begun[_pid] = true }
  :: d_step { LEADS(_pid) && !written ->
       printf("node %d takes the write\n", _pid); written = true; has = 1 << _pid }
  :: d_step { LEADS(_pid) && begun[_pid] && IN(has, _pid) && !acknowledged &&
              (waits[_pid] & ~confirmed[_pid]) == 0 ->
       printf("node %d ACKNOWLEDGES the write\n", _pid); acknowledged = true }
  :: d_step { !disturbed ->
       printf("node %d loses its data\n", _pid);
       disturbed = true; emptied = _pid; has = has & ~(1 << _pid); forget() }
  :: d_step { !disturbed ->
       printf("node %d restarts\n", _pid); disturbed = true;
#ifdef RESUMES                          /* it leads on, by the set that the row has now */
       waits[_pid] = (LEADS(_pid) -> row_set & ~COPY(_pid) : 0); proposed[_pid] = waits[_pid];
       caught_up[_pid] = waits[_pid]
#else
       for (a : 1 .. row_term) { elected_for[a] = (primary[a] == _pid -> 0 : elected_for[a]) }
       a = 0; forget();
#endif
     }
  :: d_step { acknowledged && LEADS(_pid) && MY_TERM == row_term ->
       C1 = IN(has, _pid); assert(C1) }
  od
}

#define GRANT(v) \
  :: d_step { v <= sets && MAY_GRANT(v) -> \
       printf("the set of version %d is committed\n", v); \
       row_set = set_members[v]; row_version = v }

active proctype Controller() {
end:
  do
  GRANT(1) GRANT(2) GRANT(3)
  od
}
