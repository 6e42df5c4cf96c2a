/* SPDX-License-Identifier: Apache-2.0 */
/* What a run waits for, in words.  The list has what was noted (waits.h), and
 * each worker that is late without such a note. */
#ifndef EBSP_LIVE_COORDINATOR_WAITS_LIST_H
#define EBSP_LIVE_COORDINATOR_WAITS_LIST_H

#include <stdint.h>

struct coordinator;

#define WAIT_NO_RANK UINT32_MAX

struct shown_wait {
    uint32_t rank;
    double seconds;       /* that it has lasted */
    uint64_t done, total; /* total 0: it is not known */
    bool is_advancing;
    char text[400]; /* fit for a terminal */
};

/* The most telling wait of those that waits_choose was given. */
struct chosen_wait {
    struct shown_wait wait;
    uint32_t n; /* 0: it was given none */
};

typedef void waits_visit_fn(void *ctx, const struct shown_wait *s);
waits_visit_fn waits_choose; /* ctx: a struct chosen_wait of zeros */

/* Both visit the waits that have lasted for some seconds. */
void waits_list(const struct coordinator *co, waits_visit_fn *visit, void *ctx);
void waits_list_rank(const struct coordinator *co, uint32_t rank,
                     waits_visit_fn *visit, void *ctx);
/* False while the training goes on beside the waits. */
bool waits_hold_up_run(const struct coordinator *co);
/* Is another line about the wait due, so long after the last one? */
bool waits_is_line_due(const struct shown_wait *s, int64_t ago_ns);

#endif
