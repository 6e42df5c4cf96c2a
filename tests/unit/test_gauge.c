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

static void
test_scene(void)
{
    double mbit = fmin(scene->out_mbit, scene->in_mbit);
    const struct msg_path *path;
    struct gauge *g;

    now = 0;
    out_empty = in_empty = -100;
    n_echoes = 0;
    g = gauge_start(NULL, GAUGE_MAX_BYTES);
    ok(answer(g, 4) != 0, "an ECHO of another size is refused");
    for (size_t i = 0; i < n_echoes; i++) {
        now = fmax(now + 1e-6, echo[i].at);
        now = fmax(now, (floor(now * 100) + scene->pause) / 100);
        if (answer(g, echo[i].bytes) != 0)
            abort();
    }
    path = gauge_get_path(g);
    ok(fabs(path->rate * 8 / 1e6 / mbit - 1) < 0.02,
       "%g Mbit/s are found as %g", mbit, path->rate * 8 / 1e6);
    ok(fabs(path->latency - scene->delay) < 1e-3, "the latency is found");
    ok(now < scene->most_seconds, "that takes %.2f s", now);
    ok(answer(g, 0) != 0, "an ECHO too many is refused");
    mem_free(g);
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
    return done();
}
