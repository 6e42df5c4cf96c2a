/* SPDX-License-Identifier: Apache-2.0 */
/* Adds up the terms of a piece in float32, in the order of the plan's edges. */
#include "core/sum/node_impl.h"

#include "base/os/thread_pool.h"
#include "base/vec.h"
#include "core/store/store.h"

#include <math.h>

#define FLOAT16_MAX 65504.0f
#define N_BATCHES   8
/* Fewer floats are added up sooner than threads wake. */
#define MIN_THREADED ((size_t)1 << 18)

/* ---- terms --------------------------------------------------------------- */

void
node_take_term(struct sum_link *l, uint32_t piece, struct term x)
{
    struct sum_node *n = l->node;
    struct sum_piece *p = &n->model.piece[piece];

    l->received[piece].round = n->round.id;
    l->received[piece].term = x;
    if (++p->now.n_terms < n->plan.n_below[p->tree] || n->now.is_broken)
        return;
    if (n->plan.above[p->tree])
        link_queue_term(n->plan.above[p->tree], piece);
    else
        piece_list_add(&n->model.ready, piece);
}

enum codec_kind
node_get_precision(const struct sum_node *n, enum codec_kind type)
{
    return n->plan.flags & MSG_PLAN_CROSSES ? type : CODEC_NONE;
}

enum codec_kind
node_find_precision(const struct sum_node *n, const struct sum_piece *p)
{
    const struct node_model *m = &n->model;
    enum codec_kind type =
        node_get_precision(n, narrow_get_type(&m->narrow, p->tensor));

    return precision_holds(type, m->v.push + p->first, p->count) ? type
                                                                 : CODEC_NONE;
}

/* A level is the mean of the pushes that have it.  A push of weight 0 is not
 * read, so it may hold NaN. */
static struct term
describe_own(const struct sum_node *n, const struct sum_piece *p,
             const struct sum_weights *w, bool is_present)
{
    bool is_level = n->model.t->seg[p->tensor].is_level;
    struct term x = {.factor = is_level ? w->weight : w->factor,
                     .weight = is_level && !is_present ? 0 : w->weight};

    if (!is_present || w->weight == 0)
        return x;
    if (w->is_narrow) {
        x.v = (const char *)n->model.v.push +
              narrow_locate(&n->model.narrow, p->tensor, p->first);
        x.type = narrow_get_type(&n->model.narrow, p->tensor);
        x.precision = node_get_precision(n, x.type);
        x.is_narrow = true;
        return x;
    }
    x.v = n->model.v.push + p->first;
    if (!w->has_moves)
        x.precision = node_find_precision(n, p);
    return x;
}

