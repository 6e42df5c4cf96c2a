/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/waits/list.h"

#include "base/clock.h"
#include "base/str.h"
#include "live/coordinator/coordinator_impl.h"
#include "live/coordinator/waits/table.h"

#define SHORT_NS clock_limit(TICKER_SHORT_S *NS_PER_S)
#define STILL_NS (TICKER_LINE_S * NS_PER_S) /* until a wait stands still */
/* Imports take some seconds, and deadlines.c has a note for them. */
#define FIRST_LINE_S 15

struct listing {
    const struct coordinator *co;
    waits_visit_fn *visit;
    void *ctx;
    int64_t now_ns;
    uint32_t n;
};

static double
count_seconds(const struct listing *l, int64_t since_ns)
{
    return (double)(l->now_ns - since_ns) / NS_PER_S;
}

static bool
is_long(const struct listing *l, int64_t since_ns)
{
    return since_ns && l->now_ns - since_ns > SHORT_NS;
}

static bool
is_recent(const struct listing *l, int64_t ns)
{
    return ns && l->now_ns - ns < STILL_NS;
}

static void
add(struct listing *l, const struct shown_wait *s)
{
    l->n++;
    l->visit(l->ctx, s);
}

bool
waits_hold_up_run(const struct coordinator *co)
{
    return co->state.phase != COORDINATOR_TRAINING ||
           clock_now_ns() - co->clock.last_event_ns > SHORT_NS;
}

/* ---- noted waits --------------------------------------------------------- */

static void
add_noted(struct listing *l, uint32_t rank, const char *subject,
          const struct wait *x)
{
    struct shown_wait s = {.rank = rank,
                           .seconds = count_seconds(l, x->since_ns),
                           .done = x->amount.done,
                           .total = x->amount.total,
                           .is_advancing = is_recent(l, x->moved_ns)};
    struct amount a = x->amount;
    char amount[AMOUNT_CAP], time[32];

    if (s.is_advancing)
        a.per_second = rate_window_get(&x->recent, l->now_ns, a.done);
    str_duration(time, count_seconds(l, x->moved_ns));
    if (a.done == 0 && a.total == 0) /* there is nothing to count */
        str_printf(s.text, sizeof s.text, "%s: for %s", subject, time);
    else
        str_printf(s.text, sizeof s.text, "%s: %s%s%s", subject,
                   amount_describe(amount, &a),
                   s.is_advancing ? "" : ", and nothing for ",
                   s.is_advancing ? "" : time);
    add(l, &s);
}

static void
list_noted(struct listing *l, const struct worker_slot *w)
{
    static const char *const ways[WAIT_ALL_KINDS] = {[WAIT_TO_WORKER] = "to",
                                                     [WAIT_FROM_WORKER] =
                                                         "from",
                                                     [WAIT_TOLD] = "to",
                                                     [WAIT_SERVED] = "from",
                                                     [WAIT_SEEN] = "from"};
    const struct rank_waits *r = &l->co->waits->rank[w->rank];
    char subject[256];

    for (int kind = 0; kind < WAIT_ALL_KINDS; kind++) {
        const struct wait *x = &r->of[kind];
        const struct worker_slot *named = w;

        if (!is_long(l, x->since_ns))
            continue;
        if (kind == WAIT_TOLD && r->is_told_of_sum &&
            l->co->placement->find_bottleneck)
            named = l->co->placement->find_bottleneck(w);
        if (ways[kind])
            str_printf(subject, sizeof subject, "sending %s %s worker %u (%s)",
                       x->what, named == w ? ways[kind] : "from", named->rank,
                       named->host);
        else
            str_printf(subject, sizeof subject, "worker %u (%s): %s", w->rank,
                       w->host, x->what);
        add_noted(l, w->rank, subject, x);
    }
}

/* ---- late workers -------------------------------------------------------- */

/* Returns since when the run has waited for the worker, or 0.  The start waits
 * for it from the beginning, whatever states it goes through. */
static int64_t
explain(const struct listing *l, const struct worker_slot *w, char *to,
        size_t cap)
{
    const struct coordinator_config *c = &l->co->c;
    int64_t since_ns = l->co->state.phase == COORDINATOR_STARTING
                           ? l->co->clock.made_ns
                           : w->since_ns;
    const char *why = "it has not connected";
    char doing[64];

    if (w->state == SLOT_EXPECTED && !w->start_at_ns && !w->seat &&
        !w->is_vacant) {
        c->starter->describe(c->starter_ctx, w->rank, to, cap);
        return since_ns;
    }
    if (slot_is_preparing(w))
        why = stalls_get_present(w, "it is not ready yet");
    else if (stalls_is_late(w, &since_ns))
        why = stalls_describe(w, doing, sizeof doing);
    else if (w->state == SLOT_STOPPING &&
             l->co->state.phase == COORDINATOR_ENDING)
        why = "it has not said goodbye";
    else if (!waits_hold_up_run(l->co) || (w->conn || !slot_is(w, SLOT_IN_RUN)))
        return 0;
    else if (w->state != SLOT_EXPECTED)
        why = "its connection is lost";
    else if (w->is_vacant)
        why = "no joiner has come for it";
    str_printf(to, cap, "(%s): %s", *w->host ? w->host : "no host", why);
    return since_ns;
}

