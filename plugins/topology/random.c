/* SPDX-License-Identifier: Apache-2.0 */
/* Random graphs.  In each step the positions take random seats at a round
 * table.  The seating is a small cipher (a Feistel network, repeated until the
 * result is below n), so a seat and its owner are found without a list. */
#include "groups.h"

#define ROUNDS 8

/* One step of SplitMix64. */
static uint64_t
scramble(uint64_t x)
{
    x += UINT64_C(0x9e3779b97f4a7c15);
    x = (x ^ x >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    x = (x ^ x >> 27) * UINT64_C(0x94d049bb133111eb);
    return x ^ x >> 31;
}

static uint64_t
hash(const struct topology *t, uint32_t a, uint32_t b)
{
    return scramble(scramble(t->seed + t->step) ^ ((uint64_t)a << 32 | b));
}

double
topology_draw(const struct topology *t, uint32_t to, uint32_t from)
{
    return (double)(hash(t, to, from) >> 11) * 0x1p-53;
}

static uint32_t
permute(const struct topology *t, uint32_t x, bool backwards)
{
    uint32_t bits = 2, mask;

    while (UINT64_C(1) << 2 * bits < t->n)
        bits++;
    mask = (UINT32_C(1) << bits) - 1;
    do {
        uint32_t half[2] = {x & mask, x >> bits};

        for (uint32_t k = 0; k < ROUNDS; k++) {
            uint32_t r = backwards ? ROUNDS - 1 - k : k;

            /* ~r is no position, so no edge has the same number */
            half[r % 2] ^= (uint32_t)hash(t, ~r, half[1 - r % 2]) & mask;
        }
        x = half[1] << bits | half[0];
    } while (x >= t->n);
    return x;
}

/* Returns the position that sits `seats` seats behind i. */
static uint32_t
beside(const struct topology *t, uint32_t i, uint32_t seats)
{
    return permute(t, (permute(t, i, false) + seats) % t->n, true);
}

void
random_pair(const struct topology *t, uint32_t i, struct topology_set *g)
{
    uint32_t seat = permute(t, i, false) ^ 1;

    set_add(g, i);
    if (seat < t->n)
        set_add(g, permute(t, seat, true));
}

static bool
takes(const struct topology *t, uint32_t i)
{
    return topology_draw(t, i, i) < t->share;
}

uint32_t
random_giver(const struct topology *t, uint32_t i)
{
    return takes(t, i) ? beside(t, i, 1) : i;
}

void
random_chain(const struct topology *t, uint32_t i, struct topology_set *g)
{
    set_add(g, i);
    for (uint32_t k = i; g->n < t->n && takes(t, k);) {
        k = beside(t, k, 1);
        set_add(g, k);
    }
    for (uint32_t k = beside(t, i, t->n - 1); g->n < t->n && takes(t, k);
         k = beside(t, k, t->n - 1))
        set_add(g, k);
}
