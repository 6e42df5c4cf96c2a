/* SPDX-License-Identifier: Apache-2.0 */
/* Two hosts that measure with each other find the rate of the slower cable, or
 * less if they are disturbed.  So a host's rate is the best that it has shown,
 * and it is known to be the host's own limit only if a partner has shown more.
 * Each host measures with one partner at a time. */
#include "base/clock.h"
#include "live/coordinator/routes/survey_impl.h"

#include <assert.h>
#include <math.h>

#define N_PARTNERS 3 /* that a host tries while none of them is faster */
#define N_FASTER   2 /* measurements with faster partners confirm a limit */
/* Disturbed measurements seldom agree.  A host whose best two differ by more
 * than this factor repeats them when the programs have finished starting. */
#define AGREEMENT       1.02
#define N_REPEATS       3
#define MAX_DISTURBANCE 1.5
/* A measurement that takes longer no longer holds up others. */
#define TURN_NS      (5 * NS_PER_S)
#define MAX_PAUSE_NS (10 * NS_PER_S) /* of the sums */
/* These are enough to name the slowest link. */
#define FEW_BYTES ((uint32_t)1 << 20)

bool
survey_is_faster(double rate, double other)
{
    return rate > other * (other > GAUGE_PRECISE_RATE ? 2 : 1.05);
}

/* ---- results ------------------------------------------------------------- */

static bool
is_confirmed(const struct survey_host *h)
{
    return h->rate <= h->second_rate * AGREEMENT ||
           h->rate > GAUGE_PRECISE_RATE;
}

/* A host that was always disturbed is probably like the others.  A former
 * rate holds as long as a disturbance can explain the new one. */
double
survey_get_rate(const struct survey *s, const struct survey_host *h)
{
    double rate = h->rate;

    if (h->n_repeats > 0 && !is_confirmed(h))
        for (const struct survey_host *x = &s->home; x; x = x->next)
            if (x->rate < MAX_DISTURBANCE * h->rate)
                rate = fmax(rate, x->rate);
    if (rate <= 0 || rate > GAUGE_PRECISE_RATE ||
        rate * MAX_DISTURBANCE > h->former_rate)
        return fmax(rate, h->former_rate);
    return rate;
}

static double
get_nearest(const struct survey_host *h)
{
    double latency = WIRE_MAX_LATENCY;

    for (uint32_t i = 0; i < h->n_samples; i++)
        latency = fmin(latency, h->sample[i].latency);
    return latency;
}

/* A partner accounts for half of its shortest path, and the host for the rest.
 */
double
survey_get_latency(const struct survey_host *h)
{
    double own = INFINITY;

    for (const struct survey_sample *x = h->sample;
         x < h->sample + h->n_samples; x++)
        own = fmin(own,
                   x->latency - fmin(get_nearest(x->partner), x->latency) / 2);
    return isfinite(own) ? own : 0;
}

static void
add_sample(struct survey_host *h, const struct survey_host *partner,
           const struct msg_path *path)
{
    if (path) {
        h->second_rate = fmax(h->second_rate, fmin(h->rate, path->rate));
        h->rate = fmax(h->rate, path->rate);
    }
    if (h->n_samples < SURVEY_MAX_SAMPLES)
        h->sample[h->n_samples++] =
            (struct survey_sample){partner, path ? path->latency : HUGE_VAL};
}

static void
end_turn(struct survey *s, struct survey_host *h)
{
    h->partner->partner = NULL;
    h->partner = NULL;
    s->n_measuring--;
    s->may_measure = true;
}

void
survey_end_measurement(struct survey *s, struct survey_host *a,
                       struct survey_host *b, const struct msg_path *path)
{
    if (a->partner == b)
        end_turn(s, a);
    add_sample(a, b, path);
    add_sample(b, a, path);
    survey_add_path(s, a, b, path ? path->rate : 0);
    s->may_measure = true;
    if (!path)
        return;
    s->version++;
    log_info(s->co->c.log, "links",
             "path from=%s to=%s rate=%.1fMbit/s latency=%.3fms", a->name,
             b->name, path->rate * 8 / 1e6, path->latency * 1e3);
}

void
survey_check_measurements(struct survey *s, int64_t now_ns)
{
    EACH_HOST (h, s)
        if (h->partner && now_ns - h->since_ns > TURN_NS)
            end_turn(s, h);
}

