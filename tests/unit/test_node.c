/* SPDX-License-Identifier: Apache-2.0 */
/* The sums that nodes make among themselves.  In each round that stands, the
 * rig demands that all members have the same bits, early and at the end. */
#include "nodes/rig.h"
#include "tap.h"

#include "base/mem.h"
#include "base/vec.h"
#include "core/job/range_codec.h"
#include "net/codec/precision.h"
#include "net/wire/pieces.h"

#include <math.h>
#include <sys/stat.h>

#define PIECES   5000 /* a size of tensors with two or three pieces */
#define TINY     300
#define LARGE    (2 * PIECE_MAX) /* several threads add up */
#define ROUNDING 1e-6            /* of a few additions of floats below 1 */

static const uint32_t star[MOST_NODES] = {NO_PARENT};
static const uint32_t chain[MOST_NODES] = {NO_PARENT, 0, 1, 2, 3, 4, 5};

static struct rng rng;
static struct rig rig;

/* Returns whether all has held since the last call. */
static bool
has_held(void)
{
    unsigned n = rig_n_wrong;

    rig_n_wrong = 0;
    return n == 0;
}

static void
draw_rig(size_t size, const char *keys)
{
    rig_init(&rig, &rng, 2 + (uint32_t)rng_below(&rng, MOST_NODES - 1), size,
             keys);
}

static size_t
count_vector(enum codec_kind precision)
{
    size_t n = 0;

    for (size_t i = 0; i < N_TENSORS; i++)
        n += precision == CODEC_NONE ? 4 * rig.t->seg[i].count
                                     : (rig.t->seg[i].count + 1) / 2 * 4;
    return n;
}

static void
set_precision(enum codec_kind precision)
{
    for (uint32_t i = 1; i < rig.n; i++)
        memset(rig.node[i].precision, (int)precision, N_TENSORS);
    rig_reopen(&rig, rig.can_map);
}

static void
set_first_precision(uint32_t member, enum codec_kind precision)
{
    rig.node[member].precision[0] = (uint8_t)precision;
    rig_reopen(&rig, rig.can_map);
}

/* ---- any trees, in any order ---- */

/* Returns how many rounds have not stood. */
static unsigned
train(enum fault fault, bool has_bits)
{
    static const uint32_t bits[] = {0, 0, 4, 8, 16, 32};
    unsigned n_lost = 0;

    for (int i = 0; i < 6; i++) {
        if (rig_draw(&rig, 3) == 0)
            rig_draw_trees(&rig);
        if (has_bits && rig_draw(&rig, 2))
            rig.bits = bits[rig_draw(&rig, ARRAY_LEN(bits))];
        rig_draw_pushes(&rig, false);
        n_lost += !rig_run(&rig, rig_draw(&rig, 2) ? fault : FAULT_NONE);
    }
    (void)rig_sum(&rig);
    return n_lost;
}

/* A third of the runs has codecs, and a third has 16 bits in most tensors. */
static void
sums_are_right(enum fault fault, const char *when)
{
    unsigned n_lost = 0;

    for (int i = 0; i < 60; i++) {
        bool has_codec = i % 3 == 1;

        draw_rig(i % 4 ? TINY : PIECES,
                 has_codec ? "\"compress\": \"topk:0.3\", "
                             "\"compress_back\": \"randomk:0.3\","
                           : "");
        rig.tolerance = has_codec ? 0 : ROUNDING;
        if (i % 3 == 2) {
            rig.tolerance = MOST_NODES * 0x1p-9;
            set_precision(rig_draw(&rig, 2) ? CODEC_FP16 : CODEC_BF16);
            set_first_precision(1, rig_draw(&rig, 3));
        }
        n_lost += train(fault, has_codec);
        rig_reopen(&rig, true);
        n_lost += train(fault, has_codec);
        (void)rig_run(&rig, FAULT_GIVE_UP);
        rig_release(&rig);
    }
    ok(has_held() && (n_lost > 0) == (fault != FAULT_NONE),
       "sums follow their formula %s", when);
    printf("# %u rounds have not stood\n", n_lost);
}

