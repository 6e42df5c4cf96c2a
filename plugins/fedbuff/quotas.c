/* SPDX-License-Identifier: Apache-2.0 */
#include "fedbuff/quotas.h"

#include <math.h>
#include <stdlib.h>

/* Pushes between two allocations, for each worker and each ready model. */
#define PUSHES_BETWEEN 0.75

struct model {
    double weight;  /* its quota is in proportion to this */
    bool has_share; /* it was ready when the quotas were made */
    uint32_t quota;
    uint32_t k; /* the size of its buffer; it stays when the work runs out */
    uint32_t n_running, n_added;
    /* The roots of the spreads since the last allocation. */
    double root_sum;
    uint32_t n_roots;
};

struct quotas {
    const struct ebsp_host *host;
    double ratio;
    bool follows_spread;
    bool is_stale; /* workers or weights have changed */
    uint32_t n_workers;
    uint64_t n_pushes; /* since the last allocation */
    uint32_t n;
    struct model model[];
};

struct quotas *
quotas_new(const struct ebsp_host *host)
{
    struct quotas *q = calloc(1, sizeof *q + host->n_tasks * sizeof *q->model);

    if (!q)
        return NULL;
    q->host = host;
    q->ratio = host->option_number(host->ctx, "ratio");
    q->follows_spread = host->option_text(host->ctx, "allocate")[0] == 's';
    q->n = host->n_tasks;
    for (uint32_t m = 0; m < q->n; m++)
        q->model[m] = (struct model){.weight = 1, .k = 1};
    return q;
}

void
quotas_set_workers(struct quotas *q, uint32_t n)
{
    q->is_stale |= n != q->n_workers;
    q->n_workers = n;
}

/* ---- quotas ---- */

static uint32_t
count_ready(const struct quotas *q)
{
    uint32_t n = 0;

    for (uint32_t m = 0; m < q->n; m++)
        n += q->host->ready[m] > 0;
    return n;
}

/* The model whose quota lies farthest below its exact share. */
static struct model *
find_poorest(struct quotas *q, double workers_per_weight)
{
    struct model *poorest = NULL;
    double most = 0;

    for (struct model *x = q->model; x < q->model + q->n; x++) {
        double lack = x->weight * workers_per_weight - x->quota;

        if (x->has_share && (!poorest || lack > most)) {
            poorest = x;
            most = lack;
        }
    }
    return poorest;
}

/* Each ready model gets `ratio` workers if there are enough.  The others are
 * dealt out one by one. */
static void
divide(struct quotas *q, uint32_t n_ready)
{
    uint32_t least = q->n_workers / n_ready;
    double sum = 0;

    if (least > ceil(q->ratio))
        least = (uint32_t)ceil(q->ratio);
    for (struct model *x = q->model; x < q->model + q->n; x++) {
        x->quota = x->has_share ? least : 0;
        sum += x->has_share ? x->weight : 0;
    }
    for (uint32_t given = least * n_ready; given < q->n_workers; given++)
        find_poorest(q, q->n_workers / sum)->quota++;
    for (struct model *x = q->model; x < q->model + q->n; x++)
        if (x->has_share)
            x->k = (uint32_t)fmax(1, ceil(x->quota / q->ratio));
}

/* Makes new quotas if workers, weights or the ready models have changed. */
static void
update(struct quotas *q)
{
    uint32_t n_ready = count_ready(q);

    for (uint32_t m = 0; m < q->n; m++) {
        q->is_stale |= q->model[m].has_share != (q->host->ready[m] > 0);
        q->model[m].has_share = q->host->ready[m] > 0;
    }
    if (q->is_stale && n_ready > 0)
        divide(q, n_ready);
    q->is_stale = false;
}

/* A model whose pushes have told nothing keeps its weight. */
static void
take_spread(struct quotas *q, const struct ebsp_event *push)
{
    struct model *own = &q->model[push->task];

    own->root_sum += sqrt(push->spread);
    own->n_roots += push->spread > 0;
    if ((double)++q->n_pushes < PUSHES_BETWEEN * q->n_workers * count_ready(q))
        return;
    for (struct model *x = q->model; x < q->model + q->n; x++) {
        if (x->n_roots > 0)
            x->weight = x->root_sum / x->n_roots;
        x->root_sum = x->n_roots = 0;
    }
    q->n_pushes = 0;
    q->is_stale = true;
}

/* ---- workers ---- */

uint32_t
quotas_begin(struct quotas *q)
{
    uint32_t chosen = 0;
    int64_t most = INT64_MIN;

    update(q);
    for (uint32_t m = 0; m < q->n; m++) {
        const struct model *x = &q->model[m];
        int64_t lack = (int64_t)x->quota - x->n_running;

        if (x->has_share && lack > most) {
            chosen = m;
            most = lack;
        }
    }
    q->model[chosen].n_running++;
    return chosen;
}

void
quotas_end(struct quotas *q, uint32_t model)
{
    q->model[model].n_running--;
}

/* ---- updates ---- */

/* A buffer may have shrunk below its pushes.  One that is not full counts as if
 * the missing pushes stood still. */
static int32_t
commit(struct quotas *q, uint32_t model)
{
    struct model *x = &q->model[model];
    struct ebsp_action a = {.struct_size = sizeof a,
                            .kind = EBSP_ACTION_COMMIT,
                            .weight = 1 / fmax(x->k, x->n_added),
                            .task = model};

    x->n_added = 0;
    return q->host->act(q->host->ctx, &a);
}

int32_t
quotas_add(struct quotas *q, const struct ebsp_event *push)
{
    struct model *x = &q->model[push->task];

    if (q->follows_spread)
        take_spread(q, push);
    update(q);
    return ++x->n_added >= x->k ? commit(q, push->task) : 0;
}

int32_t
quotas_flush(struct quotas *q, bool is_alone)
{
    for (uint32_t m = 0; m < q->n; m++) {
        const struct model *x = &q->model[m];
        bool is_dry = q->host->ready[m] == 0 && x->n_running == 0;

        if (x->n_added > 0 && (is_alone || is_dry) && commit(q, m) != 0)
            return -1;
    }
    return 0;
}
