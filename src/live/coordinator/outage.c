/* SPDX-License-Identifier: Apache-2.0 */
#include "base/clock.h"
#include "base/str.h"
#include "live/coordinator/coordinator_impl.h"

#define FIRST_PAUSE_NS    clock_pause(NS_PER_S)
#define SHORT_PAUSE_NS    clock_pause(4 * NS_PER_S)
#define LAST_PAUSE_NS     clock_pause(30 * NS_PER_S)
#define PAUSES_PER_OUTAGE 30 /* a longer pause is this part of the outage */
/* A restarted coordinator waits so long for joiners that it can do without. */
#define JOINERS_NS clock_limit(30 * NS_PER_S)

static const char *
describe_duration(char to[32], int64_t ns)
{
    return str_duration(to, (double)ns / (double)NS_PER_S);
}

/* The run waits only for a host that it has seen: the name of any other one may
 * be wrong. */
static bool
has_connected(const struct worker_slot *w)
{
    const struct coordinator_config *c = &w->coordinator->c;

    return *w->host != '\0' || c->is_restarted ||
           c->starter->is_known(c->starter_ctx, w->rank);
}

/* ---- one worker ---------------------------------------------------------- */

/* A worker that falls silent before its first push may do so each time. */
static bool
has_fallen_silent(const struct worker_slot *w)
{
    return w->state == SLOT_CUT && w->has_process &&
           w->sums.iterations > w->outage.iterations;
}

bool
outage_can_spare(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;

    return coordinator_count(co, SLOT_REMAINING) >
           coordinator_faults(co)->min_workers;
}

/* A host that has begun to refuse the login (ERR_PROTO) is waited for, too. */
bool
outage_explains(const struct worker_slot *w, enum err_code code)
{
    const struct coordinator_config *c = &w->coordinator->c;
    const struct faults *f = coordinator_faults(w->coordinator);

    if (w->seat || c->starter->is_here(c->starter_ctx, w->rank) ||
        !faults_outlast_outages(f))
        return false;
    if (!c->starter->is_unreachable(c->starter_ctx, w->rank))
        return has_fallen_silent(w);
    if (code == ERR_PROTO) /* a user who starts a run learns of it at once */
        return *w->host != '\0' || c->is_restarted;
    return has_connected(w) || (code == ERR_SYS && outage_can_spare(w) &&
                                w->tries >= f->max_restarts);
}

const char *
outage_describe_rest(const struct worker_slot *w, char to[64])
{
    uint32_t left = coordinator_count(w->coordinator, SLOT_REMAINING) - 1;

    *to = '\0';
    if (outage_can_spare(w))
        (void)str_printf(to, 64, "going on with %u worker%s; ", left,
                         left == 1 ? "" : "s");
    return to;
}

int64_t
outage_get_pause(int64_t last_ns, int64_t silent_ns)
{
    int64_t most = clamp_ns(silent_ns / PAUSES_PER_OUTAGE, LAST_PAUSE_NS);

    if (last_ns == 0)
        return FIRST_PAUSE_NS;
    return clamp_ns(2 * last_ns, most > SHORT_PAUSE_NS ? most : SHORT_PAUSE_NS);
}

void
outage_note_loss(struct worker_slot *w, const char *text)
{
    struct coordinator *co = w->coordinator;
    struct slot_outage *o = &w->outage;
    int64_t now = clock_now_ns();
    char rest[64];

    if (outage_is_away(o)) {
        o->pause_ns = outage_get_pause(o->pause_ns, now - o->since_ns);
        log_info(co->c.log, "run", "%s\nnext try in %s", text,
                 describe_duration(rest, o->pause_ns));
        return;
    }
    o->since_ns = w->state == SLOT_CUT ? w->since_ns : now;
    o->pause_ns = FIRST_PAUSE_NS;
    /* The outage may have begun with the end of an ssh, which has counted. */
    if (w->state == SLOT_EXPECTED && has_connected(w) && w->tries > 0) {
        w->tries--;
        co->n_lost--;
    }
    log_warn(co->c.log, "run",
             "%s\n%sits host is tried again until it answers, which counts as "
             "no restart",
             text, outage_describe_rest(w, rest));
}

int64_t
outage_end(struct worker_slot *w)
{
    int64_t since_ns = w->silence.is_kept ? w->since_ns : w->outage.since_ns;

    silence_end(w);
    w->outage.since_ns = w->outage.pause_ns = 0;
    return since_ns;
}

void
outage_tell_return(const struct worker_slot *w, int64_t since_ns)
{
    char away[32];

    log_warn(w->coordinator->c.log, "run", "worker %u (%s) is back after %s",
             w->rank, w->host,
             describe_duration(away, clock_now_ns() - since_ns));
}