/* Adds up one number of the pushes in float32, in the order of the ranks. */
static float
add_in_order(size_t tensor, size_t at)
{
    const struct push *first = rig.push + rig.first, *end = rig.push + rig.n;
    bool is_level = rig.t->seg[tensor].is_level, has_any = false;
    double weight = 0;
    float sum = 0;

    for (const struct push *p = first; p < end; p++)
        weight += p->present[tensor] || !is_level ? p->w.weight : 0;
    for (const struct push *p = first; p < end; p++) {
        float x;

        if (!p->present[tensor] || p->w.weight == 0)
            continue;
        x = (float)((is_level ? p->w.weight : p->w.factor) / weight) * p->v[at];
        sum = has_any ? sum + x : x;
        has_any = true;
    }
    return sum;
}

static void
add_all_in_order(float *sum)
{
    for (size_t i = 0; i < N_TENSORS; i++) {
        const struct segment *s = &rig.t->seg[i];

        for (size_t at = s->offset; at < s->offset + s->count; at++)
            sum[at] = add_in_order(i, at);
    }
}

static float *
copy_vector(const float *v)
{
    float *copy = mem_alloc(rig.t->n_floats, sizeof *copy);

    if (!copy)
        abort();
    return memcpy(copy, v, rig.t->n_floats * sizeof *copy);
}

static bool
have_same_bits(const void *a, const void *b)
{
    return memcmp(a, b, rig.t->n_floats * sizeof(float)) == 0;
}

static bool
has_bits_of_one_pass(const float *got)
{
    float *want = copy_vector(got);
    bool is_same;

    add_all_in_order(want);
    is_same = have_same_bits(want, got);
    mem_free(want);
    return is_same;
}

static void
stars_have_the_bits_of_one_pass(void)
{
    for (int i = 0; i < 20; i++) {
        uint32_t parent[MOST_NODES], root;

        draw_rig(i == 0 ? LARGE : PIECES, "");
        root = rig_draw(&rig, rig.n);
        for (uint32_t k = 0; k < MOST_NODES; k++)
            parent[k] = k == root || k == 0 ? NO_PARENT : root;
        rig_set_tree(&rig, parent);
        set_precision(rig_draw(&rig, 3));
        rig.trees.flags = 0;
        rig.trees.room = rig_draw(&rig, 100);
        rig_draw_pushes(&rig, i == 0);
        rig_demand(has_bits_of_one_pass(rig_sum(&rig)), "other bits");
        rig_release(&rig);
    }
    ok(has_held(),
       "a star adds up in the order of the ranks, whoever is its root");
}

static void
sums_come_again(void)
{
    static const uint32_t bits[] = {0, 16, 8, 4};
    unsigned n_sent = 0;

    for (size_t i = 0; i < 16; i++) {
        rig_init(&rig, &rng, 4, PIECES, "");
        rig_set_tree(&rig, (uint32_t[]){NO_PARENT, 0, 0, 2});
        rig.trees.is_central = rig.trees.is_near[3] = true;
        rig.bits = bits[i % ARRAY_LEN(bits)];
        rig_reopen(&rig, i & 4);
        set_precision(i & 8 ? CODEC_BF16 : CODEC_NONE);
        for (int k = 0; k < 3; k++) {
            rig_draw_pushes(&rig, false);
            n_sent += rig_sum_without_parent(&rig, 3);
        }
        rig_release(&rig);
    }
    ok(has_held() && n_sent > 0,
       "a member that loses its head gets the same bits from the coordinator");
}

/* ---- bytes ---- */

static size_t
count_round(void)
{
    (void)rig_take_bytes(&rig);
    rig_draw_pushes(&rig, true);
    (void)rig_sum(&rig);
    return rig_take_bytes(&rig);
}

static void
hosts_share_memory(void)
{
    rig_init(&rig, &rng, 5, PIECES, "");
    rig_set_tree(&rig, (uint32_t[]){NO_PARENT, 0, 0, 2, 2});
    rig.trees.is_near[1] = rig.trees.is_near[3] = rig.trees.is_near[4] = true;
    rig.tolerance = ROUNDING;
    rig_reopen(&rig, true);
    (void)count_round();
    is_int(count_round(), 2 * count_vector(CODEC_NONE),
           "only the edge between two hosts carries a vector each way");
    rig_reopen(&rig, false);
    (void)count_round();
    is_int(count_round(), 6 * count_vector(CODEC_NONE),
           "members that cannot map their memory use the connection");
    ok(has_held(), "both get the sum");
    rig_release(&rig);
}

