/* SPDX-License-Identifier: Apache-2.0 */
/* Where a test states the times of passes (base/os/test_hooks.h), the planner's
 * clock is virtual.  It moves only when each member that computes has told of
 * its pass, so the planner hears the news in the order of their stated times.
 */
#include "base/mem.h"
#include "base/os/test_hooks.h"
#include "live/coordinator/lockstep/lockstep.h"

#include <math.h>

struct scripted_news {
    struct scripted_news *next;
    struct plan_input in;
    int64_t ns; /* of the passes that it ends */
    struct ebsp_pass pass[];
};

int
windows_script_tell(struct worker_slot *w, const struct plan_input *in,
                    uint32_t slowness, struct err *err)
{
    struct scripted_news **end = &w->lockstep->window.scripted.first;
    struct scripted_news *x = mem_alloc(1, sizeof *x + in->n * sizeof *x->pass);

    if (!x)
        return err_nomem(err);
    x->in = *in;
    x->in.pass = x->pass;
    x->in.load_ns = 0;
    for (uint32_t i = 0; i < in->n; i++) {
        double us = test_times_get_us(true, w->rank, 1, in->pass[i].samples);
        int64_t ns = 1000 * llround(slowness ? us * slowness / 1000 : us);

        x->pass[i] = in->pass[i];
        x->pass[i].ns = in->pass[i].ns > 0 ? ns : 0;
        x->ns += in->pass[i].state == EBSP_PASS_ENDED ? ns : 0;
    }
    while (*end)
        end = &(*end)->next;
    *end = x;
    windows_script_advance(w->coordinator);
    return 0;
}

static void
deliver(struct worker_slot *w)
{
    struct slot_window *s = &w->lockstep->window;
    struct scripted_news *x = s->scripted.first;

    s->scripted.first = x->next;
    s->scripted.began_ns = w->coordinator->lockstep->windows.now_ns;
    windows_plan(w->coordinator, x->in);
    mem_free(x);
}

void
windows_script_flush(struct worker_slot *w)
{
    while (w->lockstep->window.scripted.first)
        deliver(w);
}

static bool
owes_news(const struct worker_slot *w)
{
    const struct window_part *p = &w->lockstep->window.part;

    return p->is_in && !p->is_paused && (p->serial == 0 || p->n_in_hand > 0);
}

/* Returns false if the next input is not known yet, or if there is none. */
static bool
take_next(struct coordinator *co)
{
    struct run_windows *r = &co->lockstep->windows;
    int64_t at_ns = window_get_wake(r->plan.planner);
    struct worker_slot *next = NULL;
    bool is_awaited = false;

    EACH_SLOT (w, co) {
        const struct slot_window *s = &w->lockstep->window;
        const struct scripted_news *x = s->scripted.first;
        int64_t due_ns = x && x->ns ? s->scripted.began_ns + x->ns : r->now_ns;

        if (!x && owes_news(w))
            return false;
        is_awaited |= x || windows_is_waiting(w);
        if (x && (due_ns < at_ns || (due_ns == at_ns && !next))) {
            next = w;
            at_ns = due_ns;
        }
    }
    if (!is_awaited || at_ns == WINDOW_NEVER)
        return false;
    if (at_ns > r->now_ns)
        r->now_ns = (at_ns + PLAN_TICK_NS - 1) / PLAN_TICK_NS * PLAN_TICK_NS;
    if (next)
        deliver(next);
    else
        windows_plan(co, (struct plan_input){.kind = PLAN_WAKE});
    return true;
}

void
windows_script_advance(struct coordinator *co)
{
    const struct run_windows *r = &co->lockstep->windows;

    while (r->is_scripted && r->plan.planner &&
           co->state.phase == COORDINATOR_TRAINING && take_next(co))
        continue;
}
