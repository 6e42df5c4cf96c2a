/* SPDX-License-Identifier: Apache-2.0 */
/* The gauge over a calculated link: a token bucket and a delay each way, and a
 * process that does not always run. */
#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "net/io/gauge.h"
#include "tap.h"

#include <math.h>

#define BURST 131072

struct scene {
    double out_mbit, in_mbit, delay;
    double pause; /* the process sleeps for this part of every 10 ms */
    double most_seconds;
};

static const struct scene *scene;
static double now, out_empty, in_empty;
static struct {
    double at;
    uint32_t bytes;
} echo[1024];
static size_t n_echoes;

int64_t __wrap_clock_now_ns(void);
void __wrap_conn_send_or_close(struct conn *c, uint16_t type,
                               const struct buf *body);

int64_t
__wrap_clock_now_ns(void)
{
    return (int64_t)(now * 1e9);
}

/* Returns when the bytes arrive.  *empty: when the bucket had no tokens. */
static double
carry(double *empty, double mbit, double at, size_t bytes)
{
    double rate = mbit * 1e6 / 8;

    *empty = fmax(*empty, at - BURST / rate) + (double)bytes / rate;
    return fmax(at, *empty) + scene->delay;
}

void
__wrap_conn_send_or_close(struct conn *c, uint16_t type, const struct buf *body)
{
    double at = carry(&out_empty, scene->out_mbit, now, body->len);
    struct msg_gauge m;

    (void)c;
    if (type != MSG_GAUGE || n_echoes == ARRAY_LEN(echo) ||
        msg_get_gauge(&m, body->data, body->len, NULL) != 0)
        abort();
    echo[n_echoes].at = carry(&in_empty, scene->in_mbit, at, m.n_wanted);
    echo[n_echoes++].bytes = m.n_wanted;
}

static int
answer(struct gauge *g, uint32_t bytes)
{
    return gauge_on_echo(g, &(struct frame_head){.body_len = bytes}, NULL);
}

static struct gauge_result
measure(uint32_t out_bytes, uint32_t in_bytes)
{
    struct gauge_result r;
    struct gauge *g;

    now = 0;
    out_empty = in_empty = -100;
    n_echoes = 0;
    g = gauge_start(NULL, out_bytes, in_bytes);
    ok(answer(g, 4) != 0, "an ECHO of another size is refused");
    for (size_t i = 0; i < n_echoes; i++) {
        now = fmax(now + 1e-6, echo[i].at);
        now = fmax(now, (floor(now * 100) + scene->pause) / 100);
        if (answer(g, echo[i].bytes) != 0)
            abort();
    }
    r = *gauge_get_result(g);
    ok(answer(g, 0) != 0, "an ECHO too many is refused");
    mem_free(g);
    return r;
}

static void
rate_is(double rate, double mbit, const char *what)
{
    ok(fabs(rate * 8 / 1e6 / mbit - 1) < 0.02, "%s: %g Mbit/s are found as %g",
       what, mbit, rate * 8 / 1e6);
}

static void
test_scene(void)
{
    struct gauge_result r = measure(GAUGE_MAX_BYTES, GAUGE_MAX_BYTES);

    rate_is(r.path.rate, fmin(scene->out_mbit, scene->in_mbit), "path");
    rate_is(r.out_rate, scene->out_mbit, "out");
    rate_is(r.in_rate, scene->in_mbit, "in");
    ok(fabs(r.path.latency - scene->delay) < 1e-3, "the latency is found");
    ok(fabs(r.median_round_trip - 2 * scene->delay) < 2e-3,
       "so is the median round trip");
    ok(now < scene->most_seconds, "that takes %.2f s", now);
    r = measure(GAUGE_MAX_BYTES, 0);
    rate_is(r.path.rate, scene->out_mbit, "only out");
    ok(r.in_rate == WIRE_MAX_RATE, "the other direction is left out");
}

int
main(void)
{
    static const struct scene scenes[] = {
        {200, 200, 5e-5, 0, 0.3},     {200, 200, 5e-5, 0.7, 0.4},
        {1000, 1000, 5e-5, 0.5, 0.3}, {20, 200, 5e-5, 0.5, 0.4},
        {200, 20, 5e-5, 0.5, 0.4},    {2, 2, 5e-5, 0, 1.5},
        {20, 20, 0.05, 0, 3},         {100, 100, 0.05, 0, 3},
        {1000, 1000, 0.005, 0, 0.5}};

    for (scene = scenes; scene < scenes + ARRAY_LEN(scenes); scene++)
        test_scene();
    scene = &(struct scene){10000, 10000, 5e-5, 0, 0};
    rate_is(measure(6 * GAUGE_MAX_BYTES, 0).out_rate, 10000, "with more bytes");
    return done();
}