/* Returns the piece that follows a tensor's prefix. */
static uint32_t
find_next(const struct node_model *m, const struct prefixes *done,
          size_t tensor)
{
    size_t at = m->t->seg[tensor].offset + done->count[tensor];
    uint32_t low = m->first_piece[tensor], high = m->first_piece[tensor + 1];

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (m->piece[middle].first < at)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void
give(struct sum_node *n, size_t tensor, uint64_t count,
     const struct sum_weights *w, bool is_present)
{
    struct node_model *m = &n->model;

    for (uint32_t i = find_next(m, &m->given, tensor);
         i < m->first_piece[tensor + 1]; i++) {
        size_t end = m->given.count[tensor] + m->piece[i].count;

        if (end > count)
            break;
        prefixes_raise(&m->given, tensor, end);
        n->now.has_given = true;
        n->now.has_moves |= w->has_moves;
        node_take_term(n->plan.own, i,
                       describe_own(n, &m->piece[i], w, is_present));
    }
}

void
sum_node_give(struct sum_node *n, size_t tensor, uint64_t count,
              const struct sum_weights *w)
{
    give(n, tensor, count, w, true);
}

/* The last tensors go first, as they do in members that send during a backward
 * pass.  So their terms meet soon. */
bool
sum_node_give_rest(struct sum_node *n, const uint8_t *present,
                   const struct sum_weights *w)
{
    for (size_t i = n->model.t->n; i-- > 0;) {
        bool is_present = present && present[i];

        if (!is_present && w->weight > 0 && n->model.given.count[i] > 0)
            return false;
        give(n, i, UINT64_MAX, w, is_present);
    }
    return true;
}

/* Without its weights a term can be sent, but not added to others. */
void
sum_node_send_ahead(struct sum_node *n, size_t tensor)
{
    struct node_model *m = &n->model;

    if (m->pushed.codec || n->now.is_broken)
        return;
    for (uint32_t i = find_next(m, &m->given, tensor);
         i < m->first_piece[tensor + 1]; i++) {
        const struct sum_piece *p = &m->piece[i];
        struct sum_link *above = n->plan.above[p->tree];

        if (!above || link_is_shared(above) || n->plan.n_below[p->tree] > 1 ||
            p->now.was_sent_ahead)
            continue;
        n->now.has_given = true;
        link_queue_term(above, i);
    }
}

/* ---- adding -------------------------------------------------------------- */

/* The terms of a piece that have numbers, and the totals of all. */
struct addends {
    const struct term *term[WIRE_MAX_MEMBERS + 1];
    size_t n;
    struct term total;
};

static void
list_addends(const struct sum_node *n, uint32_t piece, struct addends *a)
{
    a->n = 0;
    a->total = (struct term){0};
    for (uint32_t k = 0; k < n->plan.n_links; k++) {
        const struct term *x;

        if (!link_is_below(n->plan.link[k], &n->model.piece[piece]))
            continue;
        x = &n->plan.link[k]->received[piece].term;
        a->total.weight += x->weight;
        if (!x->v)
            continue;
        a->total.v = x->v;
        a->total.type = x->type;
        a->total.is_narrow = x->is_narrow;
        a->total.factor += x->factor;
        a->total.precision = a->n == 0 || a->total.precision == x->precision
                                 ? x->precision
                                 : CODEC_NONE;
        a->term[a->n++] = x;
    }
}

/* Returns some floats of a term, which it may write into `room`. */
static const float *
read_block(const struct term *x, size_t at, size_t count, float *room)
{
    if (x->type == CODEC_NONE)
        return (const float *)x->v + at;
    precision_decode(x->type, (const uint16_t *)x->v + at, count, room);
    return room;
}

/* The first two are read side by side, because memory delivers them faster that
 * way. */
static void
add(const struct addends *a, double divisor, float *to, size_t n_floats)
{
    const struct term *const *x = a->term;
    float scale[WIRE_MAX_MEMBERS + 1], room[2][VEC_BLOCK];

    for (size_t k = 0; k < a->n; k++)
        scale[k] = divisor > 0 ? (float)(x[k]->factor / divisor) : 0;
    for (size_t at = 0; a->n > 0 && at < n_floats; at += VEC_BLOCK) {
        size_t count = vec_block(at, n_floats);
        const float *first = read_block(x[0], at, count, room[0]);

        if (a->n == 1)
            vec_set_scaled(to + at, scale[0], first, count);
        else
            vec_set_weighted(to + at, scale[0], first, scale[1],
                             read_block(x[1], at, count, room[1]), count);
        for (size_t k = 2; k < a->n; k++)
            vec_axpy(to + at, scale[k], read_block(x[k], at, count, room[0]),
                     count);
    }
}

/* The numbers are a mean, so that they stay in the range of their precision. */
struct term
node_join_terms(const struct sum_node *n, uint32_t piece)
{
    struct addends a;

    list_addends(n, piece, &a);
    if (a.n > 1) {
        add(&a, a.total.factor, n->model.scratch, n->model.piece[piece].count);
        a.total.v = n->model.scratch;
        a.total.type = CODEC_NONE;
        a.total.is_narrow = false;
    }
    return a.total;
}

/* ---- sums ---------------------------------------------------------------- */

static void
queue_sum(struct sum_link *below, uint32_t piece)
{
    const struct sum_node *n = below->node;

    if (below->of_sums.round != n->round.id) {
        piece_list_clear(&below->sums);
        below->of_sums.round = n->round.id;
        below->of_sums.v = n->model.v.sums + n->now.offset;
        below->of_sums.is_near = below->edge.flags & MSG_EDGE_NEAR;
    }
    piece_list_add(&below->sums, piece);
}

static void
extend_summed(struct node_model *m, size_t tensor)
{
    for (uint32_t i = find_next(m, &m->summed, tensor);
         i < m->first_piece[tensor + 1] && m->piece[i].now.is_summed &&
         m->piece[i].is_present;
         i++)
        prefixes_raise(&m->summed, tensor,
                       m->summed.count[tensor] + m->piece[i].count);
}

void
node_take_sum(struct sum_node *n, uint32_t piece, const float *v)
{
    struct node_model *m = &n->model;
    struct sum_piece *p = &m->piece[piece];

    p->now.is_summed = true;
    n->now.n_summed++;
    if (n->plan.above[p->tree])
        link_return_room(n->plan.above[p->tree], p);
    if (p->is_present && (m->pushed.codec || m->pulled.codec))
        n->now.is_infinite |= !vec_all_finite(v, p->count);
    extend_summed(m, p->tensor);
    for (uint32_t k = 0; k < n->plan.n_links; k++)
        if (link_is_below(n->plan.link[k], p) && n->plan.link[k] != n->plan.own)
            queue_sum(n->plan.link[k], piece);
}

/* A gradient scaler must see an overflow, which the encoding would hide. */
static bool
overflows(const struct term *total, const float *v, size_t count)
{
    bool has_any = false;

    if (total->precision == CODEC_FP16 && total->factor > total->weight)
        for (size_t i = 0; i < count; i++)
            has_any |= fabsf(v[i]) > FLOAT16_MAX;
    return has_any;
}

static void
add_at_root(const struct sum_node *n, uint32_t piece)
{
    struct sum_piece *p = &n->model.piece[piece];
    float *v = node_locate_sum(n, p);
    struct addends a;

    list_addends(n, piece, &a);
    add(&a, a.total.weight, v, p->count);
    p->is_present = a.n > 0;
    p->precision =
        overflows(&a.total, v, p->count) ? CODEC_NONE : a.total.precision;
    precision_round(p->precision, v, p->count);
}

/* A thread takes neighbouring pieces, which memory delivers faster. */
static void
add_batch(void *ctx, unsigned batch)
{
    const struct sum_node *n = ctx;
    const struct piece_list *ready = &n->model.ready;

    for (uint32_t k = ready->n * batch / N_BATCHES;
         k < ready->n * (batch + 1) / N_BATCHES; k++)
        add_at_root(n, ready->piece[k]);
}

/* The sum becomes what the others will decode. */
static int
pack_at_root(struct sum_node *n, struct sum_piece *p, struct err *err)
{
    struct range_codec *c = &n->model.pulled;
    float *v = node_locate_sum(n, p);

    if (!c->codec || !p->is_present) {
        buf_release(&p->packed);
        return 0;
    }
    buf_clear(&p->packed);
    if (node_encode(n, c, p, v, &p->packed, err) != 0)
        return -1;
    return node_decode(n, c, n->rank, p, p->packed.data, p->packed.len, v, err);
}

/* NULL: this thread adds up alone. */
static struct thread_pool *
choose_pool(struct sum_node *n)
{
    const struct node_model *m = &n->model;
    size_t n_floats = 0;

    for (uint32_t k = 0; k < m->ready.n; k++)
        n_floats += m->piece[m->ready.piece[k]].count;
    if (n_floats < MIN_THREADED)
        return NULL;
    if (!n->pool)
        n->pool = thread_pool_new(store_choose_threads(m->t->n_floats), NULL);
    return n->pool;
}

int
node_add_ready(struct sum_node *n, struct err *err)
{
    struct piece_list *ready = &n->model.ready;

    if (ready->n > 0)
        node_use_own_sums(n);
    thread_pool_run(choose_pool(n), N_BATCHES, add_batch, n);
    for (uint32_t k = 0; k < ready->n; k++) {
        struct sum_piece *p = &n->model.piece[ready->piece[k]];

        node_drop_terms(n, ready->piece[k]);
        if (pack_at_root(n, p, err) != 0)
            return -1;
        node_take_sum(n, ready->piece[k], node_locate_sum(n, p));
    }
    piece_list_clear(ready);
    return 0;
}
