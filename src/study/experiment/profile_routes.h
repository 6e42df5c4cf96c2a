/* SPDX-License-Identifier: Apache-2.0 */
/* Reads from the pushes of a run in lockstep what its sums have cost.  A
 * worker's bytes and times say nothing about its own link there: it waits for
 * the links of all, and another worker may send for it. */
#ifndef EBSP_STUDY_EXPERIMENT_PROFILE_ROUTES_H
#define EBSP_STUDY_EXPERIMENT_PROFILE_ROUTES_H

#include "core/job/job.h"
#include "core/rundir/event.h"
#include "study/experiment/advice.h"

#define ROUTE_TRACE_STEPS 9

struct traced_step {
    int64_t base;
    uint32_t n_pushes;
    bool is_unsettled;
    double cable_ns, delay_ns, busy_ns, transfer_ns; /* the longest of each */
};

/* It begins as zeros.  Only settled steps with the most workers are kept,
 * because the routes change while some rest. */
struct route_trace {
    struct traced_rank {
        struct plan_route last, kept;
        bool has_link;
    } rank[JOB_MAX_WORKERS];
    uint32_t n_ranks; /* 0: no push has told a route */
    double exact_bytes;
    struct traced_step step, before;
    struct traced_step kept[ROUTE_TRACE_STEPS]; /* a ring */
    size_t n_kept;
};

void route_trace_add(struct route_trace *t, const struct event *push);
/* Sets p->routes and replaces p->path, if the run has had routes.  Worker i
 * is like rank i modulo n_ranks. */
int profile_take_routes(struct profile *p, struct route_trace *t,
                        size_t n_ranks, struct err *err);

#endif
