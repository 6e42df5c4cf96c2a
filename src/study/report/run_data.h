/* SPDX-License-Identifier: Apache-2.0 */
/* The data of one run for a report: reads its files, sums them up and reduces
 * them to a size that can be drawn.  For a run without summary.json, which is
 * still running or was killed, the events give as much as they contain. */
#ifndef EBSP_STUDY_REPORT_RUN_DATA_H
#define EBSP_STUDY_REPORT_RUN_DATA_H

#include "base/json.h"
#include "core/rundir/gain.h"
#include "study/report/curve.h"

#include <stdint.h>

struct err;
struct peer_graph;

/* Parts of a worker's time, as in summary.json. */
enum part {
    PART_COMPUTE,
    PART_DATA,
    PART_PULL,
    PART_PUSH,
    PART_WAIT,
    PART_OTHER,
    N_PARTS
};
extern const char *const part_names[N_PARTS];

#define ACCOUNT_BINS       64 /* of the staleness histogram, as in summary.json */
#define ACCOUNT_SPANS      8192 /* the newest are kept */
#define ACCOUNT_SUPERSTEPS 256

struct run_data_worker {
    bool is_used;
    char *host; /* or NULL */
    uint64_t iterations;
    double samples; /* in its pushes */
    double part_s[N_PARTS];
    double hidden_s; /* transfer while it computed; not a part */
    double span_s;   /* from its last order to the push */
};

/* A part of a worker's time. */
struct run_data_span {
    enum part part;
    uint32_t rank;
    double begin_s, end_s; /* at_s of run_timeline.h */
};

struct run_data_superstep {
    double begin_s, end_s, predicted_s; /* NAN: not predicted */
};

/* NAN: unknown. */
struct run_data_facts {
    const char *status; /* from the summary; "unfinished" without one */
    const char *why;    /* why it failed or was stopped; or NULL */
    const char *policy, *name;
    double workers, seconds, epochs, samples, rate;
    double accuracy, best_accuracy, test_loss, train_loss;
    double error, best_error; /* of a regression */
    double updates, pushes, dropped, lost;
    double waiting_share, mean_staleness, max_staleness;
    double link_share; /* of the time: workers only pushed or pulled */
    double bytes_pushed, bytes_pulled, bytes_exchanged;
};

/* The data that only a decentralized run has. The x values of the curves are
 * seconds of training, and samples. */
struct run_data_peers {
    struct peer_graph *graph;      /* NULL: it is none, or has had no mix yet */
    struct curve distance;         /* from consensus, at snapshots */
    struct curve moved;            /* by the other mixes */
    struct curve own, worst, best; /* accuracy of the workers' models */
    double next_worst, next_best;  /* of the current evaluation, or NAN */
    double bytes;
    size_t n_cut; /* edges that broken links took out of mixes */
};

struct run_data {
    char *run;   /* directory */
    char *label; /* in legends and tables */
    struct json_doc job, summary;
    bool has_summary;
    double zero_s, end_s;
    double began_s;   /* of the current superstep, if the policy notes none */
    uint64_t samples; /* applied */
    uint64_t updates, n_pushes; /* n_pushes: arrived pushes */
    /* x: seconds of training, samples */
    struct curve train_loss, test_loss, accuracy, error;
    bool is_validated; /* the last three are of validation samples */
    /* x: seconds of training, number; y: seconds */
    struct curve superstep, predicted;
    uint64_t n_supersteps;
    bool notes_supersteps; /* noted by the policy; else updates of > 1 push */
    uint64_t staleness[ACCOUNT_BINS]; /* the last: this and more */
    double sum_staleness;
    uint64_t n_staleness;
    int64_t max_staleness;
    struct gauge waiting; /* seconds of training */
    struct run_data_worker *worker;
    size_t n_workers; /* highest rank + 1 */
    uint32_t n_used;
    uint32_t n_started;               /* workers of the last session */
    double earlier_s, earlier_wait_s; /* of all workers in those before */
    struct run_data_span *span;       /* a ring */
    uint64_t n_spans;
    struct run_data_superstep last[ACCOUNT_SUPERSTEPS]; /* a ring */
    uint64_t n_last;
    struct run_data_peers peers;
    struct gain gain;            /* of the last session */
    struct run_data_facts facts; /* its strings belong to job and summary */
};

/* Reads the run directory of a run that has begun. */
int run_data_read(struct run_data *a, const char *run, struct err *err);
void run_data_release(struct run_data *a);
/* Seconds that all workers have taken part; *wait_s: those of waiting. */
double run_data_sum(const struct run_data *a, double *wait_s);
/* Seconds of transfer of all workers; *hidden_s: those hidden behind
 * computing. */
double run_data_transfer(const struct run_data *a, double *hidden_s);
/* The number at this offset of its facts. */
double run_data_get_fact(const struct run_data *a, size_t offset);
/* Does any of the runs know that number? */
bool run_data_have_fact(const struct run_data *a, size_t n, size_t offset);
/* Is any of the runs decentralized? */
bool run_data_have_peers(const struct run_data *a, size_t n);
/* Sets labels that distinguish the runs: policies if they differ, else
 * directories. */
int run_data_label(struct run_data *a, size_t n, struct err *err);
/* The last part of the run directory's path; belongs to *a. */
const char *run_data_get_name(const struct run_data *a);

#endif
