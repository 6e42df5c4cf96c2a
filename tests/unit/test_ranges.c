/* SPDX-License-Identifier: Apache-2.0 */
/* Parts of a vector on their way over a connection (io/ranges.h), also when the
 * sender or the connection ends while frames are under way. */
#include "pair.h"

#include "base/rng.h"
#include "net/io/ranges.h"

#include <malloc.h>

#define N_FLOATS  (12 * PIECE_MAX)
#define MAX_PARTS 40

static float vector[N_FLOATS], arrived[N_FLOATS];
static uint8_t times_arrived[N_FLOATS];

/* The client sends, and the server receives. */
struct transfer {
    struct world w;
    struct ranges *ranges;
    size_t n_taken; /* pieces that the sender has offered to `pack` */
    int n_queued;   /* calls of on_queued */
    size_t n_frames, n_frames_at_mark;
    size_t longest;    /* frame, in floats */
    size_t last_frame; /* the receiver closes after it; 0: never */
    bool has_mark;     /* a BEAT has arrived */
};

/* ---- the sender ---- */

/* Every other piece is packed, which here means negated. */
static size_t
pack(void *ctx, struct msg_range *m, void *to)
{
    struct transfer *t = ctx;
    float *v = to;

    if (t->n_taken++ % 2)
        return 0;
    m->is_packed = true;
    for (size_t i = 0; i < m->count; i++)
        v[i] = -vector[m->first + i];
    return m->count * sizeof *v;
}

static void
on_queued(void *ctx)
{
    struct transfer *t = ctx;

    t->n_queued++;
    (void)conn_send_type(t->w.client.c, MSG_BEAT);
}

static const struct ranges_handlers sending = {pack, on_queued};

/* ---- the receiver ---- */

static int
on_body(void *ctx, struct conn *c, const struct frame_head *h, const void *body,
        void **bulk, struct err *err)
{
    struct msg_range m;

    (void)ctx, (void)c;
    if (h->type != MSG_RANGE)
        return 0;
    if (msg_get_range(&m, N_FLOATS, body, h->body_len, err) != 0)
        return -1;
    if (h->bulk_len == m.count * sizeof(float))
        *bulk = arrived + m.first;
    return 0;
}

static int
on_frame(void *ctx, struct conn *c, const struct frame_head *h,
         const void *body, void *bulk, struct err *err)
{
    struct transfer *t = ctx;
    struct msg_range m;

    (void)bulk;
    if (h->type != MSG_RANGE) {
        t->has_mark = true;
        t->n_frames_at_mark = t->n_frames;
        return 0;
    }
    if (msg_get_range(&m, N_FLOATS, body, h->body_len, err) != 0)
        return -1;
    for (size_t i = m.first; i < m.first + m.count; i++) {
        arrived[i] *= m.is_packed ? -1.0f : 1.0f;
        times_arrived[i]++;
    }
    t->longest = m.count > t->longest ? m.count : t->longest;
    if (++t->n_frames == t->last_frame)
        conn_close(c, false);
    return 0;
}

static void
on_closed(void *ctx, struct conn *c, const struct err *why)
{
    struct transfer *t = ctx;

    side_on_closed(&t->w.server, c, why);
}

static const struct conn_handlers receiving = {on_body, on_frame, on_closed};

/* ---- both ---- */

static void
begin(struct transfer *t)
{
    *t = (struct transfer){0};
    memset(times_arrived, 0, sizeof times_arrived);
    memset(arrived, 0, sizeof arrived);
    world_init(&t->w);
    if (!world_meet(&t->w) ||
        !(t->ranges = ranges_new(t->w.client.c, vector, &sending, t)))
        abort();
    conn_set_handlers(t->w.server.c, &receiving, t);
}

static void
close_ranges(struct transfer *t)
{
    ranges_close(t->ranges);
    t->ranges = NULL;
}

/* Returns whether nothing is left on the loop. */
static bool
end(struct transfer *t)
{
    close_ranges(t);
    return world_end(&t->w);
}

/* Have these floats arrived so many times, and with their values? */
static bool
has_arrived(struct piece x, uint8_t times)
{
    for (size_t i = x.first; i < x.first + x.count; i++)
        if (times_arrived[i] != times || (times && arrived[i] != vector[i]))
            return false;
    return true;
}

/* Divides the vector into short and long parts; returns their number. */
static size_t
divide(struct rng *rng, struct piece part[MAX_PARTS])
{
    size_t n = 0;

    for (size_t at = 0; at < N_FLOATS; at += part[n++].count) {
        size_t count =
            1 + rng_below(rng, rng_below(rng, 3) ? 99 : 3 * PIECE_MAX);

        if (n + 1 == MAX_PARTS || count > N_FLOATS - at)
            count = N_FLOATS - at;
        part[n] = (struct piece){at, count};
    }
    return n;
}

