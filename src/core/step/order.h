/* SPDX-License-Identifier: Apache-2.0 */
/* The rules of an order, which hold whoever computes it: which parameters it
 * computes on, what its steps add up to, its time limit, echo, compression and
 * norm.  The built-in network (step/network.h) and the agent of a user's
 * program (worker/agent/agent.h) both go through these calls:
 *
 *   step_order_begin            returns the parameters to compute on
 *   step_order_get_gradient  \  for each step of the built-in network;
 *   step_order_add_step      /  a program writes state->push itself
 *   step_order_end              completes the contribution and the result
 *
 * Nothing here uses a socket or a thread, so live, simulated and replayed runs
 * get the same bits. */
#ifndef EBSP_CORE_STEP_ORDER_H
#define EBSP_CORE_STEP_ORDER_H

#include "core/step/state.h"
#include "net/wire/msg.h"

struct err;

/* What the code that computes delivers between begin and end. */
enum step_delivery {
    STEP_GRADIENTS, /* the gradient of each step */
    /* The work of all steps: a gradient, or the movement of a model that the
     * computing code steps itself.  If the worker has a model of its own
     * (step_state_has_model), that code has to start each order from the
     * parameters that step_order_begin returns. */
    STEP_CONTRIBUTION
};

/* The order in progress, and the buffers that all orders reuse.  The workers of
 * a simulation take turns with one of these. */
struct step_order {
    const struct job *job;
    const struct segtab *tensors; /* of the job's whole model */
    enum step_delivery delivery;
    int threads; /* of its optimizer; step_order_init sets 1 */
    struct compressor compressor;
    float *gradient; /* of one step among several; NULL until it is needed */

    /* step_order_begin sets the rest, which lasts until the next order. */
    const struct msg_order *message;
    struct step_state *state;
    const struct step_kind *kind; /* what the steps add up to: see order.c */
    const struct segtab *t;       /* `tensors`, or those of a subnet */
    int64_t start_ns;             /* when the first step could begin */
    int64_t deadline_ns;          /* for a partial gradient; else 0 */
    /* Floats at the start of a partial gradient that were not ready at the
     * deadline.  The computing code sets this. */
    size_t missing;
    bool is_echo; /* an echo has replaced the steps */
    /* The computing code adds the loss, the correct answers and its times. */
    struct msg_push result;
};

/* Borrows the job, whose tensors must be known. */
int step_order_init(struct step_order *s, const struct job *job,
                    enum step_delivery delivery, struct err *err);
void step_order_release(struct step_order *s); /* an all-zero struct is fine */

/* Returns whether step_order_begin reads the pulled parameters, so that all of
 * them must have arrived by then. */
bool step_order_reads_params(const struct msg_order *o);
/* Begins an order of the worker that owns `state`, and borrows both.  subnet:
 * the tensors of the subnet that the order is for, or NULL.  Returns the
 * parameters to compute on, or NULL after a failure.  An order that is lost
 * with its connection needs no end. */
const float *step_order_begin(struct step_order *s, struct step_state *state,
                              const struct msg_order *o,
                              const struct segtab *subnet, struct err *err);

/* Returns where the next step writes its gradient. */
float *step_order_get_gradient(const struct step_order *s);
/* Returns whether that gradient is pushed unchanged, so that its finished parts
 * can be sent while the rest is computed. */
bool step_order_may_push_early(const struct step_order *s);
/* Takes the gradient of a step: moves the model, or adds it to a sum. */
void step_order_add_step(struct step_order *s, uint32_t samples);
/* Returns whether the time limit forbids another step. */
bool step_order_is_overdue(const struct step_order *s, int64_t now_ns);
/* Replaces all steps under --echo.  It moves as much memory as the cheapest
 * real work would: it reads all parameters and writes a whole vector. */
void step_order_echo(struct step_order *s);

/* Completes state->push, compresses it if the job asks for that, and sets the
 * norm and the distance of the result. */
int step_order_end(struct step_order *s, struct err *err);
/* Takes the place of step_order_end if no step was taken, and nothing is
 * pushed.
 */
void step_order_abandon(struct step_order *s);

/* After the end of an order with an overlap, the steps of that overlap go
 * between these two calls.  The first returns what step_order_begin does.  The
 * next order then begins with their number in result.n_steps.  Meanwhile
 * nothing uses state->params, state->push or the compressor, which are free for
 * transfers. */
const float *step_order_begin_ahead(struct step_order *s, struct err *err);
void step_order_end_ahead(struct step_order *s);

#endif
