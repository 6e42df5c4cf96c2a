/* SPDX-License-Identifier: Apache-2.0 */
#include "cmd/print_tuning.h"

#include "core/job/tuning.h"
#include "live/run/progress.h"
#include "nn/cpu/tune.h"

#include <stdio.h>

/* On a terminal a second line counts up, and is removed at the end. */
static void
print_progress(void *ctx, int percent)
{
    const struct tuning_notice *n = ctx;

    if (percent == 0) {
        fflush(stdout); /* the plan first, when both go to the same file */
        fprintf(stderr, "%s: measuring which convolutions are fastest%s\n",
                n->command, n->hint);
    }
    if (progress_is_live(stderr)) {
        fputs("\r\033[K", stderr);
        if (percent < 100)
            fprintf(stderr, "measuring: %d %%", percent);
    }
    if (percent == TUNE_CUT_SHORT)
        fprintf(stderr,
                "%s: note: the time to measure ran out, so some convolutions "
                "may be slower than they could be; is the machine busy?\n",
                n->command);
}

void
print_tuning_as(struct tuning *t, struct tuning_notice *notice)
{
    t->progress = print_progress;
    t->ctx = notice;
}
