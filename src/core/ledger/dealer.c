/* SPDX-License-Identifier: Apache-2.0 */
#include "core/ledger/dealer.h"

#include "base/err.h"
#include "base/mem.h"
#include "net/wire/msg_program.h"

#include <string.h>

int
dealer_init(struct dealer *d, struct assign *a, uint32_t n_queues,
            struct err *err)
{
    *d = (struct dealer){.assign = a,
                         .queue = mem_alloc(n_queues, sizeof *d->queue)};
    if (!d->queue)
        return err_nomem(err);
    d->n_queues = n_queues;
    return 0;
}

void
dealer_release(struct dealer *d)
{
    for (uint32_t i = 0; i < d->n_queues; i++)
        mem_free(d->queue[i].v);
    mem_free(d->queue);
    *d = (struct dealer){0};
}

/* ---- one queue ----------------------------------------------------------- */

static int
queue_add(struct prefetch_queue *h, const struct dealt *x, struct err *err)
{
    if (h->n == h->cap) {
        uint32_t cap = h->cap ? 2 * h->cap : 8;
        struct dealt *more = mem_resize(h->v, h->cap, cap, sizeof *more);

        if (!more)
            return err_nomem(err);
        h->v = more;
        h->cap = cap;
    }
    h->v[h->n++] = *x;
    if (h->epoch < x->at.epoch)
        h->epoch = x->at.epoch;
    return 0;
}

void
prefetch_queue_remove(struct prefetch_queue *h, uint32_t n)
{
    h->n -= n;
    h->serial += n;
    if (h->n > 0)
        memmove(h->v, h->v + n, h->n * sizeof *h->v);
}

/* ---- all queues ---------------------------------------------------------- */

static bool
has_more(const struct dealer *d, uint32_t epoch)
{
    return assign_has(d->assign, 0) && assign_peek_epoch(d->assign, 0) <= epoch;
}

/* Deals one mini-batch to the queue `needy` and, when dealing in turns, one to
 * each other queue. A queue whose worker falls behind, such as one that has
 * just joined, is passed over. */
static int
deal_turn(struct dealer *d, struct prefetch_queue *needy, uint32_t epoch,
          struct err *err)
{
    struct prefetch_queue *h = d->in_turns ? d->queue : needy;
    const struct prefetch_queue *end =
        d->in_turns ? d->queue + d->n_queues : needy + 1;

    for (; h < end && has_more(d, epoch); h++) {
        struct dealt x = {0};

        if (h != needy && (!h->takes_part || h->n == WIRE_MAX_DEALT ||
                           h->n >= h->wanted + needy->wanted))
            continue;
        if (!assign_take(d->assign, 0, 1, &x.at) || queue_add(h, &x, err) != 0)
            return err_nomem(err);
    }
    return 0;
}

int
dealer_fill(struct dealer *d, uint32_t rank, uint32_t wanted, uint32_t epoch,
            struct err *err)
{
    struct prefetch_queue *h = &d->queue[rank];

    h->wanted = wanted < WIRE_MAX_DEALT ? wanted : WIRE_MAX_DEALT;
    while (h->n < h->wanted && has_more(d, epoch))
        if (deal_turn(d, h, epoch, err) != 0)
            return -1;
    return 0;
}

int
dealer_fill_from(struct dealer *d, uint32_t rank, uint32_t wanted,
                 uint64_t first, struct err *err)
{
    struct prefetch_queue *h = &d->queue[rank];

    while (h->n < wanted && h->n < WIRE_MAX_DEALT) {
        struct dealt x = {0};

        if (!assign_take_from(d->assign, first, &x.at) ||
            queue_add(h, &x, err) != 0)
            return err_nomem(err);
    }
    return 0;
}

bool
dealer_has_dealt(const struct dealer *d)
{
    for (uint32_t i = 0; i < d->n_queues; i++)
        if (d->queue[i].takes_part && d->queue[i].n > 0)
            return true;
    return false;
}

int
dealer_give_back(struct dealer *d, uint32_t rank, uint32_t n, struct err *err)
{
    struct prefetch_queue *h = &d->queue[rank];

    for (uint32_t i = 0; i < n; i++)
        if (assign_give_back(d->assign, &h->v[i].at, err) != 0)
            return -1;
    prefetch_queue_remove(h, n);
    return 0;
}

int
dealer_pass_on(struct dealer *d, uint32_t rank, struct err *err)
{
    struct dealt x = {.at = d->queue[rank].v[0].at, .bad_on = rank + 1};

    for (uint32_t i = 1; i < d->n_queues; i++) {
        struct prefetch_queue *other = &d->queue[(rank + i) % d->n_queues];

        if (other->takes_part && other->n < WIRE_MAX_DEALT) {
            prefetch_queue_remove(&d->queue[rank], 1);
            return queue_add(other, &x, err);
        }
    }
    return dealer_give_back(d, rank, 1, err);
}