static void
trees_get_their_parts(void)
{
    double part;

    rig_init(&rig, &rng, 3, (size_t)20 * PIECES, "");
    rig_set_tree(&rig, star);
    rig.trees.n = 2;
    rig.trees.part[1] = 3;
    rig.trees.parent[1][0] = rig.trees.parent[1][1] = NO_PARENT;
    rig.trees.parent[1][2] = 1;
    rig_draw_pushes(&rig, true);
    (void)rig_sum(&rig);
    part = (double)rig.node[2].to[1].n_bulk / (double)count_vector(CODEC_NONE);
    ok(has_held() && fabs(part - 0.75) < 0.02,
       "a tree gets its part of the vector");
    rig_release(&rig);
}

/* ---- memory ---- */

static struct sum_status
get_status(uint32_t node)
{
    return sum_node_get_status(rig.node[node].node);
}

/* Returns how many vectors the node's own sums take. */
static long
count_own_vectors(uint32_t node)
{
    struct stat st;

    if (fstat(node ? get_status(node).place.fd : rig.node[0].sums.fd, &st) != 0)
        abort();
    return lround(512.0 * (double)st.st_blocks /
                  (double)count_vector(CODEC_NONE));
}

/* Uses the second vector, and then the first one twice. */
static void
use_both_vectors(void)
{
    do
        (void)count_round();
    while (!rig.round->m.is_second);
    while (rig.rounds[0].m.is_second || rig.rounds[1].m.is_second)
        (void)count_round();
}

static void
follow_head(uint32_t head)
{
    rig_set_tree(&rig, star);
    for (uint32_t i = 1; i < rig.n; i++) {
        rig.trees.is_near[i] = i != head;
        rig.trees.parent[0][i] = i == head ? 0 : head;
    }
    use_both_vectors();
    for (uint32_t i = 0; i < rig.n; i++)
        rig_demand(count_own_vectors(i) == (i == 0 || i == head),
                   "a node holds other vectors");
}

static void
hosts_hold_one_sum(void)
{
    rig_init(&rig, &rng, 4, PIECES, "");
    rig.all_follow = true;
    rig.tolerance = ROUNDING;
    rig_reopen(&rig, true);
    follow_head(1);
    ok(has_held() && get_status(1).n_inbox == 0,
       "a host holds one vector, also after a sum in the second");
    follow_head(2);
    follow_head(1);
    ok(has_held(), "a former head gives its vector back");
    sum_node_rest(rig.node[1].node);
    sum_node_advance(rig.node[1].node);
    is_int(count_own_vectors(1), 0, "and so does one that rests");
    follow_head(1);
    ok(has_held(), "that can be the head again");
    for (rig.all_follow = false; rig.node[1].follows_sums;)
        rig_reopen(&rig, true);
    rig_set_tree(&rig, star);
    rig.trees.is_near[1] = true;
    use_both_vectors();
    is_int(count_own_vectors(0), 2,
           "pages stay if an older program may have pinned them");
    rig_release(&rig);
}

/* With the least room a sender has one piece of its choice, and one that is
 * due. */
static void
inboxes_keep_to_their_room(enum codec_kind type)
{
    size_t most = precision_count_bytes(type, 4096) * 2 * (MOST_NODES - 1);

    rig_init(&rig, &rng, MOST_NODES, (size_t)8 * PIECES, "");
    set_precision(type);
    rig_set_tree(&rig, star);
    rig.trees.room = 1;
    for (int i = 0; i < 4; i++) {
        (void)count_round();
        rig_demand(get_status(0).n_inbox <= most, "the inbox is too large");
    }
    ok(has_held() && get_status(0).n_inbox > 0,
       "senders keep to their room, in %s",
       type == CODEC_NONE ? "float32" : "16 bits");
    rig_set_tree(&rig, (uint32_t[]){NO_PARENT, NO_PARENT, 1, 1, 1, 1, 1});
    (void)count_round();
    is_int(get_status(0).n_inbox, 0, "an inbox goes with its plan");
    rig_release(&rig);
}

/* ---- 16 bits ---- */

