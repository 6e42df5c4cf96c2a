/* SPDX-License-Identifier: Apache-2.0 */
/* Whole runs in lockstep, in one thread and in virtual time.  The coordinator,
 * the policy host, the plugin and the agents' worker/routes/ are the real ones.
 * The linker replaces what lies below them, and a seed draws every delay, and
 * so the order of events.
 * The runs have no joiners, servers, local steps or --ddp.
 *   run.c      the clock, the events, and the starter of processes
 *   net.c      connections, in place of io/conn.h
 *   hosts.c    cables, their measurement, and the memory of a host
 *   disk.c     checkpoints, which stay in memory
 *   agent.c    a model of worker/agent/lockstep.c
 *   script.c   a model of a script with the Python package
 *   faults.c   the table of what can happen to a run
 *   referee.c  what must hold in every run */
#ifndef EBSP_TEST_MEMBERS_RIG_H
#define EBSP_TEST_MEMBERS_RIG_H

#include "base/clock.h"
#include "base/mem.h"
#include "base/rng.h"
#include "live/coordinator/lockstep/lockstep.h"
#include "live/worker/agent/blobs.h"
#include "net/wire/join.h"

#define MS (NS_PER_S / 1000)

enum {
    MAX_RANKS = 5,
    MAX_HOSTS = MAX_RANKS + 1,
    MAX_STEPS = 320,
    PLANNED = 40, /* mini-batches whose shares a script keeps */
    MAX_INCIDENTS = 6,
    BATCH = 24,    /* samples */
    EPOCH = 3,     /* mini-batches */
    N_TENSORS = 6, /* each is one piece of a sum */
    TENSOR = 16,   /* floats */
    BUCKET = 40,   /* floats */
    N_FLOATS = N_TENSORS * TENSOR
};

enum { PUSH_FD, SUMS_FD }; /* of struct msg_memory */

/* Declares the two names that `ld --wrap` gives to a function. */
#define WRAPPED(name) typeof(name) __wrap_##name, __real_##name

/* ---- what a test asks for, and what it gets ------------------------------ */

struct setup {
    const char *name;
    uint32_t workers, steps;
    const char *hosts; /* a digit for each rank; 0 is the coordinator's host */
    unsigned rate[MAX_HOSTS]; /* in vectors per second; zeros: all are fast */
    unsigned walled;    /* bits of the hosts that never reach each other */
    unsigned slow;      /* bits of ranks */
    unsigned far;       /* bits of the hosts to which a state takes seconds */
    unsigned unfetched; /* bits of the ranks whose files stay on their host */
    bool lags; /* direct connections are later than those of the coordinator */
    bool has_buckets;
    bool has_small_buckets; /* more than a connection takes at once */
    bool has_plain_calls; /* one in each step, with the tensors of some members
                           */
    bool compresses;
    uint32_t state_bytes; /* of zeros behind the note of a state */
    bool is_fickle; /* a script may change its push or its weight in a step */
    uint32_t training;    /* steps after which another one begins; 0: never */
    uint32_t congested;   /* the step from which exchanges are long; 0: none */
    uint32_t min_silence; /* of the job, in seconds; 0: the default */
};

struct process;

/* What a fault may cost the run. */
enum { COSTS_STATE = 1, COSTS_RANK = 2, COSTS_REST = 4 };

struct fault {
    const char *name;
    void (*hit_process)(struct process *p); /* one of these two is NULL */
    void (*hit_run)(void);
    unsigned costs;
    bool needs_hosts; /* it is of interest only with direct connections */
};
extern const struct fault rig_faults[];
extern const size_t rig_n_faults;

enum victim { THE_LEAD, ANOTHER, ALL_OTHERS, EVERYONE, N_VICTIMS };

struct plan {
    const struct setup *setup;
    uint64_t seed;
    struct incident {
        const struct fault *fault; /* NULL: none */
        enum victim victim;
        unsigned point; /* it comes after so many events */
    } incident[MAX_INCIDENTS];
    FILE *log; /* gets the frames and the coordinator's log; may be NULL */
};

