/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of the coordinator share.  These files serve every run:
 *   coordinator.c    its life, and the listeners
 *   slot_state.h     the states of a rank, and how they change
 *   membership.c     workers that join, are lost or are replaced
 *   silence.h        workers that may be alive behind a broken network
 *   outage.h         hosts that cannot be reached for a while
 *   worker_slot.c    the connection of one worker, and its frames
 *   link_meter.c     the rate and latency of its link
 *   training.c       the start, and what is due after each event
 *   orders.c         orders to a worker, and memory for its answers
 *   transfer.c       vectors to and from a worker
 *   push.c           a push, from its frame to the policy
 *   bad_push.c       rejected pushes
 *   actions.c        the actions of the policy
 *   mixing.c         MIX, and the events that wait while it fetches models
 *   deadlines.c      deadlines and heartbeats
 *   stalls.h         workers that hold up the run or its last checkpoint
 *   waits/           what the run waits for, and how far that is
 *   recurrence.h     an error that comes back at the same place
 *   trained_model.h  one model, with its evaluations and checkpoints
 *   ending.c         the end of a run
 *   emulation.c      what workers emulate, changed on demand
 *   summary.c        status and summary.json
 *   joiners/         machines that come with an invitation
 *   liars/           what it does so that it need not believe workers
 *   shared/          the coordinator's own steps on shared samples
 *   control/         the requests of ebsp-ctl(1)
 * They reach all that differs between runs through two tables:
 *   engine.h         what computes: network/, program/, lockstep/, ddp/
 *   placement.h      where the parameters live: central/, servers/, peers/,
 *                    lockstep/, stages/
 * models/ has both tables for several models. */
#ifndef EBSP_LIVE_COORDINATOR_COORDINATOR_IMPL_H
#define EBSP_LIVE_COORDINATOR_COORDINATOR_IMPL_H

#include "base/adaptive_timeout.h"
#include "base/log.h"
#include "base/os/shm.h"
#include "base/rate.h"
#include "core/job/policy_fit.h"
#include "core/policy/host.h"
#include "core/policy/lib.h"
#include "core/rundir/events.h"
#include "core/rundir/gain.h"
#include "core/rundir/verdict.h"
#include "live/coordinator/coordinator.h"
#include "live/coordinator/engine.h"
#include "live/coordinator/joiners/joiners.h"
#include "live/coordinator/liars/liars.h"
#include "live/coordinator/link_meter.h"
#include "live/coordinator/outage.h"
#include "live/coordinator/placement.h"
#include "live/coordinator/recurrence.h"
#include "live/coordinator/shared/shared.h"
#include "live/coordinator/silence.h"
#include "live/coordinator/slot_state.h"
#include "live/coordinator/stalls.h"
#include "live/coordinator/trained_model.h"
#include "net/io/link.h"
#include "net/wire/pieces.h"

/* What the policy is told of a worker when a MIX no longer waits. */
enum deferred_events {
    DEFERRED_LEAVE = 1,
    DEFERRED_READY = 2,
    DEFERRED_PUSH = 4
};

/* The coordinator's state of one rank.  Several processes may have the rank one
 * after the other: see life. */
struct worker_slot {
    struct coordinator *coordinator;
    /* That of its order, whose job, ledger and events apply to the order and to
     * its push.  Before the first order it is the first model. */
    struct trained_model *model;
    uint32_t rank;
    enum slot_state state; /* only slot_set_state changes it */
    uint32_t life;
    struct conn *conn; /* NULL: not connected */
    /* Both names are empty until it connects, or until a joiner takes it. */
    char host[256];               /* as the user gave it; for all messages */
    char hostname[WIRE_HOST_CAP]; /* the machine's own; for the keys "host" */
    struct msg_address address;   /* at which other workers reach it */
    uint64_t pid;
    bool used;         /* the rank has had a process */
    bool has_process;  /* a process runs: its end was not reported */
    struct seat *seat; /* of that process at a joiner; NULL: the starter's */
    bool is_vacant;    /* EXPECTED: it waits for a joiner */
    enum rank_request request;

