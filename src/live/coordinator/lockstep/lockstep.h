/* SPDX-License-Identifier: Apache-2.0 */
/* The engine and the placement of programs in lockstep (ebsp/client.h).  Each
 * member has the whole model and its own optimizer, and all make the same
 * collective calls.  The coordinator completes one call after the other: it
 * has tensors added up, passes notes on, and says who the members are and which
 * shares the policy wants for them.  It knows neither samples nor optimizers.
 *
 * A step goes through these calls.  For each member:
 *   1. lockstep_on_collect reads its COLLECT, and lockstep_take_call notes that
 *      it waits for a result.
 *   2. lockstep_push makes up a PUSH with the times and samples of the step,
 *      and push_accept gives that to the policy.  It has no numbers.
 *   3. The policy's ADD and COMMIT only count.  With RELEASE it says which
 *      share it wants, and lockstep_take notes that.  No ORDER is sent.
 *   4. coordinator_settle calls lockstep_advance, as placement_ops.advance.
 * When that finds that the last member has called:
 *   5. It waits for the sum of routes/, or has parameter servers make one.
 *   6. lockstep_send gives each member the result and the next shares.
 *
 * Programs join as in program/, whose entries this engine shares.
 *   engine.c     the table of the engine
 *   placement.c  the table of the placement; the end of a run
 *   frames.c     the frames of wire/msg_lockstep.h
 *   calls.c      completes a call, or deals with calls that differ
 *   members.c    workers that enter, rest or are lost
 *   newcomers.h  whether and when they enter, and how they end if they do not
 *   returns.c    members that come back with their state, when no other has it
 *   restart.c    which worker goes on from the checkpoint, when none comes back
 *   removal.c    a worker that the user removes, when no other has its state
 *   trainings.c  from one training of a program to its next
 *   signals.c    members that end after a signal
 *   lead.c       which member leads, and how it hands over
 *   shares.c     steps as pushes for the policy; shares and their limits
 *   windows.c    offers and grants of whole mini-batches
 *   verdict.c    whether the run trains what its script trains alone
 *   needs.c      the main memory that lockstep adds
 *   gain.c       what the run gains over its fastest worker alone
 *   sum.c        who adds up the pushes
 *   hiding.c     whether sums ahead of the calls are worth their cost
 *   trials.c     whose trial of speeds is under way
 *   results.c    sends results
 *   state/       the lead's state, for checkpoints and other workers */
#ifndef EBSP_LIVE_COORDINATOR_LOCKSTEP_LOCKSTEP_H
#define EBSP_LIVE_COORDINATOR_LOCKSTEP_LOCKSTEP_H

#include "base/buf.h"
#include "base/os/shm.h"
#include "live/coordinator/engine.h"
#include "live/coordinator/gain/meter.h"
#include "live/coordinator/lockstep/hiding.h"
#include "live/coordinator/lockstep/newcomers.h"
#include "live/coordinator/lockstep/state/state.h"
#include "live/coordinator/lockstep/trials.h"
#include "live/coordinator/lockstep/windows.h"
#include "live/coordinator/placement.h"
#include "live/coordinator/routes/routes.h"
#include "net/wire/msg_lockstep.h"

#include <ebsp/client.h>

#define EACH_SLOT(w, co)                                                       \
    for (struct worker_slot * (w) = (co)->slot;                                \
         (w) < (co)->slot + (co)->n_slots; (w)++)
#define EACH_MEMBER(w, co)                                                     \
    EACH_SLOT (w, co)                                                          \
        if ((w)->lockstep.is_member)

/* Notes of programs, which live until the last frame with them is sent. */
struct notes {
    unsigned refs;
    char *bytes; /* padded as in a frame */
    size_t n;
};

/* A result, as far as it is the same for all who get it. */
struct result {
    uint32_t flags;   /* EBSP_RESULT_*, MSG_RESULT_* */
    bool has_members; /* else it says nothing about them */
    bool has_sum;
    /* Those of the members, or one note in a result without members; or NULL.
     */
    struct notes *notes;
    struct blob *blob; /* of EBSP_RESULT_STATE and EBSP_RESULT_TAKES_LEAD */
};

/* How far the run has come. */
struct run_place {
    uint64_t n_calls; /* that were completed */
    uint64_t samples;
};

/* Where the state in a member's process is.  This outlives a connection. */
struct slot_state_held {
    bool may_return;        /* it was a member when it lost its connection */
    bool was_lead;          /* at that moment */
    struct run_place known; /* after the last result that it has surely got */
    struct run_place sent;  /* after the last result that it was sent */
    bool was_at_end; /* it was cut off as the lead, after its script's end */
    bool was_odd;    /* the call of that result had MSG_COLLECT_ODD */
};

