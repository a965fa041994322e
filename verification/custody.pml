/*
 * The state of one slot of a group, and two members.  groups.pml shows that the slot has one owner
 * at a time.  Here the controller moves and seizes the slot, members restart, sleep through
 * versions and report late, and imports complete or are given up.
 *
 * K1  A member that serves has the state with the last acknowledged write, or none.
 */

#ifndef VERSIONS
#define VERSIONS 6
#endif
#define NOBODY 2

typedef Origin { byte owner = NOBODY; byte token; byte tenure }

/* The metadata.  A version's number serves as its epoch, and as the token of a gain. */
byte number = 1, owner, given_at = 1;
byte tenure[2];
Origin origin;                     /* the vacancy, or the arrival at `owner` */

/* Each member's custody of the slot, and its program's data. */
Origin from[2];
bool here[2], released[2], serves[2], stale[2], filled[2], sees_own[2];
byte known_in[2], sees_tenure[2], seen[2];
bool pulls[2], batch[2], batch_stale[2];

/* A report of a release, on its way. */
byte said_by = NOBODY, said_seen, said_tenure;
Origin said;

bool K1 = true, REACH = true;

#define set(to, o, t, n) to.owner = o; to.token = t; to.tenure = n
inline forget(i) {
  set(from[i], NOBODY, 0, 0); here[i] = false; released[i] = false; known_in[i] = sees_tenure[i];
  filled[i] = false; stale[i] = false
}
inline forget_outdated(i) {
  if
  :: known_in[i] != sees_tenure[i] -> forget(i)
  :: else
  fi
}

init {
  byte m;
  atomic {
    tenure[0] = 1; tenure[1] = 1; sees_tenure[0] = 1; sees_tenure[1] = 1;
    seen[0] = 1; seen[1] = 1; sees_own[0] = true; known_in[0] = 1
  }
  do
  :: atomic {
       select(m : 0 .. 1);
       if
       /* The controller. */
       :: number < VERSIONS && owner == NOBODY ->
          number++; owner = m; given_at = number;
          printf("version %d gives the slot to member %d\n", number, m)
       :: number < VERSIONS && owner == m ->
          number++; set(origin, m, 0, tenure[m]); tenure[m] = number; owner = NOBODY;
          serves[m] = false; printf("version %d seizes the slot\n", number)
#ifdef BELIEVES_LATE_REPORT
       :: said_by == m && owner == m && said_tenure == tenure[m] && !serves[m] ->
#else
       :: said_by == m && owner == m && said_tenure == tenure[m] && said_seen >= given_at ->
#endif
          set(origin, said.owner, said.token, 0); owner = NOBODY;
          printf("the controller frees the slot, with token %d of member %d\n",
                 said.token, said.owner)

       /* The members. */
       :: seen[m] != number || sees_own[m] != (owner == m) ->
          if
          :: sees_tenure[m] != tenure[m] && pulls[m] -> pulls[m] = false; forget(m)
          :: else
          fi;
          sees_tenure[m] = tenure[m]; sees_own[m] = owner == m;
          if
          :: owner == m && given_at > seen[m] ->
             if
#ifdef TRUSTS_OWN_STATE
             :: here[m] ->
#else
             :: origin.owner == m &&
                (released[m] && here[m] && origin.token != 0 && from[m].token == origin.token ||
#ifdef ANY_TENURE
                 !released[m] && origin.tenure != 0) ->
#else
                 !released[m] && origin.tenure != 0 && known_in[m] == origin.tenure) ->
#endif
#endif
                released[m] = false; known_in[m] = tenure[m];
#ifdef REACH_REGAIN
                REACH = !filled[m];
#endif
                printf("member %d keeps its state\n", m)
             :: else -> forget(m); set(from[m], origin.owner, origin.token, 0)
             fi
          :: else
          fi;
          seen[m] = number; printf("member %d hears of version %d\n", m, number)
       :: sees_own[m] && !serves[m] && !released[m] && !here[m] && !pulls[m] && !batch[m] &&
          known_in[m] == sees_tenure[m] && from[m].owner == 1 - m && from[m].token != 0 ->
          pulls[m] = true; printf("member %d pulls\n", m)
       :: pulls[m] && !batch[m] && here[1 - m] && released[1 - m] &&
          from[1 - m].token == from[m].token ->
          batch[m] = filled[1 - m]; batch_stale[m] = stale[1 - m]; forget(1 - m);
          printf("member %d exports\n", 1 - m)
       :: batch[m] ->
          if
#ifndef TAKES_LATE_PIECES
          :: !pulls[m] -> printf("member %d drops late pieces\n", m)
#endif
          :: else ->
             here[m] = true; filled[m] = true; stale[m] = batch_stale[m]; pulls[m] = false;
#ifdef REACH_IMPORT
             REACH = false;
#endif
             printf("member %d imports\n", m)
          fi;
          batch[m] = false; batch_stale[m] = false
       :: pulls[m] -> pulls[m] = false; forget(m); printf("member %d gives the import up\n", m)
       :: owner == m && sees_own[m] && seen[m] >= given_at && sees_tenure[m] == tenure[m] &&
          !serves[m] && !released[m] && !pulls[m] ->
          forget_outdated(m);
          filled[m] = filled[m] && here[m]; stale[m] = stale[m] && here[m];
          set(from[m], m, seen[m], 0); here[m] = true; serves[m] = true;
          printf("member %d gains the slot with token %d\n", m, seen[m])
       :: serves[m] ->
          K1 = !stale[m]; filled[m] = true; stale[1 - m] = filled[1 - m];
          batch_stale[0] = batch[0]; batch_stale[1] = batch[1];
          printf("member %d acknowledges a write\n", m)
       :: sees_own[m] && !pulls[m] ->
          serves[m] = false; forget_outdated(m); released[m] = true;
          said_by = m; said_seen = seen[m]; said_tenure = sees_tenure[m];
          set(said, (here[m] -> m : from[m].owner), from[m].token, 0);
          printf("member %d releases the slot\n", m)
       :: number < VERSIONS && m == 0 ->
          number++; tenure[0] = number; sees_tenure[0] = number; seen[0] = number;
          sees_own[0] = owner == 0; serves[0] = false; pulls[0] = false; batch[0] = false;
          batch_stale[0] = false; forget(0); printf("member 0 restarts\n")
       :: else
       fi;
       m = 0;
       assert(K1); assert(REACH)
     }
  od
}
