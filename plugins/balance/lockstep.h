/* SPDX-License-Identifier: Apache-2.0 */
/* The part of balance that serves a program in lockstep.  It differs from
 * share.c because every worker runs every step: none can be tried outside of
 * the rounds, a share that is too large ends its worker, and each new size
 * costs a GPU some slow steps.
 *
 * A share is a number of samples of each mini-batch.  If the program gives each
 * worker whole mini-batches of an accumulation window, it is a count of these,
 * and needs the same memory however large it is.
 *
 * lockstep.c  times the workers, and knows the limits of their shares
 * sizes.c     chooses the shares
 * planned.c   times the windows whose shares the coordinator chooses
 * rest.c      chooses the workers that rest
 * machines.c  knows what the exchange costs, also with fewer machines
 * probe.c     changes the shares briefly, to learn how the times follow
 * solo.c      gives the lead a whole mini-batch, to learn its time alone */
#ifndef EBSP_BALANCE_LOCKSTEP_H
#define EBSP_BALANCE_LOCKSTEP_H

#include "balance/machines.h"
#include "balance/planned.h"
#include "common/cost.h"
#include "common/split.h"

#include <ebsp/policy.h>

#define KEPT_SPLITS 8
#define KEPT_SOLOS  3
#define MARGIN      0.03 /* a choice has to be so much faster */
#define GROWTH      1.5  /* of a share beyond the largest one so far */
#define COMPILE_NS  1e9  /* a new size that costs less has compiled nothing */
#define NOISY_NS    2e9  /* a busy machine may lose so much time by chance */
#define FEW_ROUNDS  3    /* of a steady and certain waste, before a rest */
/* The hooks and copies of an exchange count as computing, and may take so long
 * in each round. */
#define HIDDEN_NS 5e6

/* Equal workers never show how their time depends on the size.  If one alone
 * may save this part of a step, finding out may cost that part of the run. */
#define SLACK     0.1
#define CURIOSITY 0.01

/* What a worker needs alone is no standard for the run if its shares take so
 * many times as long as those of the fastest. */
#define TOO_SLOW 1.25

struct balance;
struct worker;

/* What is known about one worker.  A time is that for one share. */
struct member {
    uint32_t least, most; /* the limits of its share of a mini-batch */
    uint32_t proven;      /* the most samples that it has computed at once */
    uint32_t window;      /* as in struct lockstep, by its last push */
    uint32_t flags;       /* EBSP_SHARE_* of that push */
    double last_ns;       /* of that push; 0: it was not timed */
    uint64_t last_share;  /* that took this time */
    struct cost busy;     /* like its `cost`, but without the calls */
    double loading;       /* the part of that in which it waits for data */
    struct cost alone;    /* as the only member */
    uint32_t in_force;    /* its share in force, even if that is an equal one */
    uint32_t kept[KEPT_SPLITS]; /* its shares in the last splits; a ring */
    struct route route;
    struct planned_member plans;

    int rests;        /* it was told to */
    int64_t pause_ns; /* the shortest rest that pays for trying it again */
    int is_needless;  /* private to rest.c */
    int is_recalled;  /* it rests, but is wanted back with its old share */
};

/* The time that rounds in a row have wasted against some other choice. */
struct wasted_time {
    uint32_t n;
    double sum_ns;  /* as the medians of the times say */
    double sum_log; /* of the ratios of these medians */
    /* Each of the last n_steady rounds has itself wasted at least least_ns. */
    uint32_t n_steady;
    double least_ns;
};

/* Timed rounds, and the most of their time that one worker alone could save. */
struct stake {
    uint64_t n;
    double spent_ns, ns;
};

/* The latest probe; see probe.c. */
struct probe {
    uint32_t n;          /* that have begun */
    uint32_t worker;     /* whose share has grown */
    uint32_t share;      /* that it had before */
    double usual_ns;     /* the mean time of the rounds before */
    uint32_t n_workers;  /* that it began with */
    uint64_t last_round; /* n_rounds at its end */
    double even_ns;      /* a shorter time promises a faster step alone */
    uint32_t n_fast;     /* its rounds that had such a time */
    uint32_t n_unjudged; /* its rounds that may still be timed */
    int wants_trial;     /* until a worker is sent to rest */
    struct stake stake;  /* since it has ended */
};

/* See solo.c. */
struct solo {
    uint32_t n;         /* that were timed */
    uint32_t n_won;     /* wins against their rivals, in a row */
    double rival_ns;    /* the time of all together, before the last */
    uint32_t worker;    /* the lead at that time */
    uint64_t total;     /* its samples */
    uint64_t round;     /* n_rounds at the last */
    int is_on;          /* the next round is one */
    uint32_t n_awaited; /* solos whose pushes have not come yet */
    struct stake stake; /* before the first */

    double ns[KEPT_SOLOS]; /* a ring of their times */
};

