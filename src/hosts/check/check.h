/* SPDX-License-Identifier: Apache-2.0 */
/* Checks the machines of a run before it starts, and reports findings:
 * ebsp-check(1). */
#ifndef EBSP_HOSTS_CHECK_CHECK_H
#define EBSP_HOSTS_CHECK_CHECK_H

#include "base/buf.h"
#include "base/err.h"
#include "base/os/gpus.h"
#include "core/job/job.h"
#include "hosts/check/overdue.h"
#include "hosts/cluster/cluster.h"

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

/* ---- findings ------------------------------------------------------------ */

enum check_verdict { CHECK_OK, CHECK_WARNING, CHECK_ERROR };

struct check_finding {
    enum check_verdict verdict;
    enum err_code code;  /* exit status of an error */
    const char *subject; /* "clock"; static */
    const char *advice;  /* how to solve it; borrowed, may be "" */
    char *text;          /* the finding and its reason */
};

struct check_findings {
    struct check_finding *v;
    size_t n;
    bool incomplete; /* out of memory */
};

/* subject and advice are borrowed. */
void check_note(struct check_findings *f, enum check_verdict verdict,
                enum err_code code, const char *subject, const char *advice,
                const char *fmt, ...) __attribute__((format(printf, 6, 7)));
enum check_verdict check_worst(const struct check_findings *f);
void check_findings_release(struct check_findings *f);

/* ---- facts --------------------------------------------------------------- */

/* Answers of a probe.  Unknown numbers are NAN, unknown texts "". */
struct check_facts {
    char version[32], kernel[128], machine[64];
    char cpu_model[128], cpu_features[256], data_hash[17], no_speed[256];
    char other_file[256];              /* that a program's command names */
    double gpus;                       /* how many a program sees */
    char gpu[GPUS_MAX][GPUS_CAP_NAME]; /* the workers take these in turn */
    size_t n_named;                    /* entries of `gpu` */
    double cpus, load, memory_total, memory_available;
    double disk_here, disk_data, disk_cache; /* free bytes */
    double data_cached;                      /* 0: the data set will be sent */
    double setup_s, steps, step_s;
    double clock_ns; /* real time of the host */
    /* values of the last measured link */
    double port, rtt_s, rtt_min_s, up_bytes_per_s, down_bytes_per_s;
    char seen_as[64]; /* "192.0.2.7:4711" */
};
void check_facts_init(struct check_facts *f);

/* Parses one line of a probe, without JOIN_ANSWER: a fact, or the end of an
 * answer.  A malformed or unknown fact is an error (ERR_PROTO). */
enum check_answer {
    CHECK_FACT,
    CHECK_READY,
    CHECK_DONE,
    CHECK_FAILED,
    CHECK_BAD
};
/* DONE, FAILED: the question that is answered; FAILED: the reason. */
struct check_end {
    char question[16];
    struct err why;
};
enum check_answer check_read(struct check_facts *f, const char *line,
                             struct check_end *end, struct err *err);

enum check_state {
    CHECK_STARTING, /* its probe has not sent "ready" */
    CHECK_ASKED,
    CHECK_IDLE, /* it has answered all questions of this phase */
    CHECK_GONE
};

/* A host of the run; the first one is this machine. */
struct check_node {
    const char *name; /* borrowed */
    uint32_t slots;   /* 0: not among the hosts; runs only the coordinator */
    uint32_t workers; /* workers that would run on it */
    bool is_remote;   /* another machine: connections are encrypted */
    uint16_t tunnel_port; /* where its tunnel begins; 0: it has none */
    double slow;          /* emulated slowness */
    char slow_text[32];

    enum check_state state;
    char question[16];
    int64_t deadline_ns; /* deadline of the answer; 0: none yet */
    int64_t asked_ns;    /* real time of the question */
    struct overdue overdue;
    int n_clocks;   /* clock questions sent */
    double clock_s; /* its clock minus this machine's; NAN: unknown */
    double clock_error_s;
    bool computed; /* it was asked to compute */
    char address[ROUTE_CAP];
    struct check_facts facts;
    struct check_findings findings;
    double slowdown; /* its step time divided by the median; NAN: unknown */
};

