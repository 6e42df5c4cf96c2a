/* SPDX-License-Identifier: Apache-2.0 */
/* Layer-wise updates (Lang, Cohen, Shlezinger 2024): rounds end at a deadline.
 * The backward pass begins with the last layer, so a slow worker still gives
 * the gradient of the last ones.  An event takes O(1), the end of a round
 * O(workers). */
#include "round.h"

#include <math.h>
#include <stdlib.h>

#define MAX_DEADLINE_NS 3.6e12
#define MEASURED_ROUNDS 5   /* the first is cold, others may be disturbed */
#define MARGIN          1.1 /* so that equal workers all meet the deadline */

struct salf {
    struct round round;
    int64_t deadline_ns; /* 0: not chosen yet */
    double wait;
    enum { BY_COVERED, BY_ALL, BY_EXPECTED } divide;
    uint32_t n_rounds; /* since the last update */
    double *time_ns;   /* of the pushes of this round */
    uint32_t n_pushes;
    double measured_ns[MEASURED_ROUNDS];
    uint32_t n_measured;
};

static void
salf_destroy(void *self)
{
    struct salf *s = self;

    free(s->round.state);
    free(s->time_ns);
    free(s);
}

static void *
salf_create(const struct ebsp_host *host)
{
    struct salf *s = calloc(1, sizeof *s);
    char divide = host->option_text(host->ctx, "divide")[0];

    if (s) {
        s->deadline_ns =
            (int64_t)ceil(host->option_number(host->ctx, "deadline") * 1e6);
        s->wait = host->option_number(host->ctx, "wait");
        s->divide = divide == 'c'   ? BY_COVERED
                    : divide == 'a' ? BY_ALL
                                    : BY_EXPECTED;
        s->round.host = host;
        s->round.state = calloc(host->max_workers, 1);
        s->time_ns = calloc(host->max_workers, sizeof *s->time_ns);
        if (s->round.state && s->time_ns)
            return s;
        salf_destroy(s);
    }
    host->fail(host->ctx, "out of memory");
    return NULL;
}

static int
by_time(const void *x, const void *y)
{
    const double *a = x, *b = y;

    return *a < *b ? -1 : *a > *b;
}

static void
choose_deadline(struct salf *s)
{
    size_t n = (size_t)fmax(1, ceil(s->wait * s->n_pushes));
    double ns;

    qsort(s->time_ns, s->n_pushes, sizeof *s->time_ns, by_time);
    s->measured_ns[s->n_measured++] = s->time_ns[n - 1];
    if (s->n_measured < MEASURED_ROUNDS)
        return;
    s->n_measured = 0; /* a result of 0 is measured again */
    qsort(s->measured_ns, MEASURED_ROUNDS, sizeof *s->measured_ns, by_time);
    ns = MARGIN * s->measured_ns[MEASURED_ROUNDS / 2];
    s->deadline_ns = (int64_t)fmin(ns, MAX_DEADLINE_NS);
}

static int32_t
commit(struct salf *s)
{
    const struct ebsp_host *host = s->round.host;
    struct ebsp_action debiased = {.struct_size = sizeof debiased,
                                   .kind = EBSP_ACTION_COMMIT,
                                   .flags = EBSP_COMMIT_COVERED |
                                            EBSP_COMMIT_DEBIASED,
                                   .weight = 1,
                                   .steps = s->n_rounds};

    s->n_rounds = 0;
    if (s->divide == BY_EXPECTED)
        return host->act(host->ctx, &debiased);
    return s->divide == BY_COVERED ? act_commit_covered(host, 1)
                                   : act_commit(host, 1.0 / s->n_pushes);
}

static int32_t
next_round(struct salf *s)
{
    const struct ebsp_host *host = s->round.host;
    struct ebsp_action how = {.flags = EBSP_RELEASE_PARTIAL};
    int32_t n = round_add(&s->round);

    s->n_rounds += s->n_pushes > 0;
    if (n < 0 || (n > 0 && commit(s) != 0))
        return -1;
    if (s->deadline_ns == 0 && s->n_pushes > 0)
        choose_deadline(s);
    /* After a round without any layer the next one has no deadline. Otherwise
     * such rounds would repeat for ever when only slow workers are left. */
    if (n > 0 || s->n_pushes == 0)
        how.limit_ns = s->deadline_ns;
    s->n_pushes = 0;
    for (uint32_t i = 0; i < host->max_workers; i++)
        if (s->round.state[i] == ROUND_HELD &&
            round_release(&s->round, i, how) != 0)
            return -1;
    return 0;
}

static int32_t
on_push(struct salf *s, const struct ebsp_event *e)
{
    s->time_ns[s->n_pushes++] = (double)e->compute_ns;
    if (e->begin < 1)
        return 0;
    s->round.state[e->worker] = ROUND_HELD;
    return act_drop(s->round.host, e->worker);
}

static int32_t
salf_on_event(void *self, const struct ebsp_event *e)
{
    struct salf *s = self;

    if (!round_see(&s->round, e))
        return 0;
    if (e->kind == EBSP_EVENT_PUSH && on_push(s, e) != 0)
        return -1;
    return s->round.n_running == 0 ? next_round(s) : 0;
}

static void
salf_bounds(void *self, struct ebsp_bounds *b)
{
    (void)self;
    b->flags = EBSP_BOUND_STALENESS;
    b->max_staleness = 0;
}

static const struct ebsp_option options[] = {
    {
        .name = "deadline",
        .fallback = "0",
        .help = "milliseconds of computing in a round",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 3600000,
    },
    {
        .name = "wait",
        .fallback = "0.5",
        .help = "with deadline=0: fraction of workers that should be in time",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1,
    },
    {
        .name = "divide",
        .fallback = "covered",
        .help = "what the sum of a layer's gradients is divided by",
        .words = "covered|all|expected",
        .type = EBSP_OPTION_WORD,
    },
};

static const struct ebsp_policy salf = {
    EBSP_POLICY_HEAD,
    .needs = EBSP_CAN_STAY | EBSP_CAN_PARTS,
    .name = "salf",
    .version = "1.1",
    .summary = "rounds with a deadline, in which partial gradients count",
    .options = options,
    .n_options = sizeof options / sizeof options[0],
    .create = salf_create,
    .destroy = salf_destroy,
    .on_event = salf_on_event,
    .bounds = salf_bounds,
};

EBSP_POLICY_EXPORT(salf);
