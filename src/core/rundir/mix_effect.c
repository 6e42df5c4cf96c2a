/* SPDX-License-Identifier: Apache-2.0 */
#include "core/rundir/mix_effect.h"

#include "base/err.h"
#include "base/mem.h"
#include "core/job/job.h"

#include <stdlib.h>

#define MAX_FLOWS ((size_t)1 << 22) /* a group of 2048 */

/* ---- members ------------------------------------------------------------- */

static int
make_room(struct mix_effect *m, size_t cap, struct err *err)
{
    uint32_t *place = mem_resize(m->place, m->cap_ranks, cap, sizeof *place);
    struct mix_role *member;

    if (!place)
        return err_nomem(err);
    m->place = place;
    member = mem_resize(m->member, m->cap_ranks, cap, sizeof *member);
    if (!member)
        return err_nomem(err);
    m->member = member;
    m->cap_ranks = cap;
    return 0;
}

static int
add_member(struct mix_effect *m, uint32_t rank, struct err *err)
{
    if (rank == EBSP_SERVER)
        return 0;
    if (rank >= m->cap_ranks && make_room(m, 2 * (size_t)rank + 1, err) != 0)
        return -1;
    if (m->place[rank] == 0) {
        m->member[m->n++] = (struct mix_role){.rank = rank};
        m->place[rank] = (uint32_t)m->n;
    }
    return 0;
}

static struct mix_role *
get_role(struct mix_effect *m, uint32_t rank)
{
    return rank == EBSP_SERVER ? &m->server : &m->member[m->place[rank] - 1];
}

static bool
is_member(const struct mix_effect *m, const json_t *v)
{
    uint64_t rank = (uint64_t)json_integer_value(v);

    return json_is_integer(v) && rank < m->cap_ranks && m->place[rank] > 0;
}

/* Sets the bool at `offset` in the role of each rank in a list. */
static int
read_list(struct mix_effect *m, const struct event *e, const char *key,
          size_t offset, struct err *err)
{
    struct jcur list = jcur_key(&e->at, key);
    size_t n = 0;

    if (list.v && jcur_array(&list, 0, &n, err) != 0)
        return -1;
    for (size_t i = 0; i < n; i++) {
        struct jcur at = jcur_at(&list, i);
        char *role;

        if (!is_member(m, at.v))
            return jcur_fail(&at, err, "expected the rank of a member");
        role = (char *)get_role(m, (uint32_t)json_integer_value(at.v));
        *(bool *)(role + offset) = true;
    }
    return 0;
}
#define READ_LIST(m, e, key, flag, err)                                        \
    read_list(m, e, key, offsetof(struct mix_role, flag), err)

/* ---- edges as ordered ---------------------------------------------------- */

static int
add_flow(struct mix_effect *m, const struct event *e, struct mix_flow f,
         struct err *err)
{
    if (m->n_flows == MAX_FLOWS)
        return jcur_fail(&e->at, err, "more than %zu edges", MAX_FLOWS);
    if (m->n_flows == m->cap_flows) {
        size_t cap = m->cap_flows ? 2 * m->cap_flows : 16;
        struct mix_flow *more =
            mem_resize(m->flow, m->cap_flows, cap, sizeof *more);

        if (!more)
            return err_nomem(err);
        m->flow = more;
        m->cap_flows = cap;
    }
    m->flow[m->n_flows++] = f;
    return 0;
}

/* Edges to a group stand for the same row in each member. */
static int
spell_out_group(struct mix_effect *m, const struct event *e, struct err *err)
{
    for (size_t i = 0; i < e->mix.n_edges; i++) {
        struct mix_flow f = m->flow[i];

        if (f.to != EBSP_GROUP)
            continue;
        m->flow[i].to = m->member[0].rank;
        for (size_t k = 1; k < m->n; k++) {
            f.to = m->member[k].rank;
            if (add_flow(m, e, f, err) != 0)
                return -1;
        }
    }
    return 0;
}

static int
read_edges(struct mix_effect *m, const struct event *e, struct err *err)
{
    struct ebsp_edge x;

    for (size_t i = 0; i < e->mix.n_edges; i++) {
        if (event_get_edge(e, i, &x, err) != 0)
            return -1;
        if (x.from >= JOB_MAX_WORKERS || x.weight < 0 || x.weight > 1)
            return jcur_fail(&e->at, err,
                             "expected edges from workers, of weight 0 to 1");
        if (add_member(m, x.from, err) != 0 ||
            (x.to != EBSP_GROUP && add_member(m, x.to, err) != 0) ||
            add_flow(m, e, (struct mix_flow){x.to, x.from, x.weight}, err) != 0)
            return -1;
    }
    return spell_out_group(m, e, err);
}

/* ---- edges in effect ----------------------------------------------------- */

