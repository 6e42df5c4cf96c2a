/* SPDX-License-Identifier: Apache-2.0 */
/* A host holds each sum once.  Its head reads the pushes of the other members
 * where they are, and their programs read the sums of the head. */
#include "core/sum/node_impl.h"

#include "base/err.h"
#include "base/str.h"
#include "net/io/conn.h"

#include <inttypes.h>
#include <string.h>

struct sum_memory_names
sum_name_memory(uint64_t token)
{
    struct sum_memory_names names;

    str_printf(names.push, sizeof names.push, "ebsp-push-%016" PRIx64, token);
    str_printf(names.sums, sizeof names.sums, "ebsp-pulled-%016" PRIx64, token);
    return names;
}

static size_t
count_both(const struct sum_node *n)
{
    return msg_get_second_vector(n->model.t->n_floats) + n->model.t->n_floats;
}

/* ---- offers -------------------------------------------------------------- */

/* Pieces wait for the answer.  If the neighbour cannot map the memory, the same
 * numbers go over the connection. */
static void
offer(struct sum_link *l)
{
    struct sum_node *n = l->node;

    if (!n->model.v.memory.pid || l->edge.rank == WIRE_COORDINATOR ||
        !link_get_conn(l))
        return;
    l->memory.is_offered = true;
    l->memory.n_unanswered++;
    buf_clear(&n->body);
    msg_put_memory(&n->body, &n->model.v.memory);
    conn_send_or_close(link_get_conn(l), MSG_MEMORY, &n->body);
}

void
link_offer_memory(struct sum_link *l)
{
    if ((l->edge.flags & MSG_EDGE_NEAR) && !l->memory.is_offered)
        offer(l);
}

void
link_take_answer(struct sum_link *l, bool has_mapped)
{
    l->memory.n_unanswered -= l->memory.n_unanswered > 0;
    l->memory.is_read = l->memory.is_offered && has_mapped;
}

/* ---- the own sums -------------------------------------------------------- */

static int
make_sums(struct sum_node *n, struct err *err)
{
    struct sum_vectors *v = &n->model.v;
    struct sum_memory_names names = sum_name_memory(v->memory.token);
    struct shm fresh;

    if (shm_new(&fresh, names.sums, count_both(n) * sizeof(float),
                SHM_PEERS_WRITE, err) != 0)
        return -1;
    shm_release(&n->memory.own);
    n->memory.own = fresh;
    n->memory.serial = ++n->last_serial;
    n->memory.use = SUMS_UNTOUCHED;
    v->sums = (void *)fresh.base;
    v->memory.sums_fd = (uint32_t)fresh.fd;
    return 0;
}

int
node_open_memory(struct sum_node *n, struct err *err)
{
    if (!n->model.v.sums)
        return make_sums(n, err);
    n->memory.is_pinned = n->rank != WIRE_COORDINATOR;
    return 0;
}

void
node_close_memory(struct sum_node *n)
{
    shm_release(&n->memory.own);
    n->memory = (struct node_memory){0};
}

static void
do_without_sums(struct sum_node *n)
{
    if (n->memory.own.base && n->memory.use == SUMS_USED)
        n->memory.use = SUMS_UNNEEDED;
}

void
sum_node_rest(struct sum_node *n)
{
    sum_node_end(n, false);
    node_free_inbox(n);
    do_without_sums(n);
}

void
node_forget_earlier_sums(struct sum_node *n)
{
    size_t n_floats = n->model.t->n_floats;

    if (n->now.lender)
        do_without_sums(n);
    if (!n->memory.has_second || n->round.is_second)
        return;
    n->memory.has_second = false;
    if (!n->memory.is_pinned)
        (void)shm_shed(n->model.v.sums + msg_get_second_vector(n_floats),
                       n_floats * sizeof(float));
}

/* Programs may still read the old memory, or have pinned it.  So it is replaced
 * and not emptied, and goes when the last of them lets go. */
