/* SPDX-License-Identifier: Apache-2.0 */
#include "rig.h"

#include "base/err.h"
#include "base/mem.h"
#include "net/codec/precision.h"
#include "net/wire/msg_lockstep.h"

#include <math.h>
#include <string.h>
#include <unistd.h>

#define NAN_BYTE 0xff

static size_t
count_bytes(const struct rig *r)
{
    return r->t->n_floats * sizeof(float);
}

static bool
is_whole(const struct node *x)
{
    return sum_node_get_status(x->node).is_whole;
}

/* ---- what a member gets ---- */

static bool
has(const struct push *p, size_t tensor)
{
    return p->present[tensor] && p->w.weight > 0;
}

double
rig_get_expected(const struct rig *r, const struct round *x, size_t tensor,
                 size_t at)
{
    bool is_level = r->t->seg[tensor].is_level;
    double sum = 0, weight = 0;

    for (const struct push *p = x->push + 1; p < x->push + r->n; p++) {
        if (has(p, tensor))
            sum += (is_level ? p->w.weight : p->w.factor) * (double)p->v[at];
        if (has(p, tensor) || !is_level)
            weight += p->w.weight;
    }
    return weight > 0 ? sum / weight : 0;
}

static bool
follows_formula(const struct rig *r, const struct round *x)
{
    for (size_t i = 0; r->tolerance > 0 && i < N_TENSORS; i++) {
        const struct segment *s = &r->t->seg[i];

        for (size_t at = s->offset; at < s->offset + s->count; at++)
            if (!(fabs((double)x->sum[at] - rig_get_expected(r, x, i, at)) <
                  r->tolerance))
                return false;
    }
    return true;
}

static bool
inherits(const struct rig *r, uint32_t i)
{
    return r->trees.is_near[i] && r->trees.parent[0][i] == 0;
}

/* Does what the agent and libebsp do for EBSP_START_MOVING_SUMS. */
static void
follow_sums(struct node *x)
{
    struct sum_status s = sum_node_get_status(x->node);

    if (!x->round || !x->follows_sums || x->is_inherited || !s.is_open ||
        !s.summed->has_any)
        return;
    if (x->serial != s.place.serial) {
        shm_release(&x->mapped);
        rig_demand(
            shm_attach(&x->mapped, dup(s.place.fd), SHM_PEERS_READ, NULL) == 0,
            "a sum has no memory");
    }
    x->serial = s.place.serial;
    x->result = (void *)x->mapped.base;
    x->result += s.round.is_second * msg_get_second_vector(x->rig->t->n_floats);
}

static void
read_summed(struct node *x)
{
    const struct prefixes *summed = sum_node_get_status(x->node).summed;

    follow_sums(x);
    for (size_t i = 0; x->round && i < N_TENSORS; i++) {
        size_t at = x->rig->t->seg[i].offset + x->n_read[i];

        memcpy(x->read + at, x->result + at,
               (summed->count[i] - x->n_read[i]) * sizeof(float));
        x->n_read[i] = summed->count[i];
    }
}

static bool
have_same_bits(const void *a, const void *b, size_t n_floats)
{
    return memcmp(a, b, n_floats * sizeof(float)) == 0;
}

static void
check_sum(struct node *x)
{
    const struct rig *r = x->rig;
    struct round *round = x->round;

    read_summed(x);
    for (size_t i = 0; i < N_TENSORS; i++) {
        const struct segment *s = &r->t->seg[i];
        bool is_present = false;

        for (uint32_t k = 1; k < r->n; k++)
            is_present |= has(&round->push[k], i);
        rig_demand(x->n_read[i] == (is_present ? s->count : 0),
                   "the sum has other tensors than the pushes");
        rig_demand(have_same_bits(x->read + s->offset, x->result + s->offset,
                                  x->n_read[i]),
                   "an early sum has changed");
    }
    if (!round->has_sum) {
        memcpy(round->sum, x->read, count_bytes(r));
        rig_demand(follows_formula(r, round), "the sum is wrong");
    }
    round->has_sum = true;
    rig_demand(have_same_bits(round->sum, x->read, r->t->n_floats),
               "two members have different sums");
}

/* ---- what a node does ---- */

static int
take_plan(struct rig *r, uint32_t i, struct err *err)
{
    struct node *x = &r->node[i];
    struct msg_plan m;

    if (x->plan == r->trees.number)
        return 0;
    rig_describe(r, i, &m);
    if (sum_node_set_plan(x->node, &m, err) != 0)
        return -1;
    x->plan = r->trees.number;
    if (inherits(r, i))
        sum_node_inherit(x->node, WIRE_COORDINATOR, NULL,
                         (void *)r->node[0].sums.base);
    for (uint32_t k = 1; i == 0 && k < r->n; k++)
        if (inherits(r, k))
            sum_node_inherit(x->node, k, (void *)r->node[k].push.base, NULL);
    return 0;
}

