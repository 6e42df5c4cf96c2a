/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp synchronization-policy plugin ABI, version 1.  See ebsp-policy(3).
 *
 * A policy is a pure state machine: events with a time stamp go in, actions
 * come out.  It must not sleep, do I/O, start threads or read a clock, so that
 * the same plugin runs in the coordinator, in the simulator, in a replay and in
 * a fuzzer, and the same events always give the same actions.
 *
 * Rules that keep this file stable (checked by tests/abi/):
 *   1. Fields are only ever appended.  Nothing is moved, resized or reused.
 *   2. Every struct that crosses the border tells its size (arrays: a stride),
 *      so both sides know which fields are really there.
 *   3. Only fixed-width integers, doubles and pointers.  No enum, bool, long
 *      or bit-field members, and no pad bytes that a compiler could choose.
 *   4. A callback takes structs, not a list of scalars, so that a new input
 *      is a new field and never a second version of the callback.
 *   5. abi_major changes only when rule 1 must be broken.
 *
 * The host calls one policy object from one thread, one call at a time, and
 * never from inside a host function. */
#ifndef EBSP_POLICY_H
#define EBSP_POLICY_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define EBSP_POLICY_MAGIC     UINT32_C(0x50534245) /* "EBSP", little endian */
#define EBSP_POLICY_ABI_MAJOR 1
#define EBSP_POLICY_ABI_MINOR 8

/* True if the struct that p points to is large enough to hold the field. */
#define EBSP_HAS(p, type, field)                                               \
    ((p)->struct_size >=                                                       \
     offsetof(type, field) + sizeof(((const type *)0)->field))

#define EBSP_NO_WORKER UINT32_MAX

/* ---- events: what happened ---------------------------------------------- */

/* A policy must ignore kinds that it does not know.
 *
 * START  the workers that stand ready at the start have been announced by JOIN;
 *        release them now.  Comes once.
 * PUSH   a worker's contribution has arrived.  The worker is held and the push
 *        is kept until the policy has ADDed or DROPped it.
 * JOIN   a worker is ready; it is held.  Before START: do not release it.
 * LEAVE  a worker is gone or has no more work (see reason): forget it.  A push
 *        of it that was not ADDed yet is dropped by the host.
 * WAKE   a timer that the policy asked for has expired.
 *
 * Only for policies that need EBSP_CAN_PEERS:
 * SNAPSHOT  the server's parameters are about to be evaluated or saved; answer
 *           with a MIX into the server.
 * MIXED     a MIX with EBSP_MIX_REPORT is complete.
 *
 * Only in a job with stages (EBSP_CAN_STAGES):
 * PASSED    a worker has finished a pass.  It is held, and nothing is to be
 *           ADDed. */
enum {
    EBSP_EVENT_START = 1,
    EBSP_EVENT_PUSH = 2,
    EBSP_EVENT_JOIN = 3,
    EBSP_EVENT_LEAVE = 4,
    EBSP_EVENT_WAKE = 5,
    EBSP_EVENT_SNAPSHOT = 6,
    EBSP_EVENT_MIXED = 7,
    EBSP_EVENT_PASSED = 8
};

enum {
    EBSP_LEAVE_LOST = 1,    /* died, cut off or removed */
    EBSP_LEAVE_FINISHED = 2 /* no mini-batch is left for it */
};