/* Returns the sum of the first numbers of three members. */
static float
add_three(float a, float b, float c)
{
    const float first[] = {a, b, c};

    for (uint32_t i = 1; i <= 3; i++) {
        rig.push[i].v[0] = first[i - 1];
        rig.push[i].w.factor = 3;
        rig.push[i].w.is_narrow &= !rig.has_floats;
        rig.push[i].w.weight = 1;
    }
    return rig_sum(&rig)[0];
}

/* ulp: the distance from 1 to the next number of the type. */
static void
halves_travel(enum codec_kind type, float ulp)
{
    const char *name = codec_names[type];

    rig_init(&rig, &rng, 4, PIECES, "");
    set_precision(type);
    rig_set_tree(&rig, chain);
    for (int i = 0; i < 20; i++)
        rig_demand(count_round() == 6 * count_vector(type), "other bytes");
    ok(has_held(), "%s takes half the bytes, also ahead of its weights", name);
    ok(signbit(add_three(-0.0f, -0.0f, -0.0f)) &&
           add_three(1, 1, -INFINITY) == -INFINITY &&
           isnan(add_three(1, INFINITY, -INFINITY)) &&
           isnan(add_three(1, 1, NAN)),
       "it keeps -0, infinity and NaN");
    ok(add_three(49152, 49152, 49152) == 3 * 49152,
       "a sum beyond the largest float16 is not cut");
    rig_set_tree(&rig, star);
    ok(add_three(1, ulp / 2, ulp / 2) == 1 + ulp &&
           add_three(1, ulp / 4, 0) == 1,
       "it is added in float32, and rounded once");
    rig.has_floats = true;
    ok(add_three(1 + ulp / 4, 0, 0) == 1 + ulp / 4,
       "a number that is not of the declared type is not rounded");
    set_first_precision(3, type == CODEC_FP16 ? CODEC_BF16 : CODEC_FP16);
    rig_draw_pushes(&rig, true);
    ok(add_three(1, ulp / 4, 0) == 1 + ulp / 4, "nor is a sum of mixed types");
    set_precision(type);
    rig_draw_pushes(&rig, true);
    rig.push[1].w.has_moves = true;
    ok(add_three(1, ulp / 4, 0) == 1 + ulp / 4, "nor one of moves");
    rig.push[1].w.has_moves = false;
    rig_set_tree(&rig, star);
    rig.trees.flags = 0;
    rig.has_floats = false;
    rig.push[1].w.is_narrow = rig.push[2].w.is_narrow = true;
    ok(add_three(1, ulp / 4, 0) == 1 + ulp / 4 && has_held(),
       "nor one that stays on its host");
    rig_release(&rig);
}

/* ---- codecs ---- */

/* Sums the same pushes n times.  Returns the relative error of the mean. */
static double
measure_error(int n)
{
    double *mean = mem_alloc(rig.t->n_floats, sizeof *mean);
    double error = 0, square = 0;

    if (!mean)
        abort();
    for (int i = 0; i < n; i++) {
        const float *sum = rig_sum(&rig);

        for (size_t at = 0; at < rig.t->n_floats; at++)
            mean[at] += (double)sum[at] / n;
    }
    for (size_t i = 0; i < N_TENSORS; i++) {
        const struct segment *s = &rig.t->seg[i];

        for (size_t at = s->offset; at < s->offset + s->count; at++) {
            double x = rig_get_expected(&rig, rig.round, i, at);

            error += (mean[at] - x) * (mean[at] - x);
            square += x * x;
        }
    }
    mem_free(mean);
    return sqrt(error / square);
}

/* The bound of a codec with feedback lies below its error in a single round. */
static const struct codec_case {
    const char *name;
    int n_rounds;
    double error, bytes; /* at most, and relative to float32 */
} codecs[] = {
    {"fp16", 1, 0.001, 0.51},    {"bf16", 1, 0.008, 0.51},
    {"int8", 1, 0.02, 0.27},     {"int4", 12, 0.03, 0.14},
    {"topk:0.5", 24, 0.1, 0.64}, {"randomk:0.5", 48, 0.2, 0.51},
    {"sign", 48, 0.3, 0.05},
};