struct lockstep {
    uint32_t window;      /* whole mini-batches in a step; 0: they are cut */
    uint32_t freeze;      /* the option */
    int64_t times;        /* so many shares make a round */
    uint64_t n_rounds;    /* with pushes */
    uint64_t n_of_kind;   /* of these, since the kind of share has changed */
    struct short_window { /* the last one that has ended an epoch */
        uint32_t length;  /* 0: there was none */
        uint64_t round;   /* n_rounds at its end */
        uint64_t n_usual; /* rounds between the one before and it */
    } last_short;
    int holds_rests;     /* `auto` is about to make the exchange cheaper */
    int recalls;         /* the next release calls the resting workers back */
    int has_other_trial; /* the last push had EBSP_SHARE_TRIAL */
    int is_probing;      /* the shares in force are those of a probe */
    int is_planned;      /* the coordinator hands out the mini-batches */
    struct planned plans;
    struct machines machines;

    /* sizes.c */
    uint32_t n_splits;  /* that were different, for this kind of share */
    uint32_t n_kept;    /* rounds since the shares have changed */
    int may_correct;    /* they rest on few times */
    double new_size_ns; /* what a worker has lost on a new size, at most */
    double missed_ns;   /* by not changing to a new split yet */

    /* rest.c */
    struct wasted_time by_workers, by_lead;
    struct wasted_time possible; /* the most that by_workers may be */
    double best_ns;     /* of all workers with the best split, at present */
    double together_ns; /* before the last rest; 0: nothing is to be compared */
    double saved_ns;    /* by the last rest; below 0 it has cost time */
    uint32_t n_mistakes; /* rests that have turned out to cost time */
    uint32_t n_staying;  /* workers, if whole machines rest; else 0 */
    int has_told_of_lead;

    /* probe.c */
    double first_ns; /* the longest step before a worker was timed */
    struct probe probe;

    struct solo solo;
};

/* ---- lockstep.c ---------------------------------------------------------- */

/* The work behind a push: the worker has computed `share` so many times. */
struct work {
    uint64_t share; /* 0: the push says nothing about later ones */
    int64_t times;
    int is_new_kind; /* earlier times were for the other kind of share */
};
/* Is called before the rounds take the event. */
struct work lockstep_get_work(const struct balance *b,
                              const struct ebsp_event *e);

/* These replace the timing of a push and share_choose, once a push has had a
 * `total`. */
void lockstep_observe(struct balance *b, const struct ebsp_event *e);
void lockstep_choose(struct balance *b);
/* The time of its slowest share with the exchange; 0: it was not timed. */
double lockstep_get_last_round(const struct balance *b);
/* Counts a round in which the worker has had this share. */
void stake_count(struct stake *s, const struct member *m, double share,
                 double round_ns);
/* True if at least so much time is at stake, and SLACK of all. */
int stake_is_high(const struct stake *s, double least_ns);
/* The times of all workers no longer hold. */
void lockstep_forget_times(struct balance *b);

/* What the shares add up to. */
uint64_t lockstep_get_total(const struct balance *b);
uint32_t lockstep_get_least(const struct balance *b, const struct worker *w);
/* The largest share that the worker may be given next, among n workers. */
uint32_t lockstep_get_limit(const struct balance *b, const struct worker *w,
                            uint32_t n);
int lockstep_is_frozen(const struct balance *b);
/* True while no worker may begin to rest. */
int lockstep_puts_off_rests(const struct balance *b);
/* Is the worker in the next round? */
int lockstep_takes_part(const struct worker *w);
/* True if the mini-batches are whole, and too large for the worker's memory. */
int lockstep_lacks_room(const struct balance *b, const struct worker *w);
/* Fills b->parts for the workers that can get a share, with the limits of their
 * next shares, and completes the goal.  Returns their number, or 0 unless each
 * has been timed so often. */
uint32_t lockstep_collect(struct balance *b, uint64_t n_timed,
                          struct split_goal *goal);

/* ---- the other files ----------------------------------------------------- */

void sizes_choose(struct balance *b);
/* True if the shares have stayed for a while, and no change is in sight. */
int sizes_have_settled(const struct balance *b);

/* Returns true if it has set the shares itself. */
int rest_choose(struct balance *b);
/* True if the options, the program and its lead allow a rest now. */
int rest_is_possible(struct balance *b);
/* How many times as long the worker takes as the fastest one that is timed. */
double rest_get_slowness(const struct balance *b, const struct worker *w);
/* Calls all resting workers back. */
void rest_recall(struct balance *b);

/* Returns true if it has set the shares, or needs them to stay. */
int probe_choose(struct balance *b);

/* Returns true if the next round is a solo, or the shares have to stay. */
int solo_choose(struct balance *b);
/* Returns true if it has taken the push, whose time fits no other share. */
int solo_observe(struct balance *b, const struct ebsp_event *e);
/* True if solos have just shown that the lead is faster alone. */
int solo_is_won(const struct balance *b, const struct worker *lead);
/* True if the worker is to have no samples in the next round. */
int solo_spares(const struct balance *b, uint32_t worker);
/* Returns the worker's time for all shares, with copies that it would
 * save alone.  0: no solo tells it, or the worker has been alone since. */
double solo_get_time(const struct balance *b, const struct worker *w);

#endif
