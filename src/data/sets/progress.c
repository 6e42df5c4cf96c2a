/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/progress.h"

#include "base/clock.h"
#include "base/str.h"

#include <stdio.h>
#include <unistd.h>

#define PATIENCE_NS INT64_C(2000000000)
#define STEP_NS     INT64_C(200000000)

struct data_progress
data_progress_begin(const char *what, size_t n)
{
    return (struct data_progress){what, n, clock_now_ns(), 0};
}

/* Whether it is time to draw the line again. */
static bool
is_due(struct data_progress *p)
{
    int64_t now = clock_now_ns();

    if (now - p->begin_ns < PATIENCE_NS || now - p->shown_ns < STEP_NS ||
        !isatty(STDERR_FILENO))
        return false;
    p->shown_ns = now;
    return true;
}

/* The time for `left` more, when `done` have taken the time until now. */
static const char *
time_left(const struct data_progress *p, double done, double left, char to[32])
{
    return str_duration(to, 1e-9 * (double)(p->shown_ns - p->begin_ns) * left /
                                done);
}

void
data_progress_show(struct data_progress *p, size_t done)
{
    char left[32];

    if (done > 0 && is_due(p))
        fprintf(stderr, "\r%zu of %zu %s read, %s left\x1b[K", done, p->n,
                p->what,
                time_left(p, (double)done, (double)(p->n - done), left));
}

void
data_progress_show_bytes(struct data_progress *p, uint64_t done, uint64_t begun)
{
    char have[32], all[32], left[32];

    if (done <= begun || !is_due(p))
        return;
    str_bytes(have, (double)done);
    if (p->n < done)
        fprintf(stderr, "\r%s: %s\x1b[K", p->what, have);
    else
        fprintf(
            stderr, "\r%s: %s of %s, %s left\x1b[K", p->what, have,
            str_bytes(all, (double)p->n),
            time_left(p, (double)(done - begun), (double)(p->n - done), left));
}

void
data_progress_end(const struct data_progress *p)
{
    if (p->shown_ns)
        fputs("\r\x1b[K", stderr);
}
