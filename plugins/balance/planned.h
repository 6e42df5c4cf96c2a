/* SPDX-License-Identifier: Apache-2.0 */
/* Windows whose mini-batches the coordinator hands out.  Their times only serve
 * to decide who rests.
 *
 * All workers end such a window together, whatever they have computed.  So the
 * times say nothing about a fixed cost, and a worker's speed is its work
 * divided by its time. */
#ifndef EBSP_BALANCE_PLANNED_H
#define EBSP_BALANCE_PLANNED_H

#include "common/cost.h"

#include <ebsp/policy.h>

struct balance;

struct planned_member {
    struct cost outside; /* the time of a push in which it was not busy */
    double work;         /* of its last timed push; 0: a dummy batch */
    /* These are for a usual mini-batch, and no dummy batch changes them. */
    double last_ns, median_ns;
};

struct planned {
    struct cost round; /* the time of a round, by the work of all workers */
    double last_work;  /* of the last timed round */
    /* The mean square of the changes of log(last_ns) from push to push. */
    double jitter;
    uint64_t n_jitter;
};

static inline int
planned_is_told(const struct ebsp_event *e)
{
    return (e->flags & EBSP_SHARE_WHOLE) && (e->flags & EBSP_SHARE_PLANNED);
}

/* The worker's time for a usual mini-batch, as a planned push shows it. */
double planned_find_pass(const struct balance *b, const struct ebsp_event *e,
                         int64_t busy_ns);
/* Sets the worker's costs.  It was busy for busy_ns out of ns. */
void planned_observe(struct balance *b, const struct ebsp_event *e, int64_t ns,
                     int64_t busy_ns);
/* All workers have pushed. */
void planned_count_round(struct balance *b);

/* The next three may also be called if the windows are not planned. */
/* Scales a time of the last round to a window of usual mini-batches. */
double planned_normalize(const struct balance *b, double ns);
/* The measured time of such a window; infinite if there is none. */
double planned_get_round(const struct balance *b);
/* Chance may make two times differ by this logarithm for n rounds in a row. */
double planned_get_doubt(const struct balance *b, uint32_t n);

#endif