/* The rare paths that a run has taken. */
enum sight {
    SAW_EARLY_SUM,
    SAW_SECOND_SUM,
    SAW_NEWCOMER,
    SAW_CHECKPOINT,
    SAW_RETURN,
    SAW_REST,
    SAW_HANDOVER,
    SAW_NEXT_TRAINING,
    SAW_DESERTION,
    SAW_CENTRAL_PLAN,
    SAW_SEVERAL_ROOTS,
    SAW_RELAY,
    SAW_NO_COORDINATOR,
    SAW_MAPPING,
    SAW_RENEWAL,
    SAW_RESEND,
    SAW_LATE_CALL,
    SAW_HELD_RESULT,
    SAW_LOST_SUM,
    SAW_STEP_BESIDE_CHECKPOINT,
    SAW_CONTINUED_UPLOAD,
    SAW_ORPHAN,
    SAW_RELAYED_STATE,
    SAW_SHARED_STATE,
    SAW_OVERTAKING,
    N_SIGHTS
};

struct outcome {
    struct err broken; /* the first rule that did not hold */
    uint64_t trace;    /* a hash of all frames and their times */
    unsigned n_points;
    uint64_t state_bytes[MAX_HOSTS]; /* that have crossed the link of each */
    /* The last points before the training, and before its first result. */
    unsigned start_point, step_point;
    bool saw[N_SIGHTS];
    bool lacks_share;   /* a script has made a step without a member's share */
    bool has_lost_all;  /* it has gone back to its start */
    uint32_t restarter; /* the last rank that has gone on from a checkpoint */
    unsigned
        finishers; /* bits of the ranks that have got only the final state */
    struct {
        uint8_t samples;
        bool has_few_parts;
    } step[MAX_STEPS]; /* as the lead has made them */
};

struct outcome rig_run(const struct plan *plan);

/* ---- what the files of the rig share ------------------------------------- */

/* How far a model has come. */
struct place {
    uint64_t step, samples, values_hash;
};

/* The note of the lead's STATE or END. */
struct state {
    struct place place;
    uint8_t shares[PLANNED][MAX_RANKS]; /* from place.step on */
};

/* The note of a STEP. */
struct step_note {
    struct place place;
    uint32_t rank;
    uint32_t cut[MAX_RANKS]; /* the samples of each rank */
};

/* A result as a script gets it. */
struct answer {
    struct msg_result m;
    struct msg_member member[MAX_RANKS];
    union {
        struct state state;
        struct step_note step[MAX_RANKS];
    } notes;
    float sum[N_FLOATS];
    bool is_second;
    uint64_t occasion; /* see referee_get_occasion */
};

struct process {
    struct process *older;
    uint32_t rank, life, pid;
    unsigned host;
    bool is_dead, is_hung, is_removed;
    bool withholds; /* it sends heartbeats in place of pieces and receipts */
    struct agent {
        struct conn *conn; /* NULL: it has none */
        struct join join;
        struct mesh *mesh;
        struct hosts_route *route;
        struct agent_blobs blobs;
        int64_t silence_ns; /* after which it gives a connection up */
        int64_t away_ns;    /* it does not connect again before this time */
        bool is_accepted, is_shared, is_in_run, has_ended;
        bool has_call, is_sent, is_odd, is_repeated;
        struct msg_collect call;
        const void *note;
        bool holds_result; /* which waits for its sum */
        struct answer result;
        float *push, *pulled;  /* the second has two vectors */
        float early[N_FLOATS]; /* sums that the script has read, or NaN */
    } agent;
    struct script {
        struct state state;
        struct step_note note;
        float values[N_FLOATS], push[N_FLOATS];
        uint64_t uncut, epoch;
        uint64_t first_step; /* of its training */
        size_t n_final;      /* floats of the push */
        int64_t compute_ns;
        enum whim { STEADY, CHANGES_PUSH, CHANGES_WEIGHT, LACKS_WEIGHT } whim;
        bool leads;
    } script;
};

