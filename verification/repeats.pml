/*
 * Two writes to one slot are repeated at any time, and any attempt may arrive late.  The slot's
 * data has two homes: a leader, and a successor that is another copy or another shard.  Each home
 * has its own table, forgets at will, and may restart without the table.  No clock appears: a
 * write's `since` is any number.
 *
 * E1  No write is in the data twice, and a write that is answered as a repeat is in the data.
 */

#define WRITES 2
#define IN(set, n) ((set) >> (n) & 1)
#define MAX(a, b)  ((a) > (b) -> (a) : (b))

byte since[WRITES];
byte data[2], table[2];                 /* writes, by bits */
byte horizon[2], newest[2];
byte told;                              /* the horizon when a snapshot was announced */
bit leader;

bool E1 = true;

inline execute(home, write) {
  data[home] = data[home] | 1 << write;
  table[home] = table[home] | 1 << write;
  newest[home] = MAX(newest[home], since[write])
}

init {
  byte write, home;
  atomic { select(write : 1 .. 3); since[0] = write; select(write : 1 .. 3); since[1] = write }
  do
  :: atomic {
       select(write : 0 .. 1);
       select(home : 0 .. 1);
       if
       :: home == leader ->                                     /* an attempt arrives */
          if
          :: IN(table[home], write) -> E1 = IN(data[home], write)
          :: !IN(table[home], write) && since[write] > horizon[home] ->
             E1 = !IN(data[home], write);
             execute(home, write);
             printf("home %d executes write %d\n", home, write)
          :: else
          fi
       :: home != leader && IN(data[leader], write) && !IN(data[home], write) ->
          execute(home, write)                                  /* a follower does not judge */
       :: IN(table[home], write) ->
          table[home] = table[home] & ~(1 << write);
#ifndef FORGETS_SILENTLY
          horizon[home] = MAX(horizon[home], since[write]);
#endif
          printf("home %d forgets write %d\n", home, write)
       :: table[home] = 0;
#ifndef RESTART_KEEPS_HORIZON
          horizon[home] = MAX(horizon[home], newest[home]);
#endif
          printf("home %d restarts without its table\n", home)
       :: told = horizon[leader]
       :: home != leader ->
          data[home] = data[leader];
#ifdef SNAPSHOT_KEEPS_WRITES
          table[home] = table[home] | table[leader];
#else
          table[home] = table[leader];
#endif
#ifdef HORIZON_GOES_AHEAD
          horizon[home] = MAX(horizon[home], told);
#else
          horizon[home] = MAX(horizon[home], horizon[leader]);
#endif
#ifndef SNAPSHOT_KEEPS_NEWEST
          newest[home] = MAX(newest[home], (IN(table[home], 0) -> since[0] : 0));
          newest[home] = MAX(newest[home], (IN(table[home], 1) -> since[1] : 0));
#endif
          printf("home %d gets a snapshot\n", home)
       :: home != leader -> leader = home; printf("home %d leads\n", home)
       fi;
       assert(E1);
       write = 0; home = 0
     }
  od
}
