/* SPDX-License-Identifier: Apache-2.0 */
/* K-async SGD (Dutta et al., "Slow and stale gradients can win the race",
 * AISTATS 2018): the mean of k pushes, computed on any versions, is one update.
 *
 * mode=async  a worker that has pushed waits for the update with its push: the
 * k pushes come from k workers, and the others continue to compute mode=batch
 * K-batch-async: it continues at once with the current parameters, so that one
 * worker can send several of the k pushes
 *
 * k = 1 gives the same actions as asp, in both modes.  Staleness and clock gap
 * have no bound.  Every event takes O(1), an update O(k); pushes are added in
 * the order of arrival.
 *
 * norm=B (Nadiradze et al., "Elastic consistency", 2021) waits for a share of
 * the norms instead of k pushes, and for late pushes; an event takes
 * O(workers). */
#include "act.h"

#include <float.h>
#include <stdlib.h>

enum { ABSENT, READY, RUNNING, LATE, PUSHED };

struct kasync {
    const struct ebsp_host *host;
    unsigned char *states; /* of each worker */
    uint64_t *samples;     /* of each waiting push */
    uint32_t *pushed;      /* workers that wait for it, in order of arrival */
    uint32_t n_pushed;
    uint32_t n_live; /* running or pushed */
    uint32_t k;
    double norm;
    double *norms; /* of each worker's last push; 0: it has had none */
    int is_batch, is_started;
    /* mode=batch: what is in the accumulator */
    uint32_t n_added;
    uint64_t samples_added, samples_first;
};

static void
kasync_destroy(void *self)
{
    struct kasync *s = self;

    free(s->states);
    free(s->samples);
    free(s->pushed);
    free(s->norms);
    free(s);
}

static void *
kasync_create(const struct ebsp_host *host)
{
    struct kasync *s = calloc(1, sizeof *s);

    if (!s) {
        host->fail(host->ctx, "out of memory");
        return NULL;
    }
    s->host = host;
    s->k = (uint32_t)host->option_number(host->ctx, "k");
    s->is_batch = host->option_text(host->ctx, "mode")[0] == 'b';
    s->states = calloc(host->max_workers, sizeof *s->states);
    s->samples = calloc(host->max_workers, sizeof *s->samples);
    s->pushed = calloc(host->max_workers, sizeof *s->pushed);
    s->norms = calloc(host->max_workers, sizeof *s->norms);
    s->norm = host->option_number(host->ctx, "norm");
    if (s->norm > 0 && s->is_batch) {
        host->fail(host->ctx, "norm does not go with mode=batch");
        kasync_destroy(s);
        return NULL;
    }
    if (!s->states || !s->samples || !s->pushed || !s->norms) {
        host->fail(host->ctx, "out of memory");
        kasync_destroy(s);
        return NULL;
    }
    return s;
}

static int32_t
release(struct kasync *s, uint32_t worker)
{
    s->states[worker] = RUNNING;
    return act_release(s->host, worker);
}

/* ---- mode=async ---------------------------------------------------------- */

/* Commits one update that weights every sample alike, and releases its
 * workers. */
static int32_t
update(struct kasync *s)
{
    uint64_t total = 0;
    uint32_t n = s->n_pushed;

    for (uint32_t i = 0; i < n; i++)
        total += s->samples[s->pushed[i]];
    for (uint32_t i = 0; i < n; i++) {
        uint32_t w = s->pushed[i];

        if (act_add(s->host, w, (double)s->samples[w] / (double)total) != 0)
            return -1;
    }
    if (act_commit(s->host, 1.0) != 0)
        return -1;
    s->n_pushed = 0;
    for (uint32_t w = 0; s->norm > 0 && w < s->host->max_workers; w++)
        if (s->states[w] == RUNNING)
            s->states[w] = LATE;
    for (uint32_t i = 0; i < n; i++)
        if (release(s, s->pushed[i]) != 0)
            return -1;
    return 0;
}

static int
has_enough_norm(const struct kasync *s)
{
    double there = 0, missing = 0;

    for (uint32_t w = 0; w < s->host->max_workers; w++) {
        if (s->states[w] == LATE ||
            (s->states[w] == RUNNING && s->norms[w] == 0))
            return 0;
        if (s->states[w] == PUSHED)
            there += s->norms[w];
        else if (s->states[w] == RUNNING)
            missing += s->norms[w];
    }
    return (1 - s->norm) * there >= s->norm * missing;
}

