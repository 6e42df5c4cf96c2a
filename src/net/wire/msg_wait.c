/* SPDX-License-Identifier: Apache-2.0 */
#include "net/wire/msg_wait.h"

#include "base/buf.h"
#include "net/wire/fields.h"

void
msg_put_wait(struct buf *b, const struct msg_wait *m)
{
    buf_u32(b, m->kind);
    buf_u64(b, m->done);
    buf_u64(b, m->total);
    out_text(b, m->text, sizeof m->text);
}

int
msg_get_wait(struct msg_wait *m, const void *p, size_t n, struct err *err)
{
    struct in in = in_init(MSG_BEAT, p, n, err);

    m->kind = in_u32(&in, "kind", 0, MSG_WAIT_TURN);
    m->done = in_u64(&in, "done", 0, INT64_MAX);
    m->total = in_u64(&in, "total", 0, INT64_MAX);
    in_text(&in, "text", m->text, sizeof m->text);
    return in_end(&in);
}