struct saved {
    struct state state;
    float values[N_FLOATS];
    uint64_t samples;
};

extern struct rig {
    const struct plan *plan;
    struct coordinator *co;
    struct log log;
    struct rng rng;
    int64_t now_ns;
    uint64_t n_blobs;
    struct process *process[MAX_RANKS]; /* the last one of each rank, or NULL */
    struct process *newest;
    struct conn *conns;
    struct listener *listeners;
    int64_t apart_until_ns[MAX_HOSTS][MAX_HOSTS];
    bool cannot_start[MAX_RANKS];
    unsigned costs;     /* of the faults so far */
    unsigned hit_ranks; /* bits of those whose process a fault has hit */
    bool is_end_hit; /* a fault has hit a process in the last step or later */
    const struct taken *taken; /* the last snapshot */
    struct saved saved;        /* the last checkpoint */
    struct outcome outcome;
} rig;

/* run.c */
/* Returns the condition.  If it is false, the run fails with this text. */
bool must(bool holds, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
/* Returns zeros that last until the end of the run. */
void *rig_alloc(size_t n_bytes);
/* Returns a random duration that is now and then much longer than usual. */
int64_t rig_draw(int64_t usual_ns);
/* Events that are due at the same time keep their order. */
void rig_after(int64_t ns, void (*fn)(void *), void *ctx);
void rig_end_process(struct process *p, enum err_code code);

/* net.c; an agent passes its process where io/conn.h wants a loop. */
/* Returns NULL if the coordinator refuses the process. */
struct conn *net_connect(struct process *p);
/* Returns the occasion at which the frame that arrives was sent. */
uint64_t net_get_occasion(const struct conn *c);
double net_get_rate(const struct conn *c);
/* The frames that are on their way are lost, and neither end is told. */
void net_break(struct conn *c);
/* Breaks the connections of hung processes, and between hosts that are apart.
 */
void net_break_unreachable(void);
/* The next frames that come to this end are late by so much. */
void net_stall(struct conn *c, int64_t ns);
/* Stalls the frames, and the heartbeats with them. */
void net_silence(struct conn *c, int64_t ns);

/* hosts.c */
unsigned hosts_find(uint32_t rank);
const char *hosts_get_name(unsigned host);
bool hosts_are_apart(unsigned a, unsigned b);
double hosts_get_rate(unsigned a, unsigned b); /* in bytes per second */

/* agent.c */
void agent_start(struct process *p);
void agent_tick(struct process *p);
void agent_hang_up(struct process *p, bool flush); /* all its connections */
void agent_release(struct process *p);
/* More floats of the script's push have become final.  w may be NULL. */
void agent_send_bucket(struct process *p, const struct sum_weights *w);
void agent_call(struct process *p, const struct msg_collect *m,
                const void *note);
void agent_reopen(struct process *p); /* for the next training */
void agent_say_bye(struct process *p);
void agent_exit_too_far(struct process *p);
/* The script fails, and the agent ends when it holds no checkpoint. */
void agent_lose_script(struct process *p);

/* disk.c */
struct blob *disk_pack(uint64_t id, const struct state *s, const float *values);
void disk_unpack(const struct blob *b, struct state *s, float *values);

/* script.c */
void script_begin(struct process *p);
void script_take(struct process *p, const struct answer *a);
float script_get_gradient(const struct step_note *note, size_t i);

/* faults.c */
void faults_inflict(const struct incident *x);

/* referee.c */
void referee_begin(void);
/* Returns a number that is the same while the results of one call are sent. */
uint64_t referee_get_occasion(void);
void referee_check_answer(const struct process *p, const struct answer *a);
void referee_check_saved(void);
/* True if the only worker has no state, and its goodbye is on the way. */
bool referee_is_deserted(void);
/* Is called after each event. */
void referee_check_members(void);
void referee_watch_plans(void); /* likewise */
void referee_check_end(void);

#endif