/* Updates after k pushes, or when no more can come. */
static int32_t
update_if_due(struct kasync *s)
{
    uint32_t wanted = s->k < s->n_live ? s->k : s->n_live;
    int is_due = s->norm > 0 ? has_enough_norm(s) : s->n_pushed >= wanted;

    return s->n_pushed > 0 && is_due ? update(s) : 0;
}

static int32_t
keep_push(struct kasync *s, const struct ebsp_event *e)
{
    s->states[e->worker] = PUSHED;
    s->samples[e->worker] = e->samples;
    /* a simulation without a job has no norms: all count alike */
    s->norms[e->worker] = e->gradient_norm + FLT_MIN;
    s->pushed[s->n_pushed++] = e->worker;
    return update_if_due(s);
}

static void
remove_pushed(struct kasync *s, uint32_t worker)
{
    uint32_t i = 0;

    while (s->pushed[i] != worker)
        i++;
    for (s->n_pushed--; i < s->n_pushed; i++)
        s->pushed[i] = s->pushed[i + 1];
}

/* ---- mode=batch ---------------------------------------------------------- */

static int32_t
commit_added(struct kasync *s)
{
    double weight = (double)s->samples_first / (double)s->samples_added;

    s->n_added = 0;
    s->samples_added = 0;
    return act_commit(s->host, weight);
}

/* The samples of later pushes are unknown, so weights are relative to the first
 * push, and the commit divides by their sum. */
static int32_t
add_push(struct kasync *s, const struct ebsp_event *e)
{
    if (s->n_added++ == 0)
        s->samples_first = e->samples;
    s->samples_added += e->samples;
    if (act_add(s->host, e->worker,
                (double)e->samples / (double)s->samples_first) != 0)
        return -1;
    if (s->n_added >= s->k && commit_added(s) != 0)
        return -1;
    return release(s, e->worker);
}

/* ---- events -------------------------------------------------------------- */

static int32_t
start(struct kasync *s)
{
    s->is_started = 1;
    for (uint32_t w = 0; w < s->host->max_workers; w++)
        if (s->states[w] == READY && release(s, w) != 0)
            return -1;
    return 0;
}

static int32_t
forget(struct kasync *s, uint32_t worker)
{
    if (s->states[worker] == PUSHED)
        remove_pushed(s, worker);
    s->states[worker] = ABSENT;
    s->n_live--;
    /* no worker is left: apply the pushes, though fewer than k */
    if (s->n_live == 0 && s->n_added > 0)
        return commit_added(s);
    return update_if_due(s);
}

static int32_t
kasync_on_event(void *self, const struct ebsp_event *e)
{
    struct kasync *s = self;

    switch (e->kind) {
    case EBSP_EVENT_START:
        return start(s);
    case EBSP_EVENT_JOIN:
        s->n_live++;
        s->states[e->worker] = READY;
        return s->is_started ? release(s, e->worker) : 0;
    case EBSP_EVENT_PUSH:
        return s->is_batch ? add_push(s, e) : keep_push(s, e);
    case EBSP_EVENT_LEAVE:
        return forget(s, e->worker);
    default:
        return 0;
    }
}

static void
kasync_bounds(void *self, struct ebsp_bounds *b)
{
    const struct kasync *s = self;

    if (s->norm > 0) {
        b->flags = EBSP_BOUND_STALENESS;
        b->max_staleness = 1;
    }
}

static const struct ebsp_option options[] = {
    {
        .name = "k",
        .fallback = "2",
        .help = "pushes that make one update",
        .type = EBSP_OPTION_INTEGER,
        .minimum = 1,
        .maximum = 1e6,
    },
    {
        .name = "mode",
        .fallback = "async",
        .help = "after a push, wait for its update (async) or continue (batch)",
        .words = "async|batch",
        .type = EBSP_OPTION_WORD,
    },
    {
        .name = "norm",
        .fallback = "0",
        .help =
            "above 0, instead of k: share of all norms that makes an update",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1,
    },
};

static const struct ebsp_policy kasync = {
    EBSP_POLICY_HEAD,
    .name = "kasync",
    .version = "1.0",
    .summary = "one update for every k pushes, from whomever they come",
    .options = options,
    .n_options = sizeof options / sizeof options[0],
    .create = kasync_create,
    .destroy = kasync_destroy,
    .on_event = kasync_on_event,
    .bounds = kasync_bounds,
};

EBSP_POLICY_EXPORT(kasync);