static void
overflow_once(void)
{
    float *first = &rig.push[1 + rig_draw(&rig, rig.n - 1)].v[0], old = *first;

    *first = INFINITY;
    rig_demand(!vec_all_finite(rig_sum(&rig), rig.t->n_floats),
               "an overflow is hidden");
    *first = old;
}

static void
try_codec(const struct codec_case *c, bool up, bool down)
{
    char keys[100];
    double bytes = (up ? c->bytes : 1) + (down ? c->bytes : 1);

    snprintf(keys, sizeof keys,
             "\"compress\": \"%s\", \"compress_back\": \"%s\",",
             up ? c->name : "none", down ? c->name : "none");
    rig_init(&rig, &rng, 4, PIECES, keys);
    rig_set_tree(&rig, chain);
    rig_demand((double)count_round() <
                   3 * bytes * (double)count_vector(CODEC_NONE),
               "too many bytes");
    rig_draw_trees(&rig);
    overflow_once();
    rig_demand(measure_error(c->n_rounds) < c->error, "too large an error");
    rig_release(&rig);
}

static void
codecs_work_both_ways(void)
{
    for (size_t i = 0; i < ARRAY_LEN(codecs); i++) {
        try_codec(&codecs[i], true, false);
        try_codec(&codecs[i], false, true);
        try_codec(&codecs[i], true, true);
        ok(has_held(), "%s carries terms and sums, and outlives an overflow",
           codecs[i].name);
    }
}

/* Without a remainder int4 makes the same error each time. */
static void
unused_sums_leave_no_remainder(void)
{
    unsigned n_given_up = 0;
    double first;

    rig_init(&rig, &rng, 4, TINY, "");
    rig_set_tree(&rig, chain);
    rig_draw_pushes(&rig, true);
    rig.bits = 4;
    first = measure_error(1);
    ok(measure_error(1) != first, "a remainder goes into the next sum");
    overflow_once();
    ok(measure_error(1) == first, "but not that of a sum that is not finite");
    for (int i = 0; i < 20; i++) {
        overflow_once();
        if (rig_run(&rig, FAULT_GIVE_UP))
            continue;
        n_given_up++;
        rig_demand(measure_error(1) == first, "a remainder has stayed");
    }
    ok(has_held() && n_given_up > 0, "nor that of a round that is given up");
    rig_release(&rig);
}

/* ---- parameter servers ---- */

static void
serve(uint32_t n_servers, size_t size, const char *codec)
{
    char keys[128];

    snprintf(
        keys, sizeof keys,
        "\"servers\": %u, \"compress\": \"%s\", \"compress_back\": \"%s\",",
        n_servers, codec, codec);
    rig_init(&rig, &rng, 1 + n_servers + 3, size, keys);
}

static void
servers_add_up(void)
{
    unsigned n_lost = 0;

    for (uint32_t i = 0; i < 48; i++) {
        serve(1 + i % 3, i == 2 ? LARGE : i % 5 ? PIECES : TINY / 10, "none");
        rig.tolerance = ROUNDING;
        set_precision(rig_draw(&rig, 3));
        n_lost += train((enum fault)(i % 4), false);
        rig_demand(has_bits_of_one_pass(rig.round->sum), "other bits");
        rig_release(&rig);
    }
    ok(has_held() && n_lost > 0,
       "servers add up in the order of the ranks, also after faults");
}

static void
servers_get_their_ranges(void)
{
    serve(2, PIECES, "none");
    is_int(count_round(), 6 * count_vector(CODEC_NONE),
           "each member sends the servers one vector, and gets one");
    is_int(sum_node_count_arrived(rig.node[2].node, 4),
           job_get_range(&rig.job, 1).count,
           "a server counts its range of a push");
    ok(has_held() && sum_node_take_traffic(rig.node[4].node).n_pushed == 0,
       "and the member does not count these bytes again");
    rig_release(&rig);
}

static void
deliver_all(uint32_t from, uint32_t to)
{
    struct conn *c = &rig.node[from].to[to];

    while (net_deliver(c, rig.node[from].rank, rig.node[to].node, NULL) ||
           net_write(c))
        continue;
}

