/* SPDX-License-Identifier: Apache-2.0 */
/* The mini-batch of a step, and that of the next one, which is loaded while a
 * device computes. */
#ifndef EBSP_CORE_STEP_BATCHES_H
#define EBSP_CORE_STEP_BATCHES_H

#include "core/job/job.h"
#include "core/step/lie.h"
#include "net/wire/msg.h"

struct step_batches {
    struct step_batch {
        struct loader *loader;
        struct lie_labels false_labels;
        struct msg_cursor at;
        struct net_batch batch;
    } v[2];
    size_t now;    /* the index of the step's own */
    bool has_next; /* the other one is loaded */
    size_t n_positions;
    int64_t n_classes;
};

/* Borrows the arguments.  Call step_batches_release also after a failure. */
int step_batches_init(struct step_batches *b, const struct job *job,
                      const struct dataset *data, const struct shards *shards,
                      struct err *err);
void step_batches_release(struct step_batches *b);
/* Returns the mini-batch of a step as a worker with this lie sees it, or NULL.
 * It is valid until the next call. */
const struct net_batch *step_batches_take(struct step_batches *b,
                                          const struct msg_cursor *at,
                                          const struct lie *lie,
                                          struct err *err);
/* Returns what the next step_batches_take will return if it asks for `at`.  A
 * failure gives NULL, and comes again then. */
const struct net_batch *step_batches_load_next(struct step_batches *b,
                                               const struct msg_cursor *at,
                                               const struct lie *lie);

#endif
