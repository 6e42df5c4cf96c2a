/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of the survey share.
 *   survey.c        hosts and their heads; the entries of the placement
 *   survey_links.c  direct connections: orders, reports and further tries
 *   survey_rates.c  which hosts measure with each other, and what follows
 *   survey_paths.c  paths that are far slower than their cables
 *   survey_map.c    the network of the present members */
#ifndef EBSP_LIVE_COORDINATOR_ROUTES_SURVEY_IMPL_H
#define EBSP_LIVE_COORDINATOR_ROUTES_SURVEY_IMPL_H

#include "live/coordinator/lockstep/lockstep.h"
#include "live/coordinator/routes/survey.h"
#include "net/io/gauge.h"

#define SURVEY_MAX_LISTENERS 64
#define SURVEY_MAX_SAMPLES   8
#define SURVEY_MAX_PATHS     SURVEY_MAX_LISTENERS
#define SURVEY_MAX_LINES     16

#define EACH_HOST(h, s)                                                        \
    for (struct survey_host * (h) = &(s)->home; (h); (h) = (h)->next)

struct survey_sample {
    const struct survey_host *partner;
    double latency; /* of the path; INFINITY: the measurement has failed */
};

/* Two hosts that have measured with each other.  Only `from` keeps it. */
struct survey_path {
    struct survey_host *from, *to;
    double rate, second_rate; /* the best two; 0: there is none */
    uint32_t n_checks;        /* measurements beside which no other was made */
};

/* What is known of a host.  It outlives the host's workers. */
struct survey_host {
    struct survey_host *next;
    char name[256];
    bool is_joiner;
    /* Where it listens although it has a tunnel; or "". */
    char bypass[WIRE_HOST_CAP];
    uint64_t bit;     /* its own among the hosts that listen; 0: it does not */
    uint64_t blocked; /* the bits of those that it has last dialled in vain */
    /* Its member of lowest rank, or else such a worker; NULL: it has none. */
    struct worker_slot *head;

    double rate; /* the best with any partner; 0: not known */
    double second_rate;
    double former_rate; /* before it was measured again; or 0 */
    bool has_rested;    /* all its workers have, since it was measured */
    uint32_t n_repeats; /* measurements that were to confirm the best rate */
    struct survey_sample sample[SURVEY_MAX_SAMPLES]; /* the first ones */
    uint32_t n_samples;
    struct survey_host *partner; /* with which it measures now, or NULL */
    int64_t since_ns;            /* of that measurement */
    bool is_checking;            /* that measurement counts in n_checks */
    double logged_rate;

    struct survey_path path[SURVEY_MAX_PATHS];
    uint32_t n_paths;
    /* For each line, the host at its end in this one's site; or NULL. */
    const struct survey_host *site[SURVEY_MAX_LINES];
};

enum survey_link_state {
    SURVEY_CLOSED,
    SURVEY_LISTENING, /* the acceptor is to name its port */
    SURVEY_DIALLING,
    SURVEY_OPEN
};

/* Two workers that have needed a direct connection.  It is kept while both are
 * connected to the coordinator, because sums may still be on their way when the
 * heads change. */
struct survey_link {
    struct survey_link *next;
    struct worker_slot *acceptor, *dialler;
    enum survey_link_state state;
    uint64_t id;
    bool has_accepted, has_dialled; /* as the two have reported */
    bool is_reversed;               /* the other direction has just failed */
    bool is_first;   /* no failure is known, so it is worth waiting for */
    bool is_awaited; /* it counts in survey.n_awaited */
    bool is_measuring;
    int64_t since_ns; /* of the try, or else of the state */
    int64_t pause_ns; /* before the next try */
};

enum survey_role {
    SURVEY_APART, /* it gets no direct connections */
    SURVEY_CANDIDATE,
    SURVEY_MEMBER
};

