/* SPDX-License-Identifier: Apache-2.0 */
#include "base/err.h"
#include "base/mem.h"
#include "base/os/shell.h"
#include "base/rate.h"
#include "base/str.h"
#include "cmd/top/top.h"
#include "core/job/evaluate.h"
#include "core/rundir/rundir.h"
#include "live/run/progress.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#define LEAST_STEPS 2 /* that the window must hold on average */

/* ---- history ------------------------------------------------------------- */

int
top_history_take(struct top_history *h, const struct run_stats *t, double now,
                 struct err *err)
{
    struct top_past *p;

    if (h->n > 0 && now < h->past[(h->n - 1) % TOP_PASTS].t)
        h->n = 0; /* the run was resumed, with a new clock */
    p = &h->past[h->n % TOP_PASTS];
    if (t->n > p->n) {
        struct top_past_worker *grown =
            mem_resize(p->worker, p->n, t->n, sizeof *grown);

        if (!grown)
            return err_nomem(err);
        p->worker = grown;
        p->n = t->n;
    }
    for (uint32_t i = 0; i < p->n; i++) {
        struct top_past_worker *w = &p->worker[i];

        *w = (struct top_past_worker){.iterations = 0};
        if (i >= t->n)
            continue;
        w->iterations = t->worker[i].iterations;
        w->present_s = run_stats_present_s(&t->worker[i], now);
        for (int k = 0; k < RUN_PARTS; k++)
            w->part[k] =
                run_stats_part(&t->worker[i], (enum run_stats_part)k, now);
    }
    p->t = now;
    p->samples = t->samples;
    h->n++;
    return 0;
}

/* Whether steps that come n times in so many seconds are too rare for the
 * window, whose rate would jump between 0 and too much. */
static bool
are_rare(uint64_t n, double seconds)
{
    return (double)n * TOP_WINDOW_S < LEAST_STEPS * seconds;
}

const struct top_past *
top_history_get(const struct top_history *h, double now)
{
    const struct top_past *p = NULL;

    for (unsigned k = 1; k <= h->n && k <= TOP_PASTS; k++) {
        p = &h->past[(h->n - k) % TOP_PASTS];
        if (now - p->t >= TOP_WINDOW_S)
            break;
    }
    return p && now > p->t ? p : NULL;
}

void
top_history_release(struct top_history *h)
{
    for (size_t i = 0; i < TOP_PASTS; i++)
        mem_free(h->past[i].worker);
    *h = (struct top_history){.n = 0};
}

/* ---- the run ------------------------------------------------------------- */

static void
make_title(struct top_view *v, const struct top_source *s)
{
    const struct run_stats *t = &s->stats;
    const char *ended = *t->failure ? t->failure : t->stopped;
    char run[160], policy[256], why[256], up[32], *quoted;

    str_escape(run, sizeof run, s->run, strlen(s->run));
    str_escape(policy, sizeof policy, *t->policy ? t->policy : "-",
               *t->policy ? strlen(t->policy) : 1);
    str_escape(why, sizeof why, ended, strlen(ended));
    v->look = TOP_HEAD;
    switch (s->life) {
    case TOP_ALIVE:
        (void)str_printf(v->title, sizeof v->title, "%s: %s, policy %s, up %s",
                         run, run_stats_phase_name(t->phase), policy,
                         str_duration(up, s->now));
        return;
    case TOP_DENIED:
        (void)str_printf(
            v->title, sizeof v->title,
            "%s: %s, policy %s (another user's: only its events are read)", run,
            run_stats_phase_name(t->phase), policy);
        return;
    case TOP_ENDED:
        if (*t->failure)
            v->look = TOP_BAD;
        (void)str_printf(v->title, sizeof v->title,
                         "%s: this run has ended: %s%s", run,
                         *t->failure                              ? "failed: "
                         : !strncmp(t->stopped, "stopped by", 10) ? ""
                         : *t->stopped                            ? "stopped: "
                                                                  : "done",
                         why);
        return;
    case TOP_MUTE:
        v->look = TOP_BAD;
        (void)str_printf(v->title, sizeof v->title,
                         "%s: its coordinator does not answer", run);
        return;
    case TOP_KILLED:
        v->look = TOP_BAD;
        quoted = str_quote(s->run);
        (void)str_printf(v->title, sizeof v->title,
                         "%s: its coordinator was killed; to go on: "
                         "%s --resume %s",
                         run, rundir_get_command(s->run),
                         quoted ? quoted : run);
        mem_free(quoted);
        return;
    case TOP_AWAY:
        v->look = TOP_WARN;
        (void)str_printf(v->title, sizeof v->title,
                         "%s: this run is not running, or cannot be asked: it "
                         "has no socket \"ctl\"",
                         run);
        return;
    }
}

