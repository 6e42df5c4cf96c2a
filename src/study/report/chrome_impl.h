/* SPDX-License-Identifier: Apache-2.0 */
/* Private to the timeline: chrome.c chooses what is shown, chrome_put.c writes
 * it. */
#ifndef EBSP_STUDY_REPORT_CHROME_IMPL_H
#define EBSP_STUDY_REPORT_CHROME_IMPL_H

#include "core/job/job.h"
#include "study/report/run_timeline.h"

#include <stdint.h>
#include <stdio.h>

enum track {
    SERVER,
    EVALUATION,
    CHECKPOINT,
    FIRST_WORKER,
    FIRST_NETWORK = FIRST_WORKER + JOB_MAX_WORKERS,
    FIRST_MIXES = FIRST_NETWORK + JOB_MAX_WORKERS
};

/* State of a rank. */
struct lane {
    bool is_named;             /* its track has a name */
    bool has_network;          /* it has a network track */
    double free_s;             /* end of the last span on the network track */
    struct timeline_work last; /* its push is not written yet; id 0: none */
    bool has_mixes;            /* it has a track of mixes */
    double mixed_s;            /* end of the last span there */
};

struct chrome {
    FILE *f;
    uint64_t n;        /* events written */
    struct lane *lane; /* by rank */
    size_t n_lanes;
    double free_s[FIRST_WORKER]; /* end of the last span, by track */
    bool has_supersteps;         /* the policy notes its barriers */
};

void chrome_put_string(FILE *f, const char *s);
void chrome_put_number(FILE *f, double v);
/* Begins a span or an instant.  The caller adds arguments, if any, and then
 * calls chrome_end. */
void chrome_begin_span(struct chrome *c, uint32_t track, const char *name,
                       double begin_s, double length_s);
void chrome_begin_instant(struct chrome *c, uint32_t track, const char *name,
                          double at_s);
void chrome_end(struct chrome *c);
/* Writes the members of an event of the run as arguments. */
void chrome_put_args(struct chrome *c, const struct jcur *event);
/* Writes nothing when v is not finite. */
void chrome_counter(struct chrome *c, const char *name, double at_s, double v);
/* phase: 's' for the start of the arrow, 'f' for its end. */
void chrome_arrow(struct chrome *c, char phase, uint32_t track, uint64_t id,
                  double at_s);
/* order: position of the track, from the top. */
void chrome_name_track(struct chrome *c, uint32_t track, const char *name,
                       uint32_t order);

#endif
