/* SPDX-License-Identifier: Apache-2.0 */
/* The history of a run: combines its event stream (ebsp-run(5)) into spans of
 * work and waiting, updates and evaluations.
 *
 * Reads the stream in memory that does not depend on its length.  The stream of
 * a run that is still running, or was killed, ends early; on_work then reports
 * unfinished work without a push.
 *
 * There are two clocks.  `at_s` runs from the first start of the program
 * through all sessions of a resumed run.  Seconds of training, which results
 * refer to, are at_s minus the `zero_s` of the newest timeline_start. */
#ifndef EBSP_STUDY_REPORT_RUN_TIMELINE_H
#define EBSP_STUDY_REPORT_RUN_TIMELINE_H

#include "core/rundir/mix_effect.h"

#include <stdint.h>

struct err;

struct timeline_start {
    double at_s, zero_s;
    uint64_t samples;   /* done in earlier sessions */
    uint32_t workers;   /* of this one */
    const char *policy; /* spec */
};

struct timeline_worker {
    uint32_t rank;
    const char *host; /* "" when unknown */
};

/* From an order to the push that answers it.  The parts follow each other in
 * this order; push_s is the remaining time. */
struct timeline_work {
    uint32_t rank;
    int64_t iteration;
    uint64_t id; /* of the push, from 1; 0: no push, only begin_s and end_s are
                    valid */
    double begin_s, end_s;
    double pull_s, data_s, compute_s, push_s;
    /* Transfer while it computed, which is in no part: of the parameters, and
     * of the worker's previous push, which it reports with this one.  0:
     * unknown. */
    double pull_hidden_s, last_push_hidden_s;
    double loss, norm; /* NAN: not finite */
    int64_t samples;
};

/* The time for which the policy held a worker, or it waited for others. */
struct timeline_wait {
    uint32_t rank;
    double begin_s, end_s;
    double
        mixing_s; /* after that, until its order: in mixes, which is no wait */
};

/* A push that an update applied. */
struct timeline_part {
    uint32_t model; /* 0 unless the run has several */
    uint64_t id;    /* of the push; 0: unknown */
    uint32_t rank;
    int64_t staleness; /* -1: unknown */
};

struct timeline_update {
    double at_s;
    int64_t version, pushes, samples;
    double lr;
    const struct timeline_part *part;
    size_t n;
    bool is_mix; /* of a decentralized run: no barrier, and on_step had the
                    parts */
};

/* A push that went into its worker's model, in a decentralized run. */
struct timeline_step {
    double at_s;
    int64_t staleness;
};

/* A mix of such a run; an update follows. */
struct timeline_mix {
    double begin_s, end_s;
    const struct event *event;
    const struct mix_effect *effect;
};

struct timeline_eval {
    double at_s; /* time of its result */
    double took_s;
    double trained_s; /* seconds of training of the snapshot */
    int64_t samples;
    double loss, accuracy, error; /* NAN: not finite */
    bool is_validation;  /* of validation samples, not of those for testing */
    double own_accuracy; /* mean of workers' models; NAN: unknown */
    uint32_t rank;       /* for on_own_eval */
};

/* Any other event. */
struct timeline_mark {
    double at_s;
    const struct event *event;
};

/* Each may be NULL.  A handler that returns -1 ends the reading. */
struct timeline_handlers {
    int (*on_start)(void *ctx, const struct timeline_start *v, struct err *err);
    int (*on_worker)(void *ctx, const struct timeline_worker *v,
                     struct err *err);
    int (*on_work)(void *ctx, const struct timeline_work *v, struct err *err);
    int (*on_wait)(void *ctx, const struct timeline_wait *v, struct err *err);
    int (*on_update)(void *ctx, const struct timeline_update *v,
                     struct err *err);
    int (*on_eval)(void *ctx, const struct timeline_eval *v, struct err *err);
    /* of the model of one worker */
    int (*on_own_eval)(void *ctx, const struct timeline_eval *v,
                       struct err *err);
    int (*on_step)(void *ctx, const struct timeline_step *v, struct err *err);
    int (*on_mix)(void *ctx, const struct timeline_mix *v, struct err *err);
    /* notes of the policy */
    int (*on_note)(void *ctx, const struct timeline_mark *v, struct err *err);
    int (*on_mark)(void *ctx, const struct timeline_mark *v, struct err *err);
};

/* Reads RUN/events.jsonl from begin to end.  ERR_CONFIG with file and line for
 * a malformed stream; *end_s (may be NULL): time of its last event. */
int timeline_read(const char *run, const struct timeline_handlers *h, void *ctx,
                  double *end_s, struct err *err);

#endif
