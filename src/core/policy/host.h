/* SPDX-License-Identifier: Apache-2.0 */
/* The host of a policy: the common code of the coordinator, the simulator and
 * the conformance suite.
 *
 * It feeds events to the plugin, checks every action (worker known, held, push
 * there, not released twice, numbers finite), keeps the records that all
 * drivers need (clocks, versions, staleness, gaps), asserts the bounds that the
 * policy declares, and passes checked actions to a driver, which moves real
 * gradients, simulated time or nothing.
 *
 * Order: policy_host_join for every worker of the start, policy_host_start,
 * then pushes, joins, leaves and policy_host_advance (timers) as they happen.
 * Actions that cause new events (a worker without work left) are queued and
 * delivered before the call returns.  The driver must not call the host from
 * its own callbacks.  Time never runs backwards.
 *
 * After an error every later call returns the same error.  Misuse by the driver
 * is ERR_BUG, by the policy ERR_POLICY:
 *
 *   policy "ssp": on PUSH of worker 3: RELEASE of worker 5: it is running */
#ifndef EBSP_CORE_POLICY_HOST_H
#define EBSP_CORE_POLICY_HOST_H

#include <stddef.h>
#include <stdint.h>

struct ebsp_action;
struct ebsp_bounds;
struct err;
struct exchange;
struct log;
struct mix;
struct policy_lib;
struct policy_host;

/* The order of the hidden units. */
enum unit_order { UNITS_SHUFFLED, UNITS_BY_NORM, UNITS_BY_CHANGE };

/* The settings of a released worker; see struct ebsp_action.  Each has a row
 * in the table of rundir/event_release.c. */
struct policy_host_release {
    bool keep;             /* continue with its current parameters */
    uint32_t steps;        /* at least 1 */
    uint32_t contribution; /* EBSP_PUSH_* */
    double lr_factor;      /* 1: as scheduled */
    uint32_t batch;        /* samples per step; 0: the job's */
    uint32_t overlap;      /* steps of its next order, taken after its push */
    bool fresh;            /* its local optimizer starts anew */
    bool scaled;           /* its steps have the rate of an update by all */
    bool levels;           /* its delta has the values of statistics */
    int64_t limit_ns;      /* for the begin of steps; 0: none */
    bool partial;          /* the limit may cut its one gradient short */
    double begin, end;     /* of the hidden units; end 0: all */
    uint64_t draw;
    enum unit_order ranked;
    bool anchors;     /* its distances are from the model that it begins with */
    bool rest;        /* in lockstep: it gets no more shares */
    int64_t pause_ns; /* and stays away for at least so long */
    bool recalls;     /* in lockstep: the workers that rest are to return */
    bool is_trial;    /* in lockstep: its share is given only to time it */
    bool plans;       /* in lockstep: the coordinator may plan its windows */
    uint32_t bits;    /* of each number: 32, 16, 8 or 4; 0: the job's codecs */
    uint32_t task;
};

/* The kinds of orders of a run; as in struct ebsp_host.  Whoever owns the
 * arrays keeps `ready` up to date, and does not move them.  For models
 * `ready` is NULL: the host asks the driver. */
struct policy_host_tasks {
    uint64_t kind; /* EBSP_CAN_STAGES or EBSP_CAN_MODELS */
    uint32_t n;
    const double *cost;
    const uint32_t *ready;
    uint32_t adds; /* how often an update has each sample ADDed; 0 means once */
    uint64_t lacks; /* EBSP_CAN_* that do not go with these tasks */
    /* May be NULL.  Says what is wrong with a RELEASE of a held worker or with
     * a COMMIT, or returns NULL.  It replaces the host's own rules for these.
     */
    const char *(*refuse)(const void *ctx, const struct ebsp_action *a);
    const void *ctx;
};

/* What a driver knows about one of several models. */
struct policy_host_model {
    uint64_t version;
    uint64_t left;  /* mini-batches that could be handed out now */
    bool has_ended; /* it takes no more updates */
};

/* What a JOIN tells about the worker's link; as in struct ebsp_event. */
struct policy_host_link {
    uint64_t rate; /* bytes in a second; 0: not known, or no link */
    int64_t latency_ns;
    uint64_t values; /* numbers in a push */
    uint64_t bytes;  /* of an order and its push with the job's codecs; 0: the
                        job has none */
    bool is_routed;
};

/* What a sum among machines costs; as in struct ebsp_event. */
struct policy_host_route {
    uint32_t machine;
    uint64_t sum_rate;
    int64_t detour_ns, round_trip_ns;
    uint64_t sum_bytes, exact_bytes;
};

/* What a push in lockstep tells besides; as in struct ebsp_event. */
struct policy_host_share {
    uint64_t total; /* 0: the worker is not in lockstep */
    uint32_t least, most, flags;
    int64_t data_ns;
    double work;
    struct policy_host_route route;
};

/* A worker carries the LOCAL pushes that were added to its model, until that
 * model reaches the server or is overwritten.  When no mini-batch is left for
 * it, it gets an empty order: it must not leave with that work. */