static void
list_late(struct listing *l, const struct worker_slot *w)
{
    const struct rank_waits *r = &l->co->waits->rank[w->rank];
    char why[256], work[80] = "", figure[32];
    int64_t since_ns = explain(l, w, why, sizeof why);
    struct shown_wait s = {.rank = w->rank};

    if (!is_long(l, since_ns))
        return;
    s.seconds = count_seconds(l, since_ns);
    s.is_advancing =
        w->state == SLOT_EXPECTED && is_recent(l, l->co->waits->supplied_ns);
    if (is_recent(l, r->active_ns) && r->active_ns - since_ns > SHORT_NS) {
        s.done = r->n_bytes;
        str_printf(work, sizeof work, "; at work (%s of I/O)",
                   str_bytes(figure, (double)r->n_bytes));
    }
    str_printf(s.text, sizeof s.text, "waiting %s for worker %u %s%s",
               str_duration(figure, s.seconds), w->rank, why, work);
    add(l, &s);
}

static void
list_worker(struct listing *l, const struct worker_slot *w)
{
    uint32_t n_before = l->n;

    if (is_recent(l, l->co->waits->blocked_ns))
        return;
    if (w->conn)
        list_noted(l, w);
    if (l->n == n_before)
        list_late(l, w);
}

/* ---- the run ------------------------------------------------------------- */

/* The run stands still, and no single worker is the cause. */
static void
list_rest(struct listing *l)
{
    const struct coordinator *co = l->co;
    int64_t since_ns = co->clock.last_event_ns;
    struct shown_wait s = {.rank = WAIT_NO_RANK};
    const char *what = "the next update";
    int64_t pause_ns = ASK_OPTIONAL(co->placement->get_pause_left, co);
    char time[32], left[64] = "";

    if (co->state.phase == COORDINATOR_STARTING) {
        since_ns = co->clock.made_ns;
        what = "the start";
    } else if (co->state.phase != COORDINATOR_TRAINING) {
        since_ns = co->clock.ending_since_ns;
        what = "the last evaluation and checkpoint";
    } else if (!stalls_is_unusual(&co->slot[co->lead], l->now_ns - since_ns)) {
        return;
    }
    if (!is_long(l, since_ns))
        return;
    s.seconds = count_seconds(l, since_ns);
    if (pause_ns > 0)
        str_printf(left, sizeof left, ", at most %s left",
                   str_duration(time, (double)pause_ns / NS_PER_S));
    str_printf(s.text, sizeof s.text, "waiting %s for %s%s%s",
               str_duration(time, s.seconds), what,
               ASK_OPTIONAL(co->placement->is_measuring, co)
                   ? ": the links are being measured"
                   : "",
               left);
    add(l, &s);
}

void
waits_list(const struct coordinator *co, waits_visit_fn *visit, void *ctx)
{
    struct listing l = {co, visit, ctx, clock_now_ns(), 0};
    const struct wait *own = &co->waits->own;

    if (is_long(&l, own->since_ns))
        add_noted(&l, WAIT_NO_RANK, own->what, own);
    for (uint32_t i = 0; i < co->n_slots; i++)
        list_worker(&l, &co->slot[i]);
    if (l.n == 0)
        list_rest(&l);
}

void
waits_list_rank(const struct coordinator *co, uint32_t rank,
                waits_visit_fn *visit, void *ctx)
{
    list_worker(&(struct listing){co, visit, ctx, clock_now_ns(), 0},
                &co->slot[rank]);
}

/* ---- one line ------------------------------------------------------------ */

/* A worker that does nothing often waits for one that works. */
static int
rate_interest(const struct shown_wait *s)
{
    return s->is_advancing ? 3 : s->total > 0 ? 0 : s->done > 0 ? 2 : 1;
}

void
waits_choose(void *ctx, const struct shown_wait *s)
{
    struct chosen_wait *c = ctx;

    if (c->n++ == 0 || rate_interest(s) > rate_interest(&c->wait))
        c->wait = *s;
}

/* The lines come ever more rarely, so that a wait of hours fills no log. */
bool
waits_is_line_due(const struct shown_wait *s, int64_t ago_ns)
{
    double ago = (double)ago_ns / NS_PER_S;

    return (s->is_advancing || s->seconds > FIRST_LINE_S) &&
           ago > TICKER_LINE_S && ago > s->seconds / 20;
}
