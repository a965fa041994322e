/*
 * One process leads two shards, and another has their in-sync followers.  The channels of both
 * shards share a connection, on which the primary confirms reads by numbered pings.  The follower's
 * process answers a ping without asking a shard.  A follower learns of an election late, and acts
 * on it later still.  The follower may lose the connection once, as in a restart, and the
 * primary does not notice.  No lease ever ends, so only the rounds protect the reads.
 *
 * Q1  A read is not answered if a later term had acknowledged a write when the read came.
 */

#define SHARDS    2
#define EVENTS    2                                    /* elections in shard 0, or the loss */
#define READS     2                                    /* of both shards together */
#define PINGS     2
#define CLOSED    2                                    /* in the place of connection 0 or 1 */
#define IN(set, n)  ((set) >> (n) & 1)
#define ASKED(p, s) asked[((p) - 1) * SHARDS + (s)]

mtype = { OPEN, CONFIRM, CLOSE, PONG };
chan pings[2] = [PINGS] of { byte };
chan stream[2] = [8] of { mtype, byte, byte };         /* a shard, and a term or a ping */

byte term = 1, followers_terms;                        /* the record; a set of terms */
byte acknowledged = 1;                                 /* the latest term with a write */

/* The primary's process. */
byte leads[SHARDS] = 1, confirmed[SHARDS] = 1;         /* terms */
byte channel[SHARDS];                                  /* its connection */
byte round[SHARDS], round_sent[SHARDS], round_taken[SHARDS];
byte asked[PINGS * SHARDS], last_ping;                 /* the rounds that each ping stands for */
byte stale;                                            /* a set of rounds of shard 0 */

/* The follower's process. */
byte knows[SHARDS] = 1, told[SHARDS] = 1, succeeds;    /* terms */
bool linked[SHARDS] = true;
byte connection;

bool Q1 = true, REACH = true;

#define MAY_HAPPEN   (term - 1 + connection < EVENTS)
#define ELECTED(s)   ((s) == 0 && IN(followers_terms, knows[0]))
#define ASKS(s, c)   (channel[s] == (c) && round_sent[s] < round[s])
#ifdef NEEDS_NO_CONFIRM
#define IN_TERM(s)   true
#else
#define IN_TERM(s)   (confirmed[s] == leads[s])
#endif
#ifdef ANY_CONNECTION
#define COUNTS(s, c) (channel[s] != CLOSED)
#else
#define COUNTS(s, c) (channel[s] == (c))
#endif

inline put(what, shard, number) {
  assert(len(stream[connection]) < 8);
  stream[connection]!what, shard, number
}

inline hang_up() {
  if
  :: linked[0] ->
     linked[0] = false; told[0] = 0;
#ifndef LOSES_CLOSE
     put(CLOSE, 0, 0);
#endif
     printf("the follower closes the channel of shard 0\n")
  :: else
  fi
}

inline set_channel(to) {
  channel[s] = to; confirmed[s] = 0; round_sent[s] = 0; round_taken[s] = 0;
  for (p : 1 .. PINGS) { ASKED(p, s) = 0 }
}

inline take_pong() {
  printf("pong %d arrives on connection %d\n", n, c);
#ifdef IGNORES_PING_NUMBER
  n = last_ping;
#endif
  for (s : 0 .. SHARDS - 1) {
    for (p : 1 .. n) {
      if
      :: COUNTS(s, c) && ASKED(p, s) != 0 ->
#ifdef TAKES_LATEST_ROUND
         round_taken[s] = round[s];
#else
         round_taken[s] = ASKED(p, s);
#endif
         ASKED(p, s) = 0
      :: else
      fi
    }
  }
}

inline end_step() {
  assert(Q1);
  assert(REACH);
  s = _pid; n = 0; p = 0; kind = 0
}

/* Each instance takes the steps of one shard and of one connection, at both ends. */
active [2] proctype steps() {
  byte s = _pid, c = _pid, n, p;
  mtype kind;
end:
  do
  :: d_step { MAY_HAPPEN ->
       term++; followers_terms = followers_terms | 1 << term;
       printf("the follower is elected in term %d\n", term)
     }
  :: d_step { MAY_HAPPEN ->                  /* by force, if the follower has written */
       term++;
       printf("the primary is elected again in term %d\n", term)
     }

  :: d_step { knows[0] != term ->
       knows[0] = term;
       printf("the follower learns of term %d\n", term)
     }
  :: d_step { ELECTED(0) && succeeds != knows[0] ->
#ifndef CLOSES_LATE
       hang_up();
#endif
       succeeds = knows[0];
       printf("the follower leads shard 0\n")
     }
  :: d_step { ELECTED(0) && linked[0] ->
       hang_up()
     }
  :: d_step { succeeds > acknowledged && succeeds == term ->   /* its first set must be committed */
       acknowledged = succeeds;
       printf("the follower acknowledges a write\n")
     }
  :: d_step { !ELECTED(s) && !linked[s] ->
       succeeds = (s == 0 -> 0 : succeeds); linked[s] = true; put(OPEN, s, 0);
       printf("the follower opens a channel for shard %d\n", s)
     }
  :: d_step { !ELECTED(s) && linked[s] && told[s] != knows[s] ->
       told[s] = knows[s]; put(CONFIRM, s, told[s]);
       printf("the follower confirms term %d of shard %d\n", told[s], s)
     }
  :: d_step { len(pings[connection]) > 0 ->
       pings[connection]?n; put(PONG, 0, n);
       printf("the follower's process answers ping %d\n", n); end_step()
     }
  :: d_step { MAY_HAPPEN && connection == 0 ->
       connection = 1; linked[0] = false; linked[1] = false; told[0] = 0; told[1] = 0;
       printf("the follower loses connection 0\n")
     }

  :: d_step { leads[0] != term && !IN(followers_terms, term) && acknowledged <= leads[0] ->
       leads[0] = term;
       printf("the primary goes on in term %d\n", term)
     }
  :: d_step { round[0] + round[1] < READS ->
       round[s]++;
       stale = stale | (s == 0 && acknowledged > leads[0]) << round[s];
       printf("shard %d executes the read of round %d\n", s, round[s])
     }
  :: d_step { last_ping < PINGS && (ASKS(0, c) || ASKS(1, c)) ->
       last_ping++; pings[c]!last_ping;
       for (s : 0 .. SHARDS - 1) {
         if
         :: ASKS(s, c) -> ASKED(last_ping, s) = round[s]; round_sent[s] = round[s]
         :: else
         fi
       }
       printf("the primary sends ping %d on connection %d\n", last_ping, c); end_step()
     }
  :: d_step { len(stream[c]) > 0 ->
       stream[c]?kind, s, n;
       if
       :: kind == OPEN -> set_channel(c); printf("shard %d accepts a channel\n", s)
       :: kind == CLOSE && channel[s] == c -> set_channel(CLOSED); printf("the close arrives\n")
       :: kind == CONFIRM && channel[s] == c -> confirmed[s] = n
       :: kind == PONG -> take_pong()
       :: else
       fi; end_step()
     }
#ifdef PONG_OVERTAKES
  :: d_step { stream[c]??[PONG, 0, n] ->
       stream[c]??PONG, 0, n; take_pong(); end_step()
     }
#endif
  :: d_step { round_taken[s] != 0 && IN_TERM(s) ->
       Q1 = s != 0 || !IN(stale, round_taken[0]);
#ifdef REACH_ONE_PING
       REACH = !(last_ping == 1 && round_taken[1 - s] != 0);
#endif
       printf("shard %d answers the reads up to round %d\n", s, round_taken[s]); end_step()
     }
  od
}
