/* SPDX-License-Identifier: Apache-2.0 */
/* Empty probes show the round trip.  Then a growing window of probes keeps the
 * link busy, first with full GAUGEs and then with full ECHOs.
 *
 * A busy processor can make an answer late, but never early.  So the rate is
 * the slope of the line that touches the curve of bytes over time from above.
 * The burst of a traffic shaper only shifts that line. */
#include "net/io/gauge.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/rng.h"
#include "base/sort.h"

#include <math.h>

#define NS_PER_MS    (NS_PER_S / 1000)
#define MAX_PINGS    8
#define PINGS_NS     (100 * NS_PER_MS) /* after which no further one is sent */
#define MAX_PROBES   256
#define MIN_PROBE    ((uint32_t)4 << 10)
#define PROBE_PART   32 /* a probe has this part of the bytes before it */
#define FIRST_WINDOW ((uint32_t)32 << 10)
#define MAX_WINDOW   ((uint32_t)3 << 20)
#define MAX_QUEUE_NS (30 * NS_PER_MS) /* a longer queue may lose packets */
/* A slow link may let so many bytes pass at once. */
#define MAX_BURST ((uint32_t)256 << 10)
/* The link is watched for ENOUGH_NS.  A pause between two answers counts as
 * at most MAX_GAP_NS more than the last, because a process may not have run. */
#define ENOUGH_NS  (60 * NS_PER_MS)
#define MAX_GAP_NS (4 * NS_PER_MS)
#define LIMIT_NS   NS_PER_S /* of sending, for each direction */

enum stage { STAGE_PING, STAGE_OUT, STAGE_IN, STAGE_DONE };

struct probe {
    uint32_t bytes, end; /* end: with all earlier ones of the stage */
    int64_t sent_ns, answered_ns;
};

struct train {
    struct probe probe[MAX_PROBES];
    uint32_t n_sent, n_answered;
    uint32_t bytes, in_flight, window;
    int64_t watched_ns;
    int64_t gap_ns; /* between the last two answers */
};

struct gauge {
    struct conn *conn;
    uint32_t max_bytes[STAGE_DONE];
    enum stage stage;
    struct train train;         /* the probes of this stage */
    int64_t ping_ns[MAX_PINGS]; /* sorted when that stage is over */
    struct gauge_result result;
};

/* The bytes are random, because a tunnel may compress them. */
static const void *
get_filling(uint32_t n_bytes)
{
    static uint64_t word[WIRE_MAX_FILLING / sizeof(uint64_t)];
    static size_t n;

    for (; n * sizeof *word < n_bytes; n++)
        word[n] = rng_hash(n, 0, 0);
    return word;
}

int
gauge_answer(struct conn *c, const struct frame_head *h, const void *body,
             struct err *err)
{
    struct msg_gauge m;

    if (msg_get_gauge(&m, body, h->body_len, err) != 0)
        return -1;
    return conn_send(c, MSG_ECHO, get_filling(m.n_wanted), m.n_wanted, NULL, 0,
                     NULL, NULL, err);
}

static void
send_probe(struct gauge *g, uint32_t bytes)
{
    struct train *t = &g->train;
    struct buf body = BUF_INIT(FRAME_MAX_BODY);
    struct msg_gauge m = {.n_wanted = g->stage == STAGE_IN ? bytes : 0,
                          .n_filling = g->stage == STAGE_OUT ? bytes : 0};

    m.filling = get_filling(m.n_filling);
    g->result.n_sent += m.n_filling;
    t->bytes += bytes;
    t->in_flight += bytes;
    t->probe[t->n_sent++] = (struct probe){
        .bytes = bytes, .end = t->bytes, .sent_ns = clock_now_ns()};
    msg_put_gauge(&body, &m);
    conn_send_or_close(g->conn, MSG_GAUGE, &body);
    buf_release(&body);
}

static void
fill_window(struct gauge *g)
{
    const struct train *t = &g->train;

    while (t->in_flight < t->window && t->bytes < g->max_bytes[g->stage] &&
           t->n_sent < MAX_PROBES) {
        uint32_t bytes = MIN_PROBE + t->bytes / PROBE_PART;

        send_probe(g, bytes < WIRE_MAX_FILLING ? bytes : WIRE_MAX_FILLING);
    }
}

/* Returns the slope of the upper convex hull at half of the time.  The first
 * quarter of the bytes is left out, because the windows were opening. */