/* The state of the program that has a rank. */
struct slot_lockstep {
    bool is_member;
    uint64_t entry;   /* members that entered earlier have a lower one */
    bool is_newcomer; /* it has entered a run that was under way */
    bool has_rested;  /* it has left to rest, and has not entered again */
    bool goes_on;     /* it has got the end of the last training that ended */
    bool has_only_final; /* it was no member then, and has got the state */

    bool has_called; /* it waits for the result of `call` */
    struct msg_collect call;
    uint8_t *present;   /* [tensors] of the call */
    struct notes *note; /* of the call; NULL: none */
    int64_t called_ns;
    int64_t waited_ns; /* in other calls since its last STEP */
    int64_t behind_ns; /* in all calls since then, until the last member came */
    int64_t silent_ns; /* since then, in which it gave no sign of life */
    int64_t silent_until_ns; /* its silence is counted up to this moment */
    uint64_t share;          /* that the policy wants for it; 0: an equal one */
    bool rests;              /* the policy wants none for it */
    int64_t least_pause_ns;  /* that it wants for that rest */
    double last_share; /* samples of its last mini-batch, or whole window */
    struct msg_way way;
    /* Its time on the link since its last STEP, as its last call has told. */
    int64_t link_ns;
    int64_t notes_ns;            /* the part of the calls that had only notes */
    bool has_only_notes;         /* its last call was one of these */
    uint64_t n_received, n_sent; /* from and to it, up to its last STEP */
    uint64_t n_pushed;           /* bytes of that STEP */
    uint64_t n_moved;            /* and of the STEP before, with its result */

    struct {
        int number;     /* 0: none */
        uint64_t epoch; /* of the last step before it */
    } signal;           /* the last one that the program's handler has got */

    struct slot_state_held held;
    struct slot_newcomer newcomer;
    struct slot_routes routes;
    struct slot_window window;
    struct hiding_member hiding;
    int64_t paused_ns; /* since then its result waits for a checkpoint; or 0 */
    struct buf result; /* the body of RESULT, while it waits for its state */
    struct notes *result_notes;

    /* This outlives the rank's process. */
    struct {
        uint32_t most;        /* the limit of its share; 0: none */
        uint32_t proven;      /* the largest share that it has computed */
        double largest_part;  /* of a mini-batch that it was given, up to 1 */
        uint64_t failed_size; /* the least that it had no memory for, or 0 */
        int64_t pause_ns;     /* the length of its last rest; 0: it had none */
        int64_t rest_end_ns;  /* it does not enter before */
        int n_let_go;         /* probations that it has failed in a row */
        bool is_leaving;      /* it is removed when its state is safe */
        uint64_t n_failed_saves; /* of the run, when that was asked for */
    } rank;
};

enum lockstep_stage {
    STAGE_TRAINING,
    STAGE_OPENING, /* the programs describe their next training */
    STAGE_ENTERING /* they have their memory for it */
};

struct run_lockstep {
    enum lockstep_stage stage;
    int64_t awaited_ns; /* since when the lead waits in that stage; 0: not */
    struct {
        uint64_t samples, version;
    } began; /* of the run when this training did; zeros in the first */

    struct shm shared; /* two vectors for sums; base NULL: no model is known */
    uint8_t *present;  /* [tensors] that the sum of the call has */
    struct run_routes routes;
    struct hiding hiding;
    struct trials trials;
    struct run_newcomers newcomers;
    struct run_windows windows;
    bool has_told_moves;       /* the run has said that steps are local */
    bool has_told_indivisible; /* and that a step cannot be divided */
    bool has_accumulated;      /* several mini-batches for one step, ever */
    bool keeps_members;        /* its programs cannot leave to rest */
    bool is_advancing, has_changed; /* see lockstep_advance */

    uint64_t n_entries;
    uint64_t n_calls;    /* that were completed */
    bool has_told_wait;  /* for the members that have lost their connections */
    bool is_lead_told;   /* the lead knows that it is */
    bool may_hand_over;  /* as the lead's last STEP or STATE has said */
    bool has_lead_saved; /* likewise */
    bool lacks_saver;    /* the lead was lost after the last step */
    uint64_t from;       /* the first mini-batch that no member has cut */
    uint64_t total;      /* the largest mini-batch so far */
    bool is_whole;       /* the last STEP had EBSP_COLLECT_WHOLE */
    struct {
        uint64_t epoch, steps;
        struct notes *note;
    } last_step;        /* of the lead */
    bool counts_passes; /* see lockstep_start_due */
    struct {
        bool is_compared, is_watched;
    } next_step;            /* how the verdict has counted it already */
    uint64_t affected_step; /* the last one that it has counted so; 0: none */

