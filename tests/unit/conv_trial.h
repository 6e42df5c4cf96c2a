/* SPDX-License-Identifier: Apache-2.0 */
/* A convolution with random numbers, for the tests of our own algorithms, and
 * its results by plain loops in double precision. */
#ifndef EBSP_TESTS_UNIT_CONV_TRIAL_H
#define EBSP_TESTS_UNIT_CONV_TRIAL_H

#include "nn/cpu/dnn.h"
#include "nn/layers/window.h"

struct rng;

/* n images of c channels and h x w pixels become k channels. */
struct trial {
    int n, c, k, h, w;
    struct window window;
    enum dnn_order order;
    /* trial_fill sets the rest, and window.out. */
    const struct dnn_layout *src, *dst;
    float *x, *g, *filter, *bias; /* in plain order */
};

enum what { OUTPUT, INPUT_GRAD, FILTER_GRAD, BIAS_GRAD, N_RESULTS };

void trial_fill(struct trial *t, struct dnn *d, struct rng *r);
void trial_release(struct trial *t);
/* The number of elements of a result. */
size_t trial_count(const struct trial *t, enum what what);
/* The largest error of a result in plain order, as a part of the largest
 * element; NaN if it has one. */
double trial_error(const struct trial *t, enum what what, const float *got);

/* What an algorithm computes for a trial, in plain order. */
struct results {
    float *of[N_RESULTS];
};

void results_init(struct results *r, const struct trial *t);
void results_release(struct results *r);
/* Raises worst[what] to the error of each result.  If one is not below the
 * tolerance, it prints the shape of the trial. */
bool results_agree(const struct results *r, const struct trial *t,
                   double tolerance, double *worst);
bool results_are_equal(const struct results *a, const struct results *b,
                       const struct trial *t);

int between(struct rng *r, int least, int most);

/* The caller frees the results of these three.  The first has random numbers,
 * or zeros if r is NULL.  The second stands for scratch memory, which may hold
 * anything. */
float *new_floats(size_t n, struct rng *r);
float *new_rubbish(size_t n);
float *new_laid(const struct dnn_layout *l, const float *plain);
void to_plain(const struct dnn_layout *l, const float *laid, float *plain);
/* The offset of a pixel's channel in a layout. */
size_t laid_at(const struct dnn_layout *l, int i, int c, int y, int x);

#endif
