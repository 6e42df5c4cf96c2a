/* SPDX-License-Identifier: Apache-2.0 */
/* Sums over the events of a run, to show it while it runs.
 *
 * Events in, sums out; uses no clock and no file.  A resumed run has several
 * sessions in one stream: a "run" event resets the sums, and "start" has the
 * progress of earlier sessions.
 *
 * A new member of these structs needs a row in run_stats_file.c. */
#ifndef EBSP_LIVE_METRICS_RUN_STATS_H
#define EBSP_LIVE_METRICS_RUN_STATS_H

#include "core/rundir/gain.h"
#include "core/rundir/mix_effect.h"

#include <stdint.h>

struct err;

#define RUN_STALENESS 64 /* values with a counter each; the last: and more */

enum run_stats_phase {
    RUN_STARTING,
    RUN_TRAINING,
    RUN_ENDING, /* no more work is given out */
    RUN_OVER
};
const char *run_stats_phase_name(enum run_stats_phase p);

enum run_stats_state {
    RUN_ABSENT,
    RUN_STARTS,  /* process started, or connected and reading */
    RUN_HELD,    /* held by the policy */
    RUN_RUNNING, /* has an order */
    RUN_IDLE     /* no work is left for it at the moment */
};

/* Parts of a worker's time, as in ebsp-run(5). */
enum run_stats_part {
    RUN_COMPUTE,
    RUN_DATA,
    RUN_PUSH,
    RUN_WAIT,
    RUN_PULL,
    RUN_PARTS
};
const char *run_stats_part_name(enum run_stats_part p);

/* Texts are copied from the events: escape them for a terminal (str_escape). */
struct run_stats_worker {
    bool known; /* has had a process in this session */
    enum run_stats_state state;
    char host[64], alias[64];              /* "" until it is known */
    uint64_t starts, iterations, rejected; /* processes; pushes */
    double part[RUN_PARTS];                /* seconds; without current wait */
    double since;                          /* start of the state */
    /* Seconds in the run until the last leave; t of the last join, or NaN:
     * absent. */
    double present_s, joined;
    double last_push; /* NaN: none */
    double staleness; /* of the last push that was applied, or NaN */
    double share;     /* in lockstep: samples of a mini-batch; else NaN */
    double suspicion; /* the sum over its votes */
    uint64_t votes;   /* pushes in updates by "aggregate" */
    uint64_t base;    /* version that its last push was based on */
    uint64_t mixed;   /* mixes that wrote its model since its release */
};

/* The statistics that only a decentralized run has. */
struct run_stats_peers {
    uint64_t mixes, bytes; /* between workers */
    uint64_t cuts;         /* edges that broken links took out of mixes */
    double distance;       /* from consensus at the last snapshot, or NaN */
    double own_accuracy;   /* mean of the workers that were evaluated, or NaN */
};

struct run_stats {
    double t; /* of the last event, seconds since the program began */
    char name[64], policy[256];
    enum run_stats_phase phase;
    uint64_t samples, total, epochs; /* total: of all epochs; 0: not known */
    uint64_t per_epoch;              /* samples, if a program has told them */
    uint64_t samples_before;         /* `samples` at the session's start */
    uint32_t workers;                /* at the start of this session */
    uint64_t version, updates, pushes, dropped, rejected, lost;
    double started, ended;                     /* training: t, or NaN */
    double loss_sum, loss_one;                 /* fading mean: sum, weight */
    double lr;                                 /* of the last update, or NaN */
    double accuracy, best_accuracy, test_loss; /* NaN before the first */
    double error, best_error;                  /* of a regression, else NaN */
    const char *measured; /* by evaluations: "test" or "validation" samples */
    uint64_t eval_samples;
    uint64_t stale[RUN_STALENESS], stale_count, stale_sum, stale_max;
    uint64_t supersteps;
    double superstep_s; /* length of the last, or NaN */
    struct gain gain;   /* the latest estimate */
    uint64_t checkpoints, failed_checkpoints;
    char stopped[96], failure[256];  /* "": not stopped, no failure */
    struct run_stats_worker *worker; /* [n], index is the rank */
    uint32_t n;
    bool has_peers;
    struct run_stats_peers peers;
    struct mix_effect mix; /* the last one */
    /* With several models, each has the sums of a run of its own.  Loss, rate,
     * epoch and accuracy are known only there. */
    struct run_stats *model;
    uint32_t n_models;
};

void run_stats_init(struct run_stats *t);
void run_stats_release(struct run_stats *t);
/* Adds the next event of the stream.  -1: out of memory, or a malformed mix. */
int run_stats_feed(struct run_stats *t, const struct event *e, struct err *err);

/* NaN before the first push. */
double run_stats_loss(const struct run_stats *t);
/* Passes done; NaN: unknown. */
double run_stats_epoch(const struct run_stats *t);
/* Workers that take part. */
uint32_t run_stats_present(const struct run_stats *t);
/* Share of the workers' time for which the policy held them, as in
 * summary.json; NaN before the start. */
double run_stats_waiting(const struct run_stats *t, double now);
/* Seconds for which the worker has taken part in the training, up to `now`. */
double run_stats_present_s(const struct run_stats_worker *w, double now);
/* Seconds of a part up to `now`, including the current wait. */
double run_stats_part(const struct run_stats_worker *w, enum run_stats_part p,
                      double now);

#endif