struct ebsp_event {
    uint32_t struct_size;
    uint32_t kind;         /* EBSP_EVENT_* */
    int64_t now_ns;        /* the only clock a policy may use; monotonic */
    uint32_t worker;       /* PUSH, JOIN, LEAVE; else EBSP_NO_WORKER */
    uint32_t reason;       /* LEAVE: EBSP_LEAVE_* */
    uint64_t clock;        /* PUSH: iterations finished by this worker, this
                            * one included; JOIN: the least clock of the other
                            * workers, or 0.  A newcomer's clock starts at what
                            * that is when it is first released. */
    uint64_t version;      /* updates applied to the parameters so far */
    uint64_t base_version; /* PUSH: version it was computed on */
    int64_t interval_ns;   /* PUSH: from its release to its arrival */
    int64_t compute_ns;    /* PUSH: computing time sent by the worker */
    uint64_t samples;      /* PUSH: samples it stands for */
    double loss;           /* PUSH: mean loss of these samples */
    double gradient_norm;  /* PUSH: L2 norm of the contribution */
    uint64_t cookie;       /* WAKE, MIXED: that of the action */
    uint64_t steps;        /* PUSH: local steps of its order; at least 1,
                            * unless the worker carries work */
    /* ---- end of ABI 1.0 ---- */
    /* The next four are 0 unless the policy needs EBSP_CAN_STAY. */
    double progress;  /* share of the run's samples that are done or carried */
    double epochs;    /* the same in passes over the data */
    double lr;        /* the job's learning rate here, without factors */
    uint64_t batches; /* JOIN: mini-batches in a pass over the worker's data */
    double distance;  /* PUSH: L2 from the worker's base to its new model;
                       * MIXED: how far the models moved */
    double begin;     /* PUSH: it covers the vector from this share on */
    /* ---- end of ABI 1.1 ---- */
    /* PUSH of a worker in lockstep (EBSP_OFFERS_SHARES); else all are 0. */
    uint64_t total; /* samples of the mini-batch that all workers share */
    uint32_t least; /* the smallest share that the worker can compute */
    uint32_t most;  /* and the largest; 0: any */
    uint32_t flags; /* EBSP_SHARE_* */
    uint32_t reserved;
    /* The worker's link; see EBSP_CAN_BITS.  All are 0 without a link, as
     * through shared memory, and where they are not known. */
    uint64_t bytes;      /* PUSH: moved by its order and by it, together; JOIN:
                          * what they will move with the job's codecs, 0 if the
                          * job has none */
    int64_t transfer_ns; /* PUSH: the time that this cost the worker */
    uint64_t rate;       /* JOIN: bytes in a second */
    int64_t latency_ns;  /* JOIN: of a short message, one way */
    uint64_t values;     /* JOIN: numbers in a push, with or without a link */
    /* PUSH, PASSED: the task of the order.  With several models, version,
     * base_version and progress are those of this one. */
    uint32_t task;
    uint32_t reserved2;
    double spread; /* PUSH with several models: how much the last pushes for
                    * its model disagree; 0: not known yet */
    /* ---- end of ABI 1.2 ---- */
    int64_t data_ns; /* PUSH in lockstep: the program has waited for data */
    /* ---- end of ABI 1.4 and 1.5 ---- */
    /* PUSH in lockstep, where machines add up among themselves; else all are 0.
     * The machines are numbered from 1 on, the best link first.  sum_rate and
     * detour_ns are for a sum among the machines up to the worker's. */
    uint32_t machine;
    uint32_t reserved3;
    uint64_t sum_rate;     /* bytes of a vector in a second; 0: any number */
    int64_t detour_ns;     /* latency, beyond that of the calls */
    int64_t round_trip_ns; /* of this worker's calls */
    uint64_t sum_bytes;    /* of a vector as it travels now */
    uint64_t exact_bytes;  /* of a gradient when `bits` of RELEASE is 0 */
    /* PUSH with EBSP_SHARE_PLANNED: what the worker has computed, counted in
     * mini-batches of the usual cost; 0: only a stand-in. */
    double work;
    /* ---- end of ABI 1.6 ---- */
};

/* PUSH: its time says nothing about later ones, as with a first step. */
#define EBSP_SHARE_UNTIMED (UINT32_C(1) << 0)
/* PUSH: the worker evaluates and saves, so it can rest only if one with
 * EBSP_SHARE_MAY_LEAD stays. */
#define EBSP_SHARE_LEADS (UINT32_C(1) << 1)
/* PUSH, since ABI 1.3: the workers have computed whole mini-batches, `steps` of
 * them together.  A share is then a count of mini-batches. */
#define EBSP_SHARE_WHOLE (UINT32_C(1) << 2)
/* PUSH, since ABI 1.4: the worker could take over the lead. */
#define EBSP_SHARE_MAY_LEAD (UINT32_C(1) << 3)
/* PUSH, since ABI 1.4: no worker of this run can leave it to rest. */
#define EBSP_SHARE_STAYS (UINT32_C(1) << 4)
/* PUSH, since ABI 1.5: the program's trial of speeds is under way, or the rates
 * of the links are in doubt.  So the policy should put off its own trials and
 * rests.  The last push of a round tells this for the whole round. */
#define EBSP_SHARE_TRIAL (UINT32_C(1) << 5)
/* JOIN, since ABI 1.6, for a policy that needs EBSP_CAN_BITS: sums need not
 * take the link that this event describes.  The pushes will tell what they
 * cost. */
