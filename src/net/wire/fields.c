/* SPDX-License-Identifier: Apache-2.0 */
#include "net/wire/fields.h"

#include "base/buf.h"
#include "base/err.h"

#include <inttypes.h>
#include <string.h>

static bool
is_printable(char c)
{
    return c >= ' ' && c <= '~';
}

struct in
in_init(uint16_t type, const void *p, size_t n, struct err *err)
{
    struct in in = {.type = type, .err = err};

    rd_init(&in.r, p, n);
    return in;
}

bool
in_wrong(struct in *in, bool wrong)
{
    if (!wrong || in->bad || in->r.bad)
        return false;
    in->bad = true;
    return true;
}

uint64_t
in_range(struct in *in, const char *field, uint64_t v, uint64_t min,
         uint64_t max)
{
    if (in_wrong(in, v < min || v > max))
        err_set(in->err, ERR_PROTO,
                "%s: %s is %" PRIu64 ", expected %" PRIu64 " to %" PRIu64,
                msg_name(in->type), field, v, min, max);
    return v;
}

uint32_t
in_u32(struct in *in, const char *field, uint32_t min, uint32_t max)
{
    return (uint32_t)in_range(in, field, rd_u32(&in->r), min, max);
}

uint64_t
in_u64(struct in *in, const char *field, uint64_t min, uint64_t max)
{
    return in_range(in, field, rd_u64(&in->r), min, max);
}

int64_t
in_time(struct in *in, const char *field)
{
    int64_t v = rd_i64(&in->r);

    if (in_wrong(in, v < 0))
        err_set(in->err, ERR_PROTO, "%s: %s is %" PRId64 ", expected a time",
                msg_name(in->type), field, v);
    return v;
}

double
in_number(struct in *in, const char *field, double min, double max)
{
    double v = rd_f64(&in->r);

    if (in_wrong(in, !(v >= min && v <= max)))
        err_set(in->err, ERR_PROTO, "%s: %s is %g, expected %g to %g",
                msg_name(in->type), field, v, min, max);
    return v;
}

void
in_text(struct in *in, const char *field, char *to, size_t cap)
{
    bool wrong = false;

    rd_str(&in->r, to, cap);
    for (size_t i = 0; to[i]; i++)
        wrong |= !is_printable(to[i]);
    if (in_wrong(in, wrong))
        err_set(in->err, ERR_PROTO, "%s: %s is not printable ASCII",
                msg_name(in->type), field);
}

int
in_end(struct in *in)
{
    if (in->bad)
        return -1;
    if (!rd_done(&in->r))
        return err_set(in->err, ERR_PROTO, "%s: body is too %s",
                       msg_name(in->type), in->r.bad ? "short" : "long");
    return 0;
}

void
in_host(struct in *in, char to[WIRE_HOST_CAP])
{
    in_text(in, "host", to, WIRE_HOST_CAP);
    if (in_wrong(in, !*to || strchr(to, ' ')))
        err_set(in->err, ERR_PROTO, "%s: host is no address or name",
                msg_name(in->type));
}

void
out_text(struct buf *b, const char *text, size_t cap)
{
    size_t n = strnlen(text, cap - 1);

    buf_u32(b, (uint32_t)n);
    for (size_t i = 0; i < n; i++)
        buf_u8(b, (uint8_t)(is_printable(text[i]) ? text[i] : '?'));
}

void
out_times(struct buf *b, const struct work_times *t)
{
    buf_i64(b, t->data_ns);
    buf_i64(b, t->compute_ns);
    buf_i64(b, t->push_ns);
    buf_i64(b, t->wait_ns);
    buf_i64(b, t->pull_ns);
    buf_i64(b, t->push_hidden_ns);
    buf_i64(b, t->pull_hidden_ns);
}

void
in_times(struct in *in, struct work_times *t)
{
    t->data_ns = in_time(in, "data_ns");
    t->compute_ns = in_time(in, "compute_ns");
    t->push_ns = in_time(in, "push_ns");
    t->wait_ns = in_time(in, "wait_ns");
    t->pull_ns = in_time(in, "pull_ns");
    t->push_hidden_ns = in_time(in, "push_hidden_ns");
    t->pull_hidden_ns = in_time(in, "pull_hidden_ns");
}

void
in_address(struct in *in, struct msg_address *a)
{
    in_host(in, a->host);
    a->port = (uint16_t)in_u32(in, "port", 0, UINT16_MAX);
    a->tls = in_u32(in, "tls", 0, 1);
}

void
out_address(struct buf *b, const struct msg_address *a)
{
    buf_str(b, a->host);
    buf_u32(b, a->port);
    buf_u32(b, a->tls);
}
