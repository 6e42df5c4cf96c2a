/* SPDX-License-Identifier: Apache-2.0 */
/* A plan in one line for people. */
#include "auto/plan.h"

#include <math.h>
#include <stdarg.h>
#include <stdio.h>

#define MOST_NAMED 8 /* workers */
/* A smaller share of an exchange or of a step may be an error of the fit. */
#define LEAST_HIDDEN (2 * EXPOSURE_ERROR)

/* A text that is cut off when its room is used up. */
struct text {
    char *at;
    size_t room;
};

__attribute__((format(printf, 2, 3))) static void
add(struct text *t, const char *format, ...)
{
    va_list ap;
    size_t n;

    va_start(ap, format);
    n = (size_t)vsnprintf(t->at, t->room, format, ap);
    va_end(ap);
    n = n < t->room ? n : t->room - 1;
    t->at += n;
    t->room -= n;
}

static void
add_time(struct text *t, double ns)
{
    if (ns < 1e9)
        add(t, ns < 1e7 ? "%.2g ms" : "%.0f ms", ns / 1e6);
    else
        add(t, "%.1f s", ns / 1e9);
}

static void
add_reason(struct text *t, const struct plan_problem *p)
{
    struct plan exact = plan_predict(p, plan_exact(p));
    double speed = 0, samples = p->samples;

    if (!(exact.exchange_ns > 0)) {
        add(t, p->n == 1 ? "there is only one worker"
                         : "an exchange takes next to no time");
        return;
    }
    add(t, "a full exchange takes ");
    add_time(t, exact.exchange_ns);
    if (!(samples > 0))
        return;
    for (const struct plan_machine *m = p->machine; m < p->machine + p->n;
         m++) {
        speed += 1 / m->each_ns;
        samples += m->fixed_ns / m->each_ns;
    }
    add(t, " and a step ");
    add_time(t, samples / speed);
    if (exact.hidden_ns >
        LEAST_HIDDEN * fmax(exact.exchange_ns, samples / speed)) {
        add(t, ", which hides ");
        add_time(t, exact.hidden_ns);
        add(t, " of it");
    }
}

/* Names the workers that are left out, in the order of their numbers. */
static void
add_left_out(struct text *t, const struct plan_problem *p,
             const struct plan *plan)
{
    uint32_t n = p->n - plan->n, from = 0;

    add(t, "worker%s", n > 1 ? "s" : "");
    for (uint32_t named = 0; named < n && named < MOST_NAMED; named++) {
        uint32_t next = UINT32_MAX;

        for (uint32_t i = plan->n; i < p->n; i++)
            if (p->machine[i].worker >= from && p->machine[i].worker < next)
                next = p->machine[i].worker;
        add(t, "%s %u", named == 0 ? "" : named + 1 < n ? "," : " and", next);
        from = next + 1;
    }
    if (n > MOST_NAMED)
        add(t, " and %u more", n - MOST_NAMED);
}

static void
add_decision(struct text *t, const struct plan_problem *p,
             const struct plan *plan)
{
    if (p->codec_bytes > 0)
        add(t, "the job's codecs");
    else if (plan->bits < PLAN_EXACT_BITS || plan->steps > 1)
        add(t, "%u bits", plan->bits);
    else
        add(t, "exact numbers");
    if (plan->steps > 1)
        add(t, " every %u steps", plan->steps);
    else
        add(t, " at every step");
    if (plan->overlap > 0)
        add(t, ", %u of them during the exchange", plan->overlap);
    if (plan->n < p->n) {
        add(t, ", without ");
        add_left_out(t, p, plan);
    }
}

static void
add_options(struct text *t, const struct plan_problem *p,
            const struct plan *plan, const char *more)
{
    const char *separator = ":";

    add(t, "-p balance");
    if (plan->bits < PLAN_EXACT_BITS) {
        add(t, "%sbits=%u", separator, plan->bits);
        separator = ",";
    }
    if (plan->steps > 1) {
        add(t, "%ssteps=%u", separator, plan->steps);
        separator = ",";
    }
    if (plan->overlap > 0)
        add(t, ",overlap=%u", plan->overlap);
    if (*more)
        add(t, "%s%s", separator, more);
    if (plan->n == p->n)
        return;
    /* A job may have either key, and both keep its updates as they are. */
    if (!p->is_lockstep)
        add(t, " --set batch=%.0f --set global_batch=%.0f",
            ceil(p->samples / plan->n), p->samples);
    add(t, " on the other machine%s", plan->n > 1 ? "s" : "");
}

void
plan_explain(const struct plan_problem *p, const struct plan *plan,
             const char *more, char *to, size_t cap)
{
    struct text t = {to, cap};

    add_reason(&t, p);
    add(&t, ", so auto uses ");
    add_decision(&t, p, plan);
    if (plan->n > 1 && plan->n == p->n && plan->steps <= 1)
        add(&t, ", and waits for any worker that is late");
    add(&t, " (");
    add_options(&t, p, plan, more);
    add(&t, ")");
}
