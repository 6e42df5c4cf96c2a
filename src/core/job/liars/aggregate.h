/* SPDX-License-Identifier: Apache-2.0 */
/* How an update combines its pushes: "aggregate" of a job (ebsp-liars(7)).
 * store/aggregate.c has the formulas. */
#ifndef EBSP_CORE_JOB_LIARS_AGGREGATE_H
#define EBSP_CORE_JOB_LIARS_AGGREGATE_H

struct err;
struct jcur;

enum aggregate_type {
    AGGREGATE_MEAN,
    AGGREGATE_MEDIAN,
    AGGREGATE_TRIMMED,
    AGGREGATE_CLIP
};

struct aggregate {
    enum aggregate_type type;
    double trim;   /* share of the pushes that is left out at each end */
    double radius; /* around the centre; 0: the median distance from it */
};

/* An absent object gives the mean. */
int aggregate_parse(struct aggregate *a, const struct jcur *aggregate,
                    struct err *err);

#endif
