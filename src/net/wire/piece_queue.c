/* SPDX-License-Identifier: Apache-2.0 */
#include "net/wire/piece_queue.h"

#include "base/err.h"
#include "base/mem.h"

void
piece_queue_release(struct piece_queue *q)
{
    mem_free(q->part);
    *q = (struct piece_queue){0};
}

static bool
extend_last(struct piece_queue *q, size_t first, size_t count)
{
    struct piece *last = piece_queue_is_empty(q) ? NULL : &q->part[q->n - 1];

    if (!last ||
        (last->first + last->count != first && first + count != last->first))
        return false;
    last->first = first < last->first ? first : last->first;
    last->count += count;
    return true;
}

int
piece_queue_add(struct piece_queue *q, size_t first, size_t count,
                struct err *err)
{
    if (extend_last(q, first, count))
        return 0;
    if (piece_queue_is_empty(q))
        q->next = q->n = 0;
    if (q->n == q->cap) {
        size_t cap = 2 * q->cap + 16;
        struct piece *more = mem_resize(q->part, q->cap, cap, sizeof *more);

        if (!more)
            return err_nomem(err);
        q->part = more;
        q->cap = cap;
    }
    q->part[q->n++] = (struct piece){first, count};
    return 0;
}

struct piece
piece_queue_take(struct piece_queue *q)
{
    struct piece *part = &q->part[q->next];
    struct piece x = {part->first,
                      part->count < PIECE_MAX ? part->count : PIECE_MAX};

    part->first += x.count;
    part->count -= x.count;
    q->next += part->count == 0;
    return x;
}
