/* SPDX-License-Identifier: Apache-2.0 */
/* Compressed parameters: both ends keep the same copy, and it follows the
 * vector. */
#include "codec_rig.h"
#include "net/codec/copy.h"

static const char *const names[] = {"none", "fp16",     "bf16",        "int8",
                                    "int4", "topk:0.1", "randomk:0.2", "sign"};
#define N_NAMES (sizeof names / sizeof names[0])

/* The range that is sent; it begins and ends within parts. */
#define FIRST 40
#define COUNT 4000

/* A receiver, and the sender's knowledge of it. */
struct ends {
    struct copy *known;
    struct copy_receiver receiver;
    float copy[COUNT];
};

static void
ends_release(struct ends *e)
{
    copy_unref(e->known);
    copy_receiver_release(&e->receiver);
}

static bool
is_same(const float *a, const float *b, size_t n)
{
    return memcmp((const void *)a, (const void *)b, n * sizeof *a) == 0;
}

/* Returns whether both ends have the same copy afterwards. */
static bool
transmit(struct copy_sender *s, struct ends *e, const struct codec *c,
         uint64_t version, const float *v)
{
    void *place;

    e->receiver.first = FIRST;
    e->receiver.n = COUNT;
    if (copy_send(s, &e->known, c, version, v + FIRST, NULL) != 0)
        return false;
    if (e->known->n_bytes == 0) {
        memcpy(e->copy, e->known->v, sizeof e->copy);
        return is_same(e->copy, v + FIRST, COUNT);
    }
    place = copy_receiver_place(&e->receiver, c, e->known->n_bytes, NULL);
    if (!place)
        return false;
    memcpy(place, e->known->message, e->known->n_bytes);
    return copy_receive(&e->receiver, c, e->known->n_bytes, e->copy, NULL) ==
               0 &&
           is_same(e->copy, e->known->v, COUNT);
}

static double
distance(const struct ends *e, const float *v)
{
    double sum = 0;

    for (size_t i = 0; i < COUNT; i++)
        sum += pow((double)e->copy[i] - (double)v[FIRST + i], 2);
    return sqrt(sum);
}

static void
test_follows(const char *name, struct rng *rng)
{
    struct copy_sender *s = copy_sender_new(FIRST, COUNT, NULL);
    struct ends e = {0};
    struct rig r;
    bool agree;
    double jump;

    rig_init(&r, name, false);
    fill(&r, rng);
    agree = transmit(s, &e, r.codec, 0, r.v) && e.known->n_bytes == 0;
    fill(&r, rng);
    jump = distance(&e, r.v);
    for (uint64_t version = 1; version < 200; version++)
        agree &= transmit(s, &e, r.codec, version, r.v) && e.known->n_bytes > 0;
    ok(agree, "%s: all numbers first, then differences to the same copy", name);
    /* sign is the slowest: it needs hundreds of messages for the largest */
    ok(distance(&e, r.v) < (strcmp(name, "sign") ? 1e-4 : 0.3) * jump,
       "%s: nothing is lost for good (%g of %g)", name, distance(&e, r.v),
       jump);
    r.v[1050] = -INFINITY; /* a mask among the statistics */
    r.v[1051] = 1e-30f;
    agree = transmit(s, &e, r.codec, 200, r.v) &&
            transmit(s, &e, r.codec, 201, r.v);
    ok(agree && is_same(e.copy + 1040 - FIRST, r.v + 1040, 61),
       "%s: statistics arrive as they are", name);
    ends_release(&e);
    copy_sender_free(s);
    rig_release(&r);
}

/* Receivers get random versions with random codecs, and come and go.  Each must
 * end up as it does with a sender of its own. */