void
node_renew_memory(struct sum_node *n)
{
    if (n->memory.use != SUMS_UNNEEDED)
        return;
    for (const struct sum_link *l = n->links; l; l = l->next)
        if (!piece_list_is_empty(&l->sums))
            return;
    if (make_sums(n, NULL) != 0)
        return;
    for (struct sum_link *l = n->links; l; l = l->next)
        if (l->memory.is_offered)
            offer(l);
}

/* ---- the sums of the head ------------------------------------------------ */

static const float *
locate_lent(const struct sum_link *l, const struct sum_piece *p)
{
    return l->memory.sums + l->node->now.offset + p->first;
}

static const float *
copy_lent(const struct sum_link *l, const struct sum_piece *p)
{
    return memcpy(node_locate_sum(l->node, p), locate_lent(l, p),
                  p->count * sizeof(float));
}

void
node_use_own_sums(struct sum_node *n)
{
    const struct node_model *m = &n->model;

    for (uint32_t i = 0; n->now.lender && i < m->n_pieces; i++)
        if (m->piece[i].now.is_summed && m->piece[i].is_present)
            (void)copy_lent(n->now.lender, &m->piece[i]);
    n->now.lender = NULL;
    n->now.has_own_sums = true;
    n->memory.use = SUMS_USED;
}

/* Every program has inherited the coordinator's sums. */
const float *
link_read_sum(struct sum_link *l, const struct sum_piece *p)
{
    struct sum_node *n = l->node;

    if (!l->memory.mapped_sums.base)
        return locate_lent(l, p);
    if (n->memory.own.base && n->plan.is_leaf && !n->now.has_own_sums &&
        !n->now.lender)
        n->now.lender = l;
    if (n->now.lender == l)
        return locate_lent(l, p);
    node_use_own_sums(n);
    return copy_lent(l, p);
}

struct sum_place
node_get_place(const struct sum_node *n)
{
    const struct sum_link *l = n->now.lender;

    return l ? (struct sum_place){l->memory.serial, l->memory.mapped_sums.fd}
             : (struct sum_place){n->memory.serial, n->memory.own.fd};
}

/* ---- the memory of a neighbour ------------------------------------------- */

static void
forget_sums(struct sum_link *l)
{
    if (l->node->now.lender == l)
        node_use_own_sums(l->node);
    shm_release(&l->memory.mapped_sums);
    l->memory.sums = NULL;
}

void
link_forget_memory(struct sum_link *l)
{
    forget_sums(l);
    shm_release(&l->memory.mapped_push);
    l->memory = (struct link_memory){0};
}

static const float *
map(struct shm *to, uint32_t pid, uint32_t fd, const char *name,
    size_t n_floats)
{
    if (shm_attach_named(to, pid, fd, name) &&
        to->n_bytes < n_floats * sizeof(float))
        shm_release(to);
    return (const void *)to->base;
}

/* A further offer replaces only the sums. */
static bool
map_both(struct sum_link *l, const struct msg_memory *m)
{
    struct sum_memory_names names = sum_name_memory(m->token);
    struct link_memory *to = &l->memory;
    struct sum_node *n = l->node;

    forget_sums(l);
    to->token = m->token;
    to->serial = ++n->last_serial;
    if (!to->push)
        to->push = map(&to->mapped_push, m->pid, m->push_fd, names.push,
                       n->model.t->n_floats);
    if (to->push)
        to->sums = map(&to->mapped_sums, m->pid, m->sums_fd, names.sums,
                       count_both(n));
    return to->sums != NULL;
}

int
link_map_memory(struct sum_link *l, const void *body, size_t n, struct err *err)
{
    const struct link_memory *old = &l->memory;
    struct msg_memory m;
    bool has_mapped;

    if (msg_get_memory(&m, body, n, err) != 0)
        return -1;
    if (old->mapped_push.base ? m.token != old->token : old->push || old->sums)
        return err_set(err, ERR_PROTO, "unexpected MEMORY");
    if (!link_get_conn(l))
        return 0;
    has_mapped = l->node->model.t && map_both(l, &m);
    return conn_send(link_get_conn(l), MSG_MAPPED, "", has_mapped ? 0 : 1, NULL,
                     0, NULL, NULL, err);
}
