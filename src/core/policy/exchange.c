/* SPDX-License-Identifier: Apache-2.0 */
#include "core/policy/exchange.h"

#include "base/err.h"
#include "base/mem.h"
#include "core/policy/mix.h"

#include <math.h>
#include <stdlib.h>

/* ---- as the policy gave it ---- */

static int
compare(uint32_t a, uint32_t b)
{
    return a < b ? -1 : a > b;
}

static int
by_row(const void *x, const void *y)
{
    const struct ebsp_edge *a = x, *b = y;

    return a->to != b->to ? compare(a->to, b->to) : compare(a->from, b->from);
}

static int
by_rank(const void *x, const void *y)
{
    const struct exchange_member *a = x, *b = y;

    return compare(a->worker, b->worker);
}

struct exchange_member *
exchange_find(const struct exchange *x, uint32_t worker)
{
    /* NOLINTNEXTLINE(*NonNullParam*): an exchange has members. */
    return bsearch(&(struct exchange_member){.worker = worker}, x->member, x->n,
                   sizeof *x->member, by_rank);
}

/* NULL, or what is wrong with the sorted edges. */
static const char *
check_edges(const struct exchange *x)
{
    const struct ebsp_edge *last = &x->edge[x->n_edges - 1];
    double sum = 0;

    if ((x->is_group || x->is_snapshot) && x->edge->to != last->to)
        return "a row of the server or of a group beside other rows";
    for (const struct ebsp_edge *e = x->edge; e <= last; e++) {
        if (!(e->weight >= 0 && e->weight <= 1))
            return "a weight outside of 0 to 1";
        if (e->from == EBSP_SERVER)
            return "an edge from the server, which holds only snapshots";
        if (e < last && by_row(e, e + 1) == 0)
            return "an edge is given twice";
        sum += e->weight;
        if (e < last && e[1].to == e->to)
            continue;
        if (!mix_is_one(sum))
            return "the weights of a row do not add up to 1";
        sum = 0;
    }
    return NULL;
}

static const char *
check_terms(const struct exchange *x)
{
    if (!(x->begin >= 0 && x->begin < x->end && x->end <= 1))
        return "expected 0 <= begin < end <= 1";
    if (x->is_snapshot && (x->flags || x->rate != 1 || !exchange_is_whole(x)))
        return "a row of the server with flags, a weight or a range";
    if ((x->flags & EBSP_MIX_PACKED) && !exchange_is_whole(x))
        return "EBSP_MIX_PACKED with a range";
    return check_edges(x);
}

static void
list_members(struct exchange *x)
{
    bool has_rows = !x->is_group && !x->is_snapshot;
    size_t n = 0;

    for (size_t i = 0; i < x->n_edges; i++) {
        x->member[n++].worker = x->edge[i].from;
        if (has_rows)
            x->member[n++].worker = x->edge[i].to;
    }
    qsort(x->member, n, sizeof *x->member, by_rank);
    for (size_t i = 0; i < n; i++)
        if (x->n == 0 || x->member[x->n - 1].worker != x->member[i].worker)
            x->member[x->n++] = (struct exchange_member){
                .worker = x->member[i].worker, .n = x->is_group ? n : 0};
    for (size_t i = 0; has_rows && i < x->n_edges; i++) {
        struct exchange_member *m = exchange_find(x, x->edge[i].to);

        if (m->n++ == 0)
            m->first = i;
    }
}

static int
take_edges(struct exchange *x, const struct ebsp_action *mix, struct err *err)
{
    size_t n = x->n_edges = mix->n_edges;
    const char *why;

    if (n == 0)
        return err_set(err, ERR_POLICY, "no edges");
    x->edge = mix_copy_edges(mix);
    x->member = mem_alloc(2 * n, sizeof *x->member);
    x->row = mem_alloc(n, sizeof *x->row);
    if (!x->edge || !x->member || !x->row)
        return err_nomem(err);
    qsort(x->edge, n, sizeof *x->edge, by_row);
    x->is_group = x->edge[n - 1].to == EBSP_GROUP;
    x->is_snapshot = x->edge[n - 1].to == EBSP_SERVER;
    why = check_terms(x);
    if (why)
        return err_set(err, ERR_POLICY, "%s", why);
    list_members(x);
    return 0;
}

struct exchange *
exchange_new(const struct ebsp_action *mix, struct err *err)
{
    struct exchange *x = mem_alloc(1, sizeof *x);

    if (!x) {
        err_nomem(err);
        return NULL;
    }
    x->flags = mix->flags;
    x->cookie = mix->cookie;
    x->rate = mix->weight > 0 ? mix->weight : 1;
    x->begin = mix->begin;
    x->end = mix->begin == 0 && mix->end == 0 ? 1 : mix->end;
    if (take_edges(x, mix, err) == 0)
        return x;
    exchange_free(x);
    return NULL;
}