    struct run_state state;
    struct {
        int64_t asked_ns; /* 0: not asked */
        bool is_due;      /* nothing is waited for any longer */
        char why[96];
    } stop;
    struct {
        struct gain_meter meter;
        int64_t step_ns, logged_ns; /* the last step and estimate; 0: none */
    } gain;
    uint32_t avoided;       /* EBSP_RESULT_NO_* */
    bool starts_again;      /* the members do, after a failure on a share */
    bool has_lacked_memory; /* some program has */
    bool was_warned;        /* about a slow evaluation */
};

/* The entries of struct engine_ops that the engine of ddp/ has, too. */
/* clang-format off */
#define LOCKSTEP_COMMON_OPS \
    .load = program_load, \
    .release = lockstep_release, \
    .delays_start = lockstep_delays_start, \
    .describe_start = lockstep_describe_start, \
    .is_proven = lockstep_is_proven, \
    .end_if_done = lockstep_end_if_done, \
    .get_epochs = program_get_epochs, \
    .show_rate = program_show_rate, \
    .max_body = FRAME_MAX_BODY, \
    .get_shared = program_get_shared, \
    .check_joined = lockstep_check_joined, \
    .describe_joined = program_describe_joined, \
    .on_cut = lockstep_on_cut, \
    .forget = lockstep_forget, \
    .has_work = lockstep_has_work, \
    .take = lockstep_take, \
    .sends_no_orders = true, \
    .describe_order = lockstep_describe_order, \
    .long_step_level = LOG_INFO, \
    .describe_push = lockstep_describe_push, \
    .amend_push = lockstep_amend_push, \
    .get_last_share = lockstep_get_last_share, \
    .accept = lockstep_accept_push
/* clang-format on */

/* Functions without a comment are entries of the two tables. */

/* engine.c */
int lockstep_open(struct coordinator *co, struct err *err);
void lockstep_release(struct coordinator *co);
/* Frees what the slot has for the tensors of one training. */
void lockstep_release_slot(struct worker_slot *w);
bool lockstep_delays_start(struct coordinator *co);
void lockstep_describe_start(const struct coordinator *co, struct events *e);
bool lockstep_is_proven(const struct coordinator *co);
void lockstep_check_joined(struct worker_slot *w, int64_t now_ns);
void lockstep_forget(struct worker_slot *w);
bool lockstep_has_work(const struct worker_slot *w);
void lockstep_describe_order(const struct worker_slot *w, struct events *e);
int lockstep_accept_push(struct worker_slot *w, struct err *err);

/* frames.c */
extern const struct slot_frame lockstep_frames[];
int lockstep_on_model(struct worker_slot *w, const struct frame_head *h,
                      const void *body, struct err *err);
bool lockstep_may_call(const struct worker_slot *w);
int lockstep_place_note(struct worker_slot *w, const struct frame_head *h,
                        const void *body, void **bulk, struct err *err);
int lockstep_on_collect(struct worker_slot *w, const struct frame_head *h,
                        const void *body, struct err *err);
int lockstep_on_report(struct worker_slot *w, const struct frame_head *h,
                       const void *body, struct err *err);

/* calls.c */
/* Takes a call that has arrived with its tensors and its note. */
void lockstep_take_call(struct worker_slot *w);
/* Does all that is due: completes the call that all members have made, and
 * answers workers that want to enter. */
void lockstep_advance(struct coordinator *co);

/* members.c */
uint32_t lockstep_count_members(const struct coordinator *co);
/* Has the worker asked to enter, and may it now? */
bool lockstep_is_entering(const struct worker_slot *w);
/* Makes it a member; the policy hears of it unless the run starts with it. */
void lockstep_admit(struct worker_slot *w);
/* Takes a member out of the calls and the policy; its process stays. */
void lockstep_dismiss(struct worker_slot *w, const char *why);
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

/* returns.c */
/* These follow a worker's calls, its results, and the loss of its connection.
 */
void lockstep_note_call(struct worker_slot *w);
void lockstep_note_result(struct worker_slot *w);
void lockstep_note_cut(struct worker_slot *w);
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