/* Samples per second in the window. */
static double
get_rate(const struct top_source *s, const struct top_past *past)
{
    const struct run_stats *t = &s->stats;
    double since = past ? past->t : t->started;
    uint64_t before = past ? past->samples : t->samples_before;
    double until = isnan(t->ended) ? s->now : t->ended;

    if (t->samples == t->samples_before) /* no update has told the rate */
        return NAN;
    return until > since && t->samples >= before
               ? (double)(t->samples - before) / (until - since)
               : NAN;
}

static void
add_peers(struct top_view *v, const struct run_stats_peers *p)
{
    size_t len = strlen(v->training);
    char a[32], b[32];

    (void)str_printf(v->training + len, sizeof v->training - len,
                     "; own %s, distance %s",
                     top_decimal(a, p->own_accuracy, 2, 100, "%"),
                     top_decimal(b, p->distance, 4, 1, ""));
    len = strlen(v->training);
    if (p->cuts > 0)
        (void)str_printf(v->training + len, sizeof v->training - len,
                         ", cut edges %llu", (unsigned long long)p->cuts);
}

/* The last evaluation, with the figures that it has. */
static const char *
describe_evaluation(char to[160], const struct run_stats *t)
{
    char figure[96] = "", a[32], b[32];

    if (!isnan(t->error))
        (void)str_printf(figure, sizeof figure, "%s error %s, best %s, ",
                         t->measured, evaluation_error_text(a, t->error),
                         evaluation_error_text(b, t->best_error));
    else if (!isnan(t->best_accuracy))
        (void)str_printf(figure, sizeof figure, "%s accuracy %s, best %s, ",
                         t->measured, top_decimal(a, t->accuracy, 2, 100, "%"),
                         top_decimal(b, t->best_accuracy, 2, 100, "%"));
    (void)str_printf(to, 160, "%s%s loss %s", figure, t->measured,
                     top_decimal(a, t->test_loss, 4, 1, ""));
    return to;
}

/* Each model takes the place of the run's loss and accuracy. */
static void
describe_models(struct top_view *v, const struct run_stats *t)
{
    *v->training = '\0';
    for (const struct run_stats *m = t->model; m < t->model + t->n_models;
         m++) {
        size_t len = strlen(v->training);
        char name[4 * sizeof m->name], a[32], b[32], c[32];

        (void)str_printf(
            v->training + len, sizeof v->training - len,
            "%s%s: %s %s, loss %s, %s %s", len ? "; " : "",
            str_escape(name, sizeof name, m->name, strlen(m->name)),
            m->phase == RUN_TRAINING ? "epoch" : "ended at epoch",
            top_decimal(a, run_stats_epoch(m), 2, 1, ""),
            top_decimal(b, run_stats_loss(m), 4, 1, ""),
            isnan(m->error) ? "accuracy" : "error",
            isnan(m->error) ? top_decimal(c, m->accuracy, 2, 100, "%")
                            : evaluation_error_text(c, m->error));
    }
}

static void
make_head(struct top_view *v, const struct top_source *s,
          const struct top_past *window)
{
    const struct run_stats *t = &s->stats;
    const struct top_past *past =
        are_rare(t->updates, s->now - t->started) ? NULL : window;
    double rate = get_rate(s, past), mean = NAN;
    char a[32], b[32], c[32], d[32], steps[80] = "", scores[160];
    uint32_t n_workers =
        s->life == TOP_ENDED ? t->workers : run_stats_present(t);

    if (t->stale_count > 0)
        mean = (double)t->stale_sum / (double)t->stale_count;
    (void)str_printf(v->progress, sizeof v->progress,
                     "epoch %s%s, %llu%s samples, %s samples/s%s, "
                     "%llu updates%s",
                     top_decimal(a, run_stats_epoch(t), 2, 1, ""),
                     progress_of(c, t->epochs), (unsigned long long)t->samples,
                     progress_of(d, t->total), rate_text(b, rate),
                     !past && t->samples_before ? " since the resume" : "",
                     (unsigned long long)t->version,
                     s->behind ? " (events are still being read)" : "");
    (void)str_printf(v->training, sizeof v->training, "loss %s, %s",
                     top_decimal(a, run_stats_loss(t), 4, 1, ""),
                     describe_evaluation(scores, t));
    if (t->model)
        describe_models(v, t);
    if (t->has_peers)
        add_peers(v, &t->peers);
    if (t->supersteps)
        (void)str_printf(steps, sizeof steps,
                         "; %llu supersteps, the last %s ms",
                         (unsigned long long)t->supersteps,
                         top_decimal(c, t->superstep_s, 1, 1000, ""));
    (void)str_printf(v->workers, sizeof v->workers,
                     "%u worker%s, %llu lost; waiting %s, staleness %s on "
                     "average, %llu at most%s",
                     n_workers, n_workers == 1 ? "" : "s",
                     (unsigned long long)t->lost,
                     top_decimal(a, run_stats_waiting(t, s->now), 1, 100, "%"),
                     top_decimal(b, mean, 2, 1, ""),
                     (unsigned long long)t->stale_max, steps);
}

