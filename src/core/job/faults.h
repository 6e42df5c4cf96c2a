/* SPDX-License-Identifier: Apache-2.0 */
/* Reactions of a run to failing workers: "faults" of a job (ebsp-job(5)). */
#ifndef EBSP_CORE_JOB_FAULTS_H
#define EBSP_CORE_JOB_FAULTS_H

#include "base/adaptive_timeout.h"
#include "base/clock.h"

/* The default of min_silence. */
#define FAULTS_MIN_SILENCE_NS (5 * NS_PER_S)

struct err;
struct jcur;

enum on_worker_loss {
    ON_LOSS_REPLACE, /* a new process gets the rank, max_restarts times */
    ON_LOSS_DROP,    /* the other workers continue */
    ON_LOSS_ABORT    /* the run ends */
};

struct faults {
    enum on_worker_loss on_loss;
    uint32_t min_workers;    /* with fewer the run ends */
    uint32_t max_workers;    /* limit of ranks; 0: see below */
    uint32_t max_restarts;   /* of each rank */
    uint32_t max_bad_pushes; /* of each worker, before it is removed */
    double outlier_norm;     /* times the largest norm: a bad push; 0: off */
    double verify;           /* probability that an order is computed again */
    double tolerance;        /* times the norm of that result: a false push */
    int64_t rejoin_ns;       /* time for a disconnected worker to reconnect */
    bool has_rejoin;         /* the job sets that time */
    int64_t outage_ns;       /* time for which a run waits for workers */
    bool has_outage;         /* the job sets that time */
    struct adaptive_timeout_bounds silence;   /* between messages of a worker */
    struct adaptive_timeout_bounds iteration; /* from an order to its push */
};

/* An absent object gives the defaults. */
int faults_parse(struct faults *f, const struct jcur *faults, struct err *err);
/* Is a host that cannot be reached waited for, and tried without end? */
bool faults_outlast_outages(const struct faults *f);
/* max_workers, or by default enough for a run of n workers to grow. */
uint32_t faults_max_workers(const struct faults *f, uint32_t n);

#endif