static bool
send_random_parts(struct rng *rng)
{
    struct piece part[MAX_PARTS];
    uint32_t order[MAX_PARTS];
    size_t n = divide(rng, part), n_chosen = rng_below(rng, n + 1);
    struct transfer t;
    bool is_right;

    for (uint32_t i = 0; i < n; i++)
        order[i] = i;
    rng_shuffle(rng, order, n);
    begin(&t);
    for (size_t i = 0; i < n_chosen; i++) {
        ranges_add(t.ranges, part[order[i]].first, part[order[i]].count);
        if (rng_below(rng, 4) == 0) {
            ranges_send(t.ranges);
            uv_run(&t.w.loop, UV_RUN_NOWAIT);
        }
    }
    is_right = t.n_queued == 0;
    ranges_flush(t.ranges);
    WAIT(&t.w, t.has_mark);
    is_right &= t.n_queued == 1 && t.n_frames_at_mark == t.n_taken &&
                t.longest <= PIECE_MAX;
    for (size_t i = 0; i < n; i++)
        is_right &= has_arrived(part[order[i]], i < n_chosen);
    return end(&t) && is_right;
}

static void
chosen_parts_arrive_once(struct rng *rng)
{
    int n_wrong = 0;

    for (int i = 0; i < 12; i++)
        n_wrong += !send_random_parts(rng);
    is_int(n_wrong, 0,
           "the chosen floats arrive once, before what on_queued sends");
}

static void
neighbours_share_a_frame(void)
{
    struct transfer t;

    begin(&t);
    ranges_add(t.ranges, 20, 10);
    ranges_add(t.ranges, 30, 10);
    ranges_add(t.ranges, 10, 10);
    ranges_add(t.ranges, 41, PIECE_MAX + 1);
    ranges_flush(t.ranges);
    WAIT(&t.w, t.has_mark);
    ok(t.n_frames == 3 && t.longest == PIECE_MAX &&
           has_arrived((struct piece){10, 30}, 1),
       "neighbours on either side share a frame, and a long part is cut");
    (void)end(&t);
}

static void
sender_ends_first(void)
{
    struct transfer t;
    size_t n_flying;

    begin(&t);
    ranges_add(t.ranges, 0, N_FLOATS);
    ranges_flush(t.ranges);
    n_flying = t.n_taken;
    ok(n_flying > 1 && n_flying < N_FLOATS / PIECE_MAX,
       "only a few frames are queued at a time");
    close_ranges(&t);
    conn_close(t.w.client.c, true);
    WAIT(&t.w, !t.w.server.c);
    ok(has_arrived((struct piece){0, n_flying * PIECE_MAX}, 1),
       "they arrive intact after ranges_close");
    ok(t.n_frames == n_flying && t.n_taken == n_flying && t.n_queued == 0,
       "nothing follows, and no handler is called");
    ok(end(&t), "the loop ends");
}

/* The owner closes the ranges before the connection has ended, or after. */
static bool
break_connection(struct rng *rng)
{
    struct transfer t;
    size_t n_taken;
    bool is_right;

    begin(&t);
    t.last_frame = 1 + rng_below(rng, 3);
    /* More than any socket holds; the receiver does not get to the repeats. */
    for (int i = 0; i < 30; i++)
        ranges_add(t.ranges, 0, N_FLOATS);
    ranges_flush(t.ranges);
    WAIT(&t.w, t.n_frames == t.last_frame);
    if (rng_below(rng, 2) && t.w.client.c)
        conn_close(t.w.client.c, false);
    if (rng_below(rng, 2))
        WAIT(&t.w, !t.w.client.c);
    n_taken = t.n_taken;
    is_right = has_arrived((struct piece){0, t.last_frame * PIECE_MAX}, 1);
    return end(&t) && is_right && t.n_taken == n_taken && t.n_queued == 0;
}

static void
connection_ends_first(struct rng *rng)
{
    int n_wrong = 0;

    for (int i = 0; i < 12; i++)
        n_wrong += !break_connection(rng);
    is_int(n_wrong, 0, "a connection that closes in mid-transfer ends it");
}

static void
memory_runs_out(void)
{
    struct ranges *other = NULL;
    struct transfer t;
    long n_failed = -1;

    begin(&t);
    while (!other) {
        mem_fail_after(++n_failed);
        other = ranges_new(t.w.client.c, vector, &sending, &t);
    }
    ok(n_failed > 1, "ranges_new fails at each of its allocations");
    mem_fail_after(0);
    ranges_add(other, 0, 1);
    mem_fail_after(-1);
    ok(conn_is_closing(t.w.client.c),
       "floats that cannot wait close the connection");
    ranges_close(other);
    (void)end(&t);
}

int
main(void)
{
    struct rng rng;

    signal(SIGPIPE, SIG_IGN);
    /* Memory that is freed too early shows in what arrives. */
    (void)mallopt(M_PERTURB, 0x5a);
    rng_init(&rng, tap_seed(1));
    for (size_t i = 0; i < N_FLOATS; i++)
        vector[i] = (float)(i + 1);
    for (int tls = 0; tls <= 1; tls++) {
        printf("# %s\n", tls ? "in TLS" : "plain");
        world_how.tls = tls;
        chosen_parts_arrive_once(&rng);
        neighbours_share_a_frame();
        sender_ends_first();
        connection_ends_first(&rng);
    }
    memory_runs_out();
    return done();
}
