/* SPDX-License-Identifier: Apache-2.0 */
/* Fits times to a sum of terms with factors that are not negative.  Errors
 * count relative to the time, and outliers count little. */
#ifndef EBSP_WINDOW_FIT_H
#define EBSP_WINDOW_FIT_H

#include <ebsp/client.h>

#include <stdint.h>

#define FIT_MAX_POINTS 256

enum {
    TERM_FIXED,
    TERM_SQUARE,
    TERM_LINEAR, /* one for each group of tensors */
    N_TERMS = TERM_LINEAR + EBSP_PASS_SIZES
};

/* The terms of a mini-batch, or their factors. */
struct terms {
    double at[N_TERMS];
};

struct fit_point {
    const struct terms *terms;
    double time, weight;
};

static inline double
larger(double a, double b)
{
    return a > b ? a : b;
}

static inline double
smaller(double a, double b)
{
    return a < b ? a : b;
}

/* The result is above 0, so that one can divide by it. */
static inline double
fit_predict(const struct terms *factors, const struct terms *terms)
{
    double sum = 0;

    for (int i = 0; i < N_TERMS; i++)
        sum += factors->at[i] * terms->at[i];
    return larger(sum, 1e-6);
}

struct terms fit_scale(struct terms terms, double by);
/* About |log(a / b)|, but below 2, and with the same bits everywhere. */
double fit_get_distance(double a, double b);
/* One round of reweighted least squares.  The first n_measured of the n points
 * may be outliers, and the others are assumptions. */
void fit_improve(struct terms *factors, const struct fit_point *point,
                 uint32_t n_measured, uint32_t n);

#endif
