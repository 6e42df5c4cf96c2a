/* SPDX-License-Identifier: Apache-2.0 */
#include "ledger/suspicion.h"

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "job/job.h"
#include "store/store.h"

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

int
suspicion_take(struct suspicion *s, const struct store *store, struct err *err)
{
    size_t n;
    const struct store_vote *v = store_get_votes(store, &n);

    if (n > 0 && n < LEAST_VOTES && s->n_before < LEAST_VOTES &&
        !s->has_warned) {
        s->has_warned = true;
        log_warn(s->log, "aggregate",
                 "update %llu has only %zu push%s, and it takes %d to outvote "
                 "a liar",
                 (unsigned long long)store_get_version(store), n,
                 n == 1 ? "" : "es", LEAST_VOTES);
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
