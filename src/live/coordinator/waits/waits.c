/* SPDX-License-Identifier: Apache-2.0 */
#include "live/coordinator/waits/waits.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/str.h"
#include "live/coordinator/coordinator_impl.h"

#include <string.h>

struct wait {
    char what[160];
    uint64_t done, total;
    int64_t since_ns; /* 0: there is no such wait */
};

struct waits {
    struct wait own;
    struct wait of[][WAIT_KINDS]; /* by rank */
};

struct waits *
waits_new(uint32_t n_slots)
{
    return mem_alloc(1, sizeof(struct waits) +
                            n_slots * sizeof(struct wait[WAIT_KINDS]));
}

static void
advance(struct wait *x, uint64_t done)
{
    x->done = done;
    if (x->total > 0 && done >= x->total)
        x->since_ns = 0;
}

static void
note(struct wait *x, const char *what, uint64_t done, uint64_t total)
{
    if (!x->since_ns)
        x->since_ns = clock_now_ns();
    str_escape(x->what, sizeof x->what, what, strlen(what));
    x->total = total;
    advance(x, done);
}

static struct wait *
get(const struct worker_slot *w, enum wait_kind kind)
{
    return &w->coordinator->waits->of[w->rank][kind];
}

void
waits_note(const struct worker_slot *w, enum wait_kind kind, const char *what,
           uint64_t done, uint64_t total)
{
    note(get(w, kind), what, done, total);
}

void
waits_advance(const struct worker_slot *w, enum wait_kind kind, uint64_t done)
{
    advance(get(w, kind), done);
}

void
waits_end(const struct worker_slot *w, enum wait_kind kind)
{
    get(w, kind)->since_ns = 0;
}

void
waits_note_own(const struct coordinator *co, const char *what, uint64_t done,
               uint64_t total)
{
    note(&co->waits->own, what, done, total);
}

void
waits_end_own(const struct coordinator *co)
{
    co->waits->own.since_ns = 0;
}
