/* SPDX-License-Identifier: Apache-2.0 */
/* Who the members are.  Functions without a comment are entries of the engine.
 *   member_state.h  the states of a worker, and how they change
 *   members.c       workers that enter, rest or are lost
 *   newcomers.h     whether and when they enter, and how they end otherwise
 *   returns.c       members that come back with their state, if no other has it
 *   restart.c       which worker goes on from the checkpoint if none comes back
 *   removal.c       a worker that the user removes, if no other has its state
 *   trainings.c     from one training of a program to its next
 *   signals.c       members that end after a signal
 *   lead.c          which member leads, and how it hands over */
#ifndef EBSP_LIVE_COORDINATOR_LOCKSTEP_MEMBERSHIP_MEMBERSHIP_H
#define EBSP_LIVE_COORDINATOR_LOCKSTEP_MEMBERSHIP_MEMBERSHIP_H

#include "live/coordinator/lockstep/membership/member_state.h"
#include "live/coordinator/lockstep/membership/newcomers.h"

struct blob;
struct msg_collect;
struct result;

/* How far the run has come. */
struct run_place {
    uint64_t n_calls; /* that were completed */
    uint64_t samples;
};

/* Where the state in a member's process is.  This outlives a connection. */
struct slot_state_held {
    bool was_lead;          /* when it lost its connection */
    struct run_place known; /* after the last result that it has surely got */
    struct run_place sent;  /* after the last result that it was sent */
    bool was_at_end; /* it was cut off as the lead, after its script's end */
    bool was_odd;    /* the call of that result had MSG_COLLECT_ODD */
};

/* members.c */
uint32_t lockstep_count_members(const struct coordinator *co);
/* The seconds in which a state gets to the worker, also within one machine. */
double lockstep_time_state(const struct worker_slot *w);
/* True if the worker has called, is no member, and was not cut off as one. */
bool lockstep_waits_to_enter(const struct worker_slot *w);
/* Has the worker asked to enter, and may it now? */
bool lockstep_is_entering(const struct worker_slot *w);
/* Likewise, and the lead has come to the epoch at which the worker asks. */
bool lockstep_may_enter(const struct worker_slot *w);
/* Makes it a member; the policy hears of it unless the run starts with it. */
void lockstep_admit(struct worker_slot *w);
/* Takes a member out of the calls and the policy; its process stays. */
void lockstep_dismiss(struct worker_slot *w, enum membership to,
                      const char *why);
/* Dismisses a member, and answers its call with EBSP_RESULT_OUT and `flags`. */
void lockstep_send_out(struct worker_slot *w, uint32_t flags, const char *why);
/* A worker that is no member has got the final state of a training. */
void lockstep_carry_over(struct worker_slot *w);
/* Lets the workers rest that were just admitted but are not wanted by the
 * policy, before they get any state. */
void lockstep_turn_away(struct coordinator *co);
/* Gives back the gradients of the workers that have left for good. */
void lockstep_free_absent(struct coordinator *co);
/* Ends the pauses of the workers that rest. */
void lockstep_recall(struct coordinator *co);
/* Is called often.  While a job has the run wait for a silent member, the time
 * limits of steps and sums do not count. */
void lockstep_excuse_silence(struct coordinator *co);
/* Handles ENTER. */
void lockstep_ask_entry(struct worker_slot *w);
/* Ends an ENTER with the note of the lead's last STEP. */
void lockstep_answer_behind(struct worker_slot *w);
/* Answers workers that want to enter, as far as that needs no member's state.
 */
void lockstep_answer_entries(struct coordinator *co);
void lockstep_on_cut(struct worker_slot *w);
/* Like lockstep_on_cut, for a process that will not come back. */
void lockstep_on_gone(struct worker_slot *w);

/* returns.c */
/* These follow a worker's calls, its results, and the loss of its connection.
 */
void lockstep_note_call(struct worker_slot *w);
void lockstep_note_result(struct worker_slot *w);
void lockstep_note_cut(struct worker_slot *w);
/* A worker that was cut off can from now on only enter as a newcomer. */
void lockstep_end_return(struct worker_slot *w);
/* True if no member is left, but a former one has a state to go on with. */
bool lockstep_awaits_return(const struct coordinator *co);
/* Answers the calls that are repeated after a lost connection, or makes their
 * workers the members again. */
void lockstep_answer_returns(struct coordinator *co);
/* See engine_ops.get_rejoin_limit. */
int64_t lockstep_get_rejoin_limit(const struct worker_slot *w,
                                  int64_t usual_ns);

/* restart.c */
/* Returns the best of the workers that wait to enter, or NULL. */
struct worker_slot *restart_choose(const struct coordinator *co);
/* True if the checkpoint would reach its script in vain, and the worker has
 * been started again instead. */
bool restart_renews(struct worker_slot *w);
/* Returns the checkpoint while it is on its way to all members, or NULL. */
struct blob *restart_get_awaited(const struct coordinator *co);
/* Dismisses those members if this worker can train sooner. */
bool restart_overtakes(const struct worker_slot *w);

/* removal.c */
bool lockstep_delays_removal(struct worker_slot *w);
void lockstep_advance_removals(struct coordinator *co);

/* trainings.c */
bool lockstep_is_between(const struct coordinator *co); /* two trainings */
/* True for an END that another training follows. */
bool lockstep_ends_training(const struct msg_collect *m);
/* True if the worker's process cannot take part any more. */
bool lockstep_has_missed_training(const struct worker_slot *w);
/* Removes a worker whose training is not the lead's. */
void lockstep_send_away(struct worker_slot *w, const char *difference);
/* True while the end of a training waits for a worker that is still skipping
 * epochs after a rest, or catching up with its data. */
bool lockstep_awaits_resting(const struct coordinator *co);
/* Completes such an END.  Workers that wait to enter get `state`. */
void lockstep_end_training(struct coordinator *co, struct result *state);
/* Returns false for a call that belongs to the training under way. */
bool lockstep_take_call_between(struct worker_slot *w);
void lockstep_advance_trainings(struct coordinator *co);

/* signals.c */
/* Handles MSG_REPORT_SIGNAL, and asks for a checkpoint. */
void lockstep_note_signal(struct worker_slot *w, uint64_t number);
/* True for a member whose end would be due to a signal. */
bool lockstep_is_signalled(const struct worker_slot *w);
/* Says that the worker leaves because of its signal. */
void lockstep_tell_of_signal(const struct worker_slot *w);
/* Makes the worker's signal the reason why the run stops. */
void lockstep_blame_signal(const struct worker_slot *w);
bool lockstep_has_signalled_member(const struct coordinator *co);
/* All members have come to their end.  A signal before it makes that a stop.
 * Returns true if they have left an epoch for it, and the run has ended. */
bool lockstep_stop_for_signal(struct coordinator *co);

/* lead.c */
/* Is called whenever the members have changed. */
void lockstep_choose_lead(struct coordinator *co);
/* Notes what a call says about the lead. */
void lockstep_watch_lead(const struct worker_slot *w);
bool lockstep_may_take_lead(const struct worker_slot *w);
/* The member that is to take over because the policy wants the lead to rest, or
 * because the lead is a joiner; or NULL. */
struct worker_slot *lockstep_find_successor(const struct coordinator *co);
/* All members have called STATE.  Makes that member the lead, and returns it.
 */
struct worker_slot *lockstep_hand_over(struct coordinator *co);

#endif
