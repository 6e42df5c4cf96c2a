/* SPDX-License-Identifier: Apache-2.0 */
#include "core/ledger/suspicion.h"

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "core/job/job.h"
#include "core/store/store.h"

#include <math.h>

#define WINDOW      20 /* pushes whose mean may cause a warning */
#define LIMIT       3  /* of that mean */
#define LEAST_VOTES 3  /* among fewer pushes there is no majority */

struct suspect {
    double sum;
    uint64_t n;
    double last[WINDOW]; /* a ring */
    bool has_warned;
};

void
suspicion_release(struct suspicion *s)
{
    mem_free(s->suspect);
}

static void
count(struct suspicion *s, const struct store_vote *v)
{
    struct suspect *x = &s->suspect[v->rank];
    double mean = 0;

    x->sum += v->suspicion;
    x->last[x->n++ % WINDOW] = v->suspicion;
    for (size_t i = 0; i < WINDOW; i++)
        mean += x->last[i] / WINDOW;
    if (x->has_warned || x->n < WINDOW || mean <= LIMIT)
        return;
    x->has_warned = true;
    log_warn(s->log, "aggregate",
             "worker %u is suspect: its last %d pushes were %.1f times as far "
             "from the update as is usual; it is faulty, lies or has other "
             "data",
             v->rank, WINDOW, mean);
}

static int
reserve(struct suspicion *s, uint32_t rank, struct err *err)
{
    struct suspect *more;

    if (rank < s->n_ranks)
        return 0;
    more = mem_resize(s->suspect, s->n_ranks, rank + 1, sizeof *more);
    if (!more)
        return err_nomem(err);
    s->suspect = more;
    s->n_ranks = rank + 1;
    return 0;
}

/* With fewer pushes than 1 / trim, the trimmed mean leaves out none. */
static double
count_needed(const struct aggregate *a)
{
    return a->type == AGGREGATE_TRIMMED && a->trim > 0
               ? fmax(LEAST_VOTES, ceil((1 - 1e-12) / a->trim))
               : LEAST_VOTES;
}

int
suspicion_take(struct suspicion *s, const struct store *store,
               const struct aggregate *a, struct err *err)
{
    const double needed = count_needed(a);
    size_t n;
    const struct store_vote *v = store_get_votes(store, &n);

    if (n > 0 && (double)n < needed && (double)s->n_before < needed &&
        !s->has_warned) {
        s->has_warned = true;
        log_warn(s->log, "aggregate",
                 "update %llu has only %zu push%s, and it takes %.0f to "
                 "outvote a liar%s",
                 (unsigned long long)store_get_version(store), n,
                 n == 1 ? "" : "es", needed,
                 needed > LEAST_VOTES ? " with this aggregate.trim" : "");
    }
    s->n_before = n;
    for (size_t i = 0; i < n; i++) {
        if (v[i].rank >= JOB_MAX_WORKERS) /* no worker has pushed it */
            continue;
        if (reserve(s, v[i].rank, err) != 0)
            return -1;
        count(s, &v[i]);
    }
    return 0;
}

double
suspicion_get_mean(const struct suspicion *s, uint32_t rank)
{
    const struct suspect *x = rank < s->n_ranks ? &s->suspect[rank] : NULL;

    return x && x->n > 0 ? x->sum / (double)x->n : NAN;
}
