/* SPDX-License-Identifier: Apache-2.0 */
/* Finds out whether a run has ended far worse than its best evaluation.  The
 * data set is NULL for a program. */
#ifndef EBSP_CORE_JOB_OUTCOME_SETBACK_H
#define EBSP_CORE_JOB_OUTCOME_SETBACK_H

#include "core/job/stopping.h"

struct dataset;

/* Makes `now` the peak if it is better.  The first peak is SCORE_NONE. */
void setback_update_peak(struct score *peak, const struct dataset *d,
                         const struct score *now);

struct setback {
    const char *figure;      /* such as "accuracy" */
    char peak[32], last[32]; /* its values, as they are shown */
};
/* Returns true and fills *to if `last` is far worse than the peak. */
bool setback_find(struct setback *to, const struct dataset *d,
                  const struct score *peak, const struct score *last);

#endif
