/* SPDX-License-Identifier: Apache-2.0 */
#include "net/wire/msg.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "ebsp/policy.h"
#include "net/wire/fields.h"

#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <string.h>

#define CURSOR_BYTES 20  /* epoch, shard, first, count */
#define PUSH_BYTES   116 /* of one that is not long */

static const char *const names[] = {
    [MSG_CHALLENGE] = "CHALLENGE",
    [MSG_HELLO] = "HELLO",
    [MSG_WELCOME] = "WELCOME",
    [MSG_READY] = "READY",
    [MSG_ORDER] = "ORDER",
    [MSG_PUSH] = "PUSH",
    [MSG_BEAT] = "BEAT",
    [MSG_STOP] = "STOP",
    [MSG_BYE] = "BYE",
    [MSG_ERROR] = "ERROR",
    [MSG_FETCH] = "FETCH",
    [MSG_DATA] = "DATA",
    [MSG_PIECE] = "PIECE",
    [MSG_EMULATE] = "EMULATE",
    [MSG_SERVE] = "SERVE",
    [MSG_SERVING] = "SERVING",
    [MSG_SERVERS] = "SERVERS",
    [MSG_COMMAND] = "COMMAND",
    [MSG_HAVE] = "HAVE",
    [MSG_OPEN] = "OPEN",
    [MSG_MODEL] = "MODEL",
    [MSG_ACCEPT] = "ACCEPT",
    [MSG_INITIAL] = "INITIAL",
    [MSG_DEAL] = "DEAL",
    [MSG_ASK] = "ASK",
    [MSG_USED] = "USED",
    [MSG_TELL] = "TELL",
    [MSG_PEERS] = "PEERS",
    [MSG_SETTLE] = "SETTLE",
    [MSG_MIX] = "MIX",
    [MSG_SUMMED] = "SUMMED",
    [MSG_INSTALL] = "INSTALL",
    [MSG_WANT] = "WANT",
    [MSG_GIVE] = "GIVE",
    [MSG_SEVER] = "SEVER",
    [MSG_COLLECT] = "COLLECT",
    [MSG_RESULT] = "RESULT",
    [MSG_REPORT] = "REPORT",
    [MSG_SQUARE] = "SQUARE",
    [MSG_TOTAL] = "TOTAL",
    [MSG_OFFER] = "OFFER",
    [MSG_ADMIT] = "ADMIT",
    [MSG_START] = "START",
    [MSG_KILL] = "KILL",
    [MSG_OUTPUT] = "OUTPUT",
    [MSG_ENDED] = "ENDED",
    [MSG_VALUES] = "VALUES",
    [MSG_PIECES] = "PIECES",
    [MSG_PLAN] = "PLAN",
    [MSG_REPEAT] = "REPEAT",
    [MSG_RECEIPT] = "RECEIPT",
    [MSG_MEMORY] = "MEMORY",
    [MSG_MAPPED] = "MAPPED",
    [MSG_MISSING] = "MISSING",
    [MSG_SCRIPT] = "SCRIPT",
    [MSG_TRAINER] = "TRAINER",
    [MSG_LINK] = "LINK",
    [MSG_LINKED] = "LINKED",
    [MSG_GAUGE] = "GAUGE",
    [MSG_ECHO] = "ECHO",
    [MSG_PASSES] = "PASSES",
    [MSG_GRANT] = "GRANT",
    [MSG_BLOB] = "BLOB",
    [MSG_RESCUE] = "RESCUE",
    [MSG_JOURNAL] = "JOURNAL",
};

const char *
msg_name(uint16_t type)
{
    if (type < ARRAY_LEN(names) && names[type])
        return names[type];
    return "?";
}

/* ---- encoding ------------------------------------------------------------ */

void
msg_put_challenge(struct buf *b, const struct msg_challenge *m)
{
    buf_add(b, m->nonce, sizeof m->nonce);
}

void
msg_put_hello(struct buf *b, const struct msg_hello *m)
{
    buf_u32(b, m->rank);
    buf_u32(b, m->life);
    buf_add(b, m->nonce, sizeof m->nonce);
    buf_add(b, m->proof, sizeof m->proof);
    out_text(b, m->host, sizeof m->host);
    buf_u64(b, m->pid);
}

void
msg_put_welcome(struct buf *b, const struct msg_welcome *m)
{
    buf_add(b, m->proof, sizeof m->proof);
}

void
msg_put_ready(struct buf *b, const struct msg_ready *m)
{
    buf_u64(b, m->segments_hash);
    buf_u64(b, m->n_floats);
    buf_u64(b, m->data_hash);
    buf_i64(b, m->setup_ns);
    buf_u64(b, m->build_hash);
}