/* It belongs to a worker's connection to the coordinator. */
struct survey_worker {
    struct survey_host *host;  /* NULL: it is not connected from elsewhere */
    enum survey_role role;     /* when the heads were chosen */
    struct survey_link **link; /* [its rank], to the lower ranks; or NULL */
    bool is_measuring;         /* with the coordinator */
};

/* With which others each host measures.  After slow sums the survey takes some
 * before all, so that it knows the lines between sites and can spare them. */
enum survey_breadth {
    SURVEY_FEW_PATHS,  /* enough to know its cable */
    SURVEY_SOME_PATHS, /* up to SURVEY_MAX_SAMPLES */
    SURVEY_EVERY_PATH  /* all of its site */
};

struct survey {
    struct coordinator *co;
    struct survey_host home;      /* the coordinator's; the others follow */
    struct survey_worker *worker; /* [n_slots] */
    struct survey_link *links;
    uint32_t n_listeners;
    uint32_t n_awaited;   /* first tries that the start or a sum waits for */
    uint32_t n_measuring; /* pairs of hosts */
    bool has_new_roles;   /* since the heads were chosen */
    bool may_measure;     /* a further measurement may be due */
    uint64_t last_id, version, n_breaks;
    int64_t delayed_ns; /* since when the start waits; 0: it has not asked */
    int64_t paused_ns;  /* since when the sums wait for measurements; or 0 */
    enum survey_breadth breadth;
    double line_rate[SURVEY_MAX_LINES]; /* of the lines between sites */
    uint32_t n_lines;
};

static inline struct survey_host *
survey_get_host(const struct survey *s, const struct worker_slot *w)
{
    return s->worker[w->rank].host;
}

static inline bool
survey_has_started(const struct survey *s)
{
    return s->delayed_ns || s->co->state.phase != COORDINATOR_STARTING;
}

/* survey.c */
enum survey_role survey_get_role(const struct worker_slot *w);
/* Catches up with the workers that have come, gone, entered or left. */
void survey_refresh(struct survey *s);
/* Goes on with whatever has waited for a connection or a measurement. */
void survey_proceed(struct survey *s);

/* survey_links.c */
/* NULL: the two have no open connection. */
struct survey_link *survey_find_open(const struct survey *s, uint32_t a,
                                     uint32_t b);
/* Orders the connections that new heads and workers need. */
void survey_connect(struct survey *s);
/* Ends the tries that take too long, and begins those that are due. */
void survey_check_links(struct survey *s, int64_t now_ns);
void survey_drop_links(struct survey *s, const struct worker_slot *w);
void survey_measure_link(struct survey_link *l);

/* survey_rates.c */
/* Begins the measurements that are due. */
void survey_measure(struct survey *s);
/* path: NULL if the measurement has failed. */
void survey_end_measurement(struct survey *s, struct survey_host *a,
                            struct survey_host *b, const struct msg_path *path);
void survey_check_measurements(struct survey *s, int64_t now_ns);
/* Is the first rate higher by more than the error of a measurement? */
bool survey_is_faster(double rate, double other);
double survey_get_rate(const struct survey *s, const struct survey_host *h);
double survey_get_latency(const struct survey_host *h);

/* survey_paths.c */
/* rate: 0 if the measurement has failed. */
void survey_add_path(struct survey *s, struct survey_host *a,
                     struct survey_host *b, double rate);
void survey_forget_paths(struct survey *s, struct survey_host *gone);
/* Should a measure with b, to tell a narrow path from a slow cable? */
bool survey_lacks_path(const struct survey *s, const struct survey_host *a,
                       const struct survey_host *b);
/* False if the path seems too narrow to tell anything about the two cables. */
bool survey_shows_cables(const struct survey *s, const struct survey_host *a,
                         const struct survey_host *b);
/* Should the path be measured while no other one is? */
bool survey_needs_check(const struct survey *s, const struct survey_path *p);
/* The rate of the path if it is narrow, and else 0. */
double survey_get_narrow(const struct survey *s, const struct survey_host *a,
                         const struct survey_host *b);

#endif
