/* SPDX-License-Identifier: Apache-2.0 */
/* The placement of a run is where its parameters live.  The coordinator chooses
 * one table when the run begins, and its common files ask no further which
 * placement that is.  Each placement has a folder with its table and its
 * state. */
#ifndef EBSP_LIVE_COORDINATOR_PLACEMENT_H
#define EBSP_LIVE_COORDINATOR_PLACEMENT_H

#include "base/err.h"
#include "base/json.h"
#include "live/coordinator/ops.h"

struct checkpoint_state;
struct conn;
struct exchange;
struct msg_hello;
struct msg_order;
struct params;
struct push_limits;
struct snapshot;

/* What needs the current parameters in the coordinator.  These are bits. */
enum snapshot_request {
    REQUEST_EVALUATION = 1,
    REQUEST_CHECKPOINT = 2,
    REQUEST_STOP = 4,  /* an early end */
    REQUEST_FINISH = 8 /* the end, if no work has come back by then */
};

/* The processes of parameter servers.  Their ranks begin at
 * WIRE_SERVER_RANK. */
struct server_ops {
    int (*start)(struct coordinator *co, struct err *err);
    int (*attach)(struct coordinator *co, struct conn *c,
                  const struct msg_hello *hello, struct err *err);
    /* A program has told the tensors, and the ledger has them. */
    int (*assign)(struct coordinator *co, struct err *err);
    void (*check)(struct coordinator *co, int64_t now_ns);
    void (*on_exit)(struct coordinator *co, uint32_t k, enum err_code code,
                    const char *how);
    /* The worker's connection is closed. */
    void (*forget)(const struct worker_slot *w);
    /* The key of a joiner's worker, which has this life, must open nothing any
     * more. */
    void (*bar)(const struct worker_slot *w, uint32_t life);
    /* A program in lockstep has ended a training, and later ones use no
     * servers. */
    void (*retire)(struct coordinator *co);
    /* Closes their connections; no handler runs afterwards. */
    void (*close)(struct coordinator *co);
    /* Returns the value of "servers" in summary.json. */
    json_t *(*describe)(const struct coordinator *co);
};

/* Entries that are marked as optional may be NULL. */
struct placement_ops {
    /* ---- the run ---- */

    /* Sets up the placement's state, once ledger and policy exist. */
    int (*open)(struct coordinator *co, struct err *err);
    /* Optional.  Frees the state, also after a failure of `open`. */
    void (*release)(struct coordinator *co);
    /* Optional.  All workers are ready.  True: the placement needs more from
     * them first, and then calls coordinator_begin_if_complete. */
    bool (*delays_start)(struct coordinator *co);
    /* Optional.  Adds keys to the open event "policy". */
    void (*describe_policy)(struct coordinator *co);
    /* Optional.  After each event: goes on with what has waited for several
     * workers.  That is a mix, or in lockstep a call and its sum. */
    void (*advance)(struct coordinator *co);
    /* Optional.  Comes a few times in a second, also before the start. */
    void (*on_tick)(struct coordinator *co, int64_t now_ns);
    /* Optional.  True: it measures links, and probes would disturb that. */
    bool (*is_measuring)(const struct coordinator *co);
    /* Optional.  The longest time for which the training may pause for that. */
    int64_t (*get_pause_left)(const struct coordinator *co);
    /* Optional.  Ends the run if all mini-batches are done, and returns true
     * then.  Without this entry `start_due` has to end the run. */
    bool (*end_if_done)(struct coordinator *co);
    /* After each event: starts the evaluation and checkpoint that are due. */
    void (*start_due)(struct coordinator *co);
    /* Optional.  The run is about to end with this error. */
    void (*on_failure)(struct coordinator *co, const struct err *why);
    /* Optional.  The run is over, and its processes are ended next. */
    void (*on_over)(struct coordinator *co);
    /* Optional.  Adds the bytes that did not pass through the coordinator. */
    void (*add_sums)(const struct coordinator *co, struct checkpoint_state *st);
    /* Optional.  The placement has parameter servers. */
    const struct server_ops *servers;

    /* ---- a worker's process and connection ---- */

    const struct slot_frame *frames; /* optional */
    /* Optional.  Prepares memory for the pushes of the rank's next process. */
    int (*prepare)(struct worker_slot *w, bool share, struct err *err);
    /* Optional.  The worker has connected. */
    void (*on_attach)(struct worker_slot *w);
    /* The worker has sent READY.  Calls slot_become_ready, now or later. */
    void (*on_ready)(struct worker_slot *w);
    /* Optional.  The worker leaves the policy. */
    void (*on_leave)(struct worker_slot *w);
    /* Optional.  Adds the work that is lost to the open event: "leave" of this
     * worker, or "end" if w is NULL. */
    void (*describe_loss)(struct coordinator *co, const struct worker_slot *w);
    /* Optional.  Does a mix between workers wait for this one? */
    bool (*is_mixing)(const struct worker_slot *w);
    /* Optional.  Gives up a worker that owes the placement an answer for too
     * long.  True: it was given up. */
    bool (*is_overdue)(struct worker_slot *w, int64_t now_ns);
    /* Optional.  Breaks the next link between this worker and another one. */
    void (*sever)(const struct worker_slot *w);

