/* SPDX-License-Identifier: Apache-2.0 */
#include "base/sort.h"

#include <stdlib.h>

static int
compare_i64(const void *a, const void *b)
{
    const int64_t *x = a, *y = b;

    return (*x > *y) - (*x < *y);
}

void
sort_i64(int64_t *v, size_t n)
{
    qsort(v, n, sizeof *v, compare_i64);
}

static int
compare_u64(const void *a, const void *b)
{
    const uint64_t *x = a, *y = b;

    return (*x > *y) - (*x < *y);
}

void
sort_u64(uint64_t *v, size_t n)
{
    qsort(v, n, sizeof *v, compare_u64);
}

static int
compare_reals(const void *a, const void *b)
{
    const double *x = a, *y = b;

    return (*x > *y) - (*x < *y);
}

void
sort_reals(double *v, size_t n)
{
    qsort(v, n, sizeof *v, compare_reals);
}