    bool has_link; /* it emulates a link: everything goes over its connection */
    unsigned n_fetches;   /* requests for the data set or the teacher */
    bool has_sent_ready;  /* over this connection */
    bool has_other_build; /* or processor, so it may round differently */
    bool
        may_finish; /* the run has ended, but it gets time to finish its work */
    uint32_t n_emulations; /* setting changes that it has got */
    struct link_meter meter;

    struct order order; /* its current order */
    float *push;        /* receives its contributions */
    uint8_t *packed;    /* receives compressed ones; NULL before the first */
    struct shm shared;  /* memory of `push` when the worker process shares it */
    struct params *pulled;    /* what its process reads in shared memory */
    struct pieces coming;     /* pieces received of its current push */
    uint64_t answered;        /* iteration that these pieces belong to */
    struct msg_push push_msg; /* its last PUSH message */
    bool lacks_loss;          /* that push reports no loss */
    int64_t away_ns; /* of that iteration, spent on other work than training */
    bool pushed;     /* `push_msg` has arrived and is not handled yet */
    int64_t held_since_ns; /* when its push was complete or it became ready */
    int64_t ordered_ns;    /* when its order was sent */
    int64_t earlier_ns;    /* and the one before, whose overlap began it */
    /* Until then its program has waited for others, and so was not stuck. */
    int64_t waited_until_ns;

    int64_t since_ns; /* start of the state, where the state has a time limit */
    int64_t start_at_ns;     /* EXPECTED: when to start it; 0: it is started */
    char why[WIRE_TEXT_CAP]; /* CUT: why the connection was lost */
    int64_t heard_ns;        /* last BEAT */
    struct adaptive_timeout beats, steps;
    struct {
        size_t bytes;     /* waiting to be sent at the last check */
        uint64_t sent;    /* bytes, at the last check */
        int64_t moved_ns; /* when a check last saw the queue move */
    } queue;

    struct {
        bool bad;           /* its last push was rejected */
        bool parked;        /* the decision about that push is pending */
        bool is_finite;     /* the rejected push is finite, only an outlier */
        uint64_t good_base; /* base version of its last good push, plus 1; 0:
                               there was none */
        const struct trained_model *model; /* of its last push */
        uint32_t bad_pushes;
    } trust;
    struct slot_stall stall;
    struct slot_error error;
    struct slot_liars liars;
    struct slot_silence silence;
    struct slot_outage outage;
    uint32_t restarts, rejoins;
    uint32_t tries;     /* restarts that count towards the limit: see GOOD_NS in
                           membership.c */
    uint32_t cuts;      /* connections lost since its last push */
    int64_t excused_ns; /* woke_ns of the last restart that does not count */

    struct {
        uint64_t iterations;      /* pushes received */
        uint64_t samples;         /* of its events "push" */
        int64_t held_ns;          /* by the policy, or in lockstep in calls */
        int64_t present_ns;       /* in the training, up to present_since_ns */
        int64_t present_since_ns; /* 0: not in the training */
        int64_t setup_ns;
        uint64_t bytes_pushed, bytes_pulled; /* over closed connections */
        uint64_t bytes_probed; /* sent, but only to measure the link */
        uint64_t bytes_echoed; /* received for that purpose */
    } sums;
    bool owes_model; /* a MIX waits for it */
    struct {
        unsigned what; /* DEFERRED_* */
        int64_t since_ns;
        char why[WIRE_TEXT_CAP]; /* it has left */
    } deferred;
    /* Why it has last missed steps, as a clause that can follow "because"; or
     * empty.  The remedy is a constant, or NULL. */
    char left_out[WIRE_TEXT_CAP];
    const char *remedy;
    bool sent_error;    /* it has sent ERROR with the reason of its failure */
    bool is_hopeless;   /* it has said that another process would fail alike */
    bool is_too_far;    /* or that the run has gone back to before its place */
    bool has_new_limit; /* its next process is spared what this one fails at */
    bool is_dropped;    /* its last process was lost, and has no successor */
    bool has_bye;
    struct msg_bye bye; /* sum over the rank's processes */

