/* SPDX-License-Identifier: Apache-2.0 */
/* Recommends a policy for given machines: simulates a ladder of policies and
 * parameters, chooses one, and warns of known problems. */
#ifndef EBSP_STUDY_EXPERIMENT_ADVICE_H
#define EBSP_STUDY_EXPERIMENT_ADVICE_H

#include "auto/plan.h"
#include "core/job/job.h"
#include "core/speed/speed.h"
#include "study/sim/sim.h"

#include <stddef.h>
#include <stdint.h>

struct check;
struct err;
struct scenario;

/* The sums of a run in lockstep whose hosts have added up among themselves. */
struct profile_routes {
    struct plan_route *route; /* of each worker; NULL: there are none */
    double exact_bytes;
    struct exposure exposure;
};

/* Measured properties of the machines. */
struct profile {
    uint32_t n; /* workers */
    struct speeds speeds;
    double unit_ns;        /* of the speeds' numbers */
    double fixed;          /* share of their time, see speed_size_factor */
    struct sim_net net;    /* without bytes */
    struct sim_path *path; /* [n]; NULL: transfers take no time */
    bool is_measured; /* on hosts, so the coordinator's link is not known */
    /* Most rounds of the run had more than one mini-batch for a worker. */
    bool has_several_batches;
    struct profile_routes routes;
};
void profile_release(struct profile *p);
/* Reads the iteration times of a run, and its transfers that were not hidden,
 * from the last n_bytes of its events.  n 0: the run's number of workers. */
int profile_load(struct profile *p, uint32_t n, const char *path,
                 uint64_t n_bytes, struct err *err);
/* Takes the speeds and links that a check of the machines has measured.
 * *is_crowded: a host has more threads to run than processors. */
int profile_take_check(struct profile *p, const struct check *c,
                       bool *is_crowded, struct err *err);
/* Takes what the scenario emulates.  n 0: its number of workers, which must be
 * set then. */
int profile_take_scenario(struct profile *p, uint32_t n,
                          const struct scenario *s, struct err *err);
/* Mean time of a worker's iterations, in milliseconds. */
double profile_get_ms(const struct profile *p, uint32_t worker);
/* Mean time of the slowest worker, divided by that of the fastest. */
double profile_get_spread(const struct profile *p);

enum advice_warning {
    ADVICE_STALE_BATCHNORM, /* asynchronous + momentum + batch normalization */
    ADVICE_STALE_MOMENTUM,
    ADVICE_STALE_SCALED, /* late pushes with the learning rate of a round */
    ADVICE_BIG_STEP,     /* linear scaling of many pushes, no warm-up */
    ADVICE_EARLY_DECAY,  /* the schedule counts updates */
    ADVICE_NEAR_EQUAL, /* elasticbsp's objective distance with equal workers */
    ADVICE_FAR_AHEAD,  /* ... with a long lookahead */
    ADVICE_WAITING,
    ADVICE_BOUND_HELPS_NOT, /* a slow worker turns the bound into a barrier */
    ADVICE_DROPS,           /* the slow worker's own data is never used */
    ADVICE_DRIFT,           /* local steps */
    ADVICE_OWN_SAMPLES,     /* fast workers do more, of their own data */
    ADVICE_SMALL_BATCHNORM,
    N_ADVICE_WARNINGS
};
/* "stale-batchnorm", and the problem with its reason; static. */
const char *advice_warning_name(enum advice_warning w);
const char *advice_warning_text(enum advice_warning w);
/* May this policy leave batch normalization too few samples? */
bool advice_starves_batchnorm(const struct job *j, const char *spec);

struct candidate {
    const char *spec; /* static */
    struct sim_result r;
    double rate;       /* samples per second */
    double pushes;     /* per update, on average */
    double time;       /* see advice_predict */
    unsigned warnings; /* bits 1 << enum advice_warning */
    uint32_t steps;    /* local ones behind a push; 0: it is a gradient */
    bool is_scaled;    /* the learning rate is proportional to the pushes */
};

/* A policy that has another merit than being soonest. */
struct alternative {
    const char *spec, *when; /* static */
    double time;             /* as of a candidate; NAN: not predicted */
};
#define ADVICE_MAX_ALTERNATIVES 4

struct advice {
    struct candidate *candidate;
    size_t n, best;
    struct alternative alternative[ADVICE_MAX_ALTERNATIVES];
    size_t n_alternatives;
    double routed_rate; /* samples/s of exact steps over routes; 0: none */
    struct plan plan;   /* what the policy auto would choose */
    char plan_text[400];
};

/* Candidates within this factor of the shortest time count as equal. */
#define ADVICE_EQUAL 1.05
/* Waiting for more than this share of the time is worth a warning. */
#define ADVICE_MUCH_WAITING 0.2

/* The warnings about one candidate (called by advice_make); bsp: the result of
 * the policy bsp. */
unsigned advice_warn(const struct job *j, const struct candidate *c,
                     const struct candidate *bsp, double spread);
/* Mean age of a contribution when it is applied, counted in contributions of
 * other workers: an update of several counts as several, so that policies are
 * comparable. */
double advice_get_age(const struct candidate *c);
/* Predicts the time until an accuracy is reached, in no unit: only ratios have
 * a meaning.  The more samples are computed on the same parameters, the less
 * each of them brings, and stale ones bring less still.  With k pushes in an
 * update and the staleness s it takes
 *
 *   (k (1 + s))^0.4 (1 + 0.33 s) / (samples per second)
 *
 * With is_scaled the exponent is 0.2: an update of fewer pushes is a shorter
 * step then, and gains little for each sample.
 *
 * The numbers are fitted to runs in virtual time; bench/advice.py measures how
 * well they hold.  H local steps multiply it by H^0.4, as in the section
 * "Local steps" of docs/few-sync.md. */
double advice_predict(const struct candidate *c);
/* Chooses the shortest time; of equal ones the youngest contributions. Policies
 * that do not suit the job's assignment do not count. */
size_t advice_choose(const struct candidate *c, size_t n);
/* Fills `plan` and `plan_text` (called by advice_make). */
int advice_make_plan(struct advice *a, const struct job *j,
                     const struct profile *p, struct err *err);
int advice_make(struct advice *a, const struct job *j, const struct profile *p,
                struct err *err);
void advice_release(struct advice *a);

#endif
