/* SPDX-License-Identifier: Apache-2.0 */
/* Says from its summary whether the run of a program has helped, and if not,
 * why.  The last lines of a run begin with that, and "ebsp check" shows it for
 * its trial. */
#ifndef EBSP_CMD_SESSION_BENEFIT_H
#define EBSP_CMD_SESSION_BENEFIT_H

#include "core/rundir/gain.h"

#include <stdio.h>

enum benefit_kind {
    BENEFIT_UNKNOWN,  /* nothing was measured, or there was only one worker */
    BENEFIT_NONE,     /* the fastest worker alone is as good */
    BENEFIT_POSSIBLE, /* only an upper bound is known */
    BENEFIT_GAINED
};

struct benefit {
    const json_t *summary; /* borrowed */
    enum benefit_kind kind;
    struct gain_text gain; /* no line if the run has no estimate to stand by */
    bool is_single;        /* one of several workers has computed nearly all */
    const json_t *busiest; /* the entry of per_worker with the most samples */
    double samples, most_iterations, longest_s; /* of the last session */
};

struct benefit benefit_find(const struct json_doc *summary);
/* Prints the answer, and then the reasons and remedies.  `subject` is as in
 * "the run". */
void benefit_print(FILE *to, const struct benefit *b, const char *subject);

#endif
