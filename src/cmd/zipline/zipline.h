/* SPDX-License-Identifier: Apache-2.0 */
/* Shared by the files of ebsp zipline. */
#ifndef EBSP_CMD_ZIPLINE_ZIPLINE_H
#define EBSP_CMD_ZIPLINE_ZIPLINE_H

#include "zipline/zipline.h"

struct err;

/* ---- algorithms ---- */

struct zipline_algorithm {
    const char *name;
    bool exact;
    enum zipline_status (*decide)(struct zipline *z,
                                  const struct zipline_worker *workers,
                                  size_t n, struct zipline_point *points,
                                  struct zipline_plan *plan);
    /* Approximate steps for n workers with r points each, in the worst case. */
    double (*steps)(double n, double r);
};

/* Ended by a NULL name; the first one is zipline_decide. */
extern const struct zipline_algorithm zipline_algorithms[];

/* ---- benchmark ---- */

struct zipline_bench_options {
    const struct zipline_algorithm *only; /* NULL: all */
    uint32_t lookahead;                   /* 0: 15 and 150 */
    uint32_t first;
    bool json;
};

/* Prints a table, or JSON. */
int zipline_benchmark(const struct zipline_bench_options *o, struct err *err);

#endif