enum check_link_state {
    CHECK_LINK_WAITS,
    CHECK_LINK_LISTENS,
    CHECK_LINK_RUNS,
    CHECK_LINK_DONE
};

struct check_link {
    size_t from, to; /* nodes: `from` connects, `to` listens */
    enum check_link_state state;
    bool encrypted, measured;
    double rtt_s, rtt_min_s, up_bytes_per_s, down_bytes_per_s;
    char error[200]; /* why the link could not be measured */
    bool absent;     /* not tried: one of the nodes is missing */
};

struct check {
    struct job job;
    struct cluster cluster;
    struct buf program_env; /* of a program */
    bool has_peers;         /* the policy is decentralized */
    json_t *proof;          /* the result of a script's first steps, or NULL */
    struct json_doc trial;  /* the summary of a short run; may be empty */
    uint64_t data_hash;
    double data_bytes, model_bytes, checkpoint_bytes; /* size of each */
    struct check_node *node;
    size_t n_nodes;
    size_t *node_of_rank; /* [job.workers] */
    struct check_link *link;
    size_t n_links;
    uint16_t tunnel_port; /* of this machine, where tunnels end */
    double median_step_s; /* NAN: unknown */
    int signal;           /* signal that interrupted the check, or 0 */
    bool verbose;         /* also print other output of the hosts */
    /* As in struct remotes; its context is NULL. */
    void (*on_note)(void *ctx, bool is_warning, const char *text);
};

/* ---- run.c  -------------------------------------------------------------- */

/* Finds the machines of c->job, which the caller has loaded; all else in *c but
 * on_note is zero. */
int check_begin(struct check *c, const struct cluster_options *o, bool verbose,
                struct err *err);
/* Runs the whole check.  -1 also when it was interrupted (c->signal). */
int check_execute(struct check *c, struct err *err);
/* Calls `each` for the workers of a node that has GPUs, and returns how many
 * of them would get one. */
size_t check_list_gpus(const struct check *c, const struct check_node *n,
                       void (*each)(void *ctx, const struct check_node *n,
                                    uint32_t rank, const char *gpu),
                       void *ctx);
/* Call it in any case, also after errors. */
void check_release(struct check *c);

/* ---- ask.c: runs the probes ---------------------------------------------- */

/* Fills in the facts; errors of hosts become findings.  Returns an error only
 * when nothing could be checked. */
int check_ask(struct check *c, struct err *err);

/* ---- links.c ------------------------------------------------------------- */

/* With more machines than this, each is measured only with this machine and
 * with the next one, not every pair. */
#define CHECK_ALL_PAIRS 8
int check_links_make(struct check *c, struct err *err);
/* Write the questions to both ends of a link: "listen ..." and "link ...". */
void check_links_ask_to(const struct check *c, const struct check_link *l,
                        char to[160]);
void check_links_ask_from(const struct check *c, const struct check_link *l,
                          char to[160]);

/* ---- closed.c: after check_execute --------------------------------------- */

/* Try the links from workers to n parameter servers, and to each other. */
int check_servers(struct check *c, uint32_t n, struct err *err);
int check_peers(struct check *c, struct err *err);

/* ---- judge.c: pure functions --------------------------------------------- */

/* Adds an answer to "clock": the real times when the question was sent,
 * answered and the answer received.  The shortest round trip is the most
 * exact. */
void check_clock(struct check_node *n, int64_t sent_ns, int64_t there_ns,
                 int64_t received_ns);
/* Median without NANs, the lower of two middle values; NAN when none is
 * left. */
double check_median(const double *v, size_t n);
/* Turns the facts into findings. */
void check_judge(struct check *c);

/* Sets err to the first error found, if any. */
void check_first_error(const struct check *c, struct err *err);
extern const char *const check_verdicts[];

#endif