static void
make_waits(struct top_view *v, const struct top_source *s)
{
    const json_t *all = json_object_get(s->status.root, "waits");

    for (size_t i = 0; i < ARRAY_LEN(v->wait); i++) {
        const char *text =
            json_string_value(json_object_get(json_array_get(all, i), "text"));

        if (text)
            str_escape(v->wait[v->n_waits++], sizeof *v->wait, text,
                       strlen(text));
    }
}

/* ---- its workers --------------------------------------------------------- */

static const char *const state_names[] = {
    [RUN_ABSENT] = "absent",   [RUN_STARTS] = "starting", [RUN_HELD] = "held",
    [RUN_RUNNING] = "running", [RUN_IDLE] = "idle",
};

/* The coordinator's status of a rank, or NULL. */
static const json_t *
find_status(const struct top_source *s, uint32_t rank)
{
    const json_t *all = json_object_get(s->status.root, "workers");

    for (size_t i = 0; i < json_array_size(all); i++) {
        const json_t *w = json_array_get(all, i);
        const json_t *r = json_object_get(w, "rank");

        if (json_is_integer(r) && json_integer_value(r) == (json_int_t)rank)
            return w;
    }
    return NULL;
}

static enum top_look
get_look(const struct top_row *r, bool lives)
{
    if (!lives)
        return TOP_PLAIN;
    if (!strcmp(r->state, "cut") || !strcmp(r->state, "absent") ||
        r->heard > r->limit)
        return TOP_BAD;
    return r->heard > r->limit / 2 ? TOP_WARN : TOP_PLAIN;
}

static void
make_state(struct top_row *r, const struct run_stats_worker *w,
           const struct top_source *s)
{
    const json_t *status = find_status(s, r->rank);
    const char *state = json_string_value(json_object_get(status, "state"));

    if (!state)
        state = s->life <= TOP_DENIED ? state_names[w->state] : "-";
    str_escape(r->state, sizeof r->state, state, strlen(state));
    r->heard = json_get_number(status, "last_heard");
    r->limit = json_get_number(status, "silence_limit");
}

static void
make_row(struct top_row *r, uint32_t rank, const struct top_source *s,
         const struct top_past *past)
{
    static const struct top_past_worker none = {.iterations = 0};
    const struct run_stats_worker *w = &s->stats.worker[rank];
    const struct top_past_worker *then =
        past && rank < past->n &&
                past->worker[rank].iterations <= w->iterations &&
                !are_rare(w->iterations, run_stats_present_s(w, s->now))
            ? &past->worker[rank]
            : &none;
    double until = isnan(s->stats.ended) ? s->now : s->stats.ended;
    double seconds = run_stats_present_s(w, until) - then->present_s;
    double all = 0;

    *r = (struct top_row){.rank = rank,
                          .iterations = w->iterations,
                          .rate = NAN,
                          .staleness = w->staleness,
                          .samples = w->share,
                          .suspicion =
                              w->votes ? w->suspicion / (double)w->votes : NAN};
    str_escape(r->host, sizeof r->host, *w->alias ? w->alias : "-",
               *w->alias ? strlen(w->alias) : 1);
    if (seconds > 0)
        r->rate = (double)(w->iterations - then->iterations) / seconds;
    for (int k = 0; k < RUN_PARTS; k++) {
        r->share[k] =
            run_stats_part(w, (enum run_stats_part)k, s->now) - then->part[k];
        r->share[k] = r->share[k] > 0 ? r->share[k] : 0;
        all += r->share[k];
    }
    for (int k = 0; k < RUN_PARTS; k++)
        r->share[k] = all > 0 ? r->share[k] / all : NAN;
    make_state(r, w, s);
    r->look =
        get_look(r, s->life == TOP_ALIVE && s->stats.phase <= RUN_TRAINING);
}

int
top_view_make(struct top_view *v, const struct top_source *s,
              const struct top_past *past, struct err *err)
{
    *v = (struct top_view){.n = 0};
    make_title(v, s);
    make_head(v, s, past);
    make_waits(v, s);
    v->gain = gain_describe(&s->stats.gain);
    v->row = mem_alloc(s->stats.n, sizeof *v->row);
    if (!v->row)
        return err_nomem(err);
    for (uint32_t i = 0; i < s->stats.n; i++)
        if (s->stats.worker[i].known)
            make_row(&v->row[v->n++], i, s, past);
    return 0;
}

void
top_view_release(struct top_view *v)
{
    mem_free(v->row);
    *v = (struct top_view){.n = 0};
}
