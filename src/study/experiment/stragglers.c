/* SPDX-License-Identifier: Apache-2.0 */
#include "study/experiment/stragglers.h"

#include "study/sim/trace.h"

#include <math.h>
#include <string.h>

/* A worker's usual speed is its mean over so many rounds.  What lasts longer is
 * not random, and shares can follow it. */
#define BLOCK        20
#define LEAST_BLOCKS 2

/* Below this time of an iteration the coordinator's own work matters, which the
 * simulation lacks. */
#define LEAST_MS 5

/* Milliseconds of rounds, had all workers had the same usual speed. */
struct rounds {
    double mean, slowest;
};

/* Adds the block that begins `back` rounds before the end.  Rounds are counted
 * from there, because the profile may begin within one. */
static void
add_block(struct rounds *sum, const struct speeds *s, size_t back)
{
    double slowest[BLOCK] = {0}, total = 0;
    uint32_t n = 0;

    for (const struct speed *w = s->worker; w < s->worker + s->n; w++) {
        const double *ms;
        double own = 0;

        if (w->n_steps < back)
            continue;
        ms = w->step + (w->n_steps - back);
        for (size_t k = 0; k < BLOCK; k++)
            own += ms[k];
        if (!(own > 0))
            continue;
        for (size_t k = 0; k < BLOCK; k++)
            slowest[k] = fmax(slowest[k], ms[k] / own);
        total += own;
        n++;
    }
    if (n == 0)
        return;
    sum->mean += total / n;
    for (size_t k = 0; k < BLOCK; k++)
        sum->slowest += slowest[k] * total / n;
}

/* Returns 0 if the rounds are too few or too short to tell. */
static double
measure_random_waiting(const struct speeds *s)
{
    struct rounds sum = {0, 0};
    size_t blocks = 0;

    for (uint32_t i = 0; i < s->n; i++)
        if (s->worker[i].n_steps / BLOCK > blocks)
            blocks = s->worker[i].n_steps / BLOCK;
    for (size_t b = 1; b <= blocks; b++)
        add_block(&sum, s, b * BLOCK);
    if (blocks < LEAST_BLOCKS || sum.mean < (double)blocks * BLOCK * LEAST_MS)
        return 0;
    return 1 - sum.mean / sum.slowest;
}

bool
stragglers_find(struct stragglers *s, const char *run, double waiting)
{
    if (!(waiting > ADVICE_MUCH_WAITING) ||
        profile_load(&s->profile, 0, run, TRACE_END, NULL) != 0)
        return false;
    s->waiting = fmin(waiting, measure_random_waiting(&s->profile.speeds));
    if (s->waiting > ADVICE_MUCH_WAITING && !s->profile.has_several_batches)
        return true;
    profile_release(&s->profile);
    return false;
}

bool
stragglers_find_remedy(struct straggler_remedy *r, const struct stragglers *s,
                       const struct job *j, const char *like, double rate)
{
    struct advice a;
    struct candidate run;

    if (advice_make(&a, j, &s->profile, NULL) != 0)
        return false;
    run = a.candidate[0];
    for (size_t i = 0; i < a.n; i++)
        if (!strcmp(a.candidate[i].spec, like))
            run = a.candidate[i];
    r->policy = a.candidate[a.best];
    advice_release(&a);
    /* A run that sends fewer bits is faster than its candidate. */
    run.rate = fmax(run.rate, rate);
    r->throughput = r->policy.rate / run.rate;
    r->speedup = advice_predict(&run) / r->policy.time;
    return r->speedup > ADVICE_EQUAL &&
           (r->policy.steps > 0 || r->policy.r.dropped > 0 ||
            r->policy.r.max_staleness > 0);
}