static void
servers_confirm_pushes(void)
{
    struct msg_plan plan;

    serve(2, PIECES, "none");
    rig_draw_pushes(&rig, true);
    for (uint32_t i = 1; i < rig.n; i++) {
        struct sum_node *n = rig.node[i].node;

        rig_describe(&rig, i, &plan);
        if (sum_node_set_plan(n, &plan, NULL) != 0 ||
            sum_node_begin(n, &(struct msg_round){.id = 1}, NULL) != 0)
            abort();
        if (i >= rig.first)
            (void)sum_node_give_rest(n, rig.push[i].present, &rig.push[i].w);
        sum_node_advance(n);
    }
    deliver_all(3, 1);
    deliver_all(3, 2);
    deliver_all(1, 3);
    ok(get_status(3).is_sending,
       "a push is under way while one server has not confirmed it");
    deliver_all(2, 3);
    ok(!get_status(3).is_sending && !get_status(3).is_whole,
       "the servers confirm it without waiting for other members");
    sum_node_drop_link(rig.node[1].node, 3);
    deliver_all(4, 1);
    deliver_all(5, 1);
    ok(get_status(1).is_whole && !get_status(2).is_whole,
       "a server adds up its range, also with the push of a lost member");
    rig_release(&rig);
}

/* Replaces v by what its receiver decodes in the first round.  A push has
 * another key in each section. */
static void
pass_codec(enum codec_way way, uint32_t rank, float *v)
{
    struct range_codec c = {.job = &rig.job, .way = way};
    void *bytes = mem_alloc(4 * PIECE_MAX, sizeof *v);
    uint64_t section = 0;

    if (!bytes || range_codec_choose(&c, 0, NULL) != 0 ||
        range_codec_begin(&c, false, NULL) != 0)
        abort();
    for (uint32_t k = 0; k < rig.job.n_servers; k++) {
        struct range r = job_get_range(&rig.job, k);

        for (size_t at = r.first; at < r.first + r.count; at += PIECE_MAX) {
            size_t left = r.first + r.count - at;
            size_t n = left < PIECE_MAX ? left : PIECE_MAX;
            uint64_t key = way == CODEC_PUSH
                               ? job_codec_key(&rig.job, 0, rank, section++)
                               : job_codec_key(&rig.job, 1, 0, 0);
            size_t n_bytes =
                codec_encode(c.codec, c.remainder, key, at, n, v + at, bytes);

            (void)codec_decode(c.codec, key, at, n, bytes, n_bytes, v + at,
                               NULL);
        }
    }
    range_codec_release(&c);
    mem_free(bytes);
}

/* Released versions compress in this way, so runs keep their results. */
static void
servers_compress_by_sections(const char *codec)
{
    const float *got;
    float *want;

    serve(2, LARGE, codec);
    rig_draw_pushes(&rig, true);
    got = rig_sum(&rig);
    want = copy_vector(got);
    for (uint32_t i = rig.first; i < rig.n; i++)
        pass_codec(CODEC_PUSH, i, rig.push[i].v);
    add_all_in_order(want);
    pass_codec(CODEC_PULL, 0, want);
    ok(has_held() && have_same_bits(want, got),
       "with servers %s works on 512 KiB of a range at a time", codec);
    mem_free(want);
    rig_release(&rig);
}

int
main(void)
{
    rng_init(&rng, tap_seed(1));
    sums_are_right(FAULT_NONE, "in any trees and any order");
    sums_are_right(FAULT_GIVE_UP, "after rounds that are given up");
    sums_are_right(FAULT_CUT, "when connections are lost");
    sums_are_right(FAULT_MEMORY, "when allocations fail");
    stars_have_the_bits_of_one_pass();
    sums_come_again();
    hosts_share_memory();
    trees_get_their_parts();
    hosts_hold_one_sum();
    inboxes_keep_to_their_room(CODEC_NONE);
    inboxes_keep_to_their_room(CODEC_BF16);
    halves_travel(CODEC_FP16, 0x1p-10f);
    halves_travel(CODEC_BF16, 0x1p-7f);
    codecs_work_both_ways();
    unused_sums_leave_no_remainder();
    servers_add_up();
    servers_get_their_ranges();
    servers_confirm_pushes();
    servers_compress_by_sections("int4");
    servers_compress_by_sections("topk:0.1");
    servers_compress_by_sections("randomk:0.1");
    return done();
}