struct policy_host_push {
    uint64_t samples; /* of a delta or model: with those that were carried */
    uint64_t steps;   /* 0: the order was empty */
    int64_t compute_ns;
    int64_t away_ns; /* a program has evaluated: no part of the interval */
    double loss;
    double gradient_norm;
    double distance;
    double begin;
    struct policy_host_share share;
    uint64_t bytes;      /* which order and push have moved over a link */
    int64_t transfer_ns; /* what that has cost the worker */
    double spread;       /* as in struct ebsp_event */
};

/* As in struct ebsp_event. */
struct policy_host_progress {
    double share, epochs, lr;
    uint64_t batches;
};

struct policy_host_value {
    const char *name;
    double value;
};

/* Callbacks that carry out checked actions.  Each returns 0, or -1 with err
 * filled, which ends the run.  NULL entries are no-ops (release: accepted). */
struct policy_host_driver {
    int (*add)(void *ctx, uint32_t worker, double weight, struct err *err);
    /* Comes before an `add` whose push is to be kept. */
    int (*retain)(void *ctx, uint32_t worker, struct err *err);
    /* Adds the push that was kept once more, without its samples. */
    int (*reuse)(void *ctx, uint32_t worker, double weight, struct err *err);
    /* Comes before a `commit` with EBSP_COMMIT_DEBIASED. */
    int (*debias)(void *ctx, uint32_t rounds, struct err *err);
    /* pushes, samples: added since the last commit */
    int (*commit)(void *ctx, double weight, uint32_t pushes, uint64_t samples,
                  bool is_covered, uint32_t task, struct err *err);
    int (*drop)(void *ctx, uint32_t worker, struct err *err);
    /* *finished = true: no mini-batch is left for this worker.  The policy gets
     * LEAVE(FINISHED), and the worker is absent until policy_host_join. */
    int (*release)(void *ctx, uint32_t worker,
                   const struct policy_host_release *how, bool *finished,
                   struct err *err);
    /* *waits = true: the driver has to fetch models first.  The host keeps the
     * policy's further actions, and takes no event, until policy_host_resume
     * calls this again. */
    int (*mix)(void *ctx, struct mix *m, bool *waits, struct err *err);
    /* An ADD of EBSP_SERVER.  It may wait as `mix` does. */
    int (*add_shared)(void *ctx, double weight, uint32_t steps, bool *waits,
                      struct err *err);
    /* For a decentralized policy, in the place of `mix`: starts an exchange,
     * and again after the loss of a member.  Its members get no other call
     * until policy_host_exchanged. */
    int (*exchange)(void *ctx, struct exchange *x, struct err *err);
    /* The earliest timer changed; INT64_MAX: none is pending. */
    void (*timer)(void *ctx, int64_t at_ns);
    void (*note)(void *ctx, const char *name,
                 const struct policy_host_value *values, size_t n);
    /* worker: the one whose `batches` are wanted. */
    struct policy_host_progress (*get_progress)(void *ctx, uint32_t worker);
    /* With several models: the next calls are about this one. */
    void (*select_model)(void *ctx, uint32_t model);
    struct policy_host_model (*get_model)(void *ctx, uint32_t model);
};

struct policy_host_config {
    const struct policy_lib *lib; /* borrowed, with its parsed options */
    const struct policy_host_driver *driver;
    void *ctx; /* of the driver */
    uint32_t max_workers;
    uint64_t lacks;      /* EBSP_CAN_* that the driver lacks; usually 0 */
    const char *lacking; /* what lacks them, for messages; may be NULL */
    uint64_t seed;
    uint64_t version; /* of the parameters at the start or resume */
    struct log *log;  /* may be NULL */
    /* Borrowed.  NULL: the job is an ordinary one, with one task. */
    const struct policy_host_tasks *tasks;
    bool is_lockstep; /* else EBSP_RELEASE_PLANS is ignored */
    /* For the conformance suite: passes longer structs to the plugin, as a
     * later ebsp will. */
    bool future;
};

struct policy_host *policy_host_new(const struct policy_host_config *config,
                                    struct err *err);
void policy_host_free(struct policy_host *h);

int policy_host_join(struct policy_host *h, int64_t now_ns, uint32_t worker,
                     struct err *err);
/* Like policy_host_join, for a driver that knows the worker's link. */
int policy_host_join_over(struct policy_host *h, int64_t now_ns,
                          uint32_t worker, const struct policy_host_link *link,
                          struct err *err);
int policy_host_start(struct policy_host *h, int64_t now_ns, struct err *err);
/* `worker` must be running.  The host itself has recorded base_version.  If the
 * order was for a pass, the policy gets PASSED. */
int policy_host_push(struct policy_host *h, int64_t now_ns, uint32_t worker,
                     const struct policy_host_push *push, struct err *err);
/* From now on the policy gets the computing time of a push as its interval,
 * because a test has stated that time; see base/os/test_hooks.h. */
