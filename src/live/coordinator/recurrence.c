/* SPDX-License-Identifier: Apache-2.0 */
#include "base/clock.h"
#include "base/mem.h"
#include "base/str.h"
#include "live/coordinator/coordinator_impl.h"

#include <signal.h>
#include <string.h>

/* Where the workers count no steps, the updates stand in for them. */
static uint64_t
get_step(const struct coordinator *co)
{
    uint64_t steps = co->model->ledger.steps;

    return steps > 0 ? steps : coordinator_count_updates(co);
}

void
recurrence_note_leave(struct worker_slot *w)
{
    if (w->sums.present_since_ns == 0)
        return;
    w->error.entered_ns = w->sums.present_since_ns;
    w->error.step = get_step(w->coordinator);
}

/* Has the process failed by itself, and not by a signal or its connection? */
static bool
is_own_fault(enum err_code code, const char *why)
{
    static const int crashes[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT};

    for (size_t i = 0; i < ARRAY_LEN(crashes); i++)
        if (strstr(why, strsignal(crashes[i])))
            return true;
    return code != ERR_WORKERS && code != ERR_SYS && code != ERR_PROTO;
}

/* The samples of a lost worker reach another one some steps later. */
static bool
is_near(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;
    uint64_t slack = co->c.job->workers * ((uint64_t)w->error.ahead + 2);
    uint64_t step = w->error.step;

    return step + slack >= co->error.first && step <= co->error.last + slack;
}

static bool
has_survivor(const struct coordinator *co)
{
    for (uint32_t i = 0; i < co->n_slots; i++) {
        int64_t since_ns = co->slot[i].sums.present_since_ns;

        if (since_ns > 0 && since_ns < co->error.first_ns)
            return true;
    }
    return false;
}

/* Returns whether the error has occurred before, near this step. */
static bool
record(const struct worker_slot *w, const char *text)
{
    struct coordinator *co = w->coordinator;
    uint64_t hash = wire_hash(text, strlen(text)), step = w->error.step;

    if (co->error.first_ns && co->error.hash == hash && is_near(w)) {
        co->error.first = step < co->error.first ? step : co->error.first;
        co->error.last = step > co->error.last ? step : co->error.last;
        return true;
    }
    co->error.hash = hash;
    co->error.first_ns = clock_now_ns();
    co->error.first = co->error.last = step;
    return false;
}

/* A joiner cannot end the run.  It is sent away if it keeps failing. */
static bool
is_recurring(const struct worker_slot *w, enum err_code code, const char *why)
{
    const struct coordinator *co = w->coordinator;
    const struct slot_error *e = &w->error;

    if (e->entered_ns == 0 || e->is_out_of_memory || w->is_too_far ||
        !is_own_fault(code, why))
        return false;
    return record(w, *e->text ? e->text : why) && !w->seat &&
           e->entered_ns > co->error.first_ns && !has_survivor(co);
}

bool
recurrence_judge(struct worker_slot *w, enum err_code code, const char *why,
                 struct err *err)
{
    const struct coordinator *co = w->coordinator;
    const char *text = w->error.text;
    bool recurs = is_recurring(w, code, why);
    char last[sizeof err->text];

    if (recurs) {
        slot_describe(w, why, last, sizeof last);
        err_set(err, ERR_WORKERS,
                "the same error recurs after step %llu%s%s, so a restart does "
                "not help: %s",
                (unsigned long long)co->error.first, *text ? ", " : "", text,
                last);
    }
    w->error = (struct slot_error){0};
    return recurs;
}
