/* SPDX-License-Identifier: Apache-2.0 */
/* The engine of a run is what computes in its workers.  The coordinator chooses
 * one table when the run begins, and its common files ask no further which
 * engine that is.  Each engine has a folder with its table and its state. */
#ifndef EBSP_LIVE_COORDINATOR_ENGINE_H
#define EBSP_LIVE_COORDINATOR_ENGINE_H

#include "base/err.h"
#include "base/log.h"
#include "live/coordinator/ops.h"
#include "net/wire/join.h"
#include "net/wire/msg.h"

struct coordinator_findings;
struct events;
struct memory_need;
struct policy_host_push;
struct policy_host_release;

/* Entries that are marked as optional may be NULL. */
struct engine_ops {
    /* ---- the run ---- */

    /* Allocates the engine's state for the run and for each slot.  Initializes
     * the models, and loads them: from the job, or from a checkpoint. */
    int (*load)(struct coordinator *co, struct err *err);
    /* Sets up the rest, once the checkpoint writers exist. */
    int (*open)(struct coordinator *co, struct err *err);
    /* Optional.  Closes the engine's handles while the loop still runs. */
    void (*close)(struct coordinator *co);
    /* Optional.  Frees the engine's state, also after a failure of `load`. */
    void (*release)(struct coordinator *co);
    /* Optional.  All workers are ready.  True: the engine needs more from them
     * first, and then calls coordinator_begin_if_complete. */
    bool (*delays_start)(struct coordinator *co);
    /* Optional.  True: the training may begin without the workers that have
     * connected and still prepare, because they can catch up. */
    bool (*allows_start)(const struct coordinator *co);
    /* Optional.  The training begins; the event "start" follows. */
    void (*on_start)(struct coordinator *co);
    /* Optional.  Adds keys to the open event "start". */
    void (*describe_start)(const struct coordinator *co, struct events *e);
    /* Has a worker shown that the job works?  Until then the error of a worker
     * is taken for an error of the job, and no other process is tried. */
    bool (*is_proven)(const struct coordinator *co);
    /* Optional.  The policy's answer to an event has been carried out. */
    void (*on_settled)(struct coordinator *co);
    /* Optional.  Ends the run if the workers have no more to do, though the
     * ledger has mini-batches left.  True: it has ended the run. */
    bool (*end_if_done)(struct coordinator *co);
    /* Optional.  The training ends, for any reason; the event "end" follows. */
    void (*on_ending)(struct coordinator *co);
    /* Optional.  The run ends in good order.  Sets `may_finish` of the workers
     * that are not to be stopped at once. */
    void (*let_finish)(struct coordinator *co);
    /* The epochs of the model's whole training; 0: unknown. */
    uint32_t (*get_epochs)(const struct trained_model *m);
    /* Converts a learning rate of the ledger to the one that users see. */
    double (*show_rate)(const struct coordinator *co, double lr);
    /* Optional.  Sets `exchange` and `state` from the other members. */
    void (*add_need)(const struct coordinator *co, struct memory_need *n);
    /* Optional.  Adds the kinds of shares that the programs avoid. */
    void (*add_findings)(const struct coordinator *co,
                         struct coordinator_findings *to);
    /* Optional.  Writes checkpoint_state.notice, which is empty until then. */
    void (*save_notice)(const struct coordinator *co, char *to, size_t cap);

    /* ---- a worker's process and connection ---- */

