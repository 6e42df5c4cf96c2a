/* SPDX-License-Identifier: Apache-2.0 */
/* What the coordinator does so that it need not believe its workers
 * (ebsp-liars(7)):
 *   measure.c  measures the norm of a push
 *   verify.c   computes an order again, and removes a worker that has lied
 *   votes.c    reports how far each push was from its update */
#ifndef EBSP_LIVE_COORDINATOR_LIARS_LIARS_H
#define EBSP_LIVE_COORDINATOR_LIARS_LIARS_H

#include <stdint.h>

struct coordinator;
struct params;
struct trained_model;
struct worker_slot;

struct slot_liars {
    bool has_misreported; /* a norm */
    /* References to what the worker computes on, if its orders are verified:
     * the parameters, or their copy after a compressed pull. */
    struct params *params;
    struct copy *copy;
    struct verification *verification; /* of its push; NULL: none runs */
    bool is_verified;                  /* its push has passed one */
};

struct run_liars {
    int64_t measure_ns; /* what it takes to measure a push */
    uint32_t n_caught;  /* workers */
};

/* measure.c: the numbers of w->push_msg have arrived.  Replaces the norm that
 * it reports by the true one, unless that costs too much. */
void liars_measure(struct worker_slot *w);

/* verify.c */
/* An order is sent next.  pulled: its parameters, unless they are compressed or
 * the worker keeps its own. */
void liars_note_order(struct worker_slot *w, struct params *pulled);
/* The push looks good.  True: it is computed again first, and then goes to
 * push_prove once more unless it is false. */
bool liars_verify(struct worker_slot *w);
bool liars_is_verifying(const struct worker_slot *w);
/* The worker has left the policy, so its push is void. */
void liars_forget(struct worker_slot *w);
void liars_release(struct worker_slot *w);

/* votes.c: adds "suspicion" to the open event "commit". */
void liars_describe_commit(const struct trained_model *m);

#endif
