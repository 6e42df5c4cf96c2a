/* SPDX-License-Identifier: Apache-2.0 */
#include "net/wire/msg_sums.h"

#include "base/buf.h"

/* The bits of an entry's first byte.  Weights follow only when they change. */
#define FORM_MASK       0x0f
#define PRECISION_SHIFT 4
#define HAS_WEIGHTS     0x80

/* The flags in the head of PIECES. */
#define HAS_MOVES 1
#define PINS_SUMS 2

/* A term has the weights of many members, each up to the largest float. */
#define MAX_WEIGHT 1e60

/* ---- encoding ------------------------------------------------------------ */

void
msg_put_plan(struct buf *b, const struct msg_plan *m)
{
    buf_u32(b, m->flags);
    buf_u32(b, m->n_trees);
    for (uint32_t i = 0; i < m->n_trees; i++)
        buf_u32(b, m->part[i]);
    buf_u32(b, m->n_edges);
    for (const struct msg_edge *e = m->edge; e < m->edge + m->n_edges; e++) {
        buf_u32(b, e->rank);
        buf_u32(b, e->flags);
        buf_u64(b, e->below);
        buf_u64(b, e->above);
        if (e->flags & MSG_EDGE_LIMITED)
            buf_u32(b, e->room);
    }
}

void
msg_put_round(struct buf *b, const struct msg_round *m)
{
    buf_u64(b, m->id);
    buf_u64(b, m->n_sums);
    buf_u32(b, m->bits);
    buf_u8(b, m->is_second);
}

void
msg_put_pieces(struct buf *b, const struct msg_pieces *m)
{
    buf_u64(b, m->round);
    buf_u8(b, m->has_sums);
    buf_u8(b, (uint8_t)(m->has_moves * HAS_MOVES | m->pins_sums * PINS_SUMS));
}

void
msg_put_entry(struct buf *b, const struct msg_entry *m,
              const struct msg_entry *last)
{
    bool has_weights = m->factor != last->factor || m->weight != last->weight;

    buf_u8(b, (uint8_t)(m->form | (unsigned)m->precision << PRECISION_SHIFT |
                        (has_weights ? HAS_WEIGHTS : 0)));
    buf_u32(b, m->piece);
    buf_u32(b, m->n_bytes);
    if (m->form == MSG_FORM_NARROW)
        buf_u64(b, m->at);
    if (has_weights) {
        buf_f64(b, m->factor);
        buf_f64(b, m->weight);
    }
}

void
msg_put_memory(struct buf *b, const struct msg_memory *m)
{
    buf_u32(b, m->pid);
    buf_u32(b, m->push_fd);
    buf_u32(b, m->sums_fd);
    buf_u64(b, m->token);
}

void
msg_put_receipt(struct buf *b, uint64_t round)
{
    buf_u64(b, round);
}

/* ---- decoding ------------------------------------------------------------ */

static bool
read_flag(struct in *in, const char *field)
{
    return in_range(in, field, rd_u8(&in->r), 0, 1);
}

int
msg_get_plan(struct msg_plan *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_PLAN, p, n, err);
    uint64_t above = 0;

    m->flags = rd_u32(&in.r);
    m->n_trees = in_u32(&in, "trees", 1, WIRE_MAX_TREES);
    for (uint32_t i = 0; i < m->n_trees && !in.bad; i++)
        m->part[i] = in_u32(&in, "part", 1, UINT32_MAX);
    m->n_edges = in_u32(&in, "edges", 1, WIRE_MAX_MEMBERS + 1);
    for (uint32_t i = 0; i < m->n_edges && !in.bad; i++) {
        struct msg_edge *e = &m->edge[i];

        e->rank = rd_u32(&in.r);
        e->flags = rd_u32(&in.r);
        e->below = rd_u64(&in.r);
        e->above = rd_u64(&in.r);
        e->room = e->flags & MSG_EDGE_LIMITED
                      ? in_u32(&in, "room", 0, MSG_ALL_ROOM)
                      : 0;
        (void)in_range(&in, "above", e->above & (above | e->below), 0, 0);
        above |= e->above;
    }
    return in_end(&in);
}

struct msg_round
msg_read_round(struct in *in)
{
    struct msg_round m;

    m.id = rd_u64(&in->r);
    m.n_sums = rd_u64(&in->r);
    m.bits = in_u32(in, "bits", 0, 32);
    m.is_second = read_flag(in, "second");
    return m;
}

int
msg_get_repeat(struct msg_round *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_REPEAT, p, n, err);

    *m = msg_read_round(&in);
    return in_end(&in);
}

struct msg_pieces
msg_read_pieces(struct in *in)
{
    struct msg_pieces m;
    uint64_t flags;

    m.round = rd_u64(&in->r);
    m.has_sums = read_flag(in, "sums");
    flags = in_range(in, "flags", rd_u8(&in->r), 0, HAS_MOVES | PINS_SUMS);
    m.has_moves = flags & HAS_MOVES;
    m.pins_sums = flags & PINS_SUMS;
    return m;
}

bool
msg_read_entry(struct in *in, uint32_t n_pieces, struct msg_entry *m)
{
    unsigned bits;

    if (rd_done(&in->r))
        return false;
    bits = rd_u8(&in->r);
    m->form = (enum msg_form)in_range(in, "form", bits & FORM_MASK, 0,
                                      MSG_FORM_NARROW);
    m->precision = (uint8_t)in_range(
        in, "precision", (bits & (HAS_WEIGHTS - 1)) >> PRECISION_SHIFT, 0, 2);
    m->piece = in_u32(in, "piece", 0, n_pieces - 1);
    m->n_bytes = rd_u32(&in->r);
    m->at = m->form == MSG_FORM_NARROW ? rd_u64(&in->r) : 0;
    if (bits & HAS_WEIGHTS) {
        m->factor = in_number(in, "factor", 0, MAX_WEIGHT);
        m->weight = in_number(in, "weight", 0, MAX_WEIGHT);
    }
    return !in->bad && !in->r.bad;
}

int
msg_get_memory(struct msg_memory *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_MEMORY, p, n, err);

    m->pid = rd_u32(&in.r);
    m->push_fd = rd_u32(&in.r);
    m->sums_fd = rd_u32(&in.r);
    m->token = rd_u64(&in.r);
    return in_end(&in);
}

int
msg_get_receipt(uint64_t *round, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_RECEIPT, p, n, err);

    *round = rd_u64(&in.r);
    return in_end(&in);
}