/* shares.c */
/* Each call tells the times of the calls since the last STEP. */
void lockstep_count_times(struct worker_slot *w);
/* The time of the transfers that the worker's STEP tells of. */
int64_t lockstep_get_transfer(const struct worker_slot *w);
/* Tells the policy of the worker's STEP. */
void lockstep_push(struct worker_slot *w);
/* All members have made a STEP.  Fails the run if it cannot go on so. */
void lockstep_check_step(struct coordinator *co);
/* ERR_CONFIG if the limits of all workers leave no room for the mini-batch. */
int lockstep_check_room(const struct coordinator *co, uint64_t total,
                        struct err *err);
/* Fails the run with that error, after a last checkpoint. */
void lockstep_require_room(struct coordinator *co, uint64_t total);
/* The most steps and overlap and the fewest bits that the policy wants for a
 * member. */
struct msg_way lockstep_get_way(const struct coordinator *co);
uint32_t lockstep_get_share(const struct worker_slot *w, uint32_t n_members);
/* The worker's program had no memory for a share of so many samples. */
void lockstep_limit_share(struct worker_slot *w, uint64_t samples);
int lockstep_take(struct worker_slot *w, const struct policy_host_release *how,
                  bool *none, struct err *err);
void lockstep_describe_push(const struct worker_slot *w, struct events *e);
double lockstep_get_last_share(const struct worker_slot *w);
/* What its STEP has computed of a planned window, in mini-batches of the usual
 * cost; 0: nothing, or the window was not planned. */
double lockstep_count_work(const struct worker_slot *w);
void lockstep_amend_push(const struct worker_slot *w,
                         struct policy_host_push *push);

/* verdict.c */
/* Takes a report if it is about the verdict. */
void lockstep_judge_report(struct coordinator *co, const struct msg_report *m);
/* Notes a cut, local steps and compression in a STEP that all have made. */
void lockstep_judge_step(struct coordinator *co);
/* Completes the verdict and the gain at the end of the training. */
void lockstep_conclude(struct coordinator *co);

/* needs.c */
/* The size of the lead's state with its values, as far as it is known. */
uint64_t lockstep_get_state_bytes(const struct coordinator *co);
void lockstep_add_need(const struct coordinator *co, struct memory_need *n);

/* gain.c */
/* The worker has waited from its call until then. */
void lockstep_count_wait(struct worker_slot *w, int64_t until_ns);
/* Counts the times of a call that all members have made. */
void lockstep_count_gain(struct coordinator *co);
/* Is called often.  The time of an outage is no part of a member's time. */
void lockstep_count_silence(struct coordinator *co);
void lockstep_log_gain(struct coordinator *co);

/* sum.c */
int lockstep_open_sum(struct coordinator *co, struct err *err);
void lockstep_close_sum(struct coordinator *co); /* but keeps its memory */
/* All members have called.  True while the hosts are still adding up. */
bool lockstep_awaits_sum(struct coordinator *co);
/* Says in the result of a call that is no state what its sum is. */
void lockstep_sum(struct coordinator *co, struct result *r);
/* All members have made a STEP.  Decides about EBSP_RESULT_FEW_PARTS. */
void lockstep_plan_hiding(struct coordinator *co);

/* results.c */
/* Does the worker read sums in shared memory? */
bool lockstep_shares_sum(const struct worker_slot *w);
/* Returns n bytes of zeros with one reference, or NULL. */
struct notes *notes_new(size_t n);
struct notes *notes_ref(struct notes *x); /* NULL is fine for both */
void notes_unref(struct notes *x);
/* Joins the notes of the members' call.  -1: out of memory. */
int lockstep_join_notes(const struct coordinator *co, struct notes **all);
/* Sends the result of the worker's call.  The caller then ends the call. */
void lockstep_send(struct worker_slot *w, const struct result *r);
/* Sends the result that has waited until the worker has its state. */
void lockstep_send_held(struct worker_slot *w);
void lockstep_end_call(struct worker_slot *w);
/* These send a result that has only flags, or the reason why the call fails,
 * and end the call. */
void lockstep_answer(struct worker_slot *w, uint32_t flags);
void lockstep_refuse(struct worker_slot *w, const char *why);
/* Forgets what was being sent, and the call. */
void lockstep_clear_slot(struct worker_slot *w);

/* placement.c */
void lockstep_start_due(struct coordinator *co);
bool lockstep_defer(struct coordinator *co, enum snapshot_request what,
                    const char *why);
/* Ends the run now, with the state that it has. */
void lockstep_end_run(struct coordinator *co);
void lockstep_on_ending(struct coordinator *co);
void lockstep_let_finish(struct coordinator *co);
void lockstep_on_ready(struct worker_slot *w);
bool lockstep_end_if_done(struct coordinator *co);

#endif
