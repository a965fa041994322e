/*
 * One slot of a group and two members.  The controller revokes, seizes and gives out the slot at
 * any time.  Members restart, depart, and hear of versions late; their reports come late or twice.
 * One voter stands for the voter that any two majorities share, and its answer may be late.  A
 * lease ends no later than the promise that it rests on.
 *
 * O1  At most one member has a token for the slot.
 * T1  Each gain has a greater token than all before it.
 */

#ifndef VERSIONS
#define VERSIONS 5
#endif
#define FREE   2
#define FENCED 3
#define ASKS     0
#define HOLDS    1
#define RESIGNED 2

/* The record.  A version's number serves as its epoch.  Only member 0 is seized, and restarts. */
byte number = 1, owner, revoked_at, fenced_at = 1;
byte term[2], config_epoch[2];
bool elected;                          /* member 0, in its present process */

/* What member 0 has applied.  Member 1 hears of a gain at once, and keeps the slot. */
byte sees_owner, sees_revoked, sees_term, sees_epoch, sees_fenced;
bool sees_elected;

bool holds[2], leased, old_process;
byte spent, released, last_token;
byte said_state, said_term, said_released;                 /* member 0's report on its way */
byte accepted, promised, answer;                           /* the voter's: fences */
bool drained;

bool O1 = true, T1 = true, REACH = true;

inline end_term() {
  if
  :: holds[0] -> holds[0] = false;
#ifndef KEEPS_TERM
     spent = sees_term
#endif
  :: else
  fi
}

inline report(state) {
  said_state = state; said_term = sees_term; said_released = released; old_process = false
}

init {
  byte n;
  atomic {
    term[0] = 1; config_epoch[0] = 1; elected = true;
    accepted = 1; sees_fenced = 1; sees_term = 1; sees_epoch = 1; sees_elected = true;
    said_state = HOLDS; said_term = 1
  }
  do
  :: atomic {
       if
       /* The controller. */
       :: number < VERSIONS && owner == 0 && revoked_at == 0 ->
          number++; revoked_at = number; printf("version %d revokes the slot\n", number)
       :: number < VERSIONS && owner == 0 ->
          number++; fenced_at = number; term[0] = number; config_epoch[0] = number;
          elected = false; revoked_at = 0; drained = false;
#ifdef NO_FENCE
          owner = FREE;
#else
          owner = FENCED;
#endif
          printf("version %d seizes the slot\n", number)
       :: number < VERSIONS && owner == FENCED && drained -> owner = FREE
       :: number < VERSIONS && owner == FREE ->
          select(n : 0 .. 1);
          number++; owner = n; config_epoch[n] = number;
          printf("version %d gives the slot to member %d\n", number, n)
#ifdef ANY_TERM
       :: number < VERSIONS ->
#else
       :: number < VERSIONS && said_term == term[0] ->
#endif
          if
          :: said_state == ASKS ->
             number++; term[0] = number; config_epoch[0] = number; elected = !old_process;
             printf("version %d begins a term of member 0\n", number)
          :: said_state != ASKS && owner == 0 &&
             (said_state == RESIGNED || revoked_at != 0 && said_released == revoked_at) ->
             owner = FREE; revoked_at = 0; printf("the controller frees the slot\n")
          :: else
          fi

       /* The voter. */
       :: accepted != fenced_at -> accepted = fenced_at
#ifdef BACKS_OLD
       :: answer == 0 ->
#else
       :: answer == 0 && sees_fenced >= accepted ->
#endif
          promised = sees_fenced; answer = sees_fenced; printf("the voter backs member 0\n")
       :: promised != 0 && !leased && answer == 0 -> promised = 0
#ifdef DRAINS_UNSAVED
       :: owner == FENCED && (promised == 0 || promised >= fenced_at) -> drained = true
#else
       :: owner == FENCED && accepted >= fenced_at && (promised == 0 || promised >= fenced_at) ->
          drained = true
#endif

       /* The members. */
       :: answer != 0 -> leased = leased || answer >= sees_fenced; answer = 0
       :: leased -> leased = false; end_term(); printf("the lease of member 0 ends\n")
       :: number > 0 ->
#ifndef KEEPS_LEASE
          if
          :: sees_fenced != fenced_at -> leased = false; end_term()
          :: else
          fi;
          holds[0] = holds[0] && sees_term == term[0];
#endif
          sees_owner = owner; sees_revoked = revoked_at; sees_term = term[0];
          sees_epoch = config_epoch[0]; sees_fenced = fenced_at; sees_elected = elected
       :: !holds[0] && leased && sees_owner == 0 && sees_revoked == 0 && sees_elected &&
          spent != sees_term ->
          holds[0] = true; T1 = sees_epoch > last_token; last_token = sees_epoch;
          printf("member 0 gains the slot with token %d\n", last_token)
       :: !holds[1] && owner == 1 ->
          holds[1] = true; T1 = config_epoch[1] > last_token; last_token = config_epoch[1];
#ifdef REACH_MOVE
          REACH = false;
#endif
          printf("member 1 gains the slot with token %d\n", last_token)
       :: sees_revoked != 0 && sees_elected && spent != sees_term ->
#ifndef RELEASES_EARLY
          holds[0] = false;
#endif
          released = sees_revoked; report(HOLDS); printf("member 0 releases the slot\n")
       :: holds[0] = false; spent = sees_term; report(RESIGNED); printf("member 0 resigns\n")
       :: !sees_elected || spent == sees_term -> report(ASKS)
       :: holds[0] = false; leased = false; answer = 0; spent = 0; released = 0;
          elected = false; sees_elected = false; old_process = true;
          printf("member 0 restarts\n")
       fi;
       O1 = !(holds[0] && holds[1]);
       assert(O1); assert(T1); assert(REACH)
     }
  od
}
