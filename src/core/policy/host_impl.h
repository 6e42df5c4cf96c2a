/* SPDX-License-Identifier: Apache-2.0 */
/* Private to the host: host.c (creation, state), events.c (events), act*.c
 * (actions), commands.c (actions that wait for an exchange) and services.c (the
 * other functions that a plugin may call). */
#ifndef EBSP_CORE_POLICY_HOST_IMPL_H
#define EBSP_CORE_POLICY_HOST_IMPL_H

#include "base/err.h"
#include "base/rng.h"
#include "base/time_queue.h"
#include "core/policy/clocks.h"
#include "core/policy/exchange.h"
#include "core/policy/host.h"
#include "core/policy/lib.h"
#include "core/policy/mix.h"
#include "core/policy/watchdog.h"

/* Timers, or actions in a queue: a policy with more lets none of them end. */
#define POLICY_HOST_MAX_PENDING(n_workers) (16 * (size_t)(n_workers) + 1024)

/* What an action means for one worker. */
struct policy_host_command {
    uint32_t kind; /* EBSP_ACTION_ADD, _DROP, _RELEASE, _MIX */
    union {
        double weight;
        struct policy_host_release how;
        struct exchange *exchange;
    };
    struct policy_host_command *next;
};

/* A worker of a decentralized policy as the driver knows it, which lags behind
 * what the policy knows by the commands. */
struct policy_host_peer {
    struct policy_host_command *first, *last; /* the first is an exchange */
    size_t n_commands;
    bool awaits_order; /* a RELEASE is among them */
    bool has_finished; /* once: it stays known while it is absent */
    bool has_model;
    uint64_t staleness; /* exchanges that wrote its model since its order */
    double given;       /* scratch: sum of the weights of edges from it */
};

struct policy_host_worker {
    enum policy_host_state state;
    bool has_push;             /* arrived, and neither added nor dropped */
    bool has_params;           /* received since it joined */
    bool is_local;             /* its last order was LOCAL */
    bool is_passing;           /* its last order was a PASS */
    bool is_ahead;             /* its last order had an overlap */
    bool carries;              /* LOCAL work is in its model only */
    bool is_retained;          /* its last push was added, and is kept */
    uint64_t clock;            /* until it is in `clocks`: its initial value */
    uint64_t base_version;     /* of its parameters */
    uint64_t retained_version; /* of those that this push was computed on */
    uint64_t samples;          /* of the push */
    int64_t released_ns;
    uint32_t task; /* of its last order */
};

/* A push in the accumulator. */
struct policy_host_added {
    uint64_t base_version;
    uint32_t worker;
    bool is_reused; /* it was added before, and has been counted */
};

/* The updates of one model: how many it has had, and the pushes of the next. */
struct policy_host_updates {
    uint64_t version;
    struct policy_host_added *added;
    size_t n_added, cap_added;
    uint64_t samples_added;
};

/* A MIX that waits for the driver, or an action behind it. */
struct policy_host_deferred {
    struct ebsp_action action;
    struct mix mix; /* its edges */
    struct policy_host_deferred *next;
};

struct policy_host {
    struct policy_host_config config;
    void *self; /* the plugin's object */
    struct watchdog_name name;
    struct err err;
    bool busy;       /* inside a host_* call */
    bool in_event;   /* inside on_event */
    bool is_probe;   /* ... of a kind that this ABI lacks */
    bool is_started; /* START was delivered or is being delivered */
    int64_t now_ns;
    bool has_scripted_times;
    struct policy_host_worker *workers;
    struct clocks clocks;
    struct policy_host_updates *updates; /* [n_models] */
    uint32_t n_models;
    /* Those of the model that the current event or action is about. */
    struct policy_host_updates *model;
    struct policy_host_models *models; /* NULL: the job has no "models" */
    /* released workers without work: LEAVE(FINISHED) is due */
    uint32_t *finished;
    size_t n_finished, n_told; /* n_told: have got it */
    struct policy_host_deferred *first, *last;
    size_t n_deferred;
    bool has_peers;
    struct policy_host_peer *peers; /* [max_workers] if has_peers */
    struct {
        struct exchange *first, *last; /* that have not ended */
        uint64_t n;                    /* so far */
        uint32_t generation;           /* as in struct exchange */
        bool has_snapshot;             /* among them */
    } exchanges;
    uint64_t
        wake_below; /* timers of this order or later wait for another call */
    struct time_queue timers;
    int64_t reported_ns; /* earliest timer reported to the driver */
    uint32_t n_spins;    /* immediate timers set on WAKE at this instant */
    uint32_t n_wakes;    /* consecutive WAKEs */
    uint64_t n_reports;  /* MIXED since the last push */
    struct ebsp_bounds bounds;
    uint32_t most;                  /* most workers at once, so far */
    uint64_t n_drops;               /* consecutive DROPs without a COMMIT */
    struct policy_host_stats stats; /* without `version` and `uncommitted` */
    uint64_t histogram[POLICY_HOST_HISTOGRAM];
    struct rng rng;
    struct policy_host_value *values; /* of a note */
    size_t cap_values;

