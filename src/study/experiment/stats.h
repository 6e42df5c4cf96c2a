/* SPDX-License-Identifier: Apache-2.0 */
/* Confidence intervals of means of a few values, by Student's t. */
#ifndef EBSP_STUDY_EXPERIMENT_STATS_H
#define EBSP_STUDY_EXPERIMENT_STATS_H

#include <stddef.h>

#define STATS_CONFIDENCE 0.95

/* NAN: unknown.  low and high need two values. */
struct interval {
    size_t n;
    double mean, low, high;
};

/* Interval of the mean of n values; ignores NAN. */
struct interval stats_mean(const double *v, size_t n);
/* Interval of the geometric mean, from logarithms; also ignores values <= 0. */
struct interval stats_geometric(const double *v, size_t n);

/* The x with P(T <= x) = p of Student's distribution with df degrees of
 * freedom; 0 < p < 1, df >= 1. */
double stats_t_quantile(double p, double df);

#endif