    /* Each of these belongs to the folder of an engine or a placement, and is
     * NULL in a run without that. */
    struct slot_program *program;
    struct slot_lockstep *lockstep;
    struct slot_peering *peering;
    uint64_t ranges; /* bits of the servers that have their part of the push */
};

struct coordinator {
    struct coordinator_config c;
    struct run_mode mode; /* chooses the two tables */
    const struct engine_ops *engine;
    const struct placement_ops *placement;
    uv_loop_t *loop;
    struct listener *listener, *remote;
    struct joiners *joiners; /* NULL: the run takes none */
    uv_timer_t tick;         /* runs deadlines, rate and flush */
    uv_timer_t timer;        /* timer of the policy */
    int64_t timer_at_ns;     /* when `timer` is due; INT64_MAX: never */

    /* [n_models].  Only a job with "models" has more than one, so the code of
     * all other engines and placements means the only one by co->model. */
    struct trained_model *model;
    uint32_t n_models;
    struct trained_model *selected; /* that the policy's host is busy with */
    uint32_t lead; /* the rank that evaluates where programs compute; else 0 */
    /* Whether the output of rank 0 is shown while another rank leads. */
    enum { FIRST_SHOWN, FIRST_SHOWN_UNTIL_REPLACED, FIRST_HIDDEN } first_output;
    uint32_t n_emulations; /* changes to the emulation settings */
    uint32_t n_links_metered;
    struct policy_host *host;
    struct step_thread *step_thread; /* NULL until it gets a task */
    struct worker_slot *slot;        /* [n_slots], by rank */
    uint32_t n_slots;
    struct {
        bool has_asked;    /* for the models of the MIX that waits */
        bool has_deferred; /* a slot may have some */
        uint32_t n_owed;   /* models, and results of steps on shared samples */
    } mixing;
    struct run_shared shared;
    struct run_liars liars;
    struct run_outage outage;
    struct waits *waits;

    struct training_state state;
    struct coordinator_setback setback;
    struct err first_loss; /* why the first worker was lost */
    struct run_error error;
    uint32_t n_lost;
    uint64_t n_rejected;  /* rejected pushes */
    uint64_t n_cut_edges; /* that broken links have taken out of mixes */
    struct {
        uint64_t shown;  /* refusals since logged_ns */
        uint64_t hidden; /* those of them that were not logged */
        int64_t logged_ns;
        char last[160];
    } refused; /* refused connections */
    struct {
        int64_t made_ns, ending_since_ns;
        int64_t now_ns;        /* time of the event being handled */
        int64_t last_event_ns; /* time of the last push */
        int64_t logged_ns;     /* when a wait was last logged */
        bool has_noted_start;  /* the user knows that workers are loading */
        int64_t tick_ns;       /* the last tick, by clock_boot_ns */
        /* The time limits of steps count from this moment, which may lie ahead.
         */
        int64_t steps_excused_ns;
        int64_t excused_ns;    /* silence before this does not count: the
                                  coordinator did not run */
        int64_t woke_ns;       /* when the coordinator resumed after a stop long
                                  enough for workers to give it up; 0: never */
        int64_t beat_ns;       /* when BEAT was last sent */
        int64_t stop_asked_ns; /* when a user asked for the end; 0: never */
        int64_t stop_waits_ns; /* since when the end is put off; 0: it is not */
    } clock;
    bool has_named_stop;   /* the log has said what that end waits for */
    uint64_t n_given_back; /* mini-batches that returned to the queue */

