/* SPDX-License-Identifier: Apache-2.0 */
#include "costs.h"

#include "common/median.h"
#include "window.h"

#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>

/* Before any pass is timed, a usual one is taken to last so long, and all but
 * this part of it to grow with the size. */
#define GUESSED_NS    1e9
#define GUESSED_FIXED 0.2
/* The weight of an assumed time, where a measured one has 1. */
#define ASSUMED_WEIGHT 0.003

#define ROUNDS          3   /* of a fit */
#define EARLY_PASSES    48  /* each of them is pooled at once */
#define MEAN_SPAN       256 /* mini-batches that a running mean remembers */
#define LEAST_POOLED    4   /* passes of a worker */
#define CHANGE_PASSES   3 /* so many odd ones in a row are a change of speed */
#define CLEAR_PART      0.1 /* of a time; a smaller difference is noise */
#define MEDIAN_TO_SIGMA 1.48
#define MOST_NS         1e15

bool
costs_init(struct costs *c, uint32_t n_workers)
{
    *c = (struct costs){.n_workers = n_workers, .usual.at[TERM_FIXED] = 1};
    c->worker = calloc(n_workers, sizeof *c->worker);
    if (c->worker)
        costs_pool(c);
    return c->worker != NULL;
}

void
costs_free(struct costs *c)
{
    free(c->worker);
}

/* ---- sizes --------------------------------------------------------------- */

uint64_t
window_get_size(const struct ebsp_pass *pass)
{
    uint64_t size = 0;

    for (int i = 0; i < EBSP_PASS_SIZES; i++)
        if (ckd_add(&size, size, pass->elements[i]))
            return UINT64_MAX;
    return size;
}

struct terms
costs_get_terms(const struct ebsp_pass *pass)
{
    double size = (double)window_get_size(pass);
    struct terms t = {.at[TERM_FIXED] = 1};

    t.at[TERM_SQUARE] = size * size / larger(1, (double)pass->samples);
    for (int i = 0; i < EBSP_PASS_SIZES; i++)
        t.at[TERM_LINEAR + i] = (double)pass->elements[i];
    return t;
}

static double
add_elements(const struct terms *t)
{
    double size = 0;

    for (int i = TERM_LINEAR; i < N_TERMS; i++)
        size += t->at[i];
    return size;
}

static void
update_mean(double *mean, double value, uint64_t n)
{
    *mean += (value - *mean) / smaller((double)n, MEAN_SPAN);
}

void
costs_see(struct costs *c, const struct terms *terms)
{
    c->example[c->n_seen++ % COSTS_EXAMPLES] = *terms;
    for (int i = 0; i < N_TERMS; i++)
        update_mean(&c->usual.at[i], terms->at[i], c->n_seen);
    if (c->n_timed == 0 && c->n_seen <= EARLY_PASSES)
        costs_pool(c);
}

uint64_t
costs_find_size(const struct costs *c, uint32_t rank, double ns)
{
    double usual = larger(1, add_elements(&c->usual));
    uint64_t size = 0;

    for (uint64_t bit = UINT64_C(1) << 63; bit > 0; bit >>= 1) {
        double ratio = (double)(size | bit) / usual;
        struct terms t = fit_scale(c->usual, ratio);

        t.at[TERM_FIXED] = 1;
        t.at[TERM_SQUARE] *= ratio;
        if (costs_predict(c, rank, &t) <= ns)
            size |= bit;
    }
    return size;
}

/* ---- curves -------------------------------------------------------------- */

/* Writes points that pull a fit gently to this curve.  Returns their number. */
static uint32_t
assume(const struct costs *c, const struct terms *curve, double weight,
       struct fit_point *to)
{
    uint32_t n = 0;

    for (; n < COSTS_EXAMPLES && n < c->n_seen; n++)
        to[n] = (struct fit_point){&c->example[n],
                                   fit_predict(curve, &c->example[n]), weight};
    return n;
}

/* How many times longer than on this curve the latest n passes have taken. */
static double
find_ratio(const struct worker_costs *w, uint32_t n, const struct terms *curve)
{
    double ratio[COSTS_HISTORY];

    for (uint32_t i = 0; i < n; i++)
        ratio[i] = w->pass[i].ns / fit_predict(curve, &w->pass[i].terms);
    return median_find(ratio, n);
}

/* The more a worker scatters, the more its old passes and the others count. */
static void
fit_worker(const struct costs *c, struct worker_costs *w)
{
    struct fit_point point[COSTS_HISTORY + COSTS_EXAMPLES];
    double weight = 1, decay = smaller(1, 0.85 + w->scatter / 2);
    double trust = ASSUMED_WEIGHT + w->scatter * w->scatter / 4;
    uint32_t n = w->n;

    for (uint32_t i = 0; i < w->n; i++) {
        point[i] = (struct fit_point){&w->pass[i].terms, w->pass[i].ns, weight};
        weight *= decay;
    }
    w->curve = fit_scale(c->common, find_ratio(w, w->n, &c->common));
    n += assume(c, &w->curve, trust, point + n);
    for (int i = 0; i < ROUNDS; i++)
        fit_improve(&w->curve, point, w->n, n);
}

