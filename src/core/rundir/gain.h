/* SPDX-License-Identifier: Apache-2.0 */
/* What a run in lockstep has gained over its fastest worker alone, as the event
 * "gain" and summary.json have it (ebsp-run(5)), and in words.  The coordinator
 * estimates it (gain/meter.h); all others only show it. */
#ifndef EBSP_CORE_RUNDIR_GAIN_H
#define EBSP_CORE_RUNDIR_GAIN_H

#include "base/json.h"

#include <stdint.h>

struct err;
struct events;

/* What the workers spend time on, apart from their share of the training. */
enum gain_loss {
    GAIN_WAITING,
    GAIN_EXCHANGE,
    GAIN_EVALUATION,
    GAIN_UNUSED,   /* passes whose gradients did not count */
    GAIN_REPEATED, /* the fixed costs of all workers but the fastest */
    GAIN_LOSSES
};

struct gain {
    double times;  /* as fast as the fastest worker alone; 0: unknown */
    uint32_t rank; /* of that worker */
    /* Its fixed cost of a pass is unknown, so the truth may be lower. */
    bool is_bound;
    double lost[GAIN_LOSSES]; /* shares of the workers' time */
};

/* The estimate cannot tell a factor between these from 1. */
#define GAIN_LOSING  0.95
#define GAIN_NOTABLE 1.05

/* The estimate of a longer trial leaves out so many steps, in which the run
 * makes its tests and finds the shares.  Then it asks the policy for solos. */
#define GAIN_TRIAL_WARM_UP 12

/* Writes an event, and returns a new object, with the same keys. */
void gain_log(const struct gain *g, struct events *e, int64_t now_ns);
json_t *gain_to_json(const struct gain *g);
/* Reads either of them.  ERR_CONFIG with the position. */
int gain_read(struct gain *g, const struct jcur *object, struct err *err);

#define GAIN_LINES    2
#define GAIN_CAP_LINE 160
struct gain_text {
    char line[GAIN_LINES][GAIN_CAP_LINE];
    unsigned n; /* 0 if the gain is unknown */
};
/* "1.31 times as fast as worker 0 alone (estimated)", and where the rest of the
 * time went.  A bound may be far from the truth, and so is not shown. */
struct gain_text gain_describe(const struct gain *g);

#endif
