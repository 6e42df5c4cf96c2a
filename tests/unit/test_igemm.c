/* SPDX-License-Identifier: Apache-2.0 */
/* Our convolutions by implicit matrix products against plain loops in double
 * precision: random windows and layouts, with each width of registers that the
 * processor has. */
#include "base/err.h"
#include "base/mem.h"
#include "base/rng.h"
#include "conv_trial.h"
#include "nn/cpu/conv/igemm.h"
#include "nn/cpu/par.h"
#include "tap.h"

#include <math.h>
#include <string.h>

/* Errors are parts of the largest result.  A sum of a few thousand products in
 * single precision is off by about 1e-6, and a missing product by 1e-2. */
#define TOLERANCE 1e-5
#define TRIALS    48

/* Some trials have more channels than a block sums or keeps, and some have more
 * pixels than fit into one. */
static void
trial_init(struct trial *t, const struct simd *simd, int number, struct dnn *d,
           struct rng *r)
{
    static const enum dnn_order orders[] = {DNN_NHWC, DNN_NCHW16C, DNN_NCHW8C};
    const bool is_wide = number % 8 == 0, is_long = number % 8 == 1;
    const int unit = simd->panel < 16 ? 16 : (int)simd->panel;
    struct window *w = &t->window;
    int *size[] = {&t->h, &t->w};

    *t = (struct trial){.n = is_long ? 9 : between(r, 1, 3)};
    t->c = unit * between(r, 1, 3) + (is_wide ? 256 : 0);
    t->k = unit * between(r, 1, 3) + (is_wide ? 256 : 0);
    for (int i = 0; i < 2; i++) {
        w->kernel[i] = number % 3 == 0 ? 1 : between(r, 1, is_wide ? 2 : 4);
        w->stride[i] = between(r, 1, 2);
        w->dilation[i] = between(r, 1, 2);
        w->pad[i] = between(r, 0, 2);
        *size[i] = (int)((w->kernel[i] - 1) * w->dilation[i]) +
                   (is_long ? between(r, 12, 14) : between(r, 1, 5));
    }
    t->order = orders[between(r, 0, simd->panel > 16 ? 1 : 2)];
    trial_fill(t, d, r);
}

/* Runs c, which may compute the gradient of the input, into a plain result. */
static void
run(const struct igemm *c, const struct trial *t, struct pixel_output out,
    float *result)
{
    const struct dnn_layout *to = c->is_exchanged ? t->src : t->dst;
    float *x =
        c->is_exchanged ? new_laid(t->dst, t->g) : new_laid(t->src, t->x);
    float *scratch = new_rubbish(igemm_run_floats(c));

    out.y = new_laid(to, result);
    igemm_run(c, x, t->filter, &out, scratch);
    to_plain(to, out.y, result);
    mem_free(out.y);
    mem_free(scratch);
    mem_free(x);
}

static struct igemm
prepare(const struct trial *t, const struct simd *simd, int threads)
{
    struct igemm c;

    par_set_threads(threads);
    igemm_init(&c, simd, t->src, t->dst, &t->window, threads);
    return c;
}

static void
compute(const struct trial *t, struct igemm c, struct results *to)
{
    float *x = new_laid(t->src, t->x), *g = new_laid(t->dst, t->g);
    float *scratch = new_rubbish(igemm_grad_floats(&c));

    results_init(to, t);
    run(&c, t, (struct pixel_output){.bias = t->bias}, to->of[OUTPUT]);
    igemm_filter_grad(&c, x, g, to->of[FILTER_GRAD], to->of[BIAS_GRAD],
                      scratch);
    igemm_init_data(&c);
    run(&c, t, (struct pixel_output){0}, to->of[INPUT_GRAD]);
    mem_free(scratch);
    mem_free(g);
    mem_free(x);
}

static bool
rectifies(const struct trial *t, struct igemm c, const float *plain)
{
    const size_t n = trial_count(t, OUTPUT);
    const float slope = 0.25f;
    float *got = new_floats(n, NULL);
    bool good = true;

    run(&c, t, (struct pixel_output){.bias = t->bias, .slope = &slope}, got);
    for (size_t i = 0; i < n; i++)
        good &= got[i] == (plain[i] < 0 ? slope * plain[i] : plain[i]);
    mem_free(got);
    return good;
}

