/* SPDX-License-Identifier: Apache-2.0 */
/* The thread of a worker that computes, so that the main thread can always
 * answer the coordinator.  It sets up the network, then executes one order
 * after another.  All functions are called on the loop; the state of the
 * computation belongs to the thread while it is busy. */
#ifndef EBSP_LIVE_WORKER_NETWORK_COMPUTE_THREAD_H
#define EBSP_LIVE_WORKER_NETWORK_COMPUTE_THREAD_H

#include "core/step/network.h"
#include "net/io/loop.h"

struct err;
struct join;
struct model_text;
struct compute_thread;

/* Called on the loop. */
struct compute_thread_handlers {
    void (*on_done)(void *ctx); /* set-up or order is done, or has failed */
    /* The last n floats of the contribution v are final, while the others are
     * still being computed. */
    void (*on_final)(void *ctx, const float *v, size_t n);
};

/* Starts the set-up.  Borrows the join, the model and both paths.  blob: file
 * with the data set, or NULL.  data: the opened data set, taken over unless
 * this fails, or NULL.  Without either the join says where the data is.
 * teacher: as in struct network_setup.  zero_ns: start of the run. */
struct compute_thread *
compute_thread_new(uv_loop_t *loop, const struct join *j,
                   const struct model_text *model, const char *blob,
                   const char *teacher, struct dataset *data, int64_t zero_ns,
                   const struct compute_thread_handlers *h, void *ctx,
                   struct err *err);
bool compute_thread_is_busy(const struct compute_thread *t);
/* Returns the failure, or ERR_OK; only while it is not busy. */
const struct err *compute_thread_get_error(const struct compute_thread *t);
/* Returns the network, which has the result of the last order.  Only use it
 * after the set-up, and while the thread is not busy. */
const struct network *
compute_thread_get_network(const struct compute_thread *t);
/* Executes an order on state->params, of which the first `have` floats have
 * arrived.  Borrows the state while it is busy, and takes ownership of
 * o->step. */
void compute_thread_order(struct compute_thread *t, struct step_state *state,
                          const struct msg_order *o, size_t have);
/* Executes the overlap of the last order; false: it has none. */
bool compute_thread_go_ahead(struct compute_thread *t);
/* More parameters have arrived: `have` floats in all. */
void compute_thread_feed(struct compute_thread *t, size_t have);
/* The other parameters will not come.  An order that waits for them ends
 * without a result, which is no failure. */
void compute_thread_end_feed(struct compute_thread *t);
/* Changes the emulation, also of an order that is being computed.  slow: a
 * SPEED (speed/speed.h), or NULL. */
int compute_thread_emulate(struct compute_thread *t, const char *slow,
                           double pace_ms, struct err *err);
/* Stops the thread; no handler is called afterwards.  Returns false when it
 * still computes after half a second, as a step of a large network may: then
 * everything stays in use until the process ends.  After true it frees itself
 * on the loop. */
bool compute_thread_stop(struct compute_thread *t);

#endif