    /* The structs that the plugin sees.  The tails are used with config.future
     * only. */
    struct {
        struct ebsp_host table;
        unsigned char tail[64];
    } lent;
    struct {
        struct ebsp_event event; /* the last one delivered */
        unsigned char tail[64];
    } sent;
};

/* ERR_POLICY "policy "x": on PUSH of worker 3: ..."; always -1. */
int policy_host_fail(struct policy_host *h, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
/* For a failed call of the driver, which may have set no error; always -1. */
int policy_host_driver_failed(struct policy_host *h, const char *what);
/* "PUSH", or NULL for a kind that this ABI lacks. */
const char *policy_host_kind_name(uint32_t kind);
/* "PUSH of worker 3" for the last event; returns `to`. */
const char *policy_host_event_text(const struct policy_host *h, char *to,
                                   size_t cap);

/* Reads the policy's bounds for the largest number of workers so far. */
int policy_host_read_bounds(struct policy_host *h);
/* services.c: fills h->lent. */
void policy_host_lend(struct policy_host *h);
/* act.c: ebsp_host.act. */
int32_t policy_host_act(void *ctx, const struct ebsp_action *a);
/* Carries out an action but MIX whose fields are checked. */
int policy_host_run(struct policy_host *h, const struct ebsp_action *a);
/* The worker of an action, if it is held and has a push, or none, as wanted. */
struct policy_host_worker *policy_host_get_held(struct policy_host *h,
                                                const char *what,
                                                uint32_t worker,
                                                bool want_push);
/* Counts the update that has applied h->model->added. */
void policy_host_count_update(struct policy_host *h);
int policy_host_count_staleness(struct policy_host *h);
int policy_host_count_push(struct policy_host *h, uint32_t worker,
                           uint64_t staleness);

/* tasks.c: those of an ordinary job. */
extern const struct policy_host_tasks policy_host_one_task;
/* Fails unless the policy knows the job's kind of tasks, and needs no other. */
int policy_host_check_tasks(struct policy_host *h);
/* May a worker be released for this task?  If no task is ready it may, and the
 * driver then finds no work for it. */
bool policy_host_may_order(const struct policy_host *h, uint32_t task);

/* The samples of the update that h->model->added makes. */
uint64_t policy_host_count_samples(const struct policy_host *h);

/* models.c: only policy_host_act_on_model needs a run with several models. */
int policy_host_open_models(struct policy_host *h);
/* Carries out an action on the model that it is about. */
int policy_host_act_on_model(struct policy_host *h,
                             const struct ebsp_action *a);
/* An event about this worker, or EBSP_NO_WORKER, is about to be made. */
void policy_host_turn_to(struct policy_host *h, uint32_t worker);
/* The pushes that wait for a COMMIT, of all models. */
size_t policy_host_count_added(const struct policy_host *h);

/* act_mix.c: queues an action that may wait, or one behind such an action. */
int policy_host_defer(struct policy_host *h, const struct ebsp_action *a);
/* Carries out queued actions until a MIX has to wait. */
int policy_host_run_deferred(struct policy_host *h);
void policy_host_clear_deferred(struct policy_host *h);
/* NULL, or what is wrong with the fields of a MIX. */
const char *policy_host_check_mix(const struct policy_host *h,
                                  const struct ebsp_action *a);

/* act_shared.c: actions for which the coordinator trains.  The first returns
 * NULL, or what is wrong with `steps` of such an action. */
const char *policy_host_check_shared(const struct policy_host *h,
                                     const struct ebsp_action *a);
int policy_host_add_shared(struct policy_host *h, const struct ebsp_action *a,
                           bool *waits);

static inline bool
policy_host_is_shared_add(const struct ebsp_action *a)
{
    return a->kind == EBSP_ACTION_ADD && a->worker == EBSP_SERVER;
}

/* act_exchange.c: the MIX of a decentralized policy. */
int policy_host_order_exchange(struct policy_host *h,
                               const struct ebsp_action *a);

/* commands.c: passes a command to the driver, now or when it is its turn. */
int policy_host_command(struct policy_host *h, uint32_t worker,
                        const struct policy_host_command *c);
/* Takes over an exchange, and gives it to its members. */
int policy_host_queue_exchange(struct policy_host *h, struct exchange *x);
/* Frees it, and goes on with the commands behind it. */
int policy_host_end_exchange(struct policy_host *h, struct exchange *x);
/* The worker is lost: its exchanges go on without it, and a push whose ADD has
 * waited is there again. */
int policy_host_cancel_commands(struct policy_host *h, uint32_t worker);
void policy_host_free_commands(struct policy_host *h);

#endif
