/* SPDX-License-Identifier: Apache-2.0 */
#include "base/time_queue.h"

#include "base/mem.h"

void
time_queue_release(struct time_queue *q)
{
    mem_free(q->v);
    *q = (struct time_queue){0};
}

static bool
is_before(const struct time_queue_item *a, const struct time_queue_item *b)
{
    return a->at_ns < b->at_ns || (a->at_ns == b->at_ns && a->order < b->order);
}

int
time_queue_put(struct time_queue *q, int64_t at_ns, uint64_t value)
{
    struct time_queue_item added = {at_ns, q->next_order, value};
    size_t i = q->n;

    if (q->n == q->cap) {
        size_t cap = q->cap ? q->cap * 2 : 16;
        struct time_queue_item *v = mem_resize(q->v, q->cap, cap, sizeof *v);

        if (!v)
            return -1;
        q->v = v;
        q->cap = cap;
    }
    q->next_order++;
    q->n++;
    while (i > 0 && is_before(&added, &q->v[(i - 1) / 4])) {
        q->v[i] = q->v[(i - 1) / 4];
        i = (i - 1) / 4;
    }
    q->v[i] = added;
    return 0;
}

struct time_queue_item
time_queue_take(struct time_queue *q)
{
    struct time_queue_item first = q->v[0], last = q->v[--q->n];
    size_t i = 0;

    for (;;) {
        size_t child = 4 * i + 1, least = child;

        if (child >= q->n)
            break;
        for (size_t k = child + 1; k < child + 4 && k < q->n; k++)
            if (is_before(&q->v[k], &q->v[least]))
                least = k;
        if (!is_before(&q->v[least], &last))
            break;
        q->v[i] = q->v[least];
        i = least;
    }
    q->v[i] = last;
    return first;
}

int64_t
time_queue_next_ns(const struct time_queue *q)
{
    return q->n > 0 ? q->v[0].at_ns : INT64_MAX;
}