#define EBSP_SHARE_ROUTED (UINT32_C(1) << 6)
/* PUSH, since ABI 1.6, with EBSP_SHARE_TRIAL: the links are in doubt or have
 * just been measured, so neither times nor sum_rate show what sums will cost.
 */
#define EBSP_SHARE_UNSETTLED (UINT32_C(1) << 7)
/* PUSH, since ABI 1.6, with EBSP_SHARE_WHOLE: the coordinator has handed out
 * the mini-batches, so `batch` of RELEASE had no effect.  Its times leave out
 * how long the worker has waited for them. */
#define EBSP_SHARE_PLANNED (UINT32_C(1) << 8)
/* PUSH, since ABI 1.8: the run only estimates its gain, and asks for rounds in
 * which all but the lead have EBSP_RELEASE_REST.  It leaves these out. */
#define EBSP_SHARE_WANTS_SOLOS (UINT32_C(1) << 9)

/* ---- actions: what is to be done ---------------------------------------- */

/* ADD      accumulator += weight * push of `worker`.  The push is used up.
 *          A LOCAL push goes into the worker's own model instead.
 * COMMIT   apply weight * accumulator as one update, then clear it.  Refused
 *          when nothing was added.
 * DROP     forget the push of `worker`; its samples go back to the queue.
 * RELEASE  let a held worker start its next iteration.  Its push must have been
 *          ADDed or DROPped.  May be answered later by LEAVE(FINISHED).
 * WAKE     send WAKE at at_ns (or as soon as possible).  Several may run.
 * MIX      models become weighted sums of models, see struct ebsp_edge. */
enum {
    EBSP_ACTION_ADD = 1,
    EBSP_ACTION_COMMIT = 2,
    EBSP_ACTION_DROP = 3,
    EBSP_ACTION_RELEASE = 4,
    EBSP_ACTION_WAKE = 5,
    EBSP_ACTION_MIX = 6
};

/* RELEASE: the worker goes on with the parameters it has, none are sent. */
#define EBSP_RELEASE_KEEP (UINT32_C(1) << 0)
/* RELEASE: its local optimizer forgets its state first. */
#define EBSP_RELEASE_FRESH (UINT32_C(1) << 1)
/* RELEASE: limit_ns may end the order between two layers of the backward pass.
 */
#define EBSP_RELEASE_PARTIAL (UINT32_C(1) << 2)
/* RELEASE: a DELTA holds the values of running statistics, and the update takes
 * their mean.  A sum of stale differences would overshoot. */
#define EBSP_RELEASE_LEVELS (UINT32_C(1) << 3)
/* RELEASE in lockstep: the worker gets no more shares.  It leaves when it has
 * computed those that it has, and joins again after a pause. */
#define EBSP_RELEASE_REST (UINT32_C(1) << 4)
/* RELEASE: the job's lr_scaling treats each local step as an update by all
 * workers, because their models will be averaged. */
#define EBSP_RELEASE_SCALED (UINT32_C(1) << 5)
/* RELEASE: the hidden units are in the order of the falling norm of their
 * incoming weights.  That order is made anew when `draw` changes.  An `end`
 * above 1 goes on with its first units. */
#define EBSP_RELEASE_RANKED (UINT32_C(1) << 6)
/* RELEASE, with RANKED: the norm is that of the change of these weights since
 * the start of the run. */
#define EBSP_RELEASE_BY_CHANGE (UINT32_C(1) << 7)
/* RELEASE by a decentralized policy: the `distance` of this and later pushes is
 * measured from the model that this order begins with. */
#define EBSP_RELEASE_ANCHOR (UINT32_C(1) << 8)
/* RELEASE in lockstep, since ABI 1.4: the pauses of all resting workers end. */
#define EBSP_RELEASE_RECALL (UINT32_C(1) << 9)
/* RELEASE in lockstep, since ABI 1.5: the share is given only to time it, so
 * the coordinator puts off its own trials of speeds. */
#define EBSP_RELEASE_TRIAL (UINT32_C(1) << 10)
/* RELEASE in lockstep, since ABI 1.6: the coordinator may hand out whole
 * mini-batches while they are computed.  Elsewhere it has no effect. */
#define EBSP_RELEASE_PLANS (UINT32_C(1) << 11)

/* ADD: the push is kept until the worker's next PUSH, JOIN or LEAVE(LOST), and
 * may be ADDed again.  Its samples count once. */
