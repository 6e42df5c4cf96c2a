/* SPDX-License-Identifier: Apache-2.0 */
#include "net/io/blob/pace.h"

#include "net/wire/msg_blob.h"

#include <math.h>

#define QUEUE_NS        5e6 /* that a transfer in the background may add */
#define URGENT_QUEUE_NS 50e6
#define ROUND_NS        20e6 /* in less a shaper's burst would pass for its rate */
#define MOST_OWED_NS    250e6
#define STALE_NS        30e9
#define LEAST_SHARE     (1.0 / 16)
#define FLAT_ROUNDS     3 /* without a better rate end the search for one */
#define LEAST_WINDOW    4096.0
#define FIRST_WINDOW    16384.0
#define URGENT_WINDOW   262144.0 /* at least */

/* On a long path the times vary more. */
static double
get_allowed_queue(const struct blob_pace *p)
{
    return fmax(QUEUE_NS, (double)p->base_ns / 8);
}

static double
get_window(const struct blob_pace *p, bool is_urgent)
{
    if (is_urgent)
        return fmax(URGENT_WINDOW,
                    4 * p->peak * ((double)p->base_ns + URGENT_QUEUE_NS));
    return p->window > 0 ? p->window : FIRST_WINDOW;
}

static void
begin_round(struct blob_pace *p, int64_t now_ns)
{
    p->round.n_asked = p->n_asked;
    p->round.n_got = p->n_got;
    p->round.began_ns = now_ns;
    p->round.least_ns = INT64_MAX;
}

uint64_t
blob_pace_ask(struct blob_pace *p, uint64_t total, bool is_urgent,
              int64_t now_ns)
{
    double window =
        fmax(get_window(p, is_urgent), (double)p->n_due - (double)p->n_got);
    uint64_t n = (uint64_t)fmin(fmax(window / 16, LEAST_WINDOW / 2),
                                WIRE_MAX_BLOB_PIECE) /
                 4 * 4;
    unsigned next = (p->oldest + p->n_open) % BLOB_PACE_REQUESTS;

    if (is_urgent || p->base_ns == 0)
        p->calm_ns = now_ns;
    if (n > total - p->n_asked)
        n = total - p->n_asked;
    if (n == 0 || p->n_open == BLOB_PACE_REQUESTS ||
        (double)(p->n_asked + n - p->n_got) > window)
        return 0;
    if (p->n_open++ == 0)
        begin_round(p, now_ns);
    p->n_asked += n;
    p->open[next].end = p->n_asked;
    p->open[next].asked_ns = now_ns;
    return n;
}

static void
steer(struct blob_pace *p, double rate)
{
    double wanted_ns = (double)p->base_ns + get_allowed_queue(p);
    double least_ns = (double)p->round.least_ns, factor = 2, most;

    p->n_flat = rate > 1.1 * p->peak ? 0 : p->n_flat + 1;
    p->peak = fmax(p->peak, rate);
    most = (p->n_flat < FLAT_ROUNDS ? 2 : 1) * p->peak * wanted_ns;
    if (least_ns > wanted_ns)
        factor = fmax(0.5, wanted_ns / least_ns);
    else if (least_ns > wanted_ns - get_allowed_queue(p) / 2)
        factor = wanted_ns / least_ns;
    p->window = fmax(fmin(factor * get_window(p, false), most), LEAST_WINDOW);
}

/* A queue that never ends may be a path that has become longer or slower.  So
 * the transfer lets its own bytes drain, and measures the path anew. */
static void
forget_if_stale(struct blob_pace *p, int64_t now_ns)
{
    if ((double)(p->round.least_ns - p->base_ns) <= get_allowed_queue(p))
        p->calm_ns = now_ns;
    if ((double)(now_ns - p->calm_ns) < STALE_NS)
        return;
    p->calm_ns = now_ns;
    p->base_ns = 0;
    p->peak = 0;
    p->n_due = 0;
    p->window = LEAST_WINDOW;
}

static void
end_round(struct blob_pace *p, int64_t now_ns)
{
    double ns = (double)(now_ns - p->round.began_ns);
    double due = fmax((double)p->n_due, (double)p->round.n_got);

    steer(p, (double)(p->n_got - p->round.n_got) / ns);
    p->n_due = (uint64_t)fmin(due + LEAST_SHARE * p->peak * ns,
                              (double)p->n_got + p->peak * MOST_OWED_NS);
    forget_if_stale(p, now_ns);
    begin_round(p, now_ns);
}

void
blob_pace_take(struct blob_pace *p, uint64_t n_bytes, int64_t now_ns)
{
    p->n_got += n_bytes;
    for (; p->n_open > 0 && p->open[p->oldest].end <= p->n_got; p->n_open--) {
        int64_t ns = now_ns - p->open[p->oldest].asked_ns + 1;

        if (p->base_ns == 0 || ns < p->base_ns)
            p->base_ns = ns;
        if (ns < p->round.least_ns)
            p->round.least_ns = ns;
        p->oldest = (p->oldest + 1) % BLOB_PACE_REQUESTS;
    }
    if (p->n_got > p->round.n_asked &&
        (double)(now_ns - p->round.began_ns) >= ROUND_NS)
        end_round(p, now_ns);
}

void
blob_pace_restart(struct blob_pace *p)
{
    *p = (struct blob_pace){.n_asked = p->n_got, .n_got = p->n_got};
}
