/* SPDX-License-Identifier: Apache-2.0 */
#include "net/wire/vector_in.h"

#include "base/err.h"
#include "net/wire/frame.h"
#include "net/wire/msg.h"

static int
get_piece(struct piece *x, uint64_t id, const struct frame_head *h,
          const void *body, struct err *err)
{
    struct msg_piece m;

    if (msg_get_piece(&m, body, h->body_len, err) != 0)
        return -1;
    if (m.iteration != id)
        return err_set(err, ERR_PROTO,
                       "a piece of iteration %llu, expected %llu",
                       (unsigned long long)m.iteration, (unsigned long long)id);
    *x = (struct piece){m.first, m.count};
    return 0;
}

int
vector_in_place(const struct pieces *coming, uint64_t id,
                const struct frame_head *h, const void *body, float *v,
                void **bulk, struct err *err)
{
    struct piece x;

    if (get_piece(&x, id, h, body, err) != 0 ||
        pieces_check_frame(coming, &x, h->bulk_len, err) != 0)
        return -1;
    *bulk = v + x.first;
    return 0;
}

int
vector_in_check_packed(const struct pieces *coming, uint64_t id,
                       const struct frame_head *h, const void *body,
                       size_t most, struct err *err)
{
    struct piece x;

    if (get_piece(&x, id, h, body, err) != 0 ||
        pieces_check(coming, &x, err) != 0)
        return -1;
    if (x.count != coming->n || h->bulk_len > most)
        return err_set(err, ERR_PROTO,
                       "%zu compressed numbers in %llu bytes, expected %zu in "
                       "at most %zu",
                       x.count, (unsigned long long)h->bulk_len, coming->n,
                       most);
    return 0;
}

int
vector_in_add(struct pieces *coming, uint64_t id, const struct frame_head *h,
              const void *body, struct err *err)
{
    struct piece x;

    if (get_piece(&x, id, h, body, err) != 0)
        return -1;
    pieces_add(coming, &x);
    return 0;
}

int
vector_in_refuse(const struct frame_head *h, struct err *err)
{
    return h->bulk_len
               ? err_set(err, ERR_PROTO, "%s with a bulk", msg_name(h->type))
               : 0;
}
