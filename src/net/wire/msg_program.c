/* SPDX-License-Identifier: Apache-2.0 */
#include "net/wire/msg_program.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"

#include <math.h>

#define BATCH_BYTES   8
#define SETTING_BYTES 49

/* ---- encoding ------------------------------------------------------------ */

void
msg_put_deal(struct buf *b, const struct msg_deal *m)
{
    buf_u32(b, m->flags);
    buf_u32(b, m->steps);
    buf_u64(b, m->steps_done);
    buf_u64(b, m->steps_each);
    buf_u32(b, m->workers);
    buf_u64(b, m->serial);
    buf_u32(b, m->n);
    buf_u32(b, m->notice_size);
}

void
msg_put_ask(struct buf *b, const struct msg_ask *m)
{
    buf_u32(b, m->epoch);
    buf_u8(b, m->wants);
    buf_u64(b, m->serial);
    buf_u64(b, m->order);
}

void
msg_put_used(struct buf *b, const struct msg_used *m)
{
    buf_u8(b, (uint8_t)m->kind);
    buf_u64(b, m->serial);
    buf_u8(b, m->has_loss);
    buf_i64(b, m->away_ns);
    buf_f64(b, m->weight);
    buf_u64(b, m->epoch_end);
    buf_u32(b, m->n_groups);
    buf_u32(b, m->n_tensors);
    buf_u32(b, m->notice_size);
}

void
msg_put_setting(struct buf *b, const struct msg_setting *m)
{
    buf_f64(b, m->lr);
    buf_f64(b, m->decay);
    buf_f64(b, m->momentum);
    buf_f64(b, m->beta1);
    buf_f64(b, m->beta2);
    buf_f64(b, m->epsilon);
    buf_u8(b, m->nesterov);
}

void
msg_put_number(struct buf *b, const struct msg_number *m)
{
    buf_str(b, m->name);
    buf_f64(b, m->value);
}

void
msg_put_total(struct buf *b, const struct msg_total *m)
{
    buf_u64(b, m->key);
    buf_u32(b, m->epoch);
    buf_u32(b, m->workers);
    buf_u32(b, m->n);
    for (uint32_t i = 0; i < m->n; i++)
        buf_f64(b, m->value[i]);
}

void
msg_put_journal(struct buf *b, const struct msg_journal *m)
{
    buf_u8(b, (uint8_t)m->verb);
    buf_u64(b, m->serial);
    buf_u64(b, m->offset);
    buf_u32(b, m->n);
    if (m->n > 0)
        buf_add(b, m->bytes, m->n);
}

/* ---- decoding ------------------------------------------------------------ */

static int
check(bool is_right, uint16_t type, struct err *err)
{
    return is_right
               ? 0
               : err_set(err, ERR_PROTO, "%s is malformed", msg_name(type));
}

/* A reader for the next n bytes of r. */
static struct rd
take(struct rd *r, size_t n)
{
    struct rd part = *r;

    (void)rd_skip(r, n);
    part.end = r->p;
    return part;
}

int
msg_get_deal(struct msg_deal *m, const void *p, size_t n, struct err *err)
{
    struct rd r;

    rd_init(&r, p, n);
    m->flags = rd_u32(&r);
    m->steps = rd_u32(&r);
    m->steps_done = rd_u64(&r);
    m->steps_each = rd_u64(&r);
    m->workers = rd_u32(&r);
    m->serial = rd_u64(&r);
    m->n = rd_u32(&r);
    m->notice_size = rd_u32(&r);
    m->batches = take(&r, (size_t)m->n * BATCH_BYTES);
    m->notice = rd_skip(&r, m->notice_size);
    return check(rd_done(&r) && m->flags < 2 * MSG_DEAL_OVER &&
                     m->steps <= WIRE_MAX_STEPS && m->n <= WIRE_MAX_DEALT &&
                     m->notice_size <= WIRE_MAX_NOTICE,
                 MSG_DEAL, err);
}

