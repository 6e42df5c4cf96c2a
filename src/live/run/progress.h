/* SPDX-License-Identifier: Apache-2.0 */
/* The progress of a run on stderr: one updating line on a terminal, plain
 * lines elsewhere. */
#ifndef EBSP_LIVE_RUN_PROGRESS_H
#define EBSP_LIVE_RUN_PROGRESS_H

#include "core/job/models/models.h"

#include <stdint.h>
#include <stdio.h>

struct coordinator;
struct coordinator_status;
struct dataset;

struct progress {
    FILE *to;                   /* NULL: quiet */
    const struct dataset *data; /* NULL: a program has them */
    bool yields;                /* a program draws its own line */
    bool live;                  /* a terminal */
    bool drawn;                 /* a line without newline is on the terminal */
    int64_t shown_ns;           /* when the last plain line was written */
    int64_t wait_shown_ns;      /* and the last one about a wait */
    int64_t yielded_ns;         /* when a program last printed */
    double score;               /* of the last evaluation printed */
    int phase;
    /* With several models: their epochs and accuracies, which take the place
     * of the run's, and the epoch of each one's last printed evaluation. */
    char models[512];
    double model_epoch[MODELS_MAX];
};

/* Whether `to` is a terminal on which a line can be drawn again. */
bool progress_is_live(FILE *to);
/* " of 12"; "" for 0, a total that a program has not told. */
const char *progress_of(char to[32], uint64_t total);

void progress_init(struct progress *p, const struct dataset *data, FILE *to);
/* Call it periodically: redraws the line, or writes a plain one every 10 s.
 * A long wait takes the place of the figures if it holds up the run. */
void progress_tick(struct progress *p, const struct coordinator *co,
                   const struct coordinator_status *st);
/* Reports a new evaluation or phase. */
void progress_news(struct progress *p, const struct coordinator_status *st);
/* Prints an evaluation.  model: its name if the run has several, else NULL. */
void progress_print_evaluation(struct progress *p, const char *model,
                               const struct dataset *data,
                               const struct coordinator_status *st);
/* Removes the live line; call it before other output. */
void progress_clear(void *ctx);
/* Removes the live line before a program's output is printed. If that output is
 * a progress bar (is_bar), the live line stays away afterwards. */
void progress_yield(struct progress *p, bool is_bar);

#endif