/* ---- the run ------------------------------------------------------------- */

void
outage_expect_needed(struct coordinator *co)
{
    uint32_t min = coordinator_faults(co)->min_workers;

    for (struct worker_slot *w = co->slot;
         w < co->slot + co->n_slots &&
         coordinator_count(co, SLOT_REMAINING) < min;
         w++)
        if (w->state == SLOT_AWAY)
            slot_set_state(w, SLOT_CUT);
        else if (w->state == SLOT_ABSENT && outage_is_away(&w->outage) &&
                 has_connected(w))
            slot_set_state(w, SLOT_EXPECTED);
}

/* Nobody watches a restart, and a joiner may have gone for good. */
static void
begin_without_joiners(struct coordinator *co, int64_t now)
{
    if (!co->c.is_restarted || co->state.phase != COORDINATOR_STARTING ||
        deadline_get_elapsed(co, co->clock.made_ns, now) <= JOINERS_NS)
        return;
    for (struct worker_slot *w = co->slot; w < co->slot + co->n_slots; w++) {
        if (w->state != SLOT_EXPECTED || !w->is_vacant || !outage_can_spare(w))
            continue;
        log_warn(co->c.log, "run",
                 "no joiner has come for worker %u: the run begins without it",
                 w->rank);
        slot_set_state(w, SLOT_ABSENT);
        coordinator_begin_if_complete(co);
    }
}

static bool
is_out_of_reach(const struct worker_slot *w)
{
    if (w->state != SLOT_EXPECTED)
        return w->state == SLOT_CUT && w->silence.is_kept;
    return outage_is_away(&w->outage) ||
           (w->is_vacant &&
            w->coordinator->state.phase == COORDINATOR_TRAINING);
}

/* Returns a rank that the run cannot do without, and that waits for its host or
 * for the next joiner; or NULL. */
static const struct worker_slot *
find_awaited(const struct coordinator *co)
{
    const struct worker_slot *awaited = NULL;
    uint32_t n = 0;

    for (const struct worker_slot *w = co->slot; w < co->slot + co->n_slots;
         w++) {
        if (!is_out_of_reach(w))
            continue;
        n++;
        if (!awaited || awaited->is_vacant)
            awaited = w;
    }
    return coordinator_count(co, SLOT_REMAINING) - n <
                   coordinator_faults(co)->min_workers
               ? awaited
               : NULL;
}

/* Joiners come and go as they like, so only the job sets a limit for them. */
static bool
has_limit(const struct worker_slot *awaited)
{
    return !(awaited->is_vacant || awaited->seat) ||
           coordinator_faults(awaited->coordinator)->has_outage;
}

static const char *
name_awaited(const struct worker_slot *w)
{
    return w->is_vacant ? "a joiner" : *w->host ? w->host : "its hosts";
}

static void
begin_wait(const struct worker_slot *awaited, int64_t now)
{
    struct coordinator *co = awaited->coordinator;
    char limit[32];

    co->outage.since_ns = now;
    describe_duration(limit, coordinator_faults(co)->outage_ns);
    log_warn(co->c.log, "run",
             "too few workers are left: the run waits %s%s for %s "
             "(faults.max_outage)",
             has_limit(awaited) ? "up to " : "without a limit",
             has_limit(awaited) ? limit : "", name_awaited(awaited));
    coordinator_save_checkpoints(co);
}

static void
give_up(const struct worker_slot *awaited)
{
    struct coordinator *co = awaited->coordinator;
    struct err err = ERR_INIT;
    char limit[32];

    err_set(&err, ERR_WORKERS,
            "the run has waited %s for %s (faults.max_outage); the first "
            "worker was lost because: %s",
            describe_duration(limit, coordinator_faults(co)->outage_ns),
            name_awaited(awaited),
            co->first_loss.code ? co->first_loss.text : awaited->why);
    coordinator_give_up(co, &err);
}

void
outage_check(struct coordinator *co, int64_t now)
{
    const struct worker_slot *awaited;

    if (co->state.phase >= COORDINATOR_ENDING)
        return;
    for (struct worker_slot *w = co->slot; w < co->slot + co->n_slots; w++)
        if (w->state == SLOT_ABSENT && outage_is_away(&w->outage) &&
            now >= w->start_at_ns)
            slot_set_state(w, SLOT_EXPECTED);
    begin_without_joiners(co, now);
    awaited = find_awaited(co);
    if (!awaited)
        co->outage.since_ns = 0;
    else if (co->outage.since_ns == 0)
        begin_wait(awaited, now);
    else if (has_limit(awaited) &&
             deadline_get_elapsed(co, co->outage.since_ns, now) >
                 coordinator_faults(co)->outage_ns)
        give_up(awaited);
}
