/* SPDX-License-Identifier: Apache-2.0 */
/* Our Winograd convolutions against plain loops in double precision: random
 * shapes, layouts and numbers of threads.
 *
 * Tolerance: the transforms add up numbers some ten times the size of their
 * inputs and take differences of them, along two axes, so that the errors are
 * tens of units in the last place of the largest term where those of a direct
 * sum are few: 5e-5 of the largest result covers them (measured: up to 1e-5),
 * while a wrong coefficient is off by percents. */
#include "base/err.h"
#include "base/mem.h"
#include "base/rng.h"
#include "conv_trial.h"
#include "nn/cpu/conv/wino.h"
#include "nn/cpu/conv/wino_order.h"
#include "nn/cpu/par.h"
#include "tap.h"

#include <string.h>

#define TOLERANCE 5e-5

struct wino_trial {
    struct trial trial;
    struct wino wino;
};

enum extent {
    SMALL,
    WIDE, /* one of its images has several slices of channels */
    LONG  /* it has so many tiles that the filters' gradient is summed in parts
           */
};

static void
trial_init(struct wino_trial *w, enum extent extent, struct dnn *d,
           struct rng *r)
{
    static const enum dnn_order orders[] = {DNN_NHWC, DNN_NCHW8C, DNN_NCHW16C};
    const int taps = rng_below(r, 2) ? 5 : 3;
    struct trial *t = &w->trial;
    int64_t *pad = t->window.pad;
    int threads;

    *t = (struct trial){.window = {.kernel = {taps, taps},
                                   .stride = {1, 1},
                                   .dilation = {1, 1}}};
    t->n = 1 + (int)rng_below(r, 3);
    t->c = 8 + (int)rng_below(r, 26);
    t->k = 8 + (int)rng_below(r, 26);
    if (extent == WIDE)
        *(rng_below(r, 2) ? &t->c : &t->k) += 50 + (int)rng_below(r, 60);
    t->h = taps + (int)rng_below(r, 12);
    t->w = taps + (int)rng_below(r, 12);
    for (int i = 0; i < 2; i++)
        pad[i] = (int64_t)rng_below(r, (uint64_t)taps);
    if (extent == LONG)
        t->n += 400 * 16 /
                (int)((t->h + 2 * pad[0] - taps + 1) *
                      (t->w + 2 * pad[1] - taps + 1));
    threads = 1 + (int)rng_below(r, 3);
    t->order = orders[rng_below(r, 3)];
    trial_fill(t, d, r);
    wino_init(&w->wino, t->src, t->dst, taps, pad, threads);
}

/* What fills a block is zero, as other primitives expect. */
static bool
is_padded(const struct dnn_layout *l, const float *laid)
{
    const int64_t *d = l->dim;

    for (int i = 0; i < d[0]; i++)
        for (int c = (int)d[1]; c < l->padded[1]; c++)
            for (int y = 0; y < d[2]; y++)
                for (int x = 0; x < d[3]; x++)
                    if (laid[laid_at(l, i, c, y, x)] != 0)
                        return false;
    return true;
}

/* Runs `w` from a plain `in` to a plain `out`. */
static bool
run(const struct wino *w, const struct trial *t, const struct dnn_layout *from,
    const float *in, const struct dnn_layout *to, float *out)
{
    float *x = new_laid(from, in), *y = new_floats(to->bytes / 4, NULL);
    float *scratch = new_floats(wino_run_floats(w), NULL);
    bool padded;

    memset(y, 0xff, to->bytes);
    wino_run(w, x, t->filter,
             &(struct pixel_output){.y = y,
                                    .bias = w->is_exchanged ? NULL : t->bias},
             scratch);
    to_plain(to, y, out);
    padded = is_padded(to, y);
    mem_free(x);
    mem_free(y);
    mem_free(scratch);
    return padded;
}

static void
gradients(const struct wino *w, const struct trial *t, float *to_filter,
          float *to_bias)
{
    float *x = new_laid(t->src, t->x), *g = new_laid(t->dst, t->g);
    float *scratch = new_floats(wino_grad_floats(w), NULL);

    wino_filter_grad(w, x, g, to_filter, to_bias, scratch);
    mem_free(x);
    mem_free(g);
    mem_free(scratch);
}

/* Computes with so many threads, and in an order unless that is NULL.  Returns
 * false if the padding of a block is not zero. */
static bool
compute(const struct wino_trial *given, const struct wino_order *order,
        int threads, struct results *to)
{
    const struct trial *t = &given->trial;
    struct wino w = given->wino, d;
    bool padded;

    results_init(to, t);
    par_set_threads(threads);
    w.threads = threads;
    wino_init_data(&d, &w);
    if (order)
        w.run_order = w.grad_order = order;
    if (order && d.run_order != &wino_adjoint)
        d.run_order = order;
    padded = run(&w, t, t->src, t->x, t->dst, to->of[OUTPUT]);
    padded &= run(&d, t, t->dst, t->g, t->src, to->of[INPUT_GRAD]);
    gradients(&w, t, to->of[FILTER_GRAD], to->of[BIAS_GRAD]);
    return padded;
}