int
msg_get_ask(struct msg_ask *m, const void *p, size_t n, struct err *err)
{
    struct rd r;

    rd_init(&r, p, n);
    m->epoch = rd_u32(&r);
    m->wants = rd_u8(&r);
    m->serial = rd_u64(&r);
    m->order = rd_u64(&r);
    return check(rd_done(&r), MSG_ASK, err);
}

int
msg_get_used(struct msg_used *m, const void *p, size_t n, struct err *err)
{
    struct rd r;
    uint8_t kind;

    rd_init(&r, p, n);
    kind = rd_u8(&r);
    m->kind = (enum msg_used_kind)kind;
    m->serial = rd_u64(&r);
    m->has_loss = rd_u8(&r);
    m->away_ns = rd_i64(&r);
    m->weight = rd_f64(&r);
    m->epoch_end = rd_u64(&r);
    m->n_groups = rd_u32(&r);
    m->n_tensors = rd_u32(&r);
    m->notice_size = rd_u32(&r);
    m->settings = take(&r, (size_t)m->n_groups * SETTING_BYTES);
    m->absent = rd_skip(&r, m->n_tensors);
    m->notice = rd_skip(&r, m->notice_size);
    return check(rd_done(&r) && kind <= MSG_USED_ENDED && m->away_ns >= 0 &&
                     m->weight >= 0 && m->notice_size <= WIRE_MAX_NOTICE,
                 MSG_USED, err);
}

int
msg_get_setting(struct msg_setting *m, struct rd *r, struct err *err)
{
    const struct {
        const char *name;
        double *value, below;
    } field[] = {
        {"lr", &m->lr, INFINITY},
        {"decay", &m->decay, INFINITY},
        {"momentum", &m->momentum, INFINITY},
        {"beta1", &m->beta1, 1},
        {"beta2", &m->beta2, 1},
        {"epsilon", &m->epsilon, INFINITY},
    };

    for (size_t i = 0; i < ARRAY_LEN(field); i++) {
        double v = *field[i].value = rd_f64(r);

        if (!(v >= 0 && v < field[i].below))
            return err_set(err, ERR_CONFIG,
                           "its optimizer's %s is %g, expected at least 0 and "
                           "less than %g",
                           field[i].name, v, field[i].below);
    }
    m->nesterov = rd_u8(r);
    return 0;
}

int
msg_get_number(struct msg_number *m, struct rd *r, struct err *err)
{
    rd_str(r, m->name, sizeof m->name);
    m->value = rd_f64(r);
    return check(!r->bad && *m->name, MSG_TELL, err);
}

int
msg_get_total(struct msg_total *m, const void *p, size_t n, struct err *err)
{
    struct rd r;

    rd_init(&r, p, n);
    m->key = rd_u64(&r);
    m->epoch = rd_u32(&r);
    m->workers = rd_u32(&r);
    m->n = rd_u32(&r);
    for (uint32_t i = 0; i < m->n && i < WIRE_MAX_ADDENDS; i++)
        m->value[i] = rd_f64(&r);
    return check(rd_done(&r) && m->n <= WIRE_MAX_ADDENDS, MSG_TOTAL, err);
}

int
msg_get_journal(struct msg_journal *m, const void *p, size_t n, struct err *err)
{
    struct rd r;
    uint8_t verb;
    bool has_bytes;

    rd_init(&r, p, n);
    verb = rd_u8(&r);
    has_bytes = verb == MSG_JOURNAL_WRITE || verb == MSG_JOURNAL_BYTES;
    m->verb = (enum msg_journal_verb)verb;
    m->serial = rd_u64(&r);
    m->offset = rd_u64(&r);
    m->n = rd_u32(&r);
    m->bytes = rd_skip(&r, m->n);
    return check(rd_done(&r) && verb <= MSG_JOURNAL_BYTES &&
                     m->n <= (has_bytes ? WIRE_MAX_JOURNAL : 0),
                 MSG_JOURNAL, err);
}
