/*
 * A voter, the asker, hears no controller.  Its requests reach a second voter at once, but the
 * notes of that voter come back so late that each election has ended by then.  The second voter
 * grants a pre-vote whenever it has no controller.  Pre-votes do not bear on safety, so the
 * metadata is left out: see consensus.pml.
 *
 * P2  Late pre-votes depose one controller at most.
 * P3  If the asker has waited longer than a rank unit, and a controller is elected before the
 *     pre-votes arrive, they do not depose that controller.
 *
 * The asker's second round has no such protection.  The model leaves out an election during that
 * round, and does not check that the asker ever stands.
 */

chan notes = [4] of { byte, bool, byte };       /* term, pre-vote, the round that it answers */
byte term = 1, heard_round;                     /* the second voter's */
bool has_controller, asked;
byte own_term = 1, round = 1, deposed;          /* the asker's */
bool asks = true, waited_long, asked_again;
bool P2 = true, P3 = true, REACH = true;

#ifdef BARE_PRE_VOTE
#define COUNTS(r) true
#else
#define COUNTS(r) ((r) == round)
#endif
#ifdef ROUND_NEVER_EXPIRES
#define EXPIRED false
#else
#define EXPIRED (waited_long && !asked_again)
#endif

init {
  byte t, r;
  bool granted;
end:
  do
  :: d_step { asks && own_term <= term -> asked = true; heard_round = round }
  :: d_step { !asks && round < 5 -> asks = true; waited_long = false; asked_again = false;
       round++; printf("round %d begins\n", round) }
  :: d_step { asks && !waited_long -> waited_long = true; printf("a rank unit passes\n") }
  :: atomic { nfull(notes) -> notes ! term, asked && !has_controller, heard_round }
  :: d_step { !has_controller && term < 5 -> term++; printf("an election in term %d\n", term) }
  :: d_step { !has_controller -> has_controller = true; printf("a controller is elected\n") }
  :: atomic { has_controller && nempty(notes) ->
       notes ? t, granted, r;
       if
       :: t > own_term -> own_term = t; asks = false
       :: t == own_term && asks && granted && COUNTS(r) && EXPIRED ->
          asked_again = true; round++; printf("the asker asks again, in round %d\n", round)
       :: t == own_term && asks && granted && COUNTS(r) && !EXPIRED ->
          own_term++; asks = false; printf("the asker stands in term %d\n", own_term);
          if
          :: own_term > term ->
             /* The asker cannot win, so the others elect a controller in a later term. */
             term = own_term + 1; has_controller = false; asked = false; deposed++;
             P3 = !waited_long
          :: else
          fi
       :: else
       fi;
       P2 = deposed <= 1; assert(P2);
#ifndef BARE_PRE_VOTE
       assert(P3);
#endif
#ifdef REACH_CANDIDACY
       REACH = deposed == 0; assert(REACH);
#endif
       t = 0; r = 0; granted = false }
  od
}
