/* SPDX-License-Identifier: Apache-2.0 */
#include "live/metrics/run_stats_impl.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"

#include <math.h>
#include <string.h>

static const char *const phase_names[] = {
    [RUN_STARTING] = "starting",
    [RUN_TRAINING] = "training",
    [RUN_ENDING] = "ending",
    [RUN_OVER] = "over",
};
static const char *const part_names[] = {
    [RUN_COMPUTE] = "compute", [RUN_DATA] = "data", [RUN_PUSH] = "push",
    [RUN_WAIT] = "wait",       [RUN_PULL] = "pull",
};

const char *
run_stats_phase_name(enum run_stats_phase p)
{
    return phase_names[p];
}

const char *
run_stats_part_name(enum run_stats_part p)
{
    return part_names[p];
}

void
run_stats_init(struct run_stats *t)
{
    *t = (struct run_stats){.n = 0};
    run_stats_clear(t);
}

void
run_stats_release(struct run_stats *t)
{
    run_stats_release_models(t);
    mem_free(t->worker);
    mix_effect_release(&t->mix);
    *t = (struct run_stats){.n = 0};
}

/* ---- events -------------------------------------------------------------- */

/* Cuts a text that is too long between two characters; JSON is valid UTF-8. */
void
run_stats_copy_text(char *to, size_t cap, const char *text)
{
    size_t n = strlen(text);

    if (n >= cap)
        for (n = cap - 1; n > 0 && ((unsigned char)text[n] & 0xc0) == 0x80; n--)
            ;
    memcpy(to, text, n);
    to[n] = '\0';
}

static void
take_role(struct run_stats *t, const struct mix_role *x, double took_s)
{
    struct run_stats_worker *w = &t->worker[x->rank];

    w->mixed += x->is_written;
    if (w->state == RUN_HELD) /* a mix is no wait */
        w->since = fmin(w->since + took_s, t->t);
}

static int
feed_mix(struct run_stats *t, const struct event *e, struct err *err)
{
    if (mix_effect_read(&t->mix, e, err) != 0)
        return -1;
    for (size_t i = 0; i < t->mix.n; i++)
        if (t->mix.member[i].rank < t->n && !t->mix.member[i].is_lost)
            take_role(t, &t->mix.member[i], e->mix.took_s);
    if (t->mix.server.is_written)
        t->peers.distance = e->mix.distance;
    if (!mix_effect_is_snapshot(&t->mix)) {
        t->peers.mixes++;
        t->peers.cuts += t->mix.n_cut;
        t->peers.bytes += (uint64_t)e->mix.bytes;
    }
    return 0;
}

static int
feed_votes(struct run_stats *t, const struct event *e, struct err *err)
{
    for (size_t i = 0; i < e->commit.n_votes; i++) {
        struct run_stats_worker *w;
        double suspicion;
        uint32_t rank;

        if (event_get_vote(e, i, &rank, &suspicion, err) != 0 ||
            !(w = run_stats_get_worker(t, rank, err)))
            return -1;
        w->suspicion += suspicion;
        w->votes++;
    }
    return 0;
}

int
run_stats_feed_one(struct run_stats *t, const struct event *e, struct err *err)
{
    struct run_stats_worker *w;

    t->t = e->t_s;
    t->samples = event_undo(e, t->samples);
    if (e->kind == EVENT_MIX && t->has_peers)
        return feed_mix(t, e, err);
    if (run_stats_of_run[e->kind])
        run_stats_of_run[e->kind](t, e);
    if (e->kind == EVENT_COMMIT)
        return feed_votes(t, e, err);
    if (!run_stats_of_worker[e->kind])
        return 0;
    w = run_stats_get_worker(t, e->rank, err);
    if (!w)
        return -1;
    run_stats_of_worker[e->kind](t, w, e);
    return 0;
}

int
run_stats_feed(struct run_stats *t, const struct event *e, struct err *err)
{
    return run_stats_feed_model(t, e, err) == 0 ? run_stats_feed_one(t, e, err)
                                                : -1;
}

/* ---- derived values ------------------------------------------------------ */

double
run_stats_loss(const struct run_stats *t)
{
    return t->loss_one > 0 && !t->model ? t->loss_sum / t->loss_one : NAN;
}

double
run_stats_epoch(const struct run_stats *t)
{
    if (t->per_epoch > 0)
        return (double)t->samples / (double)t->per_epoch;
    if (t->total == 0 || t->model)
        return NAN;
    return (double)t->samples * (double)t->epochs / (double)t->total;
}

uint32_t
run_stats_present(const struct run_stats *t)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < t->n; i++)
        n += t->worker[i].state >= RUN_HELD;
    return n;
}

double
run_stats_present_s(const struct run_stats_worker *w, double now)
{
    return w->present_s + (now > w->joined ? now - w->joined : 0);
}

double
run_stats_waiting(const struct run_stats *t, double now)
{
    double held = 0, present = 0, end = isnan(t->ended) ? now : t->ended;

    for (uint32_t i = 0; i < t->n; i++) {
        const struct run_stats_worker *w = &t->worker[i];

        held += isnan(t->ended) ? run_stats_part(w, RUN_WAIT, now)
                                : w->part[RUN_WAIT];
        present += run_stats_present_s(w, end);
    }
    return present > 0 ? held / present : NAN;
}

double
run_stats_part(const struct run_stats_worker *w, enum run_stats_part p,
               double now)
{
    double open = p == RUN_WAIT && w->state == RUN_HELD ? now - w->since : 0;

    return w->part[p] + (open > 0 ? open : 0);
}
