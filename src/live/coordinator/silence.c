/* SPDX-License-Identifier: Apache-2.0 */
#include "base/clock.h"
#include "base/str.h"
#include "live/coordinator/coordinator_impl.h"

/* A living worker connects within this time once the network is back, also if
 * it needs its spare tunnel for that. */
#define RETURN_NS      (10 * NS_PER_S)
#define LONG_RETURN_NS (120 * NS_PER_S)

/* A joiner needs no ping, because it keeps calling the run.  Where a connection
 * was closed, the network has worked. */
static bool
may_be_in_outage(const struct worker_slot *w)
{
    const struct coordinator_config *c = &w->coordinator->c;

    if (w->seat)
        return !w->silence.was_closed && !seat_was_heard(w->seat, w->since_ns);
    return !c->starter->is_here(c->starter_ctx, w->rank);
}

bool
silence_keep(struct worker_slot *w, int64_t now)
{
    struct coordinator *co = w->coordinator;
    const struct faults *f = coordinator_faults(co);
    char text[sizeof co->first_loss.text], rest[64];

    if (f->has_rejoin || !faults_outlast_outages(f) ||
        co->state.phase != COORDINATOR_TRAINING || !may_be_in_outage(w) ||
        ASK_OPTIONAL(co->engine->gives_up_silent, w))
        return false;
    w->silence = (struct slot_silence){.is_kept = true,
                                       .until_ns = w->since_ns +
                                                   JOIN_ABSENCE_S * NS_PER_S,
                                       .ping_at_ns = now};
    slot_describe(w, w->why, text, sizeof text);
    log_warn(co->c.log, "run",
             "%s\n%sit may come back for as long as its machine does not "
             "answer either",
             text, outage_describe_rest(w, rest));
    silence_check(w, now);
    return true;
}

/* A state that no other worker has is worth a longer wait. */
static void
note_answer(struct worker_slot *w, int64_t now)
{
    const struct engine_ops *engine = w->coordinator->engine;
    int64_t limit = engine->get_rejoin_limit
                        ? engine->get_rejoin_limit(w, RETURN_NS)
                        : RETURN_NS;

    w->silence.has_answered = true;
    w->silence.until_ns = now + clamp_ns(limit, LONG_RETURN_NS);
}

void
coordinator_host_pinged(struct coordinator *co, uint32_t rank,
                        bool has_answered)
{
    struct worker_slot *w = &co->slot[rank];
    struct slot_silence *s = &w->silence;
    int64_t now = clock_now_ns();

    if (!s->is_kept || s->has_answered)
        return;
    log_info(co->c.log, "run", "rank=%u host=%s %s", rank, w->host,
             has_answered ? "answers" : "does not answer");
    if (has_answered && !co->c.starter->is_seeking(co->c.starter_ctx, rank))
        note_answer(w, now);
    s->pause_ns = outage_get_pause(s->pause_ns, now - w->since_ns);
    s->ping_at_ns = now + s->pause_ns;
}

static void
ask_machine(struct worker_slot *w, int64_t now)
{
    struct coordinator *co = w->coordinator;

    if (w->seat) {
        if (seat_was_heard(w->seat, w->since_ns))
            note_answer(w, now);
    } else if (w->silence.ping_at_ns && now >= w->silence.ping_at_ns) {
        w->silence.ping_at_ns = 0;
        if (co->c.starter->ping(co->c.starter_ctx, w->rank) != 0)
            coordinator_host_pinged(co, w->rank, false);
    }
}

void
silence_check(struct worker_slot *w, int64_t now)
{
    struct coordinator *co = w->coordinator;

    if (w->state == SLOT_CUT && outage_can_spare(w))
        slot_set_state(w, SLOT_AWAY);
    if (now > w->silence.until_ns ||
        ASK_OPTIONAL(co->engine->gives_up_silent, w))
        coordinator_worker_lost(co, w, ERR_WORKERS, w->why);
    else if (!w->silence.has_answered)
        ask_machine(w, now);
}

void
silence_end(struct worker_slot *w)
{
    if (w->state == SLOT_AWAY)
        slot_set_state(w, SLOT_CUT);
    w->silence = (struct slot_silence){0};
}

bool
silence_make_room(struct coordinator *co)
{
    for (struct worker_slot *w = co->slot; w < co->slot + co->n_slots; w++)
        if (w->seat && w->silence.is_kept) {
            coordinator_worker_lost(co, w, ERR_WORKERS, w->why);
            return true;
        }
    return false;
}
