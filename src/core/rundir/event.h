/* SPDX-License-Identifier: Apache-2.0 */
/* One event of a run as a record: what a line of events.jsonl says
 * (ebsp-run(5)).
 *
 * A value that the line lacks is 0, "" or NAN, unless its member says
 * otherwise.  NAN also stands for null, a value that was not finite. */
#ifndef EBSP_CORE_RUNDIR_EVENT_H
#define EBSP_CORE_RUNDIR_EVENT_H

#include "base/json.h"
#include "core/policy/host.h"
#include "core/rundir/gain.h"
#include "data/sets/assign.h"

#include <stdint.h>

struct ebsp_edge;
struct err;

enum event_kind {
    EVENT_OTHER, /* unknown, as one of a later version */
    EVENT_ADD,
    EVENT_CAUGHT,
    EVENT_CHECKPOINT,
    EVENT_CHECKPOINT_FAILED,
    EVENT_COMMIT,
    EVENT_DEBIAS,
    EVENT_DROP,
    EVENT_EMULATE,
    EVENT_END,
    EVENT_EVAL,
    EVENT_FAILURE,
    EVENT_GAIN,
    EVENT_GATHER,
    EVENT_HELLO,
    EVENT_IDLE,
    EVENT_JOIN,
    EVENT_LEAVE,
    EVENT_LOST,
    EVENT_MIX,
    EVENT_NOTE,
    EVENT_OVER,
    EVENT_OWN_EVAL, /* an "eval" with a rank: not of the run's model */
    EVENT_PASSED,   /* has the record of a push */
    EVENT_PLAN,     /* event_plan.h reads it */
    EVENT_POLICY,
    EVENT_PUSH,
    EVENT_READY,
    EVENT_RECOVER,
    EVENT_REJECT,
    EVENT_RELEASE,
    EVENT_RETAIN,
    EVENT_RETRY,
    EVENT_REUSE,
    EVENT_RUN,
    EVENT_SHARED_ADD, /* an "add" of the coordinator's own steps */
    EVENT_SKIP,
    EVENT_SNAPSHOT,
    EVENT_SPAWN,
    EVENT_START,
    EVENT_TELL,
    EVENT_WAKE,
    /* These have a task: they are about one of several models, not the run. */
    EVENT_MODEL_END,
    EVENT_MODEL_EVAL,
    EVENT_MODEL_START,
    EVENT_KINDS
};

/* A set of kinds: EVENT_SET(EVENT_PUSH) | EVENT_SET(EVENT_RELEASE). */
#define EVENT_SET(kind) (UINT64_C(1) << (kind))

#define EVENT_NO_RANK     UINT32_MAX
#define EVENT_MAX_STEPS   4096 /* most steps of an order */
#define EVENT_MAX_SECONDS 1e9  /* the longest time in an event */

/* The factor by which the displayed moving average of the training loss decays
 * at each push. */
#define EVENT_LOSS_FADE 0.98

struct event_run {
    const char *name;  /* of the job */
    const char *build; /* the build, on which the bits depend */
    uint32_t job;      /* number of job-NUMBER.json */
};

struct event_hello {   /* also for "ready" */
    const char *host;  /* what the machine calls itself */
    const char *alias; /* what the user calls it, which may be the same */
    int32_t pid;
    bool has_other_build; /* or processor than the coordinator */
};

struct event_policy { /* all are required */
    const char *spec, *plugin_version;
    uint32_t max_workers;
    int64_t clock_ns;     /* the policy's clock at this event */
    bool has_peers;       /* it is decentralized; absent: false */
    uint32_t n_peers;     /* workers that scale the learning rate */
    bool is_recounted;    /* that number follows the workers; absent: false */
    bool cancels_weights; /* see ledger/scaling.h */
};

struct event_start {
    const char *policy;       /* spec */
    const char *name;         /* of a model */
    int64_t version, samples; /* done before */
    int64_t total;            /* samples of all epochs */
    uint32_t workers, epochs, servers, stages;
    bool is_program, is_lockstep, has_devices;
    int64_t per_epoch; /* samples, of a program; total and epochs may be 0 */
};

struct event_join { /* the worker's link, as in struct ebsp_event */
    int64_t rate, values, bytes;
    double latency_s;
    bool is_routed;
};

struct event_release {
    int64_t iteration;
    int64_t version;                /* of the parameters */
    double held_s;                  /* how long the policy held the worker */
    struct policy_host_release how; /* its `steps` are those below, or 1 */
    uint32_t of;    /* the job's batch, if how.batch is another; 0: unknown */
    uint32_t steps; /* that the order has got; absent: 1 */
    struct data_cursor first; /* event_get_batch returns all */
};