static void
log_cables(struct survey *s)
{
    EACH_HOST (h, s) {
        double rate = survey_get_rate(s, h);

        if (!survey_is_faster(rate, h->logged_rate) &&
            !survey_is_faster(h->logged_rate, rate))
            continue;
        h->logged_rate = rate;
        log_info(s->co->c.log, "links",
                 "cable host=%s rate=%.1fMbit/s latency=%.3fms", h->name,
                 rate * 8 / 1e6, survey_get_latency(h) * 1e3);
    }
}

/* ---- partners ------------------------------------------------------------ */

static bool
has_sample(const struct survey_host *h, const struct survey_host *partner)
{
    for (uint32_t i = 0; i < h->n_samples; i++)
        if (h->sample[i].partner == partner && isfinite(h->sample[i].latency))
            return true;
    return false;
}

static uint32_t
count_partners(const struct survey_host *h)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < h->n_samples; i++) {
        uint32_t first = 0;

        while (h->sample[first].partner != h->sample[i].partner)
            first++;
        n += first == i;
    }
    return n;
}

static uint32_t
count_faster(const struct survey_host *h)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < h->n_samples; i++)
        n += isfinite(h->sample[i].latency) &&
             survey_is_faster(h->sample[i].partner->rate, h->rate);
    return n;
}

/* Can the way of the sums, or a decision of the policy, depend on the rates? */
static bool
has_choice(const struct survey *s)
{
    return (s->n_listeners > 0 && s->home.next->next) ||
           link_meter_is_wanted(s->co);
}

/* Could a measurement with b show that a is faster than it has seemed? */
static bool
can_learn(const struct survey *s, const struct survey_host *a,
          const struct survey_host *b)
{
    if (has_choice(s) && survey_lacks_path(s, a, b))
        return true;
    if (a->n_samples == SURVEY_MAX_SAMPLES || !survey_shows_cables(s, a, b))
        return false;
    if (a->rate <= 0 || !has_choice(s))
        return a->rate <= 0;
    if (survey_is_faster(b->rate, a->rate))
        return count_faster(a) < N_FASTER;
    return count_partners(a) < N_PARTNERS && !has_sample(a, b) &&
           count_faster(a) == 0 && count_faster(b) == 0;
}

static bool
can_confirm(const struct survey *s, const struct survey_host *a,
            const struct survey_host *b)
{
    return survey_has_started(s) && has_choice(s) && !is_confirmed(a) &&
           a->n_repeats < N_REPEATS && b->rate * MAX_DISTURBANCE > a->rate &&
           survey_shows_cables(s, a, b);
}

static bool
can_measure(const struct survey *s, const struct survey_host *a,
            const struct survey_host *b)
{
    const struct worker_slot *head = a->head ? a->head : b->head;
    const struct survey_link *l;

    if (a == b || a->partner || b->partner || !head)
        return false;
    if (a == &s->home || b == &s->home)
        return !head->meter.gauge;
    l = a->head && b->head ? survey_find_open(s, a->head->rank, b->head->rank)
                           : NULL;
    return l && !l->is_measuring;
}

static bool
is_better_partner(const struct survey_host *h, const struct survey_host *than)
{
    if (h->rate > 0 && than->rate > 0 &&
        (survey_is_faster(h->rate, than->rate) ||
         survey_is_faster(than->rate, h->rate)))
        return h->rate > than->rate;
    return h->n_samples <= than->n_samples;
}

static struct survey_host *
choose_partner(struct survey *s, const struct survey_host *a)
{
    struct survey_host *best = NULL;

    EACH_HOST (b, s)
        if (can_measure(s, a, b) &&
            (can_learn(s, a, b) || can_confirm(s, a, b)) &&
            (!best || is_better_partner(b, best)))
            best = b;
    return best;
}

static void
on_gauged(struct worker_slot *w, const struct msg_path *path)
{
    struct survey *s = w->coordinator->survey;
    struct survey_worker *x = &s->worker[w->rank];

    x->is_measuring = false;
    survey_end_measurement(s, &s->home, x->host, w->has_link ? NULL : path);
    survey_proceed(s);
}

static void
begin_turn(struct survey *s, struct survey_host *a, struct survey_host *b)
{
    struct worker_slot *head = a->head ? a->head : b->head;
    uint32_t bytes = has_choice(s) ? GAUGE_MAX_BYTES : FEW_BYTES;

    assert(head); /* can_measure has found one */
    a->partner = b;
    b->partner = a;
    a->since_ns = b->since_ns = clock_now_ns();
    s->n_measuring++;
    if (a->head && b->head) {
        survey_measure_link(survey_find_open(s, a->head->rank, b->head->rank));
        return;
    }
    s->worker[head->rank].is_measuring = true;
    link_meter_start_gauge(head, bytes, bytes, on_gauged);
}

