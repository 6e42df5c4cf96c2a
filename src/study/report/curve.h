/* SPDX-License-Identifier: Apache-2.0 */
/* Series of any length in few points.
 *
 * A curve keeps mean, least and greatest value of buckets with equal numbers of
 * values; when it is full, neighbouring buckets are joined.  So no peak is
 * lost.  Each value has two abscissae (seconds and samples), as it is drawn
 * against both.
 *
 * A gauge sums the time that spans cover, in slots of equal length, which
 * double when time passes the last slot. */
#ifndef EBSP_STUDY_REPORT_CURVE_H
#define EBSP_STUDY_REPORT_CURVE_H

#include <stddef.h>
#include <stdint.h>

struct err;

#define CURVE_POINTS 1000 /* at most; even */
#define GAUGE_SLOTS  80   /* even */

struct curve_point {
    double x[2]; /* of the last value in the bucket */
    double sum, min, max;
    uint64_t n;
};

struct curve {
    struct curve_point *point;
    size_t n, cap;
    uint64_t per; /* values per bucket, except the last */
};

struct gauge {
    double slot_s; /* 0: no time yet */
    double sum_s[GAUGE_SLOTS];
};

void curve_release(struct curve *c);
/* Ignores a value that is not finite. */
int curve_add(struct curve *c, double x0, double x1, double y, struct err *err);
/* Removes later points, after a resume from an earlier one. */
void curve_cut(struct curve *c, int axis, double x);
double curve_mean(const struct curve_point *p);
/* Joins the values into at most n >= 1 points, to smooth noise.  `to` must be
 * empty. */
int curve_thin(const struct curve *c, size_t n, struct curve *to,
               struct err *err);

void gauge_add(struct gauge *g, double begin_s, double end_s);
/* Extends the gauge to this time, without adding to it. */
void gauge_reach(struct gauge *g, double end_s);
/* Removes later time. */
void gauge_cut(struct gauge *g, double end_s);

#endif
