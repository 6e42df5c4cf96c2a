/* SPDX-License-Identifier: Apache-2.0 */
/* The base-(k+1) graph (Takezawa et al., Beyond exponential graph, 2023): the
 * exact mean of any number of positions in O(log n) steps of degree k.
 *
 * With b = k + 1: if n is a product of factors up to b, the positions are a
 * grid, and each step averages along one of its axes.  Otherwise each digit of
 * n in base b makes a block that is such a grid.  First all blocks average
 * within themselves.  Then one after the other trades with all later positions
 * just so much that each of its parts has the mean of all as its own mean. */
#include "groups.h"

#define MAX_AXES 32

/* Fills the factors up to b, the largest first.  Returns their number; 0: n is
 * 1, or has a larger prime factor. */
static uint32_t
factorize(uint32_t n, uint32_t b, uint32_t factor[MAX_AXES])
{
    uint32_t count = 0;

    for (uint32_t f = b < n ? b : n; f > 1; f--)
        for (; n % f == 0; n /= f)
            factor[count++] = f;
    return n == 1 ? count : 0;
}

static uint32_t
count_axes(uint32_t n, uint32_t b)
{
    uint32_t factor[MAX_AXES];

    return factorize(n, b, factor);
}

/* The line through i in its grid of `size` positions.  Grids of this size
 * follow each other from `first` on. */
static void
add_line(uint32_t first, uint32_t size, uint32_t b, uint64_t step, uint32_t i,
         struct topology_set *g)
{
    uint32_t factor[MAX_AXES], axes = factorize(size, b, factor);
    uint32_t stride = 1, length = 1;

    for (uint32_t k = 0; axes > 0 && k <= step % axes; k++) {
        stride *= length;
        length = factor[axes - 1 - k];
    }
    i -= (i - first) / stride % length * stride;
    for (uint32_t k = 0; k < length; k++)
        set_add(g, i + k * stride);
}

struct block {
    uint32_t first, size;
    uint32_t part; /* size of each of its parts: a power of b */
};

static struct block
block_at(uint32_t first, uint32_t n, uint32_t b)
{
    uint32_t rest = n - first, part = 1;

    /* NOLINTNEXTLINE(*DivideZero): b is at least 2. */
    while (rest / part >= b)
        part *= b;
    return (struct block){first, rest - rest % part, part};
}

/* The c-th position behind v trades with the c-th of each part of v. */
static double
add_star(struct block v, uint32_t n, uint32_t i, struct topology_set *g)
{
    uint32_t end = v.first + v.size, c = (i - v.first) % v.part;

    if (end + c >= n) {
        set_add(g, i);
        return 0;
    }
    set_add(g, end + c);
    for (uint32_t k = v.first + c; k < end; k += v.part)
        set_add(g, k);
    return (double)v.part / (n - v.first);
}

uint32_t
topology_base_length(uint32_t n, uint32_t degree)
{
    uint32_t b = degree + 1, axes = count_axes(n, b);
    struct block v = block_at(0, n, b);

    return axes > 0 ? axes : count_axes(v.size, b) + 1 + count_axes(v.part, b);
}

static double
add_from_blocks(const struct topology *t, uint32_t i, struct topology_set *g)
{
    uint32_t b = t->degree + 1;
    uint64_t step = t->step % topology_base_length(t->n, t->degree);
    struct block v = block_at(0, t->n, b);
    uint32_t trade = count_axes(v.size, b); /* the step in which v trades */

    for (; step != trade && i >= v.first + v.size; trade++)
        v = block_at(v.first + v.size, t->n, b);
    if (step == trade)
        return add_star(v, t->n, i, g);
    if (step < trade)
        add_line(v.first, v.size, b, step, i, g);
    else
        add_line(v.first, v.part, b, step - trade - 1, i, g);
    return 0;
}

double
base_group(const struct topology *t, uint32_t i, struct topology_set *g)
{
    if (count_axes(t->n, t->degree + 1) == 0)
        return add_from_blocks(t, i, g);
    add_line(0, t->n, t->degree + 1, t->step, i, g);
    return 0;
}
