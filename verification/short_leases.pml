/*
 * The exclusive part of a hosted primary's lease.  One voter stands for the voter that any two
 * majorities share.  The voter starts with stored metadata that lacks the flag for short promises,
 * so the primary may still hold a lease that is exclusive throughout.  The flag comes and goes.
 * The voter saves slowly and restarts.
 * Each timer holds the time that is left.
 *
 * L1  The voter gives a successor no exclusive lease while the primary has one.  If no in-sync set
 *     stood behind the election, the primary must have no lease at all.
 */

#define SHORT 1
#define LONG  3
#define LESS(t) t = (t > 0 -> t - 1 : 0)

byte exclusive = LONG, safe = LONG;             /* the primary's lease */
byte promised = LONG, promised_long = LONG, promised_short;   /* the voter's memory */
bool accepted, saving, saved, durable;          /* the flag, and whether a save is under way */
bool saved_long, durable_long;                  /* the state file lists a long promise */
bool L1 = true, REACH = true;

init {
  do
  :: d_step { LESS(exclusive); LESS(safe); LESS(promised); LESS(promised_long);
              LESS(promised_short); printf("time passes\n") }
  :: d_step { accepted = !accepted; printf("the voter accepts the flag %d\n", accepted) }
  :: d_step { !saving ->
       saving = true; saved = accepted;
#ifndef SAVES_NO_LONG_PROMISE
       saved_long = promised_long > 0;
#endif
       printf("the voter begins a save\n") }
  :: d_step { saving ->
       saving = false; durable = saved; durable_long = saved_long; printf("the save ends\n") }
  :: d_step {
       saving = false; accepted = durable; promised = LONG; promised_short = SHORT;
       promised_long = (durable && !durable_long -> 0 : LONG); printf("the voter restarts\n") }
  :: d_step {
       promised = LONG; safe = LONG; promised_short = SHORT;
       exclusive = (exclusive > SHORT -> exclusive : SHORT);
       printf("the voter backs the primary\n") }
  :: d_step { promised_long == 0 && promised_short == 0 ->
       printf("the voter would back an in-sync successor\n");
       L1 = exclusive == 0; assert(L1);
#ifdef REACH_EARLY_GRANT
       REACH = safe == 0; assert(REACH)
#endif
     }
#ifdef UNCLEAN_WAITS_BRIEFLY
  :: d_step { promised_long == 0 && promised_short == 0 ->
#else
  :: d_step { promised == 0 ->
#endif
       printf("the voter would back any successor\n"); L1 = safe == 0; assert(L1) }
  od
}
