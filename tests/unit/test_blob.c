/* SPDX-License-Identifier: Apache-2.0 */
/* The pace of a blob on a simulated link, and blobs that a peer has made up. */
#include "base/clock.h"
#include "base/mem.h"
#include "core/checkpoint/program_state.h"
#include "net/io/blob/flow.h"
#include "tap.h"

#include <math.h>
#include <sys/stat.h>

#define SECONDS 25.0
#define WARM    5.0 /* the first seconds do not count */

/* One queue serves the blob and the sums.  Times are in seconds. */
struct path {
    double rate, round_trip;
    double compute, exchange; /* of a step */
    bool is_urgent;
};

struct shares {
    double of_blob; /* the part of the link's time */
    double delay;   /* that the blob adds to a sum, on average */
};

/* The path becomes `later` after WARM.  Only the time after `warm` counts. */
static struct shares
simulate_change(struct path p, struct path later, double warm)
{
    struct blob_pace pace = {0};
    struct {
        double arrival;
        uint64_t n;
    } piece[BLOB_PACE_REQUESTS] = {0};
    double now = 0, idle = 0, sum_at = p.compute, n_sums = 0;
    size_t n_asked = 0, n_got = 0;
    struct shares s = {0};
    uint64_t n;

    while (now < warm + SECONDS) {
        size_t next = n_got % BLOB_PACE_REQUESTS;

        if (now > WARM)
            p = later;
        while ((n = blob_pace_ask(&pace, WIRE_MAX_BLOB, p.is_urgent,
                                  llround(now * 1e9))) > 0) {
            idle = fmax(idle, now) + (double)n / p.rate;
            piece[n_asked % BLOB_PACE_REQUESTS].arrival = idle + p.round_trip;
            piece[n_asked++ % BLOB_PACE_REQUESTS].n = n;
        }
        now = fmin(sum_at, piece[next].arrival);
        if (sum_at < piece[next].arrival) {
            s.delay += (now > warm) * fmax(idle - now, 0);
            n_sums += now > warm;
            idle = fmax(idle, now) + p.exchange;
            sum_at = idle + p.round_trip + p.compute;
        } else {
            blob_pace_take(&pace, piece[next].n, llround(now * 1e9));
            s.of_blob += (now > warm) * (double)piece[next].n / p.rate;
            n_got++;
        }
    }
    return (struct shares){s.of_blob / (now - warm), s.delay / n_sums};
}

static struct shares
simulate(struct path p)
{
    return simulate_change(p, p, WARM);
}

static void
test_change(double mbit, double round_trip)
{
    struct shares s = simulate_change(
        (struct path){100e6 / 8, 0.01, 0.1, 0, false},
        (struct path){mbit * 1e6 / 8, round_trip, 0.1, 0, false}, 80);

    ok(s.of_blob > 0.9 && s.delay < 0.03,
       "after a change to %g Mbit/s and %g s it gets %.2f, and delays by %.3f "
       "s",
       mbit, round_trip, s.of_blob, s.delay);
}

static void
test_path(double mbit, double round_trip)
{
    double rate = mbit * 1e6 / 8, allowed = 0.01 + round_trip / 5;
    struct shares idle =
        simulate((struct path){rate, round_trip, 0.1, 0, false});
    struct shares half = simulate((struct path){rate, round_trip, 1, 1, false});
    struct shares full =
        simulate((struct path){rate, round_trip, 0.03, 1, false});
    struct shares urgent =
        simulate((struct path){rate, round_trip, 0.1, 0, true});

    printf("# %g Mbit/s, and a round trip of %g s\n", mbit, round_trip);
    ok(idle.of_blob > 0.9 && idle.delay < allowed,
       "a blob gets %.2f of an idle link, and delays a call by %.3f s",
       idle.of_blob, idle.delay);
    ok(half.of_blob > 0.25 && half.delay < 2 * allowed,
       "it gets %.2f of a half used one, and delays a sum by %.3f s",
       half.of_blob, half.delay);
    ok(full.of_blob > 0.03 && full.delay < 0.08,
       "it gets %.2f of a full one, and delays a sum by %.3f s", full.of_blob,
       full.delay);
    ok(urgent.of_blob > 0.98, "an urgent one gets %.2f", urgent.of_blob);
}

static void
test_huge(void)
{
    const uint64_t n_bytes = (uint64_t)5 << 30;
    struct blob *b = blob_new(1, n_bytes, NULL);
    struct msg_blob m = {.blob.id = 1, .first = n_bytes - 8, .count = 8};
    struct blob_out out = {0};
    struct blob_in in;
    struct stat st;

    if (!b)
        abort();
    ok(fstat(b->shm.fd, &st) == 0 && st.st_blocks == 0,
       "a blob that is only announced takes no memory");
    b->n_filled = m.first;
    blob_in_begin(&in, b);
    ok(!blob_in_expects(&in, &m), "a piece is ignored before it is asked for");
    ok(blob_pace_ask(&in.pace, n_bytes, true, 1) == 8 &&
           blob_in_expects(&in, &m) &&
           blob_in_take(&in, &m, "the end", NULL) == 0 && blob_is_whole(b) &&
           !strcmp(b->shm.base + m.first, "the end"),
       "a transfer goes on beyond 4 GiB");
    m.count += 4;
    ok(blob_out_take(&out, b, &m, NULL) != 0, "a request beyond the end fails");
    ok(blob_check_room(WIRE_MAX_BLOB, BLOB_REQUIRED, NULL) != 0,
       "a lack of memory is foreseen");
    b->n_filled = 0; /* so that no thread outlives the test */
    blob_drop(&b);
}

static void
test_tables(void)
{
    static const uint8_t types[] = {TENSORS_BF16, TENSORS_F32};
    static struct segment segments[] = {{.count = 3},
                                        {.offset = 16, .count = 1}};
    const struct segtab t = {segments, 2, 32, 4};
    const float vector[32] = {[0] = 1, [16] = 2};
    struct program_state s;
    struct blob *b = program_state_new(&s, 1, &t, types, 5, NULL);
    bool refuses = true;
    uint64_t hash = 0;

    if (!b)
        abort();
    memcpy(b->shm.base + s.values.at[0], &(uint16_t){0x3f80}, 2);
    memcpy(b->shm.base + s.values.at[1], &vector[16], 4);
    ok(program_state_hash(b, &t, &hash, NULL) == 0 &&
           hash == wire_hash(vector, sizeof vector),
       "the hash of a state does not depend on its types");
    for (size_t i = 0; i < 4 * sizeof(uint64_t) + sizeof types; i++) {
        b->shm.base[i] ^= 0x40;
        refuses &= program_state_read(&s, b, &t, NULL) != 0;
        b->shm.base[i] ^= 0x40;
    }
    ok(refuses, "a wrong byte anywhere in its tables is refused");
    blob_drop(&b);
}

int
main(void)
{
    test_path(10, 0.0005);
    test_path(100, 0.04);
    test_path(1000, 0.0005);
    test_path(1000, 0.1);
    test_change(100, 0.06);
    test_change(3, 0.01);
    test_huge();
    test_tables();
    return done();
}