struct event_push {
    int64_t iteration;
    int64_t base; /* version of the parameters; -1: unknown */
    int64_t samples;
    double loss, norm, distance;
    double begin, spread; /* absent: 0 */
    double data_s, compute_s;
    double push_s, pull_s; /* transfer while the worker did nothing else */
    double push_hidden_s, pull_hidden_s; /* transfer while it computed */
    uint32_t steps;                      /* absent: 1 */
    double away_s;     /* time that the worker spent evaluating */
    double waited_s;   /* for other workers, in calls before this push */
    int64_t bytes;     /* of order and push, over a link */
    double transfer_s; /* what they cost the worker */
    /* In lockstep, as in struct ebsp_event; else all are 0. */
    uint32_t total, least, most, share_flags;
    double work; /* of a planned window, in usual mini-batches */
    struct policy_host_route route;
};

/* The keys of a push that stand for EBSP_SHARE_*.  The last one is NULL. */
extern const struct event_flag {
    const char *key;
    uint32_t bit;
} event_share_flags[];

/* Steps of the coordinator on shared samples, for an add or a mix. */
struct event_shared {
    uint32_t steps;
    int64_t first; /* number of their first mini-batch */
};

struct event_add {
    int64_t iteration;
    double weight;
    bool is_local; /* to the worker's model, not to the accumulator */
    struct event_shared shared;
};

struct event_commit {
    int64_t version; /* the new one */
    int64_t samples;
    uint32_t pushes;
    double weight, lr;
    bool is_covered;
    size_t n_votes; /* event_get_vote returns them */
};

struct event_mix {
    size_t n_edges; /* event_get_edge returns them */
    bool is_outer;
    struct event_shared shared;
    /* The members below are for an exchange between workers, or for a snapshot
     * of their models. */
    int64_t id; /* 0: it is a mix through the server */
    bool is_packed, keeps_mean;
    uint32_t generation;
    double rate, begin, end; /* absent: 1, 0, 1 */
    double distance, took_s;
    int64_t bytes;
};

/* The other values of a note are the policy's own. */
struct event_note {
    const char *name;
    double length_s;    /* of a superstep; NAN: it has none */
    double predicted_s; /* its length, as the policy expected it */
};

struct event_snapshot {
    int64_t version;
    bool is_checkpoint; /* else for an evaluation */
};

struct event_eval {
    int64_t samples;
    double at_s; /* seconds of training at the snapshot */
    double took_s;
    double loss, accuracy;
    double error;        /* of a regression, in the unit of its targets */
    double own_accuracy; /* mean of the workers' models */
    bool is_validation;  /* of validation samples, not of those for testing */
};

struct event_tell {
    const char *name;
    double value;
    int64_t samples;
};

struct event {
    enum event_kind kind;
    const char *name; /* of its kind */
    double t_s;       /* since the program began */
    uint32_t rank;    /* of its worker, or EVENT_NO_RANK */
    uint32_t task;    /* of its order, or its model */
    bool has_task;
    int64_t undone; /* samples that "leave", "recover" or "end" take back */
    struct jcur at; /* the whole line */
    union {         /* all others have no values that a reader needs */
        struct event_run run;
        struct event_hello hello;
        struct event_policy policy;
        struct event_start start;
        struct event_join join;
        struct event_release release;
        struct event_push push;
        struct event_add add; /* also for "retain" and "reuse" */
        uint32_t debias_rounds;
        struct event_commit commit;
        struct event_mix mix;
        struct event_note note;
        struct event_snapshot snapshot;
        struct event_eval eval;
        struct event_tell tell;
        struct gain gain;
        double checkpoint_took_s;
        const char *failure;   /* text */
        const char *lost_then; /* "replace", "drop", ... */
        struct {
            const char *params_hash, *why;
            bool is_recalibrated;
        } end;
    };
};

/* Reads a line.  ERR_CONFIG with its position when it is no event, or has a
 * value that cannot be.  Texts and `at` stay valid as long as the document. */
int event_read(struct event *e, const struct json_doc *line, struct err *err);
/* Makes the event one of a run that has only this one of several models.
 * False: there would be no such event. */
bool event_narrow(struct event *e, uint32_t model);

/* Returns how many of `samples` remain done after the event has taken back its
 * `undone`. */
uint64_t event_undo(const struct event *e, uint64_t samples);
/* EVENT_OTHER for an unknown name, which need not end with a zero. */
enum event_kind event_find_kind(const char *name, size_t len);
/* Mini-batch i of the release->steps of a release. */
int event_get_batch(const struct event *e, uint32_t i, struct data_cursor *to,
                    struct err *err);
/* Count and return the mini-batches of a program's push or skip. In the cursor,
 * `first` is the number of the mini-batch. */
size_t event_count_dealt(const struct event *e);
int event_get_dealt(const struct event *e, size_t i, struct data_cursor *to,
                    struct err *err);
int event_get_edge(const struct event *e, size_t i, struct ebsp_edge *to,
                   struct err *err);
/* Entry i of the "suspicion" of a commit. */
int event_get_vote(const struct event *e, size_t i, uint32_t *rank,
                   double *suspicion, struct err *err);
/* Is the worker in a list of a mix, such as "without"? */
bool event_lists(const struct event *e, const char *key, uint32_t rank);

#endif
