/* SPDX-License-Identifier: Apache-2.0 */
/* The sum of a call in lockstep: its numbers, whole and by ranges, and its way
 * back to a member, compressed or not. */
#include "pair.h"

#include "base/rng.h"
#include "core/job/job.h"
#include "core/sum/prefixes.h"
#include "core/sum/range_in.h"
#include "core/sum/sum.h"
#include "net/io/ranges.h"

#include <math.h>

#define N_TENSORS 6
#define N_TERMS   3
#define UNTOUCHED 7.0f

/* The job of a program, the pushes of its members, and their whole sum. */
struct call {
    struct job job;
    const struct segtab *t;
    struct sum_term term[N_TERMS];
    float *push[N_TERMS];
    uint8_t present[N_TERMS][N_TENSORS];
    struct sum sum;
};

static float *
new_vector(const struct call *c, float value)
{
    float *v = mem_alloc(c->t->n_floats, sizeof *v);

    if (!v)
        abort();
    for (size_t i = 0; i < c->t->n_floats; i++)
        v[i] = value;
    return v;
}

/* Some tensors are longer than a piece, and the last one is a level.  `keys`
 * are more of the job's, each followed by a comma. */
static void
make_job(struct call *c, struct rng *rng, const char *keys)
{
    struct buf text = BUF_INIT(4096);

    buf_addf(&text,
             "{\"command\": [\"x\"], %s \"loop\": {\"batches\": 1, "
             "\"samples\": 1, \"epochs\": 1, \"groups\": 0}, \"tensors\": [",
             keys);
    for (int i = 0; i < N_TENSORS; i++) {
        size_t count = 2 + rng_below(rng, i % 3 ? 600 : 2 * PIECE_MAX);

        buf_addf(&text, "{\"name\": \"t%d\", \"shape\": [%zu]%s", i, count,
                 i + 1 < N_TENSORS ? "}, " : ", \"level\": true}]}");
    }
    if (job_parse_any(&c->job, "job", ".", text.data, text.len, NULL) != 0)
        abort();
    c->t = job_get_segments(&c->job);
    buf_release(&text);
}

static void
add_up(struct call *c)
{
    (void)sum_find_present(&c->sum, c->term, N_TERMS);
    sum_add_up(&c->sum, c->term, N_TERMS);
}

/* Every member has the first tensor, and each other one by chance. */
static void
call_init(struct call *c, struct rng *rng, const char *keys)
{
    make_job(c, rng, keys);
    for (int k = 0; k < N_TERMS; k++) {
        c->push[k] = new_vector(c, 0);
        for (size_t i = 0; i < c->t->n_floats; i++)
            c->push[k][i] = (float)(2 * rng_unit(rng) - 1);
        for (int i = 0; i < N_TENSORS; i++)
            c->present[k][i] = i == 0 || rng_below(rng, 3) == 0;
        c->term[k] = (struct sum_term){.push = c->push[k],
                                       .present = c->present[k],
                                       .factor = rng_unit(rng),
                                       .weight = 1 + rng_unit(rng)};
    }
    if (sum_init(&c->sum, &c->job, (struct range){0, c->t->n_floats},
                 new_vector(c, UNTOUCHED), NULL) != 0)
        abort();
    add_up(c);
}

static void
call_release(struct call *c)
{
    for (int k = 0; k < N_TERMS; k++)
        mem_free(c->push[k]);
    mem_free(c->sum.v);
    sum_release(&c->sum);
    job_release(&c->job);
}

static bool
is_same(const struct call *c, const void *a, const void *b)
{
    return !memcmp(a, b, c->t->n_floats * sizeof(float));
}

/* ---- adding up ---- */

static double
get_expected(const struct call *c, size_t tensor, size_t at)
{
    bool is_level = c->t->seg[tensor].is_level, is_present = false;
    double sum = 0, weight = 0;

    for (const struct sum_term *x = c->term; x < c->term + N_TERMS; x++) {
        if (x->present[tensor])
            sum += (is_level ? x->weight : x->factor) * (double)x->push[at];
        if (x->present[tensor] || !is_level)
            weight += x->weight;
        is_present |= x->present[tensor];
    }
    return is_present ? sum / weight : (double)UNTOUCHED;
}

/* The tolerance is that of a few roundings of floats below 1. */
static bool
follows_formula(const struct call *c)
{
    for (size_t i = 0; i < c->t->n; i++) {
        const struct segment *s = &c->t->seg[i];

        for (size_t at = s->offset; at < s->offset + s->count; at++)
            if (!(fabs((double)c->sum.v[at] - get_expected(c, i, at)) < 1e-6))
                return false;
    }
    return true;
}

static bool
is_same_by_ranges(const struct call *c, uint32_t n_ranges)
{
    float *v = new_vector(c, UNTOUCHED);
    bool same;

    for (uint32_t k = 0; k < n_ranges; k++) {
        struct range r = range_get_blocks(c->t, k, n_ranges);
        struct sum_term term[N_TERMS];
        struct sum s;

        for (int i = 0; i < N_TERMS; i++) {
            term[i] = c->term[i];
            term[i].push += r.first;
        }
        if (sum_init(&s, &c->job, r, v + r.first, NULL) != 0)
            abort();
        (void)sum_find_present(&s, term, N_TERMS);
        sum_add_up(&s, term, N_TERMS);
        sum_release(&s);
    }
    same = is_same(c, v, c->sum.v);
    mem_free(v);
    return same;
}