static bool
agrees(const struct wino_trial *w, double *worst)
{
    struct results got;
    bool good = compute(w, NULL, w->wino.threads, &got);

    good &= results_agree(&got, &w->trial, TOLERANCE, worst);
    results_release(&got);
    return good;
}

static bool
has_bits(const struct wino_trial *w, const struct wino_order *order,
         int threads, const struct results *first)
{
    struct results other;
    bool same;

    compute(w, order, threads, &other);
    same = results_are_equal(first, &other, &w->trial);
    results_release(&other);
    return same;
}

/* True if any order and any number of threads give the same bits. */
static bool
bits_agree(const struct wino_trial *w)
{
    struct results first;
    bool same;

    compute(w, &wino_by_tiles, 1, &first);
    same = has_bits(w, &wino_by_tiles, 4, &first) &&
           has_bits(w, &wino_by_filters, 1, &first) &&
           has_bits(w, &wino_by_filters, 4, &first);
    results_release(&first);
    return same;
}

static void
convolutions_agree(struct dnn *d, struct rng *r)
{
    double worst[N_RESULTS] = {0};
    int wrong = 0, unlike = 0;

    for (int i = 0; i < 60; i++) {
        struct wino_trial w;
        const struct window *x = &w.trial.window;

        trial_init(&w, i % 6 == 0 ? WIDE : SMALL, d, r);
        wrong += !wino_fits(w.trial.src, w.trial.dst, x->kernel, x->stride,
                            x->dilation, 1) ||
                 !agrees(&w, worst);
        unlike += !bits_agree(&w);
        trial_release(&w.trial);
    }
    ok(wrong == 0,
       "60 convolutions and their gradients agree (worst: output %.1e, input "
       "%.1e, filters %.1e, bias %.1e)",
       worst[0], worst[1], worst[2], worst[3]);
    is_int(unlike, 0, "both orders, with 1 and 4 threads, give the same bits");
}

/* Four threads take a part each, two take two, and three share every part. */
static void
parts_add_up(struct dnn *d, struct rng *r)
{
    int wrong = 0, unlike = 0;

    for (int i = 0; i < 3; i++) {
        struct wino_trial w;
        struct results first;

        trial_init(&w, LONG, d, r);
        compute(&w, &wino_by_tiles, 1, &first);
        wrong += !(trial_error(&w.trial, FILTER_GRAD, first.of[FILTER_GRAD]) <
                   TOLERANCE);
        for (int threads = 2; threads <= 4; threads++)
            unlike += !has_bits(&w, &wino_by_tiles, threads, &first);
        results_release(&first);
        trial_release(&w.trial);
    }
    is_int(wrong, 0, "a gradient in parts agrees");
    is_int(unlike, 0, "and has the same bits with 1 to 4 threads");
}

/* Only small images with little padding take this order. */
static void
adjoint_agrees(struct dnn *d, struct rng *r)
{
    double worst[N_RESULTS] = {0};
    int wrong = 0, unlike = 0, found = 0;

    for (int i = 0; i < 2000 && found < 12; i++) {
        struct wino_trial w;
        struct wino data;

        trial_init(&w, found % 4 == 0 ? WIDE : SMALL, d, r);
        wino_init_data(&data, &w.wino);
        if (data.run_order == &wino_adjoint) {
            found++;
            wrong += !agrees(&w, worst);
            unlike += !bits_agree(&w);
        }
        trial_release(&w.trial);
    }
    is_int(found, 12, "some gradients take the adjoint order");
    ok(wrong == 0, "they agree (worst: %.1e)", worst[INPUT_GRAD]);
    is_int(unlike, 0, "and have the same bits with 1 and 4 threads");
}

int
main(void)
{
    struct err e = ERR_INIT;
    struct dnn d;
    struct rng r;

    rng_init(&r, tap_seed(1));
    ok(!wino_fits(&(struct dnn_layout){0}, &(struct dnn_layout){0},
                  (int64_t[]){3, 3}, (int64_t[]){2, 2}, (int64_t[]){1, 1}, 1),
       "stride 2 does not fit");
    if (!wino_has_kernels()) {
        skip("no AVX2 here");
    } else if (is_int(dnn_open(&d, &e), 0, "oneDNN opens")) {
        convolutions_agree(&d, &r);
        parts_add_up(&d, &r);
        adjoint_agrees(&d, &r);
        dnn_close(&d);
    }
    return done();
}
