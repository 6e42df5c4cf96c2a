/* SPDX-License-Identifier: Apache-2.0 */
#include "conv_trial.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/rng.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void
die(const char *what)
{
    printf("Bail out! %s\n", what);
    exit(1);
}

float *
new_floats(size_t n, struct rng *r)
{
    float *v = mem_alloc_aligned(n * sizeof *v);

    if (!v)
        die("memory");
    for (size_t i = 0; r && i < n; i++)
        v[i] = (float)rng_normal(r);
    return v;
}

float *
new_rubbish(size_t n)
{
    return memset(new_floats(n, NULL), 0xff, n * sizeof(float));
}

int
between(struct rng *r, int least, int most)
{
    return least + (int)rng_below(r, (uint64_t)(most - least) + 1);
}

/* ---- layouts ---- */

static const struct dnn_layout *
find_layout(struct dnn *d, const int64_t *dim, enum dnn_order order)
{
    const struct dnn_layout *l;
    struct err e = ERR_INIT;

    if (dnn_layout(d, &l, 4, dim, order, &e) != 0)
        die(e.text);
    return l;
}

size_t
laid_at(const struct dnn_layout *l, int i, int c, int y, int x)
{
    int block = l->n_blocks ? (int)l->block[0].size : 1;

    return (size_t)(i * l->stride[0] + c / block * l->stride[1] +
                    y * l->stride[2] + x * l->stride[3] + c % block);
}

static size_t
count_elements(const struct dnn_layout *l)
{
    return (size_t)(l->dim[0] * l->dim[1] * l->dim[2] * l->dim[3]);
}

/* The offset in a layout of element e in plain order. */
static size_t
element_at(const struct dnn_layout *l, size_t e)
{
    const int64_t *d = l->dim, row = (int64_t)e / d[3], plane = row / d[2];

    return laid_at(l, (int)(plane / d[1]), (int)(plane % d[1]),
                   (int)(row % d[2]), (int)((int64_t)e % d[3]));
}

float *
new_laid(const struct dnn_layout *l, const float *plain)
{
    float *laid = new_floats(l->bytes / sizeof(float), NULL);

    for (size_t e = 0; e < count_elements(l); e++)
        laid[element_at(l, e)] = plain[e];
    return laid;
}

void
to_plain(const struct dnn_layout *l, const float *laid, float *plain)
{
    for (size_t e = 0; e < count_elements(l); e++)
        plain[e] = laid[element_at(l, e)];
}

/* ---- trials ---- */

size_t
trial_count(const struct trial *t, enum what what)
{
    const int64_t *kernel = t->window.kernel;

    if (what == FILTER_GRAD)
        return (size_t)(kernel[0] * kernel[1] * t->k * t->c);
    if (what == BIAS_GRAD)
        return (size_t)t->k;
    return count_elements(what == OUTPUT ? t->dst : t->src);
}

void
trial_fill(struct trial *t, struct dnn *d, struct rng *r)
{
    const int64_t src[4] = {t->n, t->c, t->h, t->w};
    struct window *w = &t->window;

    for (int i = 0; i < 2; i++) {
        const int64_t reach = (w->kernel[i] - 1) * w->dilation[i] + 1;

        w->out[i] = (src[2 + i] + 2 * w->pad[i] - reach) / w->stride[i] + 1;
    }
    t->src = find_layout(d, src, t->order);
    t->dst =
        find_layout(d, (int64_t[]){t->n, t->k, w->out[0], w->out[1]}, t->order);
    t->x = new_floats(trial_count(t, INPUT_GRAD), r);
    t->g = new_floats(trial_count(t, OUTPUT), r);
    t->filter = new_floats(trial_count(t, FILTER_GRAD), r);
    t->bias = new_floats(trial_count(t, BIAS_GRAD), r);
}

void
trial_release(struct trial *t)
{
    mem_free(t->x);
    mem_free(t->g);
    mem_free(t->filter);
    mem_free(t->bias);
}

/* Adds every product of output element o to where it belongs. */
static void
add_products(const struct trial *t, enum what what, int64_t o, double *to)
{
    const struct window *w = &t->window;
    const int64_t row = o / w->out[1], plane = row / w->out[0];
    const int64_t i = plane / t->k, k = plane % t->k;
    const int64_t taps = w->kernel[0] * w->kernel[1];

    if (what == OUTPUT)
        to[o] += (double)t->bias[k];
    if (what == BIAS_GRAD)
        to[k] += (double)t->g[o];
    for (int64_t q = 0; q < taps; q++) {
        const int64_t y = row % w->out[0] * w->stride[0] - w->pad[0] +
                          q / w->kernel[1] * w->dilation[0];
        const int64_t x = o % w->out[1] * w->stride[1] - w->pad[1] +
                          q % w->kernel[1] * w->dilation[1];

        if (y < 0 || y >= t->h || x < 0 || x >= t->w)
            continue;
        for (int64_t c = 0; c < t->c; c++) {
            const int64_t s = ((i * t->c + c) * t->h + y) * t->w + x;
            const int64_t f = (k * t->c + c) * taps + q;

            if (what == OUTPUT)
                to[o] += (double)t->x[s] * (double)t->filter[f];
            else if (what == INPUT_GRAD)
                to[s] += (double)t->g[o] * (double)t->filter[f];
            else if (what == FILTER_GRAD)
                to[f] += (double)t->x[s] * (double)t->g[o];
        }
    }
}

double
trial_error(const struct trial *t, enum what what, const float *got)
{
    const size_t n = trial_count(t, what);
    double *want = mem_alloc(n, sizeof *want), worst = 0, top = 1e-30;

    if (!want)
        die("memory");
    for (size_t o = 0; o < trial_count(t, OUTPUT); o++)
        add_products(t, what, (int64_t)o, want);
    for (size_t i = 0; i < n && !isnan(worst); i++) {
        double off = fabs((double)got[i] - want[i]);

        top = fmax(top, fabs(want[i]));
        worst = off <= worst ? worst : off;
    }
    mem_free(want);
    return worst / top;
}

/* ---- results ---- */

void
results_init(struct results *r, const struct trial *t)
{
    for (enum what what = OUTPUT; what < N_RESULTS; what++) {
        r->of[what] = new_floats(trial_count(t, what), NULL);
        for (size_t i = 0; i < trial_count(t, what); i++)
            r->of[what][i] = NAN;
    }
}

void
results_release(struct results *r)
{
    for (enum what what = OUTPUT; what < N_RESULTS; what++)
        mem_free(r->of[what]);
}

bool
results_agree(const struct results *r, const struct trial *t, double tolerance,
              double *worst)
{
    const struct window *w = &t->window;
    bool good = true;

    for (enum what what = OUTPUT; what < N_RESULTS; what++) {
        const double off = trial_error(t, what, r->of[what]);

        worst[what] = fmax(worst[what], off);
        good &= off < tolerance;
    }
    if (!good)
        printf("# n %d, c %d, k %d, %dx%d, layout %d\n", t->n, t->c, t->k, t->h,
               t->w, (int)t->order);
    for (int i = 0; !good && i < 2; i++)
        printf("# kernel %d, stride %d, dilation %d, padding %d\n",
               (int)w->kernel[i], (int)w->stride[i], (int)w->dilation[i],
               (int)w->pad[i]);
    return good;
}

bool
results_are_equal(const struct results *a, const struct results *b,
                  const struct trial *t)
{
    for (enum what what = OUTPUT; what < N_RESULTS; what++)
        if (memcmp(a->of[what], b->of[what],
                   trial_count(t, what) * sizeof(float)) != 0)
            return false;
    return true;
}