void
exchange_free(struct exchange *x)
{
    if (!x)
        return;
    mem_free(x->edge);
    mem_free(x->member);
    mem_free(x->cut);
    mem_free(x->row);
    mem_free(x);
}

/* ---- what faults leave of it ---- */

bool
exchange_has_loss(const struct exchange *x)
{
    for (size_t i = 0; i < x->n; i++)
        if (x->member[i].is_lost)
            return true;
    return false;
}

bool
exchange_is_cut(const struct exchange *x, uint32_t a, uint32_t b)
{
    for (size_t i = 0; i < x->n_cut; i++)
        if ((x->cut[i].to == a && x->cut[i].from == b) ||
            (x->cut[i].to == b && x->cut[i].from == a))
            return true;
    return false;
}

int
exchange_cut(struct exchange *x, uint32_t a, uint32_t b, struct err *err)
{
    struct ebsp_edge *more;

    if (a == b || !exchange_find(x, a) || !exchange_find(x, b) ||
        x->is_snapshot || exchange_is_cut(x, a, b))
        return err_set(err, ERR_PROTO,
                       "the mix has no edge between workers %u and %u", a, b);
    more = mem_resize(x->cut, x->n_cut, x->n_cut + 1, sizeof *more);
    if (!more)
        return err_nomem(err);
    x->cut = more;
    x->cut[x->n_cut++] = (struct ebsp_edge){.to = a, .from = b};
    return 0;
}

/* Makes up for the weights of cut edges and of those from absent models. */
static void
repair(struct ebsp_edge *row, size_t n, double cut, double absent)
{
    double sum = 0;

    for (size_t i = 0; i < n; i++) {
        if (row[i].from == row[i].to) {
            row[i].weight += cut;
            cut = 0;
        }
        sum += row[i].weight;
    }
    for (size_t i = 0; cut + absent > 0 && i < n; i++)
        row[i].weight /= sum;
}

size_t
exchange_make_row(struct exchange *x, const struct exchange_member *to)
{
    const struct ebsp_edge *e = to ? x->edge + to->first : x->edge;
    const struct ebsp_edge *end = e + (to ? to->n : x->n_edges);
    uint32_t rank = to ? to->worker : EBSP_SERVER;
    double cut = 0, absent = 0;
    size_t n = 0;

    if (to && (to->is_lost || (to->is_blank && !exchange_is_whole(x))))
        return 0;
    for (; e < end; e++) {
        const struct exchange_member *from = exchange_find(x, e->from);

        if (from->is_lost || from->is_blank)
            absent += e->weight;
        else if (exchange_is_cut(x, rank, e->from))
            cut += e->weight;
        else if (e->weight > 0)
            x->row[n++] = (struct ebsp_edge){rank, e->from, e->weight};
    }
    repair(x->row, n, cut, absent);
    return n;
}

const struct exchange_member *
exchange_find_stranded(const struct exchange *x)
{
    for (const struct exchange_member *m = x->member; m < x->member + x->n; m++)
        for (size_t i = 0; !m->is_lost && !m->takes && i < m->n; i++) {
            uint32_t from = x->edge[m->first + i].from;

            if (exchange_is_cut(x, m->worker, from) &&
                !exchange_find(x, from)->is_lost)
                return m;
        }
    return NULL;
}

bool
exchange_is_split(const struct exchange *x)
{
    size_t n = 0;

    if (!x->is_group || x->n_cut > 0 || (x->flags & EBSP_MIX_PACKED))
        return false;
    for (size_t i = 0; i < x->n; i++) {
        if (x->member[i].is_lost)
            continue;
        if (x->member[i].is_blank || x->edge[i].weight == 0)
            return false;
        n++;
    }
    return n > 2;
}

static void
resolve_row(struct exchange *x, struct exchange_member *to)
{
    size_t n = exchange_make_row(x, to);
    bool has_own = false;

    for (const struct ebsp_edge *e = x->row; e < x->row + n; e++) {
        has_own |= e->from == e->to;
        exchange_find(x, e->from)->gives |= e->from != e->to;
    }
    if (!to)
        return;
    to->takes = n > 0;
    to->keeps = n == 0 || has_own || x->rate < 1 || !exchange_is_whole(x);
}

void
exchange_resolve(struct exchange *x)
{
    bool is_split = exchange_is_split(x);

    for (struct exchange_member *m = x->member; m < x->member + x->n; m++) {
        m->gives = m->takes = is_split && !m->is_lost;
        m->keeps = true;
    }
    if (x->is_snapshot)
        resolve_row(x, NULL);
    for (size_t i = 0; !is_split && i < x->n; i++)
        resolve_row(x, &x->member[i]);
}

void
exchange_set_distance(struct exchange *x, double squares)
{
    double n = 0;

    for (size_t i = 0; i < x->n; i++)
        n += x->member[i].takes && !x->member[i].is_blank;
    x->distance = n > 0 ? sqrt(squares / n) : 0;
}