static void
note_failure(struct rig *r, const struct err *why)
{
    rig_demand(r->lacks_memory && why->code != ERR_PROTO, why->text);
    r->has_failed = true;
}

static void
begin(struct rig *r, uint32_t i)
{
    struct node *x = &r->node[i];
    struct err err = ERR_INIT;

    sum_node_end(x->node, false);
    x->round = r->round;
    x->has_called = i < r->first;
    x->is_inherited = inherits(r, i);
    x->result = (void *)r->node[x->is_inherited ? 0 : i].sums.base;
    if (r->round->m.is_second)
        x->result += msg_get_second_vector(r->t->n_floats);
    memset(x->n_read, 0, sizeof x->n_read);
    memset(x->read, 0, count_bytes(r));
    memset(x->push.base, NAN_BYTE, count_bytes(r));
    if (take_plan(r, i, &err) != 0 ||
        sum_node_begin(x->node, &r->round->m, &err) != 0)
        note_failure(r, &err);
    else if (i > 0 && i < r->first) /* it may have kept all its terms */
        sum_node_advance(x->node);
}

static enum codec_kind
get_type(const struct node *x, size_t tensor)
{
    return x->round->push[x->rank].w.is_narrow ? x->precision[tensor]
                                               : CODEC_NONE;
}

static void
write_push(const struct node *x, size_t tensor, size_t count)
{
    const struct segtab *t = x->rig->t;
    char *to = x->push.base;

    for (size_t i = 0; i < tensor; i++)
        to += precision_count_bytes(get_type(x, i), segtab_get_span(t, i));
    precision_encode(get_type(x, tensor),
                     x->round->push[x->rank].v + t->seg[tensor].offset,
                     count + count % 2, to);
}

/* Numbers appear in the push only when they are final. */
static void
give_some(struct node *x)
{
    const struct rig *r = x->rig;
    const struct push *p = &x->round->push[x->rank];
    size_t tensor = rig_draw(r, N_TENSORS);
    const struct segment *s = &r->t->seg[tensor];
    size_t count = rig_draw(r, 2) ? s->count : rig_draw(r, s->count);

    write_push(x, tensor, count);
    if (rig_draw(r, 8) == 0) {
        for (size_t i = 0; i < N_TENSORS; i++)
            write_push(x, i, r->t->seg[i].count);
        rig_demand(sum_node_give_rest(x->node, p->present, &p->w),
                   "the rest of a push is refused");
        x->has_called = true;
    } else if (count == s->count && !p->w.is_narrow && rig_draw(r, 2)) {
        sum_node_send_ahead(x->node, tensor);
    } else if (p->present[tensor]) {
        sum_node_give(x->node, tensor, count, &p->w);
    }
    sum_node_advance(x->node);
}

/* Returns whether it could do something, as move_frame and move do. */
static bool
move_node(struct rig *r, uint32_t i)
{
    struct node *x = &r->node[i];

    if (x->round && x->round->stands) {
        if (!is_whole(x))
            return false;
        if (i >= r->first)
            check_sum(x);
        sum_node_end(x->node, true);
        x->round = NULL;
    } else if (x->round != r->round && !r->round->stands) {
        begin(r, i);
    } else if (x->round && !x->has_called &&
               sum_node_get_status(x->node).is_open) {
        give_some(x);
    } else {
        return false;
    }
    return true;
}

/* Each end of a lost connection notices that in its own time. */
static bool
move_frame(struct rig *r, uint32_t from, uint32_t to)
{
    struct node *a = &r->node[from], *b = &r->node[to];
    struct conn *c = &a->to[to];
    struct err err = ERR_INIT;

    if (a->has_dropped[to])
        return false;
    if (c->is_closing || b->to[from].is_closing) {
        c->is_closing = a->has_dropped[to] = r->has_failed = true;
        sum_node_drop_link(a->node, b->rank);
        net_clear(c);
        return true;
    }
    if (!c->first || (rig_draw(r, 3) == 0 && net_write(c)))
        return c->first != NULL;
    if (!net_deliver(c, a->rank, b->node, &err))
        return net_write(c);
    if (c->is_closing)
        note_failure(r, &err);
    if (to == 0 || to >= r->first)
        read_summed(b);
    return true;
}