static void
sums_follow_their_formula(struct rng *rng)
{
    int n_wrong = 0, n_different = 0;

    for (uint32_t i = 0; i < 20; i++) {
        struct call c;

        call_init(&c, rng, "");
        n_wrong += !follows_formula(&c);
        n_different += !is_same_by_ranges(&c, 2 + i % 4);
        call_release(&c);
    }
    is_int(n_wrong, 0,
           "a sum is weighted, a level is a mean, and absent tensors stay");
    is_int(n_different, 0, "parameter servers get the same bits by ranges");
}

/* ---- compressing ---- */

/* Compresses the same sum twice, and returns whether the result is the same.
 * is_spoiled: a sum that is not finite comes between the two. */
static bool
packs_alike(struct rng *rng, const char *keys, uint32_t bits, bool is_spoiled)
{
    struct call c;
    float *first;
    bool is_alike;

    call_init(&c, rng, keys);
    first = new_vector(&c, 0);
    (void)sum_pack(&c.sum, bits, false, NULL);
    memcpy(first, c.sum.v, c.t->n_floats * sizeof *first);
    if (is_spoiled)
        c.sum.v[1] = INFINITY;
    if (sum_check_finite(&c.sum) == is_spoiled)
        abort();
    add_up(&c);
    (void)sum_pack(&c.sum, bits, false, NULL);
    is_alike = is_same(&c, first, c.sum.v);
    mem_free(first);
    call_release(&c);
    return is_alike;
}

static void
compression_has_feedback(struct rng *rng)
{
    ok(!packs_alike(rng, "", 4, false),
       "what 4 bits leave out goes into the next sum");
    ok(packs_alike(rng, "", 4, true),
       "it is forgotten after a sum that is not finite");
    ok(packs_alike(rng, "\"error_feedback\": false,", 4, false),
       "without error_feedback the bits of a policy keep nothing");
}

/* ---- the way back ---- */

/* The client sends the sum, and the server is the member. */
struct way_back {
    struct world w;
    struct call *call;
    struct range_codec codec;
    struct range_in in;
    size_t n_sent, n_packed, n_arrived;
    bool is_queued;
};

static size_t
pack(void *ctx, struct msg_range *m, void *to)
{
    struct way_back *b = ctx;
    size_t n_bytes = sum_copy_packed(&b->call->sum, m, to);

    b->n_sent++;
    b->n_packed += n_bytes > 0;
    return n_bytes;
}

static void
on_queued(void *ctx)
{
    struct way_back *b = ctx;

    b->is_queued = true;
}

static int
on_body(void *ctx, struct conn *c, const struct frame_head *h, const void *body,
        void **bulk, struct err *err)
{
    struct way_back *b = ctx;

    (void)c;
    return range_in_place(&b->in, h, body, bulk, err);
}

static int
on_frame(void *ctx, struct conn *c, const struct frame_head *h,
         const void *body, void *bulk, struct err *err)
{
    struct way_back *b = ctx;

    (void)c, (void)bulk;
    if (range_in_add(&b->in, h, body, err) != 0)
        return -1;
    b->n_arrived++;
    return 0;
}

static void
on_closed(void *ctx, struct conn *c, const struct err *why)
{
    struct way_back *b = ctx;

    side_on_closed(&b->w.server, c, why);
}

/* Begins to send the sum.  The caller closes what it returns. */
static struct ranges *
send_back(struct way_back *b, struct call *c)
{
    static const struct ranges_handlers sending = {pack, on_queued};
    static const struct conn_handlers receiving = {on_body, on_frame,
                                                   on_closed};
    struct ranges *ranges;

    *b = (struct way_back){.call = c,
                           .codec = {.job = &c->job, .way = CODEC_PULL},
                           .in = {.codec = &b->codec,
                                  .range = c->sum.range,
                                  .v = new_vector(c, UNTOUCHED)}};
    world_init(&b->w);
    if (!world_meet(&b->w) ||
        !(ranges = ranges_new(b->w.client.c, c->sum.v, &sending, b)))
        abort();
    conn_set_handlers(b->w.server.c, &receiving, b);
    sum_offer(&c->sum, ranges);
    ranges_flush(ranges);
    return ranges;
}

static void
way_back_release(struct way_back *b)
{
    (void)world_end(&b->w);
    mem_free(b->in.v);
    range_in_release(&b->in);
    range_codec_release(&b->codec);
}

