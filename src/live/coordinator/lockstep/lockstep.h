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
 *   membership/  who the members are, and which of them leads
 *   calls/       their calls, with shares, sums and results
 *   reports/     advice, verdict, gain and needs of memory, for the user
 *   state/       the lead's state, for checkpoints and other workers */
#ifndef EBSP_LIVE_COORDINATOR_LOCKSTEP_LOCKSTEP_H
#define EBSP_LIVE_COORDINATOR_LOCKSTEP_LOCKSTEP_H

#include "base/buf.h"
#include "base/os/shm.h"
#include "live/coordinator/gain/meter.h"
#include "live/coordinator/lockstep/calls/calls.h"
#include "live/coordinator/lockstep/membership/membership.h"
#include "live/coordinator/lockstep/reports/reports.h"
#include "live/coordinator/lockstep/state/state.h"
#include "live/coordinator/program/program.h"
#include "live/coordinator/routes/routes.h"
#include "net/wire/msg_lockstep.h"

#include <ebsp/client.h>

#define EACH_MEMBER(w, co)                                                     \
    EACH_SLOT (w, co)                                                          \
        if (lockstep_is_member(w))

/* The state of the program that has a rank. */
struct slot_lockstep {
    enum membership membership; /* only member_set_state changes it */
    uint64_t entry;   /* members that entered earlier have a lower one */
    bool is_newcomer; /* it has entered a run that was under way */

    bool has_called; /* it waits for the result of `call` */
    struct msg_collect call;
    uint8_t *present;   /* [tensors] of the call */
    struct notes *note; /* of the call; NULL: none */
    int64_t called_ns;
    int64_t ended_ns;   /* when its last call was answered */
    int64_t waited_ns;  /* in other calls since its last STEP */
    int64_t in_pass_ns; /* the part of that within passes */
    int64_t behind_ns; /* in all calls since then, until the last member came */
    int64_t silent_ns; /* since then, in which it gave no sign of life */
    int64_t silent_until_ns; /* its silence is counted up to this moment */
    uint64_t share;          /* that the policy wants for it; 0: an equal one */
    bool rests;              /* the policy wants none for it */
    int64_t least_pause_ns;  /* that it wants for that rest */
    double last_share; /* samples of its last mini-batch, or whole window */
    struct msg_sync sync;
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
    struct slot_lateness lateness;
    struct slot_routes routes;
    struct slot_window window;
    struct hiding_member hiding;
    int64_t paused_ns; /* since then its result waits for a checkpoint; or 0 */
    struct buf result; /* the body of RESULT, while it waits for its state */
    struct notes *result_notes;

    /* These outlive the rank's process. */
    struct slot_blobs blobs;
    struct {
        uint32_t most;        /* the limit of its share; 0: none */
        uint32_t proven;      /* the largest share that it has computed */
        double largest_part;  /* of a mini-batch that it was given, up to 1 */
        uint64_t failed_size; /* the least that it had no memory for, or 0 */
        int64_t pause_ns;     /* the length of its last rest; 0: it had none */
        int64_t rest_end_ns;  /* it does not enter before */
        int n_let_go;         /* probations that it has failed in a row */
        bool may_lead_late;   /* it is a newcomer only because it was late */
        bool is_leaving;      /* it is removed when its state is safe */
        uint64_t n_failed_saves; /* of the run, when that was asked for */
        bool rests_by_choice;    /* of the policy, in its last rest */
        double least_pass_s; /* its shortest part of a step; 0: it had none */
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
    bool has_told_evaluation;  /* and that an evaluation is slow */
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
        uint64_t n_steps;           /* that it has seen in a trial */
        uint32_t n_due_solos;       /* ordered there, but not yet computed */
        int64_t step_ns, logged_ns; /* the last step and estimate; 0: none */
    } gain;
    uint32_t avoided;       /* EBSP_RESULT_NO_* */
    bool has_failed_cut;    /* so NO_CUTS holds only in this training */
    bool starts_again;      /* the members do, to divide in another way */
    bool undoes_cuts;       /* that way keeps the job, and has no cuts */
    bool has_lacked_memory; /* some program has */

    struct slot_lockstep slot[]; /* the workers' slots point here */
};

/* The lead's call is the one that counts. */
static inline const struct msg_collect *
lockstep_get_lead_call(const struct coordinator *co)
{
    return &co->slot[co->lead].lockstep->call;
}

/* The entries of struct engine_ops that the engine of ddp/ has, too. */
/* clang-format off */
#define LOCKSTEP_COMMON_OPS \
    .load = lockstep_load, \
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
    .has_work = lockstep_is_member, \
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
int lockstep_load(struct coordinator *co, struct err *err);
int lockstep_open(struct coordinator *co, struct err *err);
void lockstep_release(struct coordinator *co);
/* Frees what the slot has for the tensors of one training. */
void lockstep_release_slot(struct worker_slot *w);
bool lockstep_delays_start(struct coordinator *co);
void lockstep_describe_start(const struct coordinator *co, struct events *e);
bool lockstep_is_proven(const struct coordinator *co);
void lockstep_check_joined(struct worker_slot *w, int64_t now_ns);
void lockstep_forget(struct worker_slot *w);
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