    char *models_dir; /* has the folders of "models"; NULL: an ordinary run */
    struct err checkpoint_error; /* of the last failed one */
    char note[96];
    struct rate_meter rate; /* of samples, read at each tick */
    coordinator_news_fn *news;
    void *news_ctx;
    bool log_lost; /* the event stream failed, and a warning was logged */

    struct gain gain;       /* the engine's latest estimate */
    struct verdict verdict; /* what the engine has found in this session */
    double split_part;      /* of the modules' time, as a program has told */
    bool has_split_part;
    char obstacle[WIRE_TEXT_CAP]; /* the last warning that little is shared */
    bool wants_other_policy;      /* see coordinator_wants_other_policy */
    bool lacks_saver; /* a program's lead was lost, and no other took over */

    /* Each of these belongs to the folder of an engine or a placement, and is
     * NULL in a run without that. */
    struct run_program *program;
    struct run_lockstep *lockstep;
    struct param_servers *servers;
    struct run_peering *peering;
    struct survey *survey;
    struct run_stages *stages;
    struct run_models *models;
};

#define EACH_SLOT(w, co)                                                       \
    for (struct worker_slot * (w) = (co)->slot;                                \
         (w) < (co)->slot + (co)->n_slots; (w)++)

static inline const struct faults *
coordinator_faults(const struct coordinator *co)
{
    return &co->c.job->faults;
}

/* Returns NULL for a job with "models", even if it lists only one. */
static inline struct trained_model *
coordinator_get_only_model(const struct coordinator *co)
{
    return co->c.job->models ? NULL : co->model;
}

/* coordinator.c */
/* These add up all models. */
uint64_t coordinator_count_samples(const struct coordinator *co);
uint64_t coordinator_count_updates(const struct coordinator *co);
/* Stops accepting connections. */
void coordinator_close_listeners(struct coordinator *co);
/* Logs a connection that is refused; ctx: the coordinator. */
void coordinator_on_refused(void *ctx, const char *peer, const struct err *why);
/* Does the connection come from this machine's loopback, as a tunnel does? */
bool coordinator_is_on_loopback(const struct coordinator *co,
                                const struct conn *c);
/* Where the process behind a connection has to listen for workers.  One on
 * another machine: on the address that it connects from; one on this machine:
 * on the address that all workers reach the coordinator at. */
struct msg_address coordinator_get_address(const struct coordinator *co,
                                           const struct conn *c);

/* worker_slot.c */
extern const struct conn_handlers slot_handlers;
void slot_attach(struct worker_slot *w, struct conn *c,
                 const struct msg_hello *hello);
/* Adds to an event which process the worker is, and where. */
void slot_describe_process(const struct worker_slot *w);
/* Closes the connection; none of its handlers run again. */
void slot_detach(struct worker_slot *w);
/* Limits the size of the frames that the worker may send. */
void slot_set_limits(const struct worker_slot *w);
/* Do its vectors travel over its connection, not through shared memory? */
bool slot_has_link(const struct worker_slot *w);
/* Is a push or a model expected of the worker? */
bool slot_owes_answer(const struct worker_slot *w);
/* Limits a duration that a worker reports to the time that has passed. */
void slot_limit_time(int64_t *ns, int64_t since_ns);
/* Sets ERR_PROTO for a frame that must not come now, and returns -1. */
int slot_fail_unexpected(const struct frame_head *h, struct err *err);
/* Is the worker connected, and has not sent READY yet? */
bool slot_is_preparing(const struct worker_slot *w);
/* Decodes READY, and checks that the worker has the run's tensors. */
int slot_read_ready(struct worker_slot *w, const struct frame_head *h,
                    const void *body, struct msg_ready *m, struct err *err);
/* Continues after the engine has accepted READY. */
void slot_take_ready(struct worker_slot *w, const struct msg_ready *m);
/* Lets the worker take part. */
void slot_become_ready(struct worker_slot *w);
/* Decodes BYE, and adds its times to those of the rank's earlier processes. */
int slot_read_bye(struct worker_slot *w, const struct frame_head *h,
                  const void *body, struct err *err);

