/* SPDX-License-Identifier: Apache-2.0 */
/* After the push of an order with an overlap, the engine takes the first steps
 * of the next order.  That order and its parameters may arrive meanwhile, and
 * wait here.  The engine always takes all these steps, so the bits do not
 * depend on when the order comes. */
#include "live/worker/worker_impl.h"

#include "base/clock.h"

bool
worker_takes_order(const struct worker *w)
{
    return w->ready && (w->overlap.is_running ? !w->overlap.has_next
                                              : !w->engine->is_busy(w));
}

/* Takes up to *busy_ns off a part of the exchange, and returns how much. */
static int64_t
hide(int64_t *part_ns, int64_t *total_ns, int64_t *busy_ns)
{
    int64_t ns = *part_ns < *busy_ns ? *part_ns : *busy_ns;

    *part_ns -= ns;
    *total_ns -= ns;
    *busy_ns -= ns;
    return ns;
}

/* The worker was not idle during the overlap. */
static void
account(struct worker *w)
{
    struct work_times *t = &w->exchange, *all = &w->total.times;
    int64_t busy_ns = w->overlap.end_ns - w->push_start_ns, ns;

    if (busy_ns <= 0)
        return;
    ns = hide(&t->push_ns, &all->push_ns, &busy_ns);
    t->push_hidden_ns += ns;
    all->push_hidden_ns += ns;
    hide(&t->wait_ns, &all->wait_ns, &busy_ns);
    hide(&t->pull_ns, &all->pull_ns, &busy_ns);
}

static void
start(struct worker *w)
{
    w->overlap.has_next = false;
    account(w);
    /* The first result of a repeated order was bad, and so may be what local
     * steps have left behind. */
    if (w->overlap.is_repeated)
        step_state_reset(&w->model->state);
    w->engine->order(w, &w->overlap.next, w->overlap.have);
}

void
worker_start_order(struct worker *w, const struct msg_order *o,
                   bool is_repeated, size_t have)
{
    w->overlap.next = *o;
    w->overlap.is_repeated = is_repeated;
    w->overlap.have = have;
    w->overlap.has_next = true;
    if (!w->overlap.is_running)
        start(w);
}

void
worker_feed(struct worker *w, size_t have)
{
    if (w->overlap.has_next)
        w->overlap.have = have;
    else
        w->engine->feed(w, have);
}

void
worker_end_overlap(struct worker *w)
{
    const struct work_times *t = &w->model->order->result.times;

    w->overlap.is_running = false;
    w->overlap.end_ns = clock_now_ns();
    w->exchange.data_ns = t->data_ns; /* the next push reports them */
    w->exchange.compute_ns = t->compute_ns;
    work_times_add(&w->total.times, t);
    if (w->overlap.has_next)
        start(w);
}

void
worker_drop_next(struct worker *w)
{
    if (w->overlap.has_next)
        msg_order_release(&w->overlap.next);
    w->overlap.has_next = false;
}
