/* SPDX-License-Identifier: Apache-2.0 */
/* Our gradients of convolutions with few input channels against plain loops in
 * double precision, with each width of registers that the processor has. */
#include "base/mem.h"
#include "base/rng.h"
#include "conv_trial.h"
#include "nn/cpu/conv/stem.h"
#include "nn/cpu/par.h"
#include "tap.h"

#define TOLERANCE 1e-5 /* of the largest result; see test_igemm.c */
#define TRIALS    32

/* Some trials have several bands in an image, and some in a part. */
static void
trial_init(struct trial *t, const struct simd *simd, int number, struct dnn *d,
           struct rng *r)
{
    static const enum dnn_order orders[] = {DNN_NHWC, DNN_NCHW16C, DNN_NCHW8C};
    const bool is_large = number % 8 == 0, is_long = number % 8 == 1;
    struct window *w = &t->window;
    int *size[] = {&t->h, &t->w};

    *t = (struct trial){.n = is_long ? 37 : between(r, 1, 2)};
    t->c = between(r, 1, 4);
    t->k = (int)simd->panel / 2 + between(r, 0, 30);
    for (int i = 0; i < 2; i++) {
        w->kernel[i] = between(r, 1, is_large ? 3 : 7);
        w->stride[i] = between(r, 1, 4);
        w->dilation[i] = 1;
        w->pad[i] = between(r, 0, 3);
        *size[i] = (int)(w->kernel[i] + (is_large ? 35 * w->stride[i] : 0)) +
                   between(r, 0, 6);
    }
    t->order = orders[between(r, 0, simd->panel > 16 ? 1 : 2)];
    trial_fill(t, d, r);
    if (t->order != DNN_NHWC)
        (void)dnn_relayout(d, &t->src, t->src, DNN_PLAIN, NULL);
}

static void
compute(const struct trial *t, const struct simd *simd, int threads,
        struct results *to)
{
    float *x = new_laid(t->src, t->x), *g = new_laid(t->dst, t->g), *scratch;
    struct stem c;

    par_set_threads(threads);
    stem_init(&c, simd, t->src, t->dst, &t->window, threads);
    scratch = new_rubbish(stem_grad_floats(&c));
    results_init(to, t);
    stem_filter_grad(&c, x, g, to->of[FILTER_GRAD], to->of[BIAS_GRAD], scratch);
    mem_free(scratch);
    mem_free(g);
    mem_free(x);
}

static void
gradients_agree(const struct simd *simd, struct dnn *d, struct rng *r)
{
    int unfit = 0, wrong = 0, unlike = 0, dilated = 0;

    for (int i = 0; i < TRIALS; i++) {
        struct results first, other;
        struct trial t;

        trial_init(&t, simd, i, d, r);
        unfit += !stem_fits(simd, t.src, t.dst, &t.window);
        compute(&t, simd, 1, &first);
        compute(&t, simd, between(r, 2, 5), &other);
        for (enum what what = FILTER_GRAD; what <= BIAS_GRAD; what++)
            wrong += !(trial_error(&t, what, first.of[what]) < TOLERANCE);
        unlike += !results_are_equal(&first, &other, &t);
        t.window.dilation[i % 2] = 2;
        dilated += stem_fits(simd, t.src, t.dst, &t.window);
        results_release(&other);
        results_release(&first);
        trial_release(&t);
    }
    ok(unfit == 0, "%s: %d convolutions fit", simd->name, TRIALS);
    is_int(wrong, 0, "the gradients of their filters and biases agree");
    is_int(unlike, 0, "more threads give the same bits");
    is_int(dilated, 0, "none fits with a dilation");
}

int
main(void)
{
    const struct simd *const widths[] = {&simd_plain, &simd_avx2, &simd_avx512};
    struct dnn d;
    struct rng r;

    rng_init(&r, tap_seed(1));
    if (is_int(dnn_open(&d, NULL), 0, "oneDNN opens")) {
        for (size_t i = 0; i < ARRAY_LEN(widths); i++)
            if (widths[i]->panel <= simd_choose()->panel)
                gradients_agree(widths[i], &d, &r);
        dnn_close(&d);
    }
    return done();
}