/* push.c: the steps of a push, in their order.  Each calls the next. */
int push_on_frame(struct worker_slot *w, const struct frame_head *h,
                  const void *body, struct err *err);
/* Continues if both the message and all numbers have arrived. */
void push_complete(struct worker_slot *w);
/* Accepts or rejects a complete push. */
void push_judge(struct worker_slot *w);
/* Has a good push verified if the job asks for that. */
void push_prove(struct worker_slot *w);
/* Passes a good push to the policy. */
void push_accept(struct worker_slot *w);

/* orders.c */
/* *none: no mini-batch is left for the worker. */
int slot_order(struct worker_slot *w, const struct policy_host_release *how,
               bool *none, struct err *err);
/* placement_ops.pull for parameters in the store: a worker that shares its
 * memory is told their slot, and w->pulled keeps the reference meanwhile. */
struct params *slot_pull(struct worker_slot *w, struct params *p,
                         struct msg_order *m);
/* Allocates memory for the rank's next process, shared with it or not. */
int slot_prepare(struct worker_slot *w, bool share, struct err *err);
/* Allocates `push`, for which the tensors must be known. */
int slot_alloc_push(struct worker_slot *w, struct err *err);
int slot_free_push(struct worker_slot *w, struct err *err);
/* Sends an order without steps, such as that of ledger_fetch. */
int slot_fetch(struct worker_slot *w, struct err *err);
/* Orders the same mini-batches again, on the newest parameters. */
int slot_repeat(struct worker_slot *w, struct err *err);
/* slot_repeat with a "retry" event.  An error ends the run. */
void slot_retry(struct worker_slot *w);
void slot_stop(struct worker_slot *w);
void slot_release(struct worker_slot *w);

/* transfer.c */
/* Order flag for how parameters are sent: as its bulk or in pieces. */
uint32_t transfer_flag(const struct worker_slot *w);
/* Sends the order with parameters; takes over the reference to them. */
int transfer_params(struct worker_slot *w, const struct buf *order,
                    struct params *p, struct err *err);
/* Sends it with the message of w->order.copy, or else with all its numbers. */
int transfer_copy(struct worker_slot *w, const struct buf *order,
                  bool is_difference, struct err *err);
/* Prepares for the pieces of the push that answers the next order. */
void transfer_expect(struct worker_slot *w);
/* PIECE: returns the place for its numbers, then records its arrival. ERR_PROTO
 * when it is not the next expected piece. */
int transfer_place_piece(struct worker_slot *w, const struct frame_head *h,
                         const void *body, void **bulk, struct err *err);
int transfer_on_piece(struct worker_slot *w, const struct frame_head *h,
                      const void *body, struct err *err);
/* Largest bulk that a worker may send for the model, in bytes. */
uint64_t transfer_max_bulk(const struct trained_model *m);
/* PUSH: returns the place for its bulk. */
int transfer_place_push(struct worker_slot *w, const struct frame_head *h,
                        const void *body, void **bulk, struct err *err);
/* Checks that the contribution has arrived the way PUSH announces; decodes it
 * into w->push. */
int transfer_take_push(struct worker_slot *w, const struct msg_push *m,
                       const struct frame_head *h, struct err *err);

/* actions.c */
extern const struct policy_host_driver coordinator_driver;
void coordinator_add_event(const struct worker_slot *w, double weight);
void coordinator_commit_event(const struct trained_model *m, double weight,
                              double lr, uint32_t pushes, uint64_t samples,
                              bool is_covered, uint32_t task);

/* mixing.c */
/* policy_host_driver.mix; ctx: the coordinator. */
int mixing_run(void *ctx, struct mix *m, bool *waits, struct err *err);
/* The model that the worker owes has arrived. */
int mixing_take_model(struct worker_slot *w, struct err *err);
/* True: a MIX waits, and mixing_catch_up will repeat the caller. */
bool mixing_defer(struct worker_slot *w, enum deferred_events what);
/* Completes a MIX that has its models, and handles the deferred events. */
void mixing_catch_up(struct coordinator *co);