/* The one that is `slow` gets its turn only when no other can move. */
static bool
move(struct rig *r, uint32_t slow)
{
    uint32_t n = r->n * r->n, first = rig_draw(r, n);

    for (uint32_t i = 0; i <= n; i++) {
        uint32_t k = i < n ? (first + i) % n : slow;
        /* NOLINTNEXTLINE(*DivideZero): a rig has at least one node. */
        uint32_t a = k / r->n, b = k % r->n;

        if ((k != slow || i == n) &&
            (a == b ? move_node(r, a) : move_frame(r, a, b)))
            return true;
    }
    return false;
}

/* ---- what the coordinator does ---- */

static void
reconnect(struct rig *r)
{
    for (uint32_t a = 0; a < r->n; a++)
        for (uint32_t b = 0; b < r->n; b++)
            if (r->node[a].to[b].is_closing || r->node[b].to[a].is_closing)
                (void)move_frame(r, a, b);
    for (struct node *x = r->node; x < r->node + r->n; x++)
        for (uint32_t b = 0; b < r->n; b++)
            x->to[b].is_closing = x->has_dropped[b] = false;
    r->trees.number += r->has_failed;
    r->has_failed = false;
}

static void
prepare_round(struct rig *r)
{
    uint64_t id = r->round->m.id + 1;
    struct round *x = &r->rounds[id % 2];

    x->m = (struct msg_round){id, r->n_sums, r->bits, rig_draw(r, 4) == 0};
    x->stands = x->has_sum = false;
    for (uint32_t i = 1; i < r->n; i++) {
        float *v = memcpy(x->push[i].v, r->push[i].v, count_bytes(r));

        x->push[i] = r->push[i];
        x->push[i].v = v;
    }
    r->round = x;
}

static bool
have_all_begun(const struct rig *r)
{
    for (uint32_t i = 1; i < r->n; i++)
        if (r->node[i].round != r->round)
            return false;
    return true;
}

static bool
can_stand(const struct rig *r, bool confirms)
{
    for (uint32_t i = 1; i < r->n; i++)
        if (!r->node[i].has_called || !is_whole(&r->node[confirms ? i : 0]))
            return false;
    return have_all_begun(r);
}

static void
drain(struct rig *r)
{
    while (r->round->stands && move(r, 0))
        continue;
    for (uint32_t i = 1; r->round->stands && i < r->n; i++)
        rig_demand(!r->node[i].round, "a member lacks a sum that stands");
}

static void
cut_edge(struct rig *r)
{
    uint32_t i = rig_draw(r, r->n);

    if (r->trees.parent[0][i] != NO_PARENT)
        r->node[i].to[r->trees.parent[0][i]].is_closing = true;
}

/* Returns whether the round has come far enough to stand. */
static bool
play(struct rig *r, enum fault fault)
{
    uint32_t slow = rig_draw(r, (size_t)r->n * r->n);
    uint32_t when = rig_draw(r, (size_t)r->n * 20);

    for (uint32_t i = 0; !can_stand(r, fault || !r->trees.is_central); i++) {
        if (fault == FAULT_GIVE_UP && i >= when && have_all_begun(r))
            return false;
        if (fault == FAULT_CUT && i == when)
            cut_edge(r);
        if (!move(r, slow)) {
            rig_demand(fault >= FAULT_CUT && r->has_failed, "a round is stuck");
            return false;
        }
    }
    return true;
}

bool
rig_run(struct rig *r, enum fault fault)
{
    if (fault >= FAULT_CUT)
        drain(r);
    reconnect(r);
    prepare_round(r);
    r->lacks_memory = fault == FAULT_MEMORY;
    begin(r, 0);
    if (r->lacks_memory)
        mem_fail_after(rig_draw(r, (size_t)r->n * (rig_draw(r, 2) ? 4 : 25)));
    r->round->stands = play(r, fault);
    mem_fail_after(-1);
    r->n_sums += r->round->stands;
    sum_node_end(r->node[0].node, r->round->stands);
    r->node[0].round = NULL;
    return r->round->stands;
}

const float *
rig_sum(struct rig *r)
{
    (void)rig_run(r, FAULT_NONE);
    drain(r);
    return r->round->sum;
}

bool
rig_sum_without_parent(struct rig *r, uint32_t member)
{
    struct node *x = &r->node[member];
    uint32_t parent = r->trees.parent[0][member];
    bool lacks_sum;

    (void)rig_run(r, FAULT_NONE);
    for (uint32_t n = rig_draw(r, 12); n > 0; n--)
        (void)move(r, 0);
    x->to[parent].is_closing = true;
    (void)move_frame(r, member, parent);
    lacks_sum = x->round && !is_whole(x);
    if (lacks_sum)
        rig_demand(sum_node_send_again(r->node[0].node, x->rank, &r->round->m,
                                       NULL) == 0,
                   "a sum is not sent again");
    drain(r);
    return lacks_sum;
}