/* The gradient of the input is added to another term, and passes the relu whose
 * output is x. */
static bool
joins(const struct trial *t, struct igemm c, const float *plain, struct rng *r)
{
    const size_t n = trial_count(t, INPUT_GRAD);
    const float slope = 0.25f;
    float *term = new_floats(n, r), *got = new_floats(n, NULL);
    float *mask = new_laid(t->src, t->x);
    bool good = true;

    memcpy(got, term, n * sizeof *got);
    igemm_init_data(&c);
    run(&c, t,
        (struct pixel_output){.slope = &slope, .mask = mask, .is_added = true},
        got);
    for (size_t i = 0; i < n; i++)
        good &= fabsf(got[i] - (t->x[i] <= 0 ? slope : 1) *
                                   (term[i] + plain[i])) < 1e-4f;
    mem_free(mask);
    mem_free(got);
    mem_free(term);
    return good;
}

static void
convolutions_agree(const struct simd *simd, struct dnn *d, struct rng *r)
{
    double worst[N_RESULTS] = {0};
    int unfit = 0, wrong = 0, unlike = 0, unrectified = 0, unjoined = 0;

    for (int i = 0; i < TRIALS; i++) {
        struct results first, other;
        struct igemm c;
        struct trial t;

        trial_init(&t, simd, i, d, r);
        unfit += !igemm_fits(simd, t.src, t.dst, &t.window);
        compute(&t, prepare(&t, simd, 1), &first);
        c = prepare(&t, simd, between(r, 2, 5));
        compute(&t, c, &other);
        wrong += !results_agree(&first, &t, TOLERANCE, worst);
        unlike += !results_are_equal(&first, &other, &t);
        unrectified += !rectifies(&t, c, first.of[OUTPUT]);
        unjoined += !joins(&t, c, first.of[INPUT_GRAD], r);
        results_release(&other);
        results_release(&first);
        trial_release(&t);
    }
    ok(unfit == 0, "%s: %d convolutions fit", simd->name, TRIALS);
    ok(wrong == 0,
       "they agree (worst: output %.1e, input %.1e, filters %.1e, bias %.1e)",
       worst[0], worst[1], worst[2], worst[3]);
    is_int(unlike, 0, "more threads give the same bits");
    is_int(unrectified, 0, "the output passes a relu");
    is_int(unjoined, 0,
           "the gradient of the input joins a sum and passes a relu");
}

static bool
fits(struct trial t, int64_t kernel, int64_t stride, struct dnn *d)
{
    bool result;

    t.n = 1;
    t.h = t.w = 8;
    t.window = (struct window){.kernel = {kernel, kernel},
                               .stride = {stride, stride},
                               .dilation = {1, 1}};
    trial_fill(&t, d, NULL);
    result = igemm_fits(&simd_avx2, t.src, t.dst, &t.window);
    trial_release(&t);
    return result;
}

static void
limits_are_kept(struct dnn *d)
{
    const struct trial usual = {.c = 16, .k = 32, .order = DNN_NHWC};

    ok(fits(usual, 4, 2, d), "4x4 filters with stride 2 fit");
    ok(!fits(usual, 5, 2, d), "larger ones do not");
    ok(!fits(usual, 1, 3, d), "nor does stride 3");
    ok(!fits((struct trial){.c = 24, .k = 32, .order = DNN_NCHW8C}, 1, 1, d),
       "nor half a panel of channels");
    ok(!fits((struct trial){.c = 16, .k = 32, .order = DNN_PLAIN}, 1, 1, d),
       "nor images in plain order");
}

int
main(void)
{
    const struct simd *const widths[] = {&simd_plain, &simd_avx2, &simd_avx512};
    struct err e = ERR_INIT;
    struct dnn d;
    struct rng r;

    rng_init(&r, tap_seed(1));
    if (!is_int(dnn_open(&d, &e), 0, "oneDNN opens"))
        return done();
    for (size_t i = 0; i < ARRAY_LEN(widths); i++)
        if (widths[i]->panel <= simd_choose()->panel)
            convolutions_agree(widths[i], &d, &r);
    limits_are_kept(&d);
    dnn_close(&d);
    return done();
}
