/* SPDX-License-Identifier: Apache-2.0 */
/* An engine is what computes a worker's orders.  worker.c chooses one at the
 * start, and the rest of the worker knows it only by this table.
 *
 * An engine calls back three times.  When it knows the model's tensors it sets
 * w->model->order; when it can compute it calls worker_send_ready; and when an
 * order is done it calls worker_send_push.  All entries run on the main
 * thread. */
#ifndef EBSP_LIVE_WORKER_ENGINE_H
#define EBSP_LIVE_WORKER_ENGINE_H

#include <stddef.h>
#include <stdint.h>

struct err;
struct msg_order;
struct worker;
struct worker_frame;

struct engine {
    /* The frames of the coordinator that only this engine understands. */
    const struct worker_frame *frames;
    /* Its orders can compute on a replica, as decentralized policies need. */
    bool can_use_replica;

    /* Creates each model's engine_state, before the loop and any thread
     * exist. */
    int (*init)(struct worker *w, struct err *err);
    /* Puts the engine on the loop, which exists now.  May be NULL. */
    void (*open)(struct worker *w);
    /* The worker has connected to the coordinator, perhaps not for the first
     * time. */
    void (*on_connected)(struct worker *w);
    /* It could compute, and READY is due.  True: it has begun to set up
     * something more.  May be NULL. */
    bool (*delays_ready)(struct worker *w);
    /* The worker has sent READY.  May be NULL. */
    void (*on_ready)(struct worker *w);
    /* Comes every second; a peer may be silent for limit_ns.  May be NULL. */
    void (*on_beat)(struct worker *w, int64_t now_ns, int64_t limit_ns);
    /* See uplink_handlers.on_give_up.  May be NULL. */
    bool (*on_give_up)(struct worker *w, const struct err *why);

    /* Returns whether it is still being set up, or has an order. */
    bool (*is_busy)(const struct worker *w);
    /* Returns whether the next order only brings the final parameters.  May be
     * NULL. */
    bool (*is_finishing)(const struct worker *w);
    /* An ORDER for this task has come, and its parameters follow.  Sets
     * w->model.  May be NULL. */
    int (*select_task)(struct worker *w, uint32_t task, struct err *err);
    /* Starts an order on w->model->state.params, of which the first `have`
     * floats have arrived.  Takes ownership of o->step. */
    void (*order)(struct worker *w, const struct msg_order *o, size_t have);
    /* The result has been pushed: starts the order's overlap, if it has one,
     * and returns true then.  The engine calls worker_end_overlap later. */
    bool (*go_ahead)(struct worker *w);
    /* More parameters have arrived: `have` floats in all. */
    void (*feed)(struct worker *w, size_t have);
    /* The connection is lost, so no more parameters will come.  An order that
     * waits for them ends without a result. */
    void (*end_feed)(struct worker *w);
    /* Applies the speed that w->join has now, also to an order that runs. */
    int (*emulate)(struct worker *w, struct err *err);

    /* The worker ends: closes the handles that keep the loop running. */
    void (*close)(struct worker *w);
    /* The loop has ended.  Returns false if a thread still computes; then
     * nothing is released.  May be NULL. */
    bool (*stop)(struct worker *w);
    /* Frees what init has created, also after a failed init.  failure: why the
     * worker ends, or NULL; an engine that reports it clears its text. */
    void (*release)(struct worker *w, struct err *failure);
};

extern const struct engine worker_network_engine; /* network/engine.c */
extern const struct engine worker_agent_engine;   /* agent/agent.c */
extern const struct engine worker_models_engine;  /* models/engine.c */

#endif
