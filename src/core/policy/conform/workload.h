/* SPDX-License-Identifier: Apache-2.0 */
/* A random but reproducible run of a policy in virtual time (a schedule):
 * workers of different speeds, joins and leaves at any moment, a limited number
 * of mini-batches.  It drives the host as the coordinator does, and is the base
 * of the conformance suite, of the property tests and of the fuzzer.
 *
 * Besides the host's checks it asserts that the policy makes progress, that
 * each mini-batch is used exactly once however many workers are lost, and that
 * the accumulator is empty when the last worker has left.  Under a
 * decentralized policy exchanges take time, finished workers get lost, too, and
 * snapshots are asked for at any moment. */
#ifndef EBSP_CORE_POLICY_CONFORM_WORKLOAD_H
#define EBSP_CORE_POLICY_CONFORM_WORKLOAD_H

#include "base/rng.h"
#include "core/policy/host.h"

#include <stddef.h>
#include <stdint.h>

struct err;
struct passes;
struct policy_lib;
struct workload;

/* The first five are events, reported before the policy gets them.  FINISH: a
 * release found no work; LEAVE(FINISHED) follows.  The rest are actions that
 * the host has accepted. */
enum workload_kind {
    WORKLOAD_JOIN = 1,
    WORKLOAD_START,
    WORKLOAD_PUSH,
    WORKLOAD_LEAVE,
    WORKLOAD_WAKE,
    WORKLOAD_FINISH,
    WORKLOAD_ADD,
    WORKLOAD_COMMIT,
    WORKLOAD_DROP,
    WORKLOAD_RELEASE,
    WORKLOAD_NOTE
};

struct workload_seen {
    enum workload_kind kind;
    uint32_t worker;  /* JOIN, PUSH, LEAVE, FINISH, ADD, DROP, RELEASE */
    double weight;    /* ADD, COMMIT */
    uint32_t pushes;  /* COMMIT: added since the previous one */
    uint64_t samples; /* PUSH, COMMIT */
    struct policy_host_release how; /* RELEASE */
    const char *name;               /* NOTE */
    const struct policy_host_value *values;
    size_t n_values;
};

/* Called for every event and action in order; -1 with err filled ends the
 * schedule. */
typedef int workload_observer(void *ctx, const struct workload *s,
                              const struct workload_seen *seen,
                              struct err *err);

enum workload_speed {
    WORKLOAD_EQUAL,  /* the same pace: all events at equal times */
    WORKLOAD_STEADY, /* a constant pace for each worker */
    WORKLOAD_JITTER, /* own pace, +-50 % */
    WORKLOAD_TAIL,   /* own pace, exponential tail */
    WORKLOAD_TICKS,  /* 1 to 4 units: many equal times */
    WORKLOAD_N_SPEEDS
};

struct workload_config {
    const struct policy_lib *lib; /* borrowed */
    uint64_t seed;
    uint32_t n_workers; /* most workers at once */
    uint32_t n_start;   /* workers that join before the start */
    uint32_t n_batches; /* mini-batches in total */
    enum workload_speed speed;
    double churn;           /* share of steps with a join or leave */
    uint64_t n_steps;       /* steps before it is cut off; 0: runs to the end */
    uint32_t n_models;      /* 0: the job has no "models" */
    bool future;            /* as in struct policy_host_config */
    bool probe;             /* adds events of unknown kinds */
    workload_observer *see; /* may be NULL */
    void *ctx;
};

/* Draws a configuration; leaves lib, flags and observer unchanged. */
void workload_draw(struct workload_config *c, uint64_t seed);

/* Gives half of the schedules several models if c->lib offers to run them, and
 * all if it needs them. */
void workload_draw_models(struct workload_config *c);

#define WORKLOAD_MAX_MODELS 4

struct workload_models {
    struct policy_host_tasks tasks;
    uint32_t selected; /* it has its n_uncommitted in struct workload */
    struct workload_model {
        bool is_dry, has_ended;
        uint32_t n_uncommitted;
    } model[WORKLOAD_MAX_MODELS];
};

struct workload_worker {
    int64_t done_ns; /* end of its iteration, while running */
    uint64_t tie;    /* order among equal times */
    int64_t pace_ns;
    uint32_t *batches; /* those that it carries, then those of its order */
    size_t n_batches, cap_batches;
    size_t n_carried;
    double begin;      /* of its push */
    bool is_local;     /* its order is LOCAL */
    bool is_passing;   /* its order is a PASS */
    bool is_lost;      /* in a mix; its LEAVE is due */
    bool has_finished; /* its last release found no work */
    bool has_model;    /* under a decentralized policy */
};

#define WORKLOAD_MOST_STAGES 4

struct workload {
    struct workload_config config;
    struct policy_host *host;
    struct rng rng;
    int64_t now_ns;
    int64_t timer_ns; /* INT64_MAX: none */
    struct workload_worker *workers;
    uint32_t *returned; /* stack of mini-batches to repeat */
    uint32_t n_returned;
    uint32_t n_claimed; /* mini-batches below this were handed out */
    uint8_t *uses;      /* [n_batches]: how often each was added */
    uint32_t *used;     /* stack of those that were */
    uint64_t n_used;
    uint64_t n_saved;   /* how many of them the last snapshot has */
    uint32_t n_present; /* workers that have not left */
    uint32_t n_joined;  /* joins so far */
    uint32_t n_uncommitted;
    struct workload_models models;
    uint64_t n_pushes, n_steps;
    uint64_t n_wakes; /* without a running worker, since the last push */
    uint64_t digest;  /* of all actions and notes, with their times */
    bool is_started;
    bool is_fetching; /* a MIX waits */
    bool is_closing;  /* the last snapshot was asked for */
    bool is_done;
    struct err *err; /* of the current step, for callbacks without one */
    bool has_failed;
    struct {
        struct passes *passes; /* NULL: the schedule has no stages */
        uint32_t round;
        double cost[2 * WORKLOAD_MOST_STAGES];
        struct policy_host_driver driver;
    } stages;
};

/* ERR_POLICY with s->host == NULL: the policy could not be created. */
int workload_init(struct workload *s, const struct workload_config *c,
                  struct err *err);
void workload_release(struct workload *s);
/* Makes the next event happen; sets is_done after the last one. */
int workload_step(struct workload *s, struct err *err);
/* Runs all remaining steps. */
int workload_run(struct workload *s, struct err *err);

#endif
