/* SPDX-License-Identifier: Apache-2.0 */
#include "core/sum/range_in.h"

#include "base/err.h"
#include "base/mem.h"
#include "net/io/ranges.h"

void
range_in_release(struct range_in *in)
{
    mem_free(in->packed);
    in->packed = NULL;
}

static int
read_range(struct range_in *in, struct msg_range *m, const struct frame_head *h,
           const void *body, struct err *err)
{
    if (msg_get_range(m, in->range.first + in->range.count, body, h->body_len,
                      err) != 0 ||
        (m->is_packed && in->codec &&
         range_codec_choose(in->codec, m->bits, err) != 0))
        return -1;
    if (m->first < in->range.first ||
        (m->is_packed
             ? !in->codec || !in->codec->codec || h->bulk_len > RANGES_MAX_BULK
             : h->bulk_len != m->count * sizeof *in->v))
        return err_set(err, ERR_PROTO, "unexpected RANGE");
    return 0;
}

int
range_in_place(struct range_in *in, const struct frame_head *h,
               const void *body, void **bulk, struct err *err)
{
    struct msg_range m;

    if (read_range(in, &m, h, body, err) != 0)
        return -1;
    if (m.is_packed && !in->packed &&
        !(in->packed = mem_alloc(RANGES_MAX_BULK, 1)))
        return err_nomem(err);
    *bulk = m.is_packed ? in->packed : in->v + (m.first - in->range.first);
    return 0;
}

int
range_in_add(struct range_in *in, const struct frame_head *h, const void *body,
             struct err *err)
{
    struct msg_range m;

    if (read_range(in, &m, h, body, err) != 0)
        return -1;
    in->n_arrived += m.count;
    if (!m.is_packed)
        return 0;
    return codec_decode(in->codec->codec, m.key, m.first, m.count, in->packed,
                        h->bulk_len, in->v + (m.first - in->range.first), err);
}
