/* SPDX-License-Identifier: Apache-2.0 */
#include "base/adaptive_timeout.h"

#include "base/clock.h"
#include "base/sort.h"
#include "base/str.h"

#include <string.h>

/* Factor from the MAD to the standard deviation of a normal distribution. */
#define MAD_SCALE 1.4826

static unsigned
count(const struct adaptive_timeout *h)
{
    return h->n < ADAPTIVE_TIMEOUT_SIZE ? h->n : ADAPTIVE_TIMEOUT_SIZE;
}

/* Sorts; n > 0. */
static int64_t
median(int64_t *v, unsigned n)
{
    sort_i64(v, n);
    return n % 2 ? v[n / 2] : v[n / 2 - 1] + (v[n / 2] - v[n / 2 - 1]) / 2;
}

static double
scaled_mad(const struct adaptive_timeout *h, int64_t middle)
{
    int64_t v[ADAPTIVE_TIMEOUT_SIZE];
    unsigned n = count(h);

    for (unsigned i = 0; i < n; i++)
        v[i] = h->v[i] > middle ? h->v[i] - middle : middle - h->v[i];
    return MAD_SCALE * (double)median(v, n);
}

void
adaptive_timeout_add(struct adaptive_timeout *h, int64_t ns)
{
    h->v[h->n % ADAPTIVE_TIMEOUT_SIZE] = ns > 0 ? ns : 0;
    /* Wrap to a multiple of the size, so that the next index stays right. */
    if (++h->n == ADAPTIVE_TIMEOUT_SIZE * 1000u)
        h->n = ADAPTIVE_TIMEOUT_SIZE;
}

int64_t
adaptive_timeout_median_ns(const struct adaptive_timeout *h)
{
    int64_t v[ADAPTIVE_TIMEOUT_SIZE];

    if (h->n == 0)
        return -1;
    memcpy(v, h->v, sizeof v);
    return median(v, count(h));
}

int64_t
adaptive_timeout_limit_ns(const struct adaptive_timeout *h,
                          const struct adaptive_timeout_bounds *b)
{
    int64_t middle = adaptive_timeout_median_ns(h);
    double limit;

    if (h->n < ADAPTIVE_TIMEOUT_FEW)
        return b->most_ns;
    limit = (double)middle + b->k * scaled_mad(h, middle);
    if (limit >= (double)b->most_ns)
        return b->most_ns;
    return limit > (double)b->least_ns ? (int64_t)limit : b->least_ns;
}

const char *
adaptive_timeout_text(const struct adaptive_timeout *h,
                      const struct adaptive_timeout_bounds *b, char *to,
                      size_t cap)
{
    double s = (double)NS_PER_S,
           limit = (double)adaptive_timeout_limit_ns(h, b) / s;
    int64_t middle = adaptive_timeout_median_ns(h);

    if (h->n < ADAPTIVE_TIMEOUT_FEW)
        str_printf(to, cap, "%.1f s: no history yet", limit);
    else
        str_printf(to, cap,
                   "%.1f s: median %.3g s + %g x %.3g s of its own, from %.1f "
                   "to %.1f s",
                   limit, (double)middle / s, b->k, scaled_mad(h, middle) / s,
                   (double)b->least_ns / s, (double)b->most_ns / s);
    return to;
}