void policy_host_script_times(struct policy_host *h);
/* A worker in any state is lost (absent: no effect).  A push that was not added
 * is dropped through the driver. */
int policy_host_leave(struct policy_host *h, int64_t now_ns, uint32_t worker,
                      struct err *err);
/* A running worker has found that its order leaves it nothing to do, as a
 * program may.  It leaves as if the release had found no work. */
int policy_host_finish(struct policy_host *h, int64_t now_ns, uint32_t worker,
                       struct err *err);
/* Delivers the timers that are due at now_ns, ordered by time, then by request.
 * Timers requested meanwhile wait for the next call. */
int policy_host_advance(struct policy_host *h, int64_t now_ns, struct err *err);
/* Does a MIX, or an ADD of EBSP_SERVER, wait for the driver? */
bool policy_host_is_waiting(const struct policy_host *h);
/* Continues with that action as if no time had passed; another one may wait
 * then.
 */
int policy_host_resume(struct policy_host *h, struct err *err);

/* Is the policy decentralized?  Then a worker that has left FINISHED keeps its
 * model and what it carries, and policy_host_leave counts for it, too. */
bool policy_host_has_peers(const struct policy_host *h);
/* Has the policy said that its orders may overlap? */
bool policy_host_overlaps(const struct policy_host *h);
/* For `lr_scaling`: does the run's model move by the mean of all workers'
 * steps?  A policy that is decentralized only by an option keeps the rate that
 * it has without. */
bool policy_host_averages_all(const struct policy_host *h);
/* The oldest exchange that has not ended, or NULL; `next` leads to the others.
 */
struct exchange *policy_host_get_exchanges(const struct policy_host *h);
/* One that has started and not ended, or NULL. */
struct exchange *policy_host_find_exchange(const struct policy_host *h,
                                           uint64_t id);
/* The driver has installed the exchange, which the host frees. */
int policy_host_exchanged(struct policy_host *h, int64_t now_ns,
                          struct exchange *x, struct err *err);
/* Asks for a snapshot; only when none is under way.  Without a model to name
 * the policy starts none. */
int policy_host_snapshot(struct policy_host *h, int64_t now_ns,
                         struct err *err);
bool policy_host_has_snapshot(const struct policy_host *h); /* under way */
/* Have all workers left, and all exchanges ended? */
bool policy_host_is_drained(const struct policy_host *h);
/* ERR_POLICY for a snapshot that leaves out work; always -1. */
int policy_host_fail_uncollected(const struct policy_host *h, struct err *err);

/* For the conformance suite: delivers an event of a kind that this ABI lacks.
 * A policy must ignore it; every action is refused. */
int policy_host_probe(struct policy_host *h, int64_t now_ns, uint32_t kind,
                      struct err *err);

/* Checks for a deadlock: all workers that have not left are held and no timer
 * is pending (one at INT64_MAX does not count), so no event can follow.
 * ERR_POLICY naming the policy and the held workers; 0 without a deadlock or
 * without workers.  After START the other calls check this themselves. */
int policy_host_check_deadlock(const struct policy_host *h, struct err *err);
/* For a driver when all workers have left and none will join: pushes that were
 * added but not committed (stats.uncommitted) are lost work.  ERR_POLICY in
 * that case, else 0. */
int policy_host_check_committed(const struct policy_host *h, struct err *err);

enum policy_host_state {
    POLICY_HOST_ABSENT,
    POLICY_HOST_HELD,
    POLICY_HOST_RUNNING
};

struct policy_host_stats {
    uint64_t version; /* updates so far */
    uint64_t pushes, dropped, releases, events;
    uint64_t max_staleness; /* of applied pushes */
    uint64_t sum_staleness; /* over applied pushes, for the mean */
    uint64_t applied;
    uint64_t max_gap;
    uint32_t running, held; /* current workers */
    size_t uncommitted;     /* pushes in the accumulator */
};

#define POLICY_HOST_HISTOGRAM 64 /* the last bin has this staleness or more */

void policy_host_get_stats(const struct policy_host *h,
                           struct policy_host_stats *stats);
/* bins[s]: pushes applied with staleness s. */
const uint64_t *policy_host_get_histogram(const struct policy_host *h);
/* A worker is held until its RELEASE has reached the driver. */
enum policy_host_state policy_host_get_state(const struct policy_host *h,
                                             uint32_t worker);
/* Does the policy count on the worker, or on its model? */
bool policy_host_knows(const struct policy_host *h, uint32_t worker);
/* Prefetches the records of the worker whose push is expected next; affects
 * only speed. */
void policy_host_fetch(const struct policy_host *h, uint32_t worker);
uint64_t policy_host_get_clock(const struct policy_host *h, uint32_t worker);
const char *policy_host_get_policy(const struct policy_host *h); /* its name */
uint32_t policy_host_get_max_workers(const struct policy_host *h);
/* The policy's bounds for its options and the largest number of workers so
 * far. */
const struct ebsp_bounds *policy_host_get_bounds(const struct policy_host *h);

#endif