#define EBSP_ADD_RETAIN (UINT32_C(1) << 0)

/* COMMIT: each number is the mean of the pushes that cover it. */
#define EBSP_COMMIT_COVERED (UINT32_C(1) << 0)
/* COMMIT of gradients, with COVERED: each tensor is divided by the share of all
 * rounds so far that have covered it.  It stands for `steps` rounds. */
#define EBSP_COMMIT_DEBIASED (UINT32_C(1) << 1)

/* MIX: the job's "outer" optimizer acts. */
#define EBSP_MIX_OUTER (UINT32_C(1) << 0)
/* MIX: send MIXED when it is complete. */
#define EBSP_MIX_REPORT (UINT32_C(1) << 1)
/* MIX: compressed differences travel. */
#define EBSP_MIX_PACKED (UINT32_C(1) << 2)

/* In edges, in the place of a worker's number. */
#define EBSP_SERVER (UINT32_MAX - 1)
/* As `to` of every edge: all workers that occur as `from`. */
#define EBSP_GROUP (UINT32_MAX - 2)

/* The model of `to` becomes the sum of weight * model of `from` over its edges,
 * all as they were before the action.  These weights add up to 1. */
struct ebsp_edge {
    uint32_t to, from;
    double weight; /* 0 to 1 */
};

/* RELEASE: what the worker is to push next.  Its base is its model as it was
 * when it last got or sent parameters. */
enum {
    EBSP_PUSH_GRADIENT = 0, /* mean gradient of its samples */
    EBSP_PUSH_DELTA = 1,    /* its model minus its base */
    EBSP_PUSH_MODEL = 2,    /* its model */
    EBSP_PUSH_LOCAL = 3,    /* numbers only: the work stays in its model */
    EBSP_PUSH_PASS = 4      /* the answer to a pass through one stage */
};

/* Zero in a field that does not concern the kind, always in `reserved`. */
struct ebsp_action {
    uint32_t struct_size;
    uint32_t kind;         /* EBSP_ACTION_* */
    uint32_t worker;       /* ADD, DROP, RELEASE */
    uint32_t flags;        /* EBSP_RELEASE_*, EBSP_COMMIT_*, EBSP_MIX_* */
    double weight;         /* ADD, COMMIT: finite; MIX: how far models move
                            * towards their sums, 0 means 1 */
    int64_t at_ns;         /* WAKE */
    uint64_t cookie;       /* WAKE, MIX */
    uint32_t steps;        /* RELEASE: local optimizer steps; 0 means 1;
                            * ADD, MIX: see EBSP_CAN_SHARED */
    uint32_t contribution; /* RELEASE: EBSP_PUSH_* */
    double lr_factor;      /* RELEASE: times the learning rate; 0 means 1 */
    uint32_t batch;        /* RELEASE: samples per step; 0 means the job's */
    uint32_t reserved;
    /* ---- end of ABI 1.0 ---- */
    const struct ebsp_edge *edges; /* MIX; read during the call */
    uint64_t n_edges;
    uint32_t edge_stride; /* sizeof(struct ebsp_edge) */
    uint32_t reserved2;
    int64_t limit_ns;  /* RELEASE: no step begins this long after the first one,
                        * or later; 0: no limit */
    double begin, end; /* shares; MIX: only this range of the vector; RELEASE:
                        * only these hidden units; 0, 0: all */
    uint64_t draw;     /* RELEASE: draws the order of the hidden units */
    /* ---- end of ABI 1.1 ---- */
    uint32_t bits; /* RELEASE: of each number, in both directions: 32, 16, 8 or
                    * 4; 0: the job's codecs */
    uint32_t overlap; /* RELEASE of a DELTA: steps of the worker's next order
                       * that it takes right after its push */
    uint32_t task;    /* RELEASE, COMMIT: below the host's n_tasks */
    uint32_t reserved3;
    /* ---- end of ABI 1.2 ---- */
    int64_t pause_ns; /* RELEASE with REST: its pause is at least so long */
    /* ---- end of ABI 1.4 ---- */
};

/* ---- the host ------------------------------------------------------------ */

/* An observation for the event stream, for example the plan of a superstep. */
struct ebsp_value {
    const char *name; /* letters, digits and _ */
    double value;
};

struct ebsp_note {
    uint32_t struct_size;
    uint32_t value_stride; /* sizeof(struct ebsp_value) */
    const char *name;      /* "superstep" */
    const struct ebsp_value *values;
    uint64_t n_values;
};

