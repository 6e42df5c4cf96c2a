/* SPDX-License-Identifier: Apache-2.0 */
#include "base/rate.h"

#include "base/clock.h"
#include "base/str.h"

#include <math.h>

#define MAX_DECIMALS 6
#define WINDOW_NS    (4 * NS_PER_S) /* a window spans once to twice this time */

static const struct rate_rise *
get_rise(const struct rate_meter *m, uint64_t i)
{
    return &m->rise[i % RATE_RISES];
}

/* Moves all rises, so that the last one becomes this one. */
static void
skip_to(struct rate_meter *m, int64_t now_ns, uint64_t count)
{
    const struct rate_rise last = *get_rise(m, m->n - 1);

    for (size_t i = 0; i < RATE_RISES; i++) {
        m->rise[i].ns += now_ns - last.ns;
        m->rise[i].count += count - last.count;
    }
}

void
rate_meter_take(struct rate_meter *m, int64_t now_ns, uint64_t count)
{
    if (m->n > 0 && count < get_rise(m, m->n - 1)->count)
        m->n = 0;
    if (m->n > 0 && count == get_rise(m, m->n - 1)->count)
        return;
    if (m->n > 0 && m->is_paused)
        skip_to(m, now_ns, count);
    else
        m->rise[m->n++ % RATE_RISES] = (struct rate_rise){now_ns, count};
    m->is_paused = false;
}

void
rate_meter_pause(struct rate_meter *m)
{
    m->is_paused = m->was_paused = true;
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
    if (m->is_paused)
        now_ns = last->ns;
    span = (double)(last->ns - first->ns);
    if (span <= 0 || (double)(now_ns - last->ns) > 2 * span)
        return 0;
    /* As many rises would span this time if the next one came now. */
    span_if_rising = (double)(now_ns - get_rise(m, oldest + 1)->ns);
    return (double)(last->count - first->count) * (double)NS_PER_S /
           fmax(span, span_if_rising);
}

void
rate_window_take(struct rate_window *w, int64_t now_ns, uint64_t count)
{
    const struct rate_rise now = {now_ns, count};

    if (w->newer.ns == 0)
        *w = (struct rate_window){now, now};
    else if (now_ns - w->newer.ns >= WINDOW_NS)
        *w = (struct rate_window){w->newer, now};
}

double
rate_window_get(const struct rate_window *w, int64_t now_ns, uint64_t count)
{
    if (now_ns <= w->older.ns)
        return 0;
    return (double)(count - w->older.count) * (double)NS_PER_S /
           (double)(now_ns - w->older.ns);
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
