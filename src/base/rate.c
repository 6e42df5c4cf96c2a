/* SPDX-License-Identifier: Apache-2.0 */
#include "base/rate.h"

#include "base/clock.h"
#include "base/str.h"

#include <math.h>

#define MAX_DECIMALS 6

static const struct rate_rise *
get_rise(const struct rate_meter *m, uint64_t i)
{
    return &m->rise[i % RATE_RISES];
}

void
rate_meter_take(struct rate_meter *m, int64_t now_ns, uint64_t count)
{
    if (m->n > 0 && count < get_rise(m, m->n - 1)->count)
        m->n = 0;
    if (m->n == 0 || count > get_rise(m, m->n - 1)->count)
        m->rise[m->n++ % RATE_RISES] = (struct rate_rise){now_ns, count};
}

double
rate_meter_get(const struct rate_meter *m, int64_t now_ns)
{
    const uint64_t oldest = m->n > RATE_RISES ? m->n - RATE_RISES : 0;
    const struct rate_rise *first, *last;
    double span, span_if_rising;

    if (m->n < 2)
        return NAN;
    first = get_rise(m, oldest);
    last = get_rise(m, m->n - 1);
    span = (double)(last->ns - first->ns);
    if (span <= 0 || (double)(now_ns - last->ns) > 2 * span)
        return 0;
    /* As many rises would span this time if the next one came now. */
    span_if_rising = (double)(now_ns - get_rise(m, oldest + 1)->ns);
    return (double)(last->count - first->count) * (double)NS_PER_S /
           fmax(span, span_if_rising);
}

int
rate_decimals(double rate, int least)
{
    int n = least;

    while (rate > 0 && rate * pow(10, n) < 9.95 && n < MAX_DECIMALS)
        n++;
    return n;
}

const char *
rate_text(char to[32], double rate)
{
    int decimals = rate_decimals(rate, 0);

    if (isnan(rate))
        return "-";
    if (decimals == 0)
        return str_count(to, rate);
    (void)str_printf(to, 32, "%.*f", decimals, rate);
    return to;
}