static void
offer_turn(struct survey *s, struct survey_host *a)
{
    struct survey_host *b = a->partner ? NULL : choose_partner(s, a);

    if (!b)
        return;
    a->n_repeats += can_confirm(s, a, b);
    b->n_repeats += can_confirm(s, b, a);
    begin_turn(s, a, b);
}

/* The sums pause, because beside them a good path would seem narrow again. */
static void
offer_check(struct survey *s)
{
    EACH_HOST (h, s)
        for (uint32_t i = 0; i < h->n_paths && s->n_measuring == 0; i++)
            if (survey_needs_check(s, &h->path[i]) &&
                can_measure(s, h, h->path[i].to)) {
                if (!s->paused_ns && survey_has_started(s))
                    s->paused_ns = clock_now_ns();
                h->is_checking = true;
                begin_turn(s, h, h->path[i].to);
            }
}

static void
offer_turns(struct survey *s)
{
    /* The coordinator comes last, because it is the likeliest to be slow. */
    for (struct survey_host *h = s->home.next; h; h = h->next)
        offer_turn(s, h);
    offer_turn(s, &s->home);
    offer_check(s);
}

/* No vector leaves a host that has all the workers. */
static bool
has_several_hosts(const struct survey *s)
{
    const struct worker_slot *first = NULL;

    EACH_SLOT (w, s->co) {
        if (!w->conn)
            continue;
        if (first && survey_get_host(s, w) != survey_get_host(s, first))
            return true;
        first = w;
    }
    return false;
}

void
survey_measure(struct survey *s)
{
    link_meter_advance(s->co);
    if (!s->may_measure || s->has_new_roles || link_meter_is_busy(s->co) ||
        s->co->state.phase >= COORDINATOR_ENDING || !has_several_hosts(s))
        return;
    s->may_measure = false;
    offer_turns(s);
    if (s->n_measuring == 0 && s->breadth == SURVEY_SOME_PATHS) {
        s->breadth = SURVEY_EVERY_PATH;
        offer_turns(s);
    }
    if (s->n_measuring > 0)
        return;
    s->paused_ns = 0;
    s->breadth = SURVEY_FEW_PATHS;
    log_cables(s);
}

bool
survey_is_measuring(const struct coordinator *co)
{
    return co->survey && co->survey->n_measuring > 0;
}

/* ---- measuring again ----------------------------------------------------- */

static bool
is_in_scope(const struct survey_host *h, enum survey_scope scope)
{
    return scope == SURVEY_ALL ||
           (h->has_rested && h->head && lockstep_is_member(h->head));
}

static void
forget_rate(struct survey *s, struct survey_host *h)
{
    h->former_rate = survey_get_rate(s, h);
    h->rate = h->second_rate = 0;
    h->n_samples = h->n_repeats = 0;
    survey_forget_paths(s, h);
}

/* Only its head renews a host, so several workers cause one measurement. */
void
survey_renew_host(const struct worker_slot *w)
{
    struct survey *s = w->coordinator->survey;
    struct survey_host *h;

    if (!s || w->has_link)
        return;
    h = survey_get_host(s, w) ? survey_get_host(s, w) : &s->home;
    if (h->partner || (h != &s->home && h->head != w))
        return;
    forget_rate(s, h);
    h->has_rested = false; /* so the sums need not pause when it enters */
    s->may_measure = true;
}

bool
survey_renew(struct coordinator *co, enum survey_scope scope)
{
    struct survey *s = co->survey;
    bool has_any = false;

    if (!s)
        return false;
    EACH_HOST (h, s) {
        if (!is_in_scope(h, scope))
            continue;
        forget_rate(s, h);
        h->has_rested &= !is_in_scope(h, SURVEY_BACK_FROM_REST);
        has_any = true;
    }
    if (!has_any)
        return false;
    log_info(co->c.log, "links", "measuring again, because %s",
             scope == SURVEY_ALL ? "the rates are in doubt"
                                 : "a host is back from a rest");
    s->paused_ns = clock_now_ns();
    s->breadth = scope == SURVEY_ALL ? SURVEY_SOME_PATHS : SURVEY_FEW_PATHS;
    s->may_measure = true;
    survey_measure(s);
    return true;
}

int64_t
survey_get_pause_left(const struct coordinator *co)
{
    if (!survey_is_measuring(co) || !co->survey->paused_ns)
        return 0;
    return clamp_ns(co->survey->paused_ns + MAX_PAUSE_NS - clock_now_ns(),
                    MAX_PAUSE_NS);
}

bool
survey_is_renewing(const struct coordinator *co)
{
    return survey_get_pause_left(co) > 0;
}