/* training.c */
/* Starts the training: all expected workers are ready. */
void coordinator_begin_training(struct coordinator *co);
/* Writes the event "start" of the run or of a model, without its end. */
void coordinator_begin_start_event(const struct coordinator *co,
                                   struct events *e,
                                   const struct coordinator_status *st,
                                   uint32_t workers);
/* Adds a ready worker to the policy; -1: the run has failed. */
int coordinator_join_policy(struct coordinator *co, struct worker_slot *w);
/* After each event: decides pending pushes, gives idle workers returned work,
 * starts due evaluations and checkpoints, ends a finished run. */
void coordinator_settle(struct coordinator *co);

/* bad_push.c */
/* True when the push that has just arrived is good.  Else it is rejected, and
 * the worker repeats its order, is removed, or the run has diverged. */
bool coordinator_judge(struct coordinator *co, struct worker_slot *w);
/* The worker is at fault: its work is done again, or it is removed. */
void coordinator_retry_or_remove(struct coordinator *co, struct worker_slot *w);
/* The training is at fault: ends the run, and names the worker's push. */
void coordinator_fail_diverged(struct coordinator *co,
                               const struct worker_slot *w);
/* Decides about rejected pushes whose decision is pending. */
void coordinator_judge_parked(struct coordinator *co);

/* emulation.c: gets the link that the rank emulates.  False if it has none, or
 * if that cannot be determined. */
bool coordinator_get_link(const struct coordinator *co, uint32_t rank,
                          struct link_spec *to);
/* Sends the worker the emulation settings if they have changed since the last
 * time. */
void coordinator_send_emulation(struct worker_slot *w);

/* membership.c */
/* Starts the training if all expected workers are ready. */
void coordinator_begin_if_complete(struct coordinator *co);
void coordinator_leave_policy(struct coordinator *co, struct worker_slot *w,
                              const char *why);
/* A running worker will not push: it leaves the policy until there is work. */
void coordinator_worker_pause(struct coordinator *co, struct worker_slot *w,
                              const char *why);
void coordinator_worker_ready(struct coordinator *co, struct worker_slot *w);
/* The worker's connection is lost; it may come back for a while. */
void coordinator_worker_cut(struct coordinator *co, struct worker_slot *w,
                            const char *why);
/* The worker will not come back.  Replaces it, continues without it or ends the
 * run. */
void coordinator_worker_lost(struct coordinator *co, struct worker_slot *w,
                             enum err_code code, const char *why);
/* Replaces the process of a worker that has not failed itself.  In a later
 * training it stays away until the next session. */
void coordinator_worker_restart(struct coordinator *co, struct worker_slot *w,
                                const char *why);
/* The run ends while the worker is disconnected. */
void coordinator_worker_missed(struct coordinator *co, struct worker_slot *w);
/* Removes the worker from the run. */
void coordinator_worker_dismiss(struct coordinator *co, struct worker_slot *w,
                                const char *why);
/* The worker has sent BYE, or the coordinator stops waiting for it. */
void coordinator_worker_left(struct coordinator *co, struct worker_slot *w);
/* If too few workers remain, the run waits for those that are away, or fails.
 */
void coordinator_check_enough(struct coordinator *co);
/* Has a member's program ended in order to start again, and not been replaced?
 */
bool coordinator_has_leavers(const struct coordinator *co);
/* Fails for a lack of workers.  In a later training that may be a setback. */
void coordinator_give_up_workers(struct coordinator *co, const struct err *why);
/* Returns the rank for one more worker, a vacant one first; NULL: all are
 * taken. */
