/* SPDX-License-Identifier: Apache-2.0 */
/* Divides a mini-batch by the shares of the members.  It computes with integers
 * only, because all workers must come to the same counts. */
#include "client/client_impl.h"

#include <string.h>

struct cut {
    const struct ebsp_member *member;
    uint32_t stride, n;
    uint64_t least;
    uint64_t *count, sum;
};

static const struct ebsp_member *
get_member(const struct cut *c, uint32_t i)
{
    return (const void *)((const char *)c->member + (size_t)i * c->stride);
}

static uint64_t
get_share(const struct cut *c, uint32_t i)
{
    return get_member(c, i)->share;
}

static uint64_t
get_most(const struct cut *c, uint32_t i)
{
    return get_member(c, i)->most ? get_member(c, i)->most : UINT32_MAX;
}

static void
set_count(struct cut *c, uint32_t i, uint64_t count)
{
    c->sum += count - c->count[i];
    c->count[i] = count;
}

/* Gives the least count to as many members as the samples suffice for, those
 * with the largest shares first.  Returns the sum of their shares. */
static uint64_t
choose_members(struct cut *c, uint64_t samples)
{
    uint64_t shares = 0;

    while (c->sum + c->least <= samples) {
        uint32_t best = c->n;

        for (uint32_t i = 0; i < c->n; i++)
            if (c->count[i] == 0 && get_share(c, i) > 0 &&
                get_most(c, i) >= c->least &&
                (best == c->n || get_share(c, i) > get_share(c, best)))
                best = i;
        if (best == c->n)
            break;
        set_count(c, best, c->least);
        shares += get_share(c, best);
    }
    return shares;
}

/* Would member i have fewer samples for its share than member k, if both had
 * `more` than now? */
static bool
is_behind(const struct cut *c, uint32_t i, uint32_t k, uint64_t more)
{
    return (c->count[i] + more) * get_share(c, k) <
           (c->count[k] + more) * get_share(c, i);
}

/* Returns false if no member has room. */
static bool
add_sample(struct cut *c)
{
    uint32_t best = c->n;

    for (uint32_t i = 0; i < c->n; i++)
        if (c->count[i] > 0 && c->count[i] < get_most(c, i) &&
            (best == c->n || is_behind(c, i, best, 1)))
            best = i;
    if (best < c->n)
        set_count(c, best, c->count[best] + 1);
    return best < c->n;
}

/* Some member has more than the least count. */
static void
remove_sample(struct cut *c)
{
    uint32_t best = c->n;

    for (uint32_t i = 0; i < c->n; i++)
        if (c->count[i] > c->least &&
            (best == c->n || is_behind(c, best, i, 0)))
            best = i;
    set_count(c, best, c->count[best] - 1);
}

uint64_t
ebsp_cut(const struct ebsp_member *member, uint32_t member_stride, uint32_t n,
         uint32_t least, uint64_t samples, uint64_t *count)
{
    struct cut c = {member, member_stride, n, least ? least : 1, count, 0};
    uint64_t wanted = samples < INT32_MAX ? samples : INT32_MAX, shares;

    memset(count, 0, n * sizeof *count);
    if (wanted == 0)
        return 0;
    if (c.least > wanted)
        c.least = wanted;
    shares = choose_members(&c, wanted);
    for (uint32_t i = 0; i < n && shares > 0; i++) {
        uint64_t quota = wanted * get_share(&c, i) / shares;

        if (count[i] > 0 && quota > c.least)
            set_count(&c, i, quota < get_most(&c, i) ? quota : get_most(&c, i));
    }
    while (c.sum > wanted)
        remove_sample(&c);
    while (c.sum < wanted && add_sample(&c))
        continue;
    return samples - c.sum;
}
