/* SPDX-License-Identifier: Apache-2.0 */
#include "net/wire/msg_servers.h"

#include "base/buf.h"
#include "base/err.h"
#include "ebsp/policy.h"
#include "net/wire/fields.h"

#include <float.h>
#include <string.h>

/* ---- encoding ------------------------------------------------------------ */

static void
out_list(struct buf *b, const struct msg_list *list)
{
    buf_u32(b, list->n);
    if (list->n > 0)
        buf_add(b, list->bytes, list->n);
}

void
msg_put_serve(struct buf *b, const struct msg_serve *m)
{
    buf_str(b, m->host);
    buf_u32(b, m->tls);
    buf_u64(b, m->first);
    buf_u64(b, m->count);
    buf_u64(b, m->version);
    buf_u64(b, m->updates);
    buf_u64(b, m->outer_updates);
    out_list(b, &m->counts);
}

void
msg_put_serving(struct buf *b, const struct msg_serving *m)
{
    buf_u32(b, m->port);
}

void
msg_put_servers(struct buf *b, const struct msg_servers *m)
{
    buf_u32(b, m->tls);
    buf_u32(b, m->n);
    for (uint32_t i = 0; i < m->n; i++) {
        buf_str(b, m->server[i].host);
        buf_u32(b, m->server[i].port);
        buf_u64(b, m->server[i].first);
        buf_u64(b, m->server[i].count);
    }
}

void
msg_put_command(struct buf *b, const struct msg_command *m)
{
    buf_u32(b, m->command);
    buf_u32(b, m->rank);
    buf_u32(b, m->life);
    buf_u64(b, m->iteration);
    buf_u32(b, m->keep);
    buf_u8(b, m->is_exact);
    buf_u32(b, m->bits);
    buf_u32(b, m->kind);
    buf_u32(b, m->plane);
    buf_f64(b, m->weight);
    buf_f64(b, m->lr);
    buf_f64(b, m->norm);
    buf_u64(b, m->key);
    out_list(b, &m->list);
}

void
msg_put_square(struct buf *b, const struct msg_square *m)
{
    buf_f64(b, m->square);
}

void
msg_put_missing(struct buf *b, const struct msg_missing *m)
{
    buf_u64(b, m->servers);
}

void
msg_put_have(struct buf *b, const struct msg_have *m)
{
    buf_u32(b, m->rank);
    buf_u32(b, m->life);
    buf_u64(b, m->iteration);
    buf_u64(b, m->received);
    buf_u64(b, m->sent);
}

void
msg_put_open(struct buf *b, const struct msg_open *m)
{
    buf_u64(b, m->iteration);
    buf_u32(b, m->params);
    buf_u8(b, m->is_packed);
    buf_u32(b, m->bits);
}

/* ---- decoding ------------------------------------------------------------ */

static void
in_floats(struct in *in, uint64_t *first, uint64_t *count)
{
    *first = in_u64(in, "first", 0, WIRE_MAX_FLOATS);
    *count = in_u64(in, "count", 1, WIRE_MAX_FLOATS);
}

static bool
in_flag(struct in *in, const char *field)
{
    return in_range(in, field, rd_u8(&in->r), 0, 1) != 0;
}

static void
in_list(struct in *in, struct msg_list *list)
{
    list->n = rd_u32(&in->r);
    list->bytes = rd_skip(&in->r, list->n);
}

int
msg_get_serve(struct msg_serve *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_SERVE, p, n, err);

    in_host(&in, m->host);
    m->tls = in_u32(&in, "tls", 0, 1) != 0;
    in_floats(&in, &m->first, &m->count);
    m->version = rd_u64(&in.r);
    m->updates = rd_u64(&in.r);
    m->outer_updates = rd_u64(&in.r);
    in_list(&in, &m->counts);
    return in_end(&in);
}

int
msg_get_serving(struct msg_serving *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_SERVING, p, n, err);

    m->port = (uint16_t)in_u32(&in, "port", 1, UINT16_MAX);
    return in_end(&in);
}

int
msg_get_servers(struct msg_servers *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_SERVERS, p, n, err);
    uint64_t at = 0;

    m->tls = in_u32(&in, "tls", 0, 1) != 0;
    m->n = in_u32(&in, "n", 1, WIRE_MAX_SERVERS);
    for (uint32_t i = 0; i < m->n && !in.bad && !in.r.bad; i++) {
        struct msg_server *s = &m->server[i];

        in_host(&in, s->host);
        s->port = (uint16_t)in_u32(&in, "port", 1, UINT16_MAX);
        in_floats(&in, &s->first, &s->count);
        in_range(&in, "first", s->first, at, at);
        at = s->first + s->count;
    }
    return in_end(&in);
}

int
msg_get_command(struct msg_command *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_COMMAND, p, n, err);

    m->command = in_u32(&in, "command", 0, SERVER_LAST);
    m->rank = rd_u32(&in.r);
    m->life = rd_u32(&in.r);
    m->iteration = rd_u64(&in.r);
    m->keep = in_u32(&in, "keep", 0, 1) != 0;
    m->is_exact = in_flag(&in, "exact");
    m->bits = in_u32(&in, "bits", 0, 32);
    m->kind = rd_u32(&in.r);
    if (m->kind != (EBSP_PUSH_DELTA | EBSP_RELEASE_LEVELS))
        in_range(&in, "kind", m->kind, 0, EBSP_PUSH_MODEL);
    m->plane = in_u32(&in, "plane", 0, WIRE_MAX_PLANE);
    m->weight = in_number(&in, "weight", -DBL_MAX, DBL_MAX);
    m->lr = in_number(&in, "lr", -DBL_MAX, DBL_MAX);
    m->norm = rd_f64(&in.r);
    m->key = rd_u64(&in.r);
    in_list(&in, &m->list);
    return in_end(&in);
}

int
msg_get_square(struct msg_square *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_SQUARE, p, n, err);

    m->square = rd_f64(&in.r);
    return in_end(&in);
}

int
msg_get_missing(struct msg_missing *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_MISSING, p, n, err);

    m->servers = in_u64(&in, "servers", 1, UINT64_MAX);
    return in_end(&in);
}

int
msg_get_have(struct msg_have *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_HAVE, p, n, err);

    m->rank = rd_u32(&in.r);
    m->life = rd_u32(&in.r);
    m->iteration = in_u64(&in, "iteration", 1, UINT64_MAX);
    m->received = in_u64(&in, "received", 0, INT64_MAX);
    m->sent = in_u64(&in, "sent", 0, INT64_MAX);
    return in_end(&in);
}

int
msg_get_open(struct msg_open *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_OPEN, p, n, err);

    m->iteration = in_u64(&in, "iteration", 1, UINT64_MAX);
    m->params = in_u32(&in, "params", 0, 1) != 0;
    m->is_packed = in_flag(&in, "packed");
    m->bits = in_u32(&in, "bits", 0, 32);
    return in_end(&in);
}