static void
put_terms(struct buf *b, const struct msg_terms *t)
{
    buf_i64(b, t->limit_ns);
    buf_f64(b, t->kept);
    buf_f64(b, t->own);
    buf_f64(b, t->pulled);
    buf_f64(b, t->width);
}

static void
put_cursor(struct buf *b, const struct msg_cursor *c)
{
    buf_u32(b, c->epoch);
    buf_u32(b, c->shard);
    buf_u64(b, c->first);
    buf_u32(b, c->count);
}

void
msg_put_order(struct buf *b, const struct msg_order *m)
{
    buf_u64(b, m->iteration);
    buf_u64(b, m->version);
    buf_u32(b, m->flags);
    buf_u32(b, m->contribution);
    buf_u32(b, m->slot);
    buf_f64(b, m->lr);
    buf_i64(b, m->held_ns);
    if (m->flags & MSG_ORDER_TERMS)
        put_terms(b, &m->terms);
    if (m->flags & MSG_ORDER_BITS)
        buf_u32(b, m->bits);
    if (m->flags & MSG_ORDER_TASK)
        buf_u32(b, m->task);
    if (m->flags & MSG_ORDER_STAGE)
        buf_u32(b, m->follows);
    if (m->flags & MSG_ORDER_OVERLAP)
        buf_u32(b, m->overlap);
    if (m->flags & MSG_ORDER_NEXT)
        put_cursor(b, &m->next);
    buf_u32(b, m->n_steps);
    for (uint32_t i = 0; i < m->n_steps + m->overlap; i++)
        put_cursor(b, &m->step[i]);
}

void
msg_put_push(struct buf *b, const struct msg_push *m)
{
    buf_u64(b, m->iteration);
    buf_u64(b, m->version);
    buf_u64(b, m->samples);
    buf_u64(b, m->correct);
    buf_u32(b, m->n_steps);
    buf_u32(b, m->flags);
    buf_f64(b, m->loss);
    buf_f64(b, m->norm);
    out_times(b, &m->times);
    buf_u32(b, m->factor);
    if (m->is_long) {
        buf_f64(b, m->distance);
        buf_u64(b, m->missing);
    }
}

void
msg_put_piece(struct buf *b, const struct msg_piece *m)
{
    buf_u64(b, m->iteration);
    buf_u64(b, m->first);
    buf_u64(b, m->count);
}

void
msg_put_values(struct buf *b, const struct msg_values *m)
{
    buf_u64(b, m->iteration);
    buf_u32(b, m->kind);
}

void
msg_put_bye(struct buf *b, const struct msg_bye *m)
{
    buf_u64(b, m->iterations);
    buf_i64(b, m->wall_ns);
    out_times(b, &m->times);
}

void
msg_put_error(struct buf *b, const struct msg_error *m)
{
    buf_u32(b, m->code);
    out_text(b, m->text, sizeof m->text);
}

void
msg_put_fetch(struct buf *b, const struct msg_fetch *m)
{
    buf_u64(b, m->data_hash);
    buf_u64(b, m->offset);
}

void
msg_put_data(struct buf *b, const struct msg_data *m)
{
    buf_u64(b, m->offset);
    buf_u64(b, m->total);
}

/* ---- decoding ------------------------------------------------------------ */

static void
in_terms(struct in *in, struct msg_terms *t)
{
    t->limit_ns = in_time(in, "limit_ns");
    t->kept = in_number(in, "kept", -DBL_MAX, DBL_MAX);
    t->own = in_number(in, "own", 0, 1);
    t->pulled = in_number(in, "pulled", 0, 1);
    t->width = in_number(in, "width", 0, 1);
}

int
msg_get_challenge(struct msg_challenge *m, const void *p, size_t n,
                  struct err *err)
{
    struct in in = in_init(MSG_CHALLENGE, p, n, err);

    rd_bytes(&in.r, m->nonce, sizeof m->nonce);
    return in_end(&in);
}

int
msg_get_hello(struct msg_hello *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_HELLO, p, n, err);

    m->rank = rd_u32(&in.r);
    m->life = rd_u32(&in.r);
    rd_bytes(&in.r, m->nonce, sizeof m->nonce);
    rd_bytes(&in.r, m->proof, sizeof m->proof);
    in_text(&in, "host", m->host, sizeof m->host);
    m->pid = rd_u64(&in.r);
    return in_end(&in);
}

int
msg_get_welcome(struct msg_welcome *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_WELCOME, p, n, err);

    rd_bytes(&in.r, m->proof, sizeof m->proof);
    return in_end(&in);
}