static void
test_sharing_changes_nothing(struct rng *rng)
{
    enum { RECEIVERS = 5 };
    static struct rig r[N_NAMES];
    static struct ends shared[RECEIVERS], alone[RECEIVERS];
    struct copy_sender *all = copy_sender_new(FIRST, COUNT, NULL),
                       *own[RECEIVERS];
    int wrong = 0;

    for (size_t i = 0; i < N_NAMES; i++)
        rig_init(&r[i], names[i], true);
    for (size_t i = 0; i < RECEIVERS; i++)
        own[i] = copy_sender_new(FIRST, COUNT, NULL);
    for (uint64_t version = 0; version < 200; version++) {
        const struct codec *c = r[rng_below(rng, N_NAMES)].codec;

        if (rng_below(rng, 10) == 0)
            c = NULL;
        fill(r, rng);
        for (int k = 0; k < 2 * RECEIVERS; k++) {
            size_t i = (size_t)rng_below(rng, RECEIVERS);

            wrong += !transmit(all, &shared[i], c, version, r->v) ||
                     !transmit(own[i], &alone[i], c, version, r->v) ||
                     !is_same(shared[i].copy, alone[i].copy, COUNT);
        }
    }
    is_int(wrong, 0, "sharing and a change of codec keep the ends equal");
    copy_sender_free(all); /* before its copies */
    for (size_t i = 0; i < RECEIVERS; i++) {
        ends_release(&shared[i]);
        ends_release(&alone[i]);
        copy_sender_free(own[i]);
    }
    for (size_t i = 0; i < N_NAMES; i++)
        rig_release(&r[i]);
}

static void
test_memory(struct rng *rng)
{
    struct copy_sender *s = copy_sender_new(FIRST, COUNT, NULL);
    struct ends a = {0}, b = {0};
    struct copy *before;
    struct rig r;
    bool is_shared = true;
    int failed = 0;

    rig_init(&r, "topk:0.1", true);
    for (uint64_t version = 0; version < 3; version++) {
        fill(&r, rng);
        is_shared &= transmit(s, &a, r.codec, version, r.v) &&
                     transmit(s, &b, r.codec, version, r.v) &&
                     a.known == b.known;
    }
    ok(is_shared, "receivers with the same history share a copy");
    fill(&r, rng);
    for (long i = 0; i < 3; i++) {
        mem_fail_after(i);
        failed += !transmit(s, &a, r.codec, 3, r.v) && a.known == b.known;
    }
    mem_fail_after(-1);
    is_int(failed, 3, "without memory nothing changes");
    ok(transmit(s, &a, r.codec, 3, r.v) && b.known &&
           is_same(b.known->v, b.copy, COUNT),
       "one that goes on leaves the other's copy alone");
    before = a.known;
    ok(transmit(s, &a, r.codec, 4, r.v) && a.known == before,
       "a copy that is not shared is updated in place");
    copy_ref(before);
    ok(transmit(s, &a, r.codec, 5, r.v) && a.known != before,
       "but not while it is being sent");
    copy_unref(before);
    ends_release(&a);
    ends_release(&b);
    copy_sender_free(s);
    rig_release(&r);
}

static void
test_strangers(void)
{
    struct copy_receiver receiver = {.n = N};
    struct err err = ERR_INIT;
    struct rig r;
    size_t most, accepted = 0;

    rig_init(&r, "int4", true);
    most = copy_bound(r.codec, 0, N);
    ok(!copy_receiver_place(&receiver, r.codec, most + 1, &err) &&
           err.code == ERR_PROTO,
       "a message that is too long has no place");
    memset(copy_receiver_place(&receiver, r.codec, most, NULL), 0x11, most);
    for (size_t n = 0; n < most; n += n < 16 ? 1 : 101)
        accepted += copy_receive(&receiver, r.codec, n, r.v, NULL) == 0;
    ok(accepted == 0 && is_same(r.v, r.back, N),
       "one that is too short is refused, and changes nothing");
    copy_receiver_release(&receiver);
    rig_release(&r);
}

int
main(void)
{
    struct rng rng;

    rng_init(&rng, tap_seed(22));
    for (size_t i = 0; i < N_NAMES; i++)
        test_follows(names[i], &rng);
    test_sharing_changes_nothing(&rng);
    test_memory(&rng);
    test_strangers();
    return done();
}