/* A piece that the sum has cut differently would travel uncompressed. */
static bool
arrives(struct call *c, bool is_packed)
{
    struct way_back b;
    struct ranges *ranges = send_back(&b, c);
    bool is_right;

    WAIT(&b.w, !b.w.server.c || (b.is_queued && b.n_arrived == b.n_sent));
    is_right = is_same(c, b.in.v, c->sum.v) &&
               b.n_packed == (is_packed ? b.n_sent : 0);
    ranges_close(ranges);
    way_back_release(&b);
    return is_right;
}

static void
members_get_the_sum(struct rng *rng)
{
    static const struct {
        const char *name, *keys;
        uint32_t bits;
        bool is_packed;
    } ways[] = {
        {"as it is", "", 0, false},
        {"with 4 bits", "", 4, true},
        {"with 8 bits", "", 8, true},
        {"with 16 bits", "", 16, true},
        {"with 32 bits", "\"compress_back\": \"int4\",", 32, false},
        {"by compress_back", "\"compress_back\": \"randomk:0.1\",", 0, true},
    };

    for (size_t i = 0; i < ARRAY_LEN(ways); i++) {
        int n_wrong = 0;

        for (int k = 0; k < 4; k++) {
            struct call c;

            call_init(&c, rng, ways[i].keys);
            n_wrong += sum_pack(&c.sum, ways[i].bits, false, NULL) != 0 ||
                       !arrives(&c, ways[i].is_packed);
            call_release(&c);
        }
        ok(n_wrong == 0, "a member gets the bits of the sum %s", ways[i].name);
    }
}

static void
a_member_is_lost(struct rng *rng)
{
    struct way_back lost;
    struct ranges *ranges;
    struct call c;

    call_init(&c, rng, "");
    (void)sum_pack(&c.sum, 4, false, NULL);
    ranges = send_back(&lost, &c);
    conn_close(lost.w.server.c, false);
    ranges_close(ranges);
    ok(arrives(&c, true),
       "a connection that closes in mid-transfer leaves the sum to the others");
    /* The lost member's frames are still queued. */
    call_release(&c);
    way_back_release(&lost);
}

/* Does a receiver of the floats 16 to 47 take this frame? */
static bool
takes(struct call *c, struct msg_range m, uint64_t bulk_len)
{
    struct range_codec codec = {.job = &c->job, .way = CODEC_PUSH};
    struct range_in in = {.codec = &codec, .range = {16, 32}, .v = c->sum.v};
    struct frame_head h = {.type = MSG_RANGE, .bulk_len = bulk_len};
    struct buf body = BUF_INIT(64);
    struct err e = ERR_INIT;
    void *bulk;

    msg_put_range(&body, &m);
    h.body_len = (uint32_t)body.len;
    (void)range_in_place(&in, &h, body.data, &bulk, &e);
    range_in_release(&in);
    range_codec_release(&codec);
    buf_release(&body);
    return e.code != ERR_PROTO;
}

static void
bad_frames_are_refused(struct rng *rng)
{
    struct msg_range all = {.first = 16, .count = 32};
    struct call c;

    call_init(&c, rng, "");
    ok(takes(&c, all, 128), "a frame may fill the range");
    ok(!takes(&c, (struct msg_range){.first = 15, .count = 32}, 128) &&
           !takes(&c, (struct msg_range){.first = 17, .count = 32}, 128),
       "but not leave it");
    ok(!takes(&c, all, 124) && !takes(&c, all, 132),
       "its bulk has the length of its floats");
    all.is_packed = true;
    ok(!takes(&c, all, 32), "a compressed frame needs a codec");
    all.bits = 8;
    ok(takes(&c, all, 36) && !takes(&c, all, RANGES_MAX_BULK + 4),
       "and must fit into the buffer");
    call_release(&c);
}

static void
longer_prefixes_are_found(struct rng *rng)
{
    static struct segment seg[1000];
    const struct segtab t = {.seg = seg, .n = ARRAY_LEN(seg)};
    struct prefixes ahead, behind;
    bool are_equal = true;

    for (size_t i = 0; i < t.n; i++)
        seg[i].count = 4;
    if (prefixes_init(&ahead, &t, NULL) != 0 ||
        prefixes_init(&behind, &t, NULL) != 0)
        abort();
    for (int round = 0; round < 2000; round++) {
        for (int k = 0; k < 2; k++)
            (void)prefixes_raise(&ahead, rng_below(rng, ARRAY_LEN(seg)),
                                 rng_below(rng, 5));
        for (size_t i = 0; (i = prefixes_find_ahead(&ahead, &behind, i)) < t.n;)
            (void)prefixes_raise(&behind, i, ahead.count[i]);
        are_equal &= !memcmp(ahead.count, behind.count, t.n * sizeof(size_t));
    }
    ok(are_equal, "each longer prefix among many tensors is found");
    prefixes_release(&ahead);
    prefixes_release(&behind);
}

int
main(void)
{
    struct rng rng;

    signal(SIGPIPE, SIG_IGN);
    rng_init(&rng, tap_seed(1));
    sums_follow_their_formula(&rng);
    compression_has_feedback(&rng);
    members_get_the_sum(&rng);
    a_member_is_lost(&rng);
    bad_frames_are_refused(&rng);
    longer_prefixes_are_found(&rng);
    return done();
}