    const struct slot_frame *frames; /* READY, BYE and the engine's own */
    uint32_t max_body;               /* of a worker's frame, in bytes */
    /* True: the worker's process and link have nothing to do before READY, so
     * the link can be measured meanwhile. */
    bool is_idle_until_ready;
    /* Optional.  Allocates `push` before the process starts.  Without this
     * entry the engine calls slot_alloc_push when it knows the tensors. */
    int (*alloc_push)(struct worker_slot *w, struct err *err);
    /* Optional without shared memory.  The descriptors that a process on this
     * machine inherits. */
    void (*get_shared)(const struct worker_slot *w, int fd[JOIN_FDS]);
    /* Gives up a connected worker that takes too long to become ready. */
    void (*check_joined)(struct worker_slot *w, int64_t now_ns);
    /* Says what such workers are doing, for the log. */
    void (*describe_joined)(const struct coordinator *co, char *to, size_t cap);
    /* With `let_finish`: checks the deadlines of a worker that may finish. */
    void (*check_finishing)(struct worker_slot *w, int64_t now_ns);
    /* Optional.  The rank goes to a worker that is added, on a host with this
     * limit of a share (0: none). */
    int (*on_added)(struct worker_slot *w, uint32_t max_batch, struct err *err);
    /* Optional.  True: the worker is left out, and has no work to finish. */
    bool (*is_resting)(const struct worker_slot *w);
    /* Optional.  The user removes the worker.  True: that would lose work, so
     * the engine calls coordinator_remove_worker again later. */
    bool (*delays_removal)(struct worker_slot *w);
    /* Optional.  The worker has lost its connection, and may come back. */
    void (*on_cut)(struct worker_slot *w);
    /* Optional.  How long such a worker is waited for; the job says usual_ns.
     */
    int64_t (*get_rejoin_limit)(const struct worker_slot *w, int64_t usual_ns);
    /* Optional.  True: it is not waited for beyond that time, or no longer,
     * although its machine is silent, too (silence.h). */
    bool (*gives_up_silent)(const struct worker_slot *w);
    /* Optional.  The worker's process will not come back. */
    void (*forget)(struct worker_slot *w);
    /* Optional.  The worker was lost, and another process will get its rank. */
    void (*on_replace)(struct worker_slot *w);
    /* Optional.  True: that process is due, but is not to be started yet. */
    bool (*delays_replacement)(const struct worker_slot *w);
    /* Optional.  The process has ended, as in coordinator_worker_exited. */
    void (*on_exit)(struct worker_slot *w, enum err_code code, const char *how);

    /* ---- orders ---- */

    /* Would the worker get an order if the policy released it? */
    bool (*has_work)(const struct worker_slot *w);
    /* True: an idle worker may get work again without a mini-batch returning to
     * the queue, so `has_work` is asked after each event. */
    bool wakes_idle;
    /* Fills w->order for a release.  *none: there is no work for the worker. */
    int (*take)(struct worker_slot *w, const struct policy_host_release *how,
                bool *none, struct err *err);
    /* True: the workers go on by themselves, so a release sends no ORDER.  They
     * send no PUSH either: the engine calls push_accept, and needs no entries
     * for these two messages and for bad pushes. */
    bool sends_no_orders;
    /* The mini-batch whose position seeds the compression of the answer. */
    struct msg_cursor (*get_key)(const struct worker_slot *w);
    /* Optional.  Changes the message ORDER before it is sent.  step: the room
     * for its mini-batches, which is enough for at least one. */
    void (*amend_order)(const struct worker_slot *w, struct msg_order *m,
                        struct msg_cursor *step);
    /* Optional.  w->order fetches the worker's model for a MIX, and is sent
     * next. */
    int (*on_fetch)(struct worker_slot *w, struct err *err);
    /* Adds the order's work to the open event "release". */
    void (*describe_order)(const struct worker_slot *w, struct events *e);
    /* How loudly the log reports that the run waits for a long step. */
    enum log_level long_step_level;

    /* ---- pushes ---- */

    /* The worker has answered its order.  False: w->push_msg does not have the
     * steps and samples that the order allows. */
    bool (*take_answer)(struct worker_slot *w);
    /* Optional.  Adds keys to the open event "push". */
    void (*describe_push)(const struct worker_slot *w, struct events *e);
    /* Optional.  Adds to what the policy is told about the push. */
    void (*amend_push)(const struct worker_slot *w,
                       struct policy_host_push *push);
    /* Optional.  Like amend_push, for what it finds in the push's numbers. */
    int (*measure_push)(struct worker_slot *w, struct policy_host_push *push,
                        struct err *err);
    /* Optional.  The worker's samples of the last mini-batch that all workers
     * have shared, or NaN. */
    double (*get_last_share)(const struct worker_slot *w);
    /* The push is good: leaves in w->order the mini-batches that it used. */
    int (*accept)(struct worker_slot *w, struct err *err);
    /* Optional.  The push is bad.  True: its samples are to blame instead of
     * the worker, and the engine has dealt with both. */
    bool (*blame_data)(struct worker_slot *w);
    /* The worker is to blame for a bad push: has the work done again. */
    void (*retry)(struct worker_slot *w);
    /* Optional.  Takes the place of `retry` for a worker that has to rejoin:
     * gives the work to other workers. */
    void (*pass_on)(struct worker_slot *w);
    /* Optional.  A push has arrived after the end of the run. */
    void (*on_late_push)(struct worker_slot *w);
};

extern const struct engine_ops network_engine;  /* ebsp train */
extern const struct engine_ops program_engine;  /* ebsp run */
extern const struct engine_ops lockstep_engine; /* ebsp run -p balance */
extern const struct engine_ops ddp_engine;      /* ebsp run --ddp */
extern const struct engine_ops stages_engine;   /* a job with "pipeline" */
extern const struct engine_ops models_engine;   /* ebsp train A B */

#endif
