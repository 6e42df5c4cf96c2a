/* SPDX-License-Identifier: Apache-2.0 */
/* Servers that the coordinator or a worker does not hear.  Every step needs all
 * of them, so a server is lost even if only one of the run's own workers misses
 * it for faults.max_silence. */
#include "base/clock.h"
#include "base/str.h"
#include "live/coordinator/servers/param_servers_impl.h"
#include "live/coordinator/servers/servers.h"
#include "live/coordinator/waits/waits.h"

/* This is before deadlines.c and stalls.c name any worker. */
#define MISSED_NS (WIRE_MISSED_S * NS_PER_S)
/* A worker may miss a silent server this much earlier than the coordinator. */
#define DOUBT_NS (3 * NS_PER_S / 2)

/* ---- a silent server ----------------------------------------------------- */

/* No worker is late while a server is missed. */
static void
excuse_workers(struct coordinator *co, int64_t now_ns)
{
    for (struct worker_slot *w = co->slot; w < co->slot + co->n_slots; w++)
        if (w->waited_until_ns < now_ns)
            w->waited_until_ns = now_ns;
    co->clock.logged_ns = now_ns;
    waits_note_blocked(co);
}

static void
check_silence(struct coordinator *co, struct member *m, int64_t now_ns)
{
    int64_t left_ns = coordinator_faults(co)->silence.most_ns - m->silence_ns;
    bool was_missed = m->is_missed;

    m->is_missed = m->silence_ns > MISSED_NS;
    if (m->is_missed)
        excuse_workers(co, now_ns);
    if (m->is_missed && !was_missed)
        log_warn(co->c.log, "servers",
                 "parameter server %u (%s) does not answer, and all workers "
                 "need it\nthe run waits for it for another %.0f s "
                 "(faults.max_silence)",
                 m->k, m->host, (double)left_ns / (double)NS_PER_S);
}

/* ---- a server that only workers miss ------------------------------------- */

/* A worker repeats its report, also over a new connection, as long as it holds.
 */
static bool
is_current(const struct slot_missing *x, int64_t now_ns)
{
    return now_ns - x->reported_ns <= MISSED_NS;
}

static bool
may_report(const struct worker_slot *w)
{
    return w->coordinator->servers->job != NULL;
}

/* A joiner must not be able to make the run start again. */
static int
on_missing(struct worker_slot *w, const struct frame_head *h, const void *body,
           struct err *err)
{
    const struct param_servers *f = w->coordinator->servers;
    struct slot_missing *x = &f->missing[w->rank];
    int64_t now_ns = clock_now_ns();
    struct msg_missing m;

    if (msg_get_missing(&m, body, h->body_len, err) != 0)
        return -1;
    if (w->seat)
        return 0;
    for (uint32_t k = 0; k < f->n; k++)
        if (!(m.servers >> k & 1) || f->member[k].is_missed)
            x->since_ns[k] = 0;
        else if (x->since_ns[k] == 0 || !is_current(x, now_ns))
            x->since_ns[k] = now_ns;
    x->reported_ns = now_ns;
    return 0;
}

const struct slot_frame servers_frames[] = {
    {MSG_MISSING, may_report, NULL, on_missing},
    {0},
};

/* Returns the worker that has missed server k longest, and how long; or NULL.
 */
static const struct worker_slot *
find_cut_off(const struct coordinator *co, uint32_t k, int64_t now_ns,
             int64_t *ns)
{
    const struct worker_slot *found = NULL;

    *ns = DOUBT_NS;
    EACH_SLOT (w, co) {
        const struct slot_missing *x = &co->servers->missing[w->rank];

        if (is_current(x, now_ns) && x->since_ns[k] != 0 &&
            x->reported_ns - x->since_ns[k] > *ns) {
            *ns = x->reported_ns - x->since_ns[k];
            found = w;
        }
    }
    return found;
}

/* The limit counts from the first report, so the worker has tried a new
 * connection by then. */
static void
check_reports(struct coordinator *co, uint32_t k, int64_t now_ns)
{
    struct param_servers *f = co->servers;
    int64_t ns, limit_ns = coordinator_faults(co)->silence.most_ns;
    const struct worker_slot *w = find_cut_off(co, k, now_ns, &ns);
    bool is_first = f->unreached == 0;
    char why[WIRE_TEXT_CAP];

    if (!w) {
        f->unreached &= ~(UINT64_C(1) << k);
        return;
    }
    f->unreached |= UINT64_C(1) << k;
    excuse_workers(co, now_ns);
    if (ns > limit_ns) {
        str_printf(why, sizeof why,
                   "worker %u (%s) has not reached it for %.0f s", w->rank,
                   w->host, (double)(ns + MISSED_NS) / (double)NS_PER_S);
        param_servers_lose(&f->member[k], ERR_SYS, why);
    } else if (is_first) {
        log_warn(co->c.log, "servers",
                 "worker %u (%s) cannot reach parameter server %u (%s), though "
                 "both answer the coordinator\n"
                 "the run waits for their link for another %.0f s "
                 "(faults.max_silence)",
                 w->rank, w->host, k, f->member[k].host,
                 (double)(limit_ns - ns) / (double)NS_PER_S);
    }
}

void
servers_check_missing(struct coordinator *co, int64_t now_ns)
{
    for (uint32_t k = 0; k < co->servers->n && !co->servers->over; k++) {
        check_silence(co, &co->servers->member[k], now_ns);
        check_reports(co, k, now_ns);
    }
}