enum {
    EBSP_LOG_ERROR = 0,
    EBSP_LOG_WARNING = 1,
    EBSP_LOG_INFO = 2,
    EBSP_LOG_DEBUG = 3,
    EBSP_LOG_NOTE = 4 /* shown like a warning, unless the run is quiet */
};

/* What the host can do beyond ABI 1.0's base; see struct ebsp_policy.needs. */
#define EBSP_CAN_LOCAL_STEPS (UINT64_C(1) << 0) /* steps > 1, DELTA, MODEL */
#define EBSP_CAN_ELASTIC     (UINT64_C(1) << 1) /* JOIN after START */
/* LOCAL, FRESH, limit_ns; progress, epochs, lr and batches of events */
#define EBSP_CAN_STAY (UINT64_C(1) << 2)
/* MIX between the server and held workers */
#define EBSP_CAN_MIX (UINT64_C(1) << 3)
/* MIX among workers, also running ones; GROUP, REPORT, PACKED, ranges,
 * SNAPSHOT, MIXED.  Such a policy is decentralized: all its orders are LOCAL.
 */
#define EBSP_CAN_PEERS (UINT64_C(1) << 4)
/* begin, end and draw of RELEASE, PARTIAL, COVERED, DEBIASED */
#define EBSP_CAN_PARTS (UINT64_C(1) << 5)
/* The coordinator trains on shared samples: ADD with EBSP_SERVER as the worker,
 * `steps` of ADD and MIX */
#define EBSP_CAN_SHARED (UINT64_C(1) << 6)
/* RANKED, BY_CHANGE, RETAIN */
#define EBSP_CAN_RANKED (UINT64_C(1) << 7)
/* A task is a pass through a stage of the network: PASS, PASSED */
#define EBSP_CAN_STAGES (UINT64_C(1) << 8)
/* A task is one of several models */
#define EBSP_CAN_MODELS (UINT64_C(1) << 9)
/* bits of RELEASE.  For a policy that has this in `needs`, the host measures
 * the link of each worker before its JOIN. */
#define EBSP_CAN_BITS (UINT64_C(1) << 10)
/* overlap of RELEASE, for a policy that says EBSP_BOUND_OVERLAP */
#define EBSP_CAN_OVERLAP (UINT64_C(1) << 11)

/* Services that the host lends to a policy, from create to destroy. */
struct ebsp_host {
    uint32_t struct_size;
    uint32_t max_workers; /* every worker number is below it */
    void *ctx;            /* first argument of every host function */
    uint64_t can;         /* EBSP_CAN_* */
    /* Does it now.  0, or -1: refused; the run then ends with the reason that
     * the host has noted, and the callback should return -1 at once. */
    int32_t (*act)(void *ctx, const struct ebsp_action *action);
    void (*note)(void *ctx, const struct ebsp_note *note);
    void (*log)(void *ctx, uint32_t level, const char *text);
    /* Says why a callback is about to return -1 (or create NULL). */
    void (*fail)(void *ctx, const char *reason);
    uint64_t (*random)(void *ctx); /* seeded; the same on every replay */
    /* The value of an option, checked against its type and range: the text
     * and the number (0 for words).  NULL and 0 for a name not in the table. */
    const char *(*option_text)(void *ctx, const char *name);
    double (*option_number)(void *ctx, const char *name);
    /* ---- end of ABI 1.0 ---- */
    /* Tasks are the kinds of orders: passes, or models. */
    uint32_t n_tasks; /* 1 for an ordinary job */
    uint32_t reserved;
    const double *cost;    /* for each task: the FLOP of an order, as a share
                            * of a whole step */
    const uint32_t *ready; /* for each task: orders that could be given now;
                            * up to date at each event and after each action */
    /* ---- end of ABI 1.2 ---- */
};

/* ---- the policy ---------------------------------------------------------- */

/* One option.  The host parses, checks and documents it.
 * type: EBSP_OPTION_INTEGER and _NUMBER: minimum..maximum, ends included;
 *       EBSP_OPTION_WORD: one of `words`, separated by '|'. */
enum { EBSP_OPTION_INTEGER = 1, EBSP_OPTION_NUMBER = 2, EBSP_OPTION_WORD = 3 };