int
msg_get_ready(struct msg_ready *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_READY, p, n, err);

    m->segments_hash = rd_u64(&in.r);
    m->n_floats = in_u64(&in, "n_floats", 1, FRAME_MAX_BULK / sizeof(float));
    m->data_hash = rd_u64(&in.r);
    m->setup_ns = in_time(&in, "setup_ns");
    m->build_hash = rd_u64(&in.r);
    return in_end(&in);
}

static void
in_cursor(struct in *in, struct msg_cursor *c)
{
    c->epoch = rd_u32(&in->r);
    c->shard = rd_u32(&in->r);
    c->first = rd_u64(&in->r);
    c->count = in_u32(in, "count of a step", 1, UINT32_MAX);
    in_range(in, "first sample of a step", c->first, 0, UINT64_MAX - c->count);
}

/* The caller has checked that exactly m->n_steps cursors are left. */
static int
get_steps(struct in *in, struct msg_order *m)
{
    m->step = mem_alloc(m->n_steps + m->overlap, sizeof *m->step);
    if (!m->step)
        return err_nomem(in->err);
    for (uint32_t i = 0; i < m->n_steps + m->overlap; i++)
        in_cursor(in, &m->step[i]);
    return in_end(in);
}

static bool
is_for_stage(const struct msg_order *m)
{
    const uint32_t allowed = MSG_ORDER_STAGE | MSG_ORDER_TASK | MSG_ORDER_FRESH;

    return !(m->flags & ~allowed) &&
           (m->contribution == EBSP_PUSH_GRADIENT ||
            (m->contribution == EBSP_PUSH_PASS && m->n_steps == 1));
}

int
msg_get_order(struct msg_order *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_ORDER, p, n, err);
    bool has_terms;

    *m = (struct msg_order){0};
    m->iteration = in_u64(&in, "iteration", 1, UINT64_MAX);
    m->version = rd_u64(&in.r);
    m->flags = rd_u32(&in.r);
    if (in_wrong(&in,
                 m->flags & ~(uint32_t)(MSG_ORDER_PULLS | MSG_ORDER_SIZED |
                                        MSG_ORDER_FRESH | MSG_ORDER_TERMS |
                                        MSG_ORDER_PARTIAL | MSG_ORDER_LEVELS |
                                        MSG_ORDER_BITS | MSG_ORDER_OVERLAP |
                                        MSG_ORDER_TASK | MSG_ORDER_ANCHOR |
                                        MSG_ORDER_NEXT)))
        err_set(err, ERR_PROTO, "ORDER: unknown bits in flags %#" PRIx32,
                m->flags);
    has_terms = m->flags & MSG_ORDER_TERMS;
    m->contribution = in_u32(&in, "contribution", 0,
                             m->flags & MSG_ORDER_STAGE ? EBSP_PUSH_PASS
                             : has_terms                ? EBSP_PUSH_LOCAL
                                                        : EBSP_PUSH_MODEL);
    m->slot = rd_u32(&in.r);
    m->lr = rd_f64(&in.r);
    if (in_wrong(&in, !isfinite(m->lr) || m->lr < 0))
        err_set(err, ERR_PROTO, "ORDER: lr is %g, expected at least 0", m->lr);
    m->held_ns = in_time(&in, "held_ns");
    if (has_terms)
        in_terms(&in, &m->terms);
    if (m->flags & MSG_ORDER_BITS)
        m->bits = in_u32(&in, "bits", 4, 32);
    if (in_wrong(&in, m->bits & (m->bits - 1)))
        err_set(err, ERR_PROTO,
                "ORDER: bits is %" PRIu32 ", expected 4, 8, 16 or 32", m->bits);
    if (m->flags & MSG_ORDER_TASK)
        m->task = in_u32(&in, "task", 1, UINT32_MAX);
    if (m->flags & MSG_ORDER_STAGE)
        m->follows = in_u32(&in, "follows", 0, (1u << MSG_VALUES_KINDS) - 1);
    if (m->flags & MSG_ORDER_OVERLAP)
        m->overlap = in_u32(&in, "overlap", 1, WIRE_MAX_STEPS - 1);
    if (in_wrong(&in, m->overlap > 0 && (m->contribution != EBSP_PUSH_DELTA ||
                                         m->terms.width > 0)))
        err_set(err, ERR_PROTO, "ORDER: only a delta has an overlap");
    if (m->flags & MSG_ORDER_NEXT)
        in_cursor(&in, &m->next);
    m->n_steps =
        in_u32(&in, "n_steps",
               has_terms && m->contribution != EBSP_PUSH_GRADIENT ? 0 : 1,
               WIRE_MAX_STEPS - m->overlap);
    if (in_wrong(&in, (m->flags & MSG_ORDER_PARTIAL) &&
                          (m->contribution != EBSP_PUSH_GRADIENT ||
                           m->n_steps > 1 || m->terms.limit_ns == 0 ||
                           m->terms.limit_ns > INT64_MAX / 2)))
        err_set(err, ERR_PROTO,
                "ORDER: a partial one is for one gradient, with a limit");
    if (in_wrong(&in, (m->flags & MSG_ORDER_STAGE) && !is_for_stage(m)))
        err_set(err, ERR_PROTO,
                "ORDER: a stage is ordered one pass or its sum, and no more");
    /* Checked first, so that a small body cannot cause a large allocation. */
    if (!in.bad && !in.r.bad &&
        (size_t)(in.r.end - in.r.p) ==
            ((size_t)m->n_steps + m->overlap) * CURSOR_BYTES) {
        if (get_steps(&in, m) == 0)
            return 0;
        msg_order_release(m);
        return -1;
    }
    if (!in.bad && !in.r.bad)
        return err_set(err, ERR_PROTO,
                       "ORDER: n_steps is %" PRIu32
                       ", but %td bytes of steps follow",
                       m->n_steps, in.r.end - in.r.p);
    return in_end(&in);
}

