/* SPDX-License-Identifier: Apache-2.0 */
#include "net/wire/msg_blob.h"

#include "base/buf.h"
#include "net/wire/fields.h"

void
msg_put_blob_place(struct buf *b, const struct msg_blob_place *m)
{
    buf_u64(b, m->id);
    buf_u64(b, m->n_bytes);
    buf_u32(b, m->pid);
    buf_u32(b, m->fd);
}

void
msg_put_blob(struct buf *b, const struct msg_blob *m)
{
    buf_u32(b, m->verb);
    msg_put_blob_place(b, &m->blob);
    buf_u64(b, m->first);
    buf_u64(b, m->count);
    buf_u32(b, m->serial);
}

static uint64_t
read_bytes(struct in *in, const char *field, uint64_t most)
{
    uint64_t n = in_u64(in, field, 0, most);

    (void)in_range(in, "remainder", n % 4, 0, 0);
    return n;
}

struct msg_blob_place
msg_read_blob_place(struct in *in)
{
    struct msg_blob_place m;

    m.id = rd_u64(&in->r);
    m.n_bytes =
        read_bytes(in, "bytes", m.id == WIRE_BLOB_OF_ZEROS ? 0 : WIRE_MAX_BLOB);
    m.pid = rd_u32(&in->r);
    m.fd = rd_u32(&in->r);
    return m;
}

int
msg_get_blob(struct msg_blob *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_BLOB, p, n, err);

    m->verb = in_u32(&in, "verb", BLOB_NEED, BLOB_DROP);
    m->blob = msg_read_blob_place(&in);
    m->first = read_bytes(&in, "first", WIRE_MAX_BLOB);
    m->count = read_bytes(&in, "count", WIRE_MAX_BLOB_PIECE);
    m->serial = rd_u32(&in.r);
    return in_end(&in);
}
