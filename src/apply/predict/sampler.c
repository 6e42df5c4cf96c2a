/* SPDX-License-Identifier: Apache-2.0 */
#include "apply/predict/sampler.h"

#include "base/err.h"
#include "base/mem.h"

#include <math.h>

struct candidate {
    float weight; /* its probability, times a constant */
    uint32_t token;
};

int
sampler_init(struct sampler *s, const struct sampling *how, size_t n_tokens,
             struct err *err)
{
    *s = (struct sampler){
        .how = *how, .all = mem_alloc(n_tokens, sizeof *s->all), .n = n_tokens};
    rng_init(&s->rng, how->seed);
    return s->all ? 0 : err_nomem(err);
}

void
sampler_release(struct sampler *s)
{
    mem_free(s->all);
    s->all = NULL;
}

/* ---- the best tokens, by a heap: sorting all would cost a third of a step
 * ---- */

static bool
is_better(struct candidate a, struct candidate b)
{
    return a.weight > b.weight || (a.weight == b.weight && a.token < b.token);
}

static void
sink(struct candidate *heap, size_t n, size_t i)
{
    const struct candidate c = heap[i];

    for (size_t child; (child = 2 * i + 1) < n; i = child) {
        child += child + 1 < n && is_better(heap[child + 1], heap[child]);
        if (!is_better(heap[child], c))
            break;
        heap[i] = heap[child];
    }
    heap[i] = c;
}

/* Moves the best of n candidates to their end, until these are `most` or weigh
 * `enough`.  Returns their number. */
static size_t
take_best(struct candidate *c, size_t n, size_t most, double enough)
{
    double weight = 0;
    size_t left = n;

    for (size_t i = n / 2; i-- > 0;)
        sink(c, n, i);
    while (left > 0 && n - left < most && weight < enough) {
        const struct candidate best = c[0];

        c[0] = c[--left];
        sink(c, left, 0);
        c[left] = best;
        weight += (double)best.weight;
    }
    return n - left;
}

/* ---- drawing ---- */

/* The weight of the last n candidates. */
static double
weigh(const struct sampler *s, size_t n)
{
    double weight = 0;

    for (size_t i = s->n - n; i < s->n; i++)
        weight += (double)s->all[i].weight;
    return weight;
}

uint32_t
sampler_draw(struct sampler *s, const float *score)
{
    const struct sampling *how = &s->how;
    size_t n = s->n, i;
    uint32_t best = 0;
    double left;

    for (uint32_t k = 1; k < n; k++)
        best = score[k] > score[best] ? k : best;
    if (how->temperature == 0)
        return best;
    for (uint32_t k = 0; k < n; k++)
        s->all[k] = (struct candidate){
            expf((float)(((double)score[k] - (double)score[best]) /
                         how->temperature)),
            k};
    if (how->top_k > 0)
        n = take_best(s->all, n, how->top_k, HUGE_VAL);
    if (how->top_p < 1)
        n = take_best(s->all + s->n - n, n, n, how->top_p * weigh(s, n));
    left = rng_unit(&s->rng) * weigh(s, n);
    for (i = s->n - n; i + 1 < s->n && (left -= (double)s->all[i].weight) >= 0;)
        i++;
    return s->all[i].token;
}