static double
estimate_rate(const struct train *t)
{
    const struct probe *first = t->probe, *last = first + t->n_answered - 1;
    double rate = WIRE_MAX_RATE;
    int64_t middle_ns;

    while (first->end < last->end / 4)
        first++;
    middle_ns =
        first->answered_ns + (last->answered_ns - first->answered_ns) / 2;
    for (const struct probe *a = first; a->answered_ns < middle_ns; a++) {
        double steepest = WIRE_MIN_RATE;

        for (const struct probe *b = last; b->answered_ns >= middle_ns; b--)
            steepest =
                fmax(steepest, (b->end - a->end) * (double)NS_PER_S /
                                   (double)(b->answered_ns - a->answered_ns));
        rate = fmin(rate, steepest);
    }
    return rate;
}

static void
follow_ping(struct gauge *g, const struct probe *p)
{
    const struct train *t = &g->train;

    g->ping_ns[p - t->probe] = p->answered_ns - p->sent_ns;
    if (t->n_sent < 2 || (t->n_sent < MAX_PINGS &&
                          p->answered_ns - t->probe[1].sent_ns < PINGS_NS))
        send_probe(g, 0);
}

/* The link is full once a probe waits for longer than it travels. */
static void
follow_probe(struct gauge *g, const struct probe *p)
{
    struct train *t = &g->train;
    int64_t queue_ns = p->answered_ns - p->sent_ns - 2 * g->ping_ns[0];
    int64_t gap_ns = p > t->probe ? p->answered_ns - p[-1].answered_ns : 0;
    int64_t most_ns = t->gap_ns + MAX_GAP_NS;

    if (queue_ns > 0)
        t->watched_ns += gap_ns < most_ns ? gap_ns : most_ns;
    t->gap_ns = gap_ns;
    if (queue_ns < MAX_QUEUE_NS && t->window < MAX_WINDOW)
        t->window +=
            queue_ns > 0 && p->end < MAX_BURST ? p->bytes / 2 : p->bytes;
    if (t->watched_ns < ENOUGH_NS &&
        p->answered_ns - t->probe->sent_ns < LIMIT_NS)
        fill_window(g);
}

static void
end_stage(struct gauge *g)
{
    struct gauge_result *r = &g->result;
    uint32_t n = g->train.n_answered;

    if (g->stage == STAGE_PING) {
        sort_i64(g->ping_ns, n);
        r->path.latency =
            fmin(clock_seconds(g->ping_ns[0]) / 2, WIRE_MAX_LATENCY);
        r->median_round_trip = clock_seconds(g->ping_ns[(n - 1) / 2]);
    } else if (g->stage == STAGE_OUT) {
        r->out_rate = estimate_rate(&g->train);
    } else {
        r->in_rate = estimate_rate(&g->train);
    }
    r->path.rate = fmin(r->out_rate, r->in_rate);
    g->train = (struct train){.window = FIRST_WINDOW};
    if (++g->stage != STAGE_DONE && g->max_bytes[g->stage] > 0)
        fill_window(g);
    else
        g->stage = STAGE_DONE;
}

int
gauge_on_echo(struct gauge *g, const struct frame_head *h, struct err *err)
{
    struct train *t = &g->train;
    struct probe *p = &t->probe[t->n_answered];

    if (t->n_answered == t->n_sent ||
        h->body_len != (g->stage == STAGE_IN ? p->bytes : 0))
        return err_set(err, ERR_PROTO, "ECHO: it answers no GAUGE");
    p->answered_ns = clock_now_ns();
    t->n_answered++;
    t->in_flight -= p->bytes;
    if (g->stage == STAGE_PING)
        follow_ping(g, p);
    else
        follow_probe(g, p);
    if (t->n_answered == t->n_sent)
        end_stage(g);
    return 0;
}

struct gauge *
gauge_start(struct conn *c, uint32_t out_bytes, uint32_t in_bytes)
{
    struct gauge *g = mem_alloc(1, sizeof *g);

    if (!g) {
        conn_close(c, false);
        return NULL;
    }
    g->conn = c;
    g->max_bytes[STAGE_OUT] = out_bytes;
    g->max_bytes[STAGE_IN] = in_bytes;
    g->result.in_rate = WIRE_MAX_RATE;
    send_probe(g, 0);
    return g;
}

const struct gauge_result *
gauge_get_result(const struct gauge *g)
{
    return g->stage == STAGE_DONE ? &g->result : NULL;
}
