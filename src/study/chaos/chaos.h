/* SPDX-License-Identifier: Apache-2.0 */
/* Runs `ebsp train --supervise` and disturbs it: follows its events, kills,
 * stops and disconnects its processes by a schedule or at random, and checks at
 * the end that it was a run like any other.  See ebsp-chaos(1). */
#ifndef EBSP_STUDY_CHAOS_CHAOS_H
#define EBSP_STUDY_CHAOS_CHAOS_H

#include "base/json.h"
#include "study/chaos/injected_fault.h"
#include "study/chaos/script.h"

#include <stdint.h>

struct buf;
struct err;

struct chaos_config {
    const char *run;         /* run directory, also named in argv */
    const char *const *argv; /* of ebsp train --supervise, ended by NULL */
    const char *socket;      /* name of the control socket in `run` */
    const struct script *schedule;
    double mtbf_s;     /* mean time between random faults; 0: none */
    unsigned actions;  /* random ones: bits 1 << CHAOS_KILL ... */
    double duration_s; /* random faults end after this; 0: with the run */
    double patience_s; /* after this time without an event the run hangs */
    uint64_t seed;
    bool verbose; /* print the output of the run */
    /* Prints a line for the user, which has no newline. */
    void (*print)(void *ctx, const char *line);
    void *ctx;
};

enum chaos_verdict { CHAOS_OK, CHAOS_FAILED, CHAOS_SKIPPED };

enum {
    CHAOS_CHECK_END,         /* exit status and summary are good */
    CHAOS_CHECK_FAULTS,      /* each was injected, and recovered from */
    CHAOS_CHECK_SAMPLES,     /* applied exactly once */
    CHAOS_CHECK_PROCESSES,   /* none is left */
    CHAOS_CHECK_DESCRIPTORS, /* the coordinator's do not grow */
    CHAOS_CHECK_MEMORY,      /* nor does its memory */
    CHAOS_CHECK_ACCURACY,    /* as without faults */
    CHAOS_CHECK_MEAN,        /* no mix moves it against the policy's promise */
    CHAOS_CHECK_REPLAY,      /* the events lead to the same bits */
    CHAOS_CHECKS
};

struct chaos_check {
    enum chaos_verdict verdict;
    char text[512];
};

struct chaos_result {
    int status; /* of the run; 128 + a signal that ended it */
    int signum; /* signal sent to this process and to the run; or 0 */
    bool begun; /* the run directory has events */
    double seconds, accuracy; /* accuracy: NAN: unknown */
    bool has_only_loss; /* it was evaluated, but its data have no classes */
    int64_t begin_ns;
    struct injected_fault *injected;
    size_t n_injected;
    struct chaos_check check[CHAOS_CHECKS];
    char output[1024]; /* the end of what the run has printed */
};

/* Returns 0 when all checks were made, whatever they found. */
int chaos_run(const struct chaos_config *c, struct chaos_result *to,
              struct err *err);
void chaos_result_release(struct chaos_result *r);
/* Runs the same job without faults and compares the accuracy.  argv: ebsp
 * train, with its run directory in `run`.  Fills the check of accuracy. */
int chaos_compare(struct chaos_result *r, const char *const *argv,
                  const char *run, double tolerance, struct err *err);
/* Computes the run again from its events.  Fills the check of the replay. */
int chaos_replay(struct chaos_result *r, const char *run, struct err *err);
/* Checks the end, the samples and the mean of a run that has ended. */
int chaos_check(const char *run, struct chaos_result *to, struct err *err);
bool chaos_all_ok(const struct chaos_result *r);
const char *chaos_check_name(int check);
const char *chaos_verdict_name(enum chaos_verdict v);
/* Makes the report as JSON; NULL: out of memory. */
json_t *chaos_report(const struct chaos_config *c,
                     const struct chaos_result *r);

#endif