static int
by_ends(const void *x, const void *y)
{
    const struct mix_flow *a = x, *b = y;

    if (a->to != b->to)
        return a->to < b->to ? -1 : 1;
    return a->from < b->from ? -1 : a->from > b->from;
}

static bool
has_model(const struct mix_role *x)
{
    return !x->is_lost && !x->is_blank;
}

static void
cut_edge(struct mix_effect *m, const json_t *to, const json_t *from)
{
    struct mix_flow key = {.to = (uint32_t)json_integer_value(to),
                           .from = (uint32_t)json_integer_value(from)};
    struct mix_flow *f =
        bsearch(&key, m->flow, m->n_flows, sizeof key, by_ends);
    struct mix_role *taker = get_role(m, key.to);

    if (!f || !has_model(get_role(m, key.from)))
        return;
    taker->ordered += f->weight;
    taker->cut += f->weight;
    f->weight = 0;
    m->is_disturbed = true;
}

static int
read_cuts(struct mix_effect *m, const struct event *e, struct err *err)
{
    struct jcur list = jcur_key(&e->at, "cut");
    size_t n = 0;

    if (list.v && jcur_array(&list, 0, &n, err) != 0)
        return -1;
    if (n > 0 && m->n_flows > 0)
        qsort(m->flow, m->n_flows, sizeof *m->flow, by_ends);
    for (size_t i = 0; i < n; i++) {
        struct jcur at = jcur_at(&list, i);
        const json_t *a = json_array_get(at.v, 0), *b = json_array_get(at.v, 1);

        if (!is_member(m, a) || !is_member(m, b))
            return jcur_fail(&at, err, "expected the ranks of two members");
        cut_edge(m, a, b);
        cut_edge(m, b, a);
        m->n_cut += !get_role(m, (uint32_t)json_integer_value(a))->is_lost &&
                    !get_role(m, (uint32_t)json_integer_value(b))->is_lost;
    }
    return 0;
}

/* Sums the weights of each row, and keeps only the edges along which a model
 * really reached another one. */
static void
sum_rows(struct mix_effect *m, bool is_whole)
{
    size_t n = 0;

    for (size_t i = 0; i < m->n_flows; i++) {
        const struct mix_flow *f = &m->flow[i];
        struct mix_role *to = get_role(m, f->to);

        to->ordered += f->weight;
        if (to->is_lost || (to->is_blank && !is_whole) ||
            !has_model(get_role(m, f->from))) {
            m->is_disturbed = true;
            continue;
        }
        to->left += f->weight;
        if (f->to == f->from)
            to->own += f->weight;
        else if (f->weight > 0)
            m->flow[n++] = *f;
    }
    m->n_flows = n;
}

/* Each row is divided by what is left of it; models move by `rate`. */
static void
weigh(struct mix_effect *m, double rate)
{
    m->server.is_written = m->server.left > 0;
    for (size_t i = 0; i < m->n; i++) {
        struct mix_role *x = &m->member[i];

        if (x->own > 0) { /* the weight of broken edges stays with it */
            x->own += x->cut;
            x->left += x->cut;
        }
        x->is_written = x->left > 0;
        if (has_model(x))
            x->own = x->is_written ? 1 - rate + rate * x->own / x->left : 1;
        x->spread = x->own;
    }
    for (size_t i = 0; i < m->n_flows; i++) {
        struct mix_flow *f = &m->flow[i];
        struct mix_role *from = get_role(m, f->from);
        const struct mix_role *to = get_role(m, f->to);

        f->weight = f->weight / to->left * (to->is_blank ? 1 : rate);
        from->gives = true;
        if (to != &m->server && !to->is_blank)
            from->spread += f->weight;
    }
}

int
mix_effect_read(struct mix_effect *m, const struct event *e, struct err *err)
{
    while (m->n > 0)
        m->place[m->member[--m->n].rank] = 0;
    m->n_flows = m->n_cut = 0;
    m->server = (struct mix_role){.rank = EBSP_SERVER};
    m->is_disturbed = false;
    if (read_edges(m, e, err) != 0 ||
        READ_LIST(m, e, "without", is_lost, err) != 0 ||
        READ_LIST(m, e, "blank", is_blank, err) != 0 ||
        READ_LIST(m, e, "flowed", has_flowed, err) != 0 ||
        READ_LIST(m, e, "replaced", is_replaced, err) != 0 ||
        read_cuts(m, e, err) != 0)
        return -1;
    sum_rows(m, e->mix.begin == 0 && e->mix.end == 1);
    weigh(m, e->mix.rate);
    return 0;
}

void
mix_effect_release(struct mix_effect *m)
{
    mem_free(m->member);
    mem_free(m->flow);
    mem_free(m->place);
    *m = (struct mix_effect){0};
}