    /* ---- orders, pushes and updates ---- */

    /* True: the coordinator keeps a whole push for each worker, and each
     * version of the parameters that a worker still reads. */
    bool keeps_all;
    /* True: workers send their vectors to others than the coordinator. */
    bool is_bypassed;
    /* True: parameters go with their order as one piece, however many. */
    bool pulls_whole;
    /* Says in an order how the worker gets the parameters p.  Takes over the
     * reference, and returns it if they have to be sent with the order. */
    struct params *(*pull)(struct worker_slot *w, struct params *p,
                           struct msg_order *m);
    /* Optional.  The order is sent next.  keep: it has no parameters. */
    void (*on_order)(struct worker_slot *w, bool keep);
    /* Optional.  Sends what follows the frame ORDER. */
    int (*follow_order)(struct worker_slot *w, struct err *err);
    /* Optional, both or none.  For pushes that are no whole vectors they take
     * the place of transfer_place_push and transfer_take_push.  The second
     * also measures the norm. */
    int (*place_push)(struct worker_slot *w, const struct frame_head *h,
                      void **bulk, struct err *err);
    int (*take_push)(struct worker_slot *w, const struct frame_head *h,
                     struct err *err);
    /* Optional.  What the worker's push is measured against, if not all pushes
     * are alike. */
    struct push_limits *(*get_limits)(const struct worker_slot *w);
    /* Optional.  True: numbers of the push are still on their way.  The
     * placement calls push_complete when more of them have arrived. */
    bool (*is_incomplete)(const struct worker_slot *w);
    /* Optional.  The worker is to blame for a bad push.  True: the placement
     * has dealt with it, so the engine does not retry. */
    bool (*on_bad_push)(struct worker_slot *w);
    /* Optional.  The policy's actions, for numbers that the ledger lacks. */
    void (*on_add)(struct worker_slot *w, double weight);
    void (*on_drop)(struct worker_slot *w);
    void (*on_commit)(struct coordinator *co); /* after ledger_commit */
    /* Only under a decentralized policy: policy_host_driver.exchange. */
    int (*exchange)(struct coordinator *co, struct exchange *x,
                    struct err *err);
    /* Only in lockstep.  True: calls may have tensors, which are added up
     * (routes/). */
    bool makes_sums;
    /* Optional.  True: the hosts do that among themselves, and no servers. */
    bool (*has_routes)(const struct coordinator *co);
    /* Optional.  The value of "routes" in summary.json, borrowed; or NULL. */
    json_t *(*get_routes)(const struct coordinator *co);
    /* Optional.  The worker whose link holds up the sum for this one. */
    const struct worker_slot *(*find_bottleneck)(const struct worker_slot *w);

    /* ---- gathering the current parameters ---- */

    /* Optional.  True: the parameters cannot be had yet.  The placement repeats
     * the request when they can.  why: the reason of REQUEST_STOP. */
    bool (*defer)(struct coordinator *co, enum snapshot_request what,
                  const char *why);
    /* Gets the parameters to the evaluation thread, now or later. */
    int (*evaluate)(struct trained_model *m, bool is_final, struct err *err);
    /* Completes a checkpoint's numbers and passes it to the writer, now or
     * later.  Takes over the snapshot unless it fails.  NULL: the run takes no
     * checkpoints. */
    int (*save)(struct trained_model *m, struct snapshot *snapshot,
                bool is_final, struct err *err);
    /* Optional.  The training has ended.  True: the store does not have the
     * final parameters yet, and the placement concludes the run when it has,
     * as coordinator_take_final_params does. */
    bool (*on_ending)(struct coordinator *co);
};

extern const struct placement_ops central_placement;  /* in the coordinator */
extern const struct placement_ops servers_placement;  /* in parameter servers */
extern const struct placement_ops peers_placement;    /* in the workers */
extern const struct placement_ops programs_placement; /* in their programs */
/* In their programs, with sums that parameter servers compute. */
extern const struct placement_ops sums_placement;
extern const struct placement_ops ddp_placement;
/* In the coordinator, with one stage of them in each worker. */
extern const struct placement_ops stages_placement;
extern const struct placement_ops models_placement;

#endif