static struct terms
guess_common(const struct costs *c)
{
    struct terms curve = {.at[TERM_FIXED] = GUESSED_FIXED};

    for (int i = TERM_LINEAR; i < N_TERMS; i++)
        curve.at[i] = (1 - GUESSED_FIXED) / larger(1, add_elements(&c->usual));
    return curve;
}

/* Fits the latest passes of each worker, with its speed divided out. */
static void
improve_common(struct costs *c, uint32_t passes)
{
    struct fit_point point[FIT_MAX_POINTS + COSTS_EXAMPLES];
    struct terms guess = guess_common(c);
    uint32_t n = 0;

    for (uint32_t rank = 0; rank < c->n_workers; rank++) {
        const struct worker_costs *w = &c->worker[rank];
        uint32_t own = w->n < passes ? w->n : passes;
        double ratio;

        if (own < 2 || n + own > FIT_MAX_POINTS)
            continue;
        ratio = find_ratio(w, own, &c->common);
        for (uint32_t i = 0; i < own; i++)
            point[n++] =
                (struct fit_point){&w->pass[i].terms, w->pass[i].ns / ratio, 1};
    }
    if (n == 0)
        c->common = guess;
    else
        fit_improve(&c->common, point, n,
                    n + assume(c, &guess, ASSUMED_WEIGHT, point + n));
    c->common = fit_scale(c->common, 1 / fit_predict(&c->common, &c->usual));
}

void
costs_pool(struct costs *c)
{
    uint32_t n_known = 0;
    double speed = 0;

    for (uint32_t rank = 0; rank < c->n_workers; rank++)
        n_known += c->worker[rank].n > 0;
    for (int i = 0; i < ROUNDS; i++)
        improve_common(c, LEAST_POOLED + 2 * COSTS_HISTORY / (n_known + 1));
    for (uint32_t rank = 0; rank < c->n_workers; rank++)
        if (c->worker[rank].n > 0) {
            fit_worker(c, &c->worker[rank]);
            speed += 1 / costs_get_usual(c, rank);
        }
    for (uint32_t rank = 0; rank < c->n_workers; rank++)
        if (c->worker[rank].n == 0) {
            c->worker[rank].curve =
                fit_scale(c->common, n_known ? n_known / speed : GUESSED_NS);
            c->worker[rank].scatter = 1;
        }
}

/* ---- passes -------------------------------------------------------------- */

static double
find_scatter(const struct worker_costs *w)
{
    double error[COSTS_HISTORY];

    for (uint32_t i = 0; i < w->n; i++)
        error[i] = w->pass[i].error;
    return smaller(1, MEDIAN_TO_SIGMA * median_find(error, w->n));
}

/* Converts the older passes to a new speed, so that their sizes still count. */
static void
follow_change(struct worker_costs *w)
{
    double limit = 1 + CLEAR_PART + 4 * w->scatter, ratio;
    int side;

    if (w->n_odd == 0)
        w->before = w->curve;
    ratio = find_ratio(w, 1, &w->before);
    side = w->n > 2 * CHANGE_PASSES ? (ratio > limit) - (ratio < 1 / limit) : 0;
    w->n_odd = side * w->n_odd > 0 ? w->n_odd + side : side;
    if (abs(w->n_odd) < CHANGE_PASSES)
        return;
    w->n_odd = 0;
    ratio = find_ratio(w, CHANGE_PASSES, &w->before);
    for (uint32_t i = CHANGE_PASSES; i < w->n; i++)
        w->pass[i].ns = larger(1, smaller(w->pass[i].ns * ratio, MOST_NS));
}

void
costs_learn(struct costs *c, uint32_t rank, const struct terms *terms,
            double ns)
{
    struct worker_costs *w = &c->worker[rank];
    double predicted = costs_predict(c, rank, terms);
    double late = ns / predicted - 1 - CLEAR_PART;

    if (w->n >= CHANGE_PASSES)
        update_mean(&c->overrun, larger(0, smaller(late, 1)), ++c->n_judged);
    memmove(w->pass + 1, w->pass, sizeof w->pass - sizeof *w->pass);
    w->pass[0] = (struct timed_pass){*terms, smaller(ns, MOST_NS),
                                     fit_get_distance(ns, predicted)};
    w->n += w->n < COSTS_HISTORY;
    follow_change(w);
    w->scatter = find_scatter(w);
    if (++c->n_timed <= EARLY_PASSES)
        costs_pool(c);
    else
        fit_worker(c, w);
}

void
costs_forget(struct costs *c, uint32_t rank)
{
    c->worker[rank].n = 0;
}