struct ebsp_option {
    const char *name;
    const char *fallback; /* used when the user gives none */
    const char *help;     /* one line, no full stop */
    const char *words;    /* WORD: "last|ewma|median"; else NULL */
    double minimum, maximum;
    uint32_t type; /* EBSP_OPTION_* */
    uint32_t reserved;
};

/* What the policy promises; the host asserts it on every run. */
#define EBSP_BOUND_STALENESS (UINT64_C(1) << 0)
#define EBSP_BOUND_GAP       (UINT64_C(1) << 1)
/* The edges from each worker to workers add up to 1 (EBSP_CAN_PEERS). */
#define EBSP_BOUND_MEAN (UINT64_C(1) << 2)
/* After create: with these options it is decentralized, as if it needed
 * EBSP_CAN_PEERS. */
#define EBSP_BOUND_PEERS (UINT64_C(1) << 3)
/* After create: with these options its orders may overlap.  It never mixes. */
#define EBSP_BOUND_OVERLAP (UINT64_C(1) << 4)
/* In lockstep, since ABI 1.7: it lets workers rest that slow the run down.  So
 * the host keeps out those whose links cannot pay even with the `fewest_bits`
 * and `most_steps` below. */
#define EBSP_BOUND_RESTS (UINT64_C(1) << 5)

struct ebsp_bounds {
    uint32_t struct_size;
    uint32_t reserved;
    uint64_t flags;         /* EBSP_BOUND_*: which of the following hold */
    uint64_t max_staleness; /* of an ADDed push: version - base_version */
    uint64_t max_gap;       /* clock of a worker after a push minus the least
                             * clock of all workers that have not left (a
                             * newcomer counts from its first release) */

    /* Since ABI 1.7: the extremes of `bits` and `steps` in its releases. */
    uint32_t fewest_bits, most_steps;
};

/* What a policy can do beyond the base; see struct ebsp_policy.offers.
 *
 * SHARES: it can divide one mini-batch among the workers, so `ebsp run` runs
 * programs in lockstep.  The policy then works in rounds: when all workers have
 * pushed it adds, commits and releases them.  `batch` of RELEASE is the share
 * that it wants for the worker (0: an equal one), and takes effect some rounds
 * later.  The workers weigh and apply their gradients themselves. */
#define EBSP_OFFERS_SHARES (UINT64_C(1) << 0)

struct ebsp_policy {
    /* The first four fields never change, in any version. */
    uint32_t magic;
    uint16_t abi_major, abi_minor;
    uint32_t struct_size;
    uint32_t option_stride; /* sizeof(struct ebsp_option) seen by the plugin */

    uint64_t needs;   /* EBSP_CAN_* bits; one the host lacks: plugin refused */
    uint64_t offers;  /* EBSP_OFFERS_* bits; one the host lacks: ignored */
    const char *name; /* lower case letters, digits and '-' */
    const char *version;
    const char *summary; /* one line, no full stop */
    const struct ebsp_option *options;
    uint64_t n_options;

    /* NULL after host->fail when it cannot. */
    void *(*create)(const struct ebsp_host *host);
    void (*destroy)(void *self);
    /* 0, or -1: the run ends with the reason given to host->fail. */
    int32_t (*on_event)(void *self, const struct ebsp_event *event);
    /* Optional.  Fills what it promises to as many workers as were there at
     * once so far: called after create, and after each JOIN that makes them
     * more than ever before. */
    void (*bounds)(void *self, struct ebsp_bounds *bounds);
    /* ---- end of ABI 1.0 ---- */
};

#define EBSP_POLICY_HEAD                                                       \
    EBSP_POLICY_MAGIC, EBSP_POLICY_ABI_MAJOR, EBSP_POLICY_ABI_MINOR,           \
        (uint32_t)sizeof(struct ebsp_policy),                                  \
        (uint32_t)sizeof(struct ebsp_option)

typedef const struct ebsp_policy *ebsp_policy_entry_fn(void);

/* The one symbol of a plugin.  Declared here so that it has C linkage when the
 * plugin is written in C++. */
__attribute__((visibility("default"))) const struct ebsp_policy *
ebsp_policy_entry(void);

/* Exactly one per plugin, at file scope. */
#define EBSP_POLICY_EXPORT(object)                                             \
    const struct ebsp_policy *ebsp_policy_entry(void)                          \
    {                                                                          \
        return &(object);                                                      \
    }                                                                          \
    extern int ebsp_policy_needs_semicolon

#ifdef __cplusplus
}
#endif
#endif /* EBSP_POLICY_H */