struct worker_slot *coordinator_find_free_rank(struct coordinator *co);
/* Prepares that rank for its new worker. */
void coordinator_expect(struct worker_slot *w);
/* Ends the process of the rank at once, if there is one. */
void slot_kill(struct worker_slot *w);
void coordinator_worker_start(struct coordinator *co, struct worker_slot *w);
/* Notes for the summary why it misses steps; see `left_out`. */
void slot_leave_out(struct worker_slot *w, const char *why, const char *remedy);
/* Writes "worker 2 (host): why". */
void slot_describe(const struct worker_slot *w, const char *why, char *to,
                   size_t cap);

/* ending.c */
/* Moves a run or a model into the phase ENDING. */
void training_state_begin_ending(struct training_state *s, const char *why);
/* Writes the event "end" of the run or of a model, up to its reason. */
void training_state_begin_end_event(const struct training_state *s,
                                    struct events *e, int64_t at_ns);
int coordinator_failf(struct coordinator *co, enum err_code code,
                      const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* As coordinator_fail, but with a checkpoint: the run cannot continue, its
 * parameters are sound. */
void coordinator_give_up(struct coordinator *co, const struct err *why);
/* why: reason of an early end, for the log; NULL: all epochs are done. */
void coordinator_begin_ending(struct coordinator *co, const char *why);
/* The placement has gathered the final parameters: logs, evaluates and saves
 * them. */
void coordinator_take_final_params(struct coordinator *co);
void coordinator_check_over(struct coordinator *co);
/* Keeps the first failure: the run ends with it. */
void coordinator_remember_failure(struct coordinator *co,
                                  const struct err *why);
/* Call it before the failure that this loss causes. */
void coordinator_note_setback(struct coordinator *co,
                              struct coordinator_setback s);
void coordinator_notify(struct coordinator *co);

/* checkpointing.c */
/* Takes a checkpoint of each model that still trains. */
void coordinator_save_checkpoints(struct coordinator *co);
/* Notes how far a checkpoint is written. */
void coordinator_show_writing(const struct coordinator *co);
/* Takes the checkpoints that are due by the clock. */
void coordinator_save_timed(struct coordinator *co);
/* Sums over all sessions of the run.  What a checkpoint has about its own model
 * is left to trained_model_get_sums. */
void coordinator_get_sums(const struct coordinator *co,
                          struct checkpoint_state *st);
/* The findings of all sessions. */
struct verdict coordinator_get_verdict(const struct coordinator *co);
/* The seconds for which earlier sessions have trained. */
double coordinator_get_earlier_seconds(const struct coordinator *co);

/* summary.c */
/* The seconds for which this session has trained so far. */
double training_state_get_seconds(const struct training_state *s);
/* A hash of the parameters of all models. */
uint64_t coordinator_hash_params(const struct coordinator *co);

/* coordinator.c: logs the number of refused connections that were not logged
 * one by one. */
void coordinator_log_refused(struct coordinator *co, int64_t now);

/* deadlines.c: deadlines and silence */
void coordinator_on_tick(uv_timer_t *t); /* data: the coordinator */
/* Notices that this process was stopped, or the machine suspended, since the
 * last tick.  Call it before a delay counts against a worker: the loop may
 * report the end of a worker before the next tick. */
void coordinator_notice_sleep(struct coordinator *co, int64_t now);
/* The time since since_ns, without the time that this process was stopped. */
int64_t deadline_get_elapsed(const struct coordinator *co, int64_t since_ns,
                             int64_t now);
/* Cuts off a worker that sends nothing: it is stopped or disconnected, or its
 * host is down.  True: it was cut off. */
bool deadline_is_silent(struct coordinator *co, struct worker_slot *w,
                        int64_t now);
/* Gives up a worker that sends heartbeats but does not finish its iteration.
 * True: it was given up. */
bool deadline_is_stuck(struct coordinator *co, struct worker_slot *w,
                       int64_t now);
/* Gives up a worker that is not ready in time.  may_compute: it has
 * reconnected, and first finishes the iteration that it had begun. */
void deadline_check_ready(struct worker_slot *w, bool may_compute, int64_t now);

#endif
