/* SPDX-License-Identifier: Apache-2.0 */
/* Finds out whether a run in rounds has waited for workers that were late at
 * random, and which policy would help. */
#ifndef EBSP_STUDY_EXPERIMENT_STRAGGLERS_H
#define EBSP_STUDY_EXPERIMENT_STRAGGLERS_H

#include "study/experiment/advice.h"

struct stragglers {
    struct profile profile; /* of the last rounds */
    double waiting;         /* the share of the workers' time that they cost */
};

/* True if they have cost much, and no worker had a further mini-batch that
 * another could have taken.  The caller then releases the profile.  `waiting`
 * is the share of the time that the run has waited for any reason.  The cost of
 * this call does not grow with the run. */
bool stragglers_find(struct stragglers *s, const char *run, double waiting);

struct straggler_remedy {
    struct candidate policy;
    double throughput, speedup; /* times the run's; speedup: to an accuracy */
};

/* True if advice_make recommends a policy that does not wait for all at every
 * step, and is sooner than the run, which has reached `rate` samples per
 * second.  `like` is the candidate that stands for the run's policy. */
bool stragglers_find_remedy(struct straggler_remedy *r,
                            const struct stragglers *s, const struct job *j,
                            const char *like, double rate);

#endif
