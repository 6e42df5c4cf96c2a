/* SPDX-License-Identifier: Apache-2.0 */
#include "core/policy/mix.h"

#include "base/err.h"
#include "base/mem.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#define SUM_TOLERANCE 1e-6

/* EBSP_SERVER for the edge from the server to itself. */
static uint32_t
get_worker(const struct ebsp_edge *e)
{
    return e->to == EBSP_SERVER ? e->from : e->to;
}

static int
by_worker(const void *x, const void *y)
{
    const struct ebsp_edge *a = x, *b = y;

    if (get_worker(a) != get_worker(b))
        return get_worker(a) < get_worker(b) ? -1 : 1;
    if (a->to != b->to)
        return a->to < b->to ? -1 : 1;
    return a->from < b->from ? -1 : a->from > b->from;
}

struct ebsp_edge *
mix_copy_edges(const struct ebsp_action *mix)
{
    struct ebsp_edge *edge = mem_alloc(mix->n_edges, sizeof *edge);

    for (size_t i = 0; edge && i < mix->n_edges; i++)
        memcpy(&edge[i], (const char *)mix->edges + i * mix->edge_stride,
               sizeof *edge);
    return edge;
}

bool
mix_is_one(double sum)
{
    return fabs(sum - 1) <= SUM_TOLERANCE;
}

/* NULL, or what is wrong with sorted edges. */
static const char *
check_edges(const struct ebsp_edge *edge, size_t n)
{
    double server = 0, row = 0;
    bool has_server = false;

    for (size_t i = 0; i < n; i++) {
        const struct ebsp_edge *e = &edge[i];

        if (!(e->weight >= 0 && e->weight <= 1))
            return "a weight outside of 0 to 1";
        if (i + 1 < n && by_worker(e, e + 1) == 0)
            return "an edge is given twice";
        if (e->to == EBSP_SERVER) {
            has_server = true;
            server += e->weight;
            continue;
        }
        if (e->from != EBSP_SERVER && e->from != e->to)
            return "an edge between workers needs EBSP_CAN_PEERS";
        row += e->weight;
        if (i + 1 < n && e[1].to == e->to)
            continue;
        if (!mix_is_one(row))
            return "the weights for a worker do not add up to 1";
        row = 0;
    }
    return has_server && !mix_is_one(server)
               ? "the weights for the server do not add up to 1"
               : NULL;
}

int
mix_init(struct mix *m, struct ebsp_edge *edge, size_t n, double rate,
         struct err *err)
{
    const char *why;

    *m = (struct mix){.server = 1 - rate};
    qsort(edge, n, sizeof *edge, by_worker);
    why = check_edges(edge, n);
    if (why)
        return err_set(err, ERR_POLICY, "%s", why);
    m->member = mem_alloc(n, sizeof *m->member);
    if (!m->member)
        return err_nomem(err);
    for (const struct ebsp_edge *e = edge; e < edge + n; e++) {
        struct mix_member *x;

        if (get_worker(e) == EBSP_SERVER) {
            m->server += rate * e->weight;
            continue;
        }
        if (m->n == 0 || m->member[m->n - 1].worker != get_worker(e))
            m->member[m->n++] =
                (struct mix_member){.worker = get_worker(e),
                                    .own = e->to == EBSP_SERVER ? 0 : 1 - rate};
        x = &m->member[m->n - 1];
        if (e->to == EBSP_SERVER)
            x->to_server = rate * e->weight;
        else if (e->from == EBSP_SERVER)
            x->from_server = rate * e->weight;
        else
            x->own += rate * e->weight;
    }
    return 0;
}

void
mix_release(struct mix *m)
{
    mem_free(m->member);
    *m = (struct mix){0};
}

uint32_t
mix_count_givers(const struct mix *m)
{
    uint32_t n = 0;

    for (size_t i = 0; i < m->n; i++)
        n += mix_gives(&m->member[i]);
    return n;
}

double
mix_get_divisor(const struct mix *m)
{
    double sum = m->server;
    bool is_whole = true;

    for (size_t i = 0; i < m->n; i++) {
        if (m->member[i].is_lost)
            is_whole = false;
        else
            sum += m->member[i].to_server;
    }
    return is_whole ? 1 : sum;
}