void
msg_order_release(struct msg_order *m)
{
    mem_free(m->step);
    m->step = NULL;
    m->n_steps = m->overlap = 0;
}

int
msg_get_push(struct msg_push *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_PUSH, p, n, err);

    *m = (struct msg_push){.is_long = n >= PUSH_BYTES + sizeof(double)};
    m->iteration = in_u64(&in, "iteration", 1, UINT64_MAX);
    m->version = rd_u64(&in.r);
    m->samples = in_u64(&in, "samples", m->is_long ? 0 : 1, INT64_MAX);
    m->correct = in_u64(&in, "correct", 0, m->samples);
    m->n_steps = in_u32(&in, "n_steps", m->is_long ? 0 : 1, WIRE_MAX_STEPS);
    m->flags =
        in_u32(&in, "flags", 0, m->is_long ? MSG_PUSH_STAYS : MSG_PUSH_SERVED);
    m->loss = rd_f64(&in.r); /* any value of the network, NaN too */
    m->norm = rd_f64(&in.r);
    if (in_wrong(&in, m->norm < 0))
        err_set(err, ERR_PROTO, "PUSH: norm is %g, expected at least 0",
                m->norm);
    in_times(&in, &m->times);
    m->factor = rd_u32(&in.r);
    if (m->is_long) {
        m->distance = rd_f64(&in.r);
        m->missing = rd_u64(&in.r);
    }
    if (in_wrong(&in, m->distance < 0))
        err_set(err, ERR_PROTO, "PUSH: distance is %g, expected at least 0",
                m->distance);
    return in_end(&in);
}

int
msg_get_piece(struct msg_piece *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_PIECE, p, n, err);

    m->iteration = in_u64(&in, "iteration", 1, UINT64_MAX);
    m->first = in_u64(&in, "first", 0, FRAME_MAX_BULK / sizeof(float));
    m->count = in_u64(&in, "count", 1, FRAME_MAX_BULK / sizeof(float));
    return in_end(&in);
}

int
msg_get_values(struct msg_values *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_VALUES, p, n, err);

    m->iteration = in_u64(&in, "iteration", 1, UINT64_MAX);
    m->kind = in_u32(&in, "kind", 0, MSG_VALUES_KINDS - 1);
    return in_end(&in);
}

int
msg_get_bye(struct msg_bye *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_BYE, p, n, err);

    m->iterations = rd_u64(&in.r);
    m->wall_ns = in_time(&in, "wall_ns");
    in_times(&in, &m->times);
    return in_end(&in);
}

static bool
is_code(uint32_t code)
{
    return (code >= ERR_FAIL && code <= ERR_TARGET) || code == ERR_BUG;
}

int
msg_get_error(struct msg_error *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_ERROR, p, n, err);

    m->code = rd_u32(&in.r);
    if (in_wrong(&in, !is_code(m->code)))
        err_set(err, ERR_PROTO, "ERROR: code %" PRIu32 " is unknown", m->code);
    in_text(&in, "text", m->text, sizeof m->text);
    return in_end(&in);
}

int
msg_get_fetch(struct msg_fetch *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_FETCH, p, n, err);

    m->data_hash = rd_u64(&in.r);
    m->offset = in_u64(&in, "offset", 0, FRAME_MAX_BULK);
    in_range(&in, "rest of the offset by 4", m->offset % 4, 0, 0);
    return in_end(&in);
}

int
msg_get_data(struct msg_data *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_DATA, p, n, err);

    m->offset = rd_u64(&in.r);
    m->total = in_u64(&in, "total", 1, FRAME_MAX_BULK * 2);
    in_range(&in, "offset", m->offset, 0, m->total - 1);
    return in_end(&in);
}
