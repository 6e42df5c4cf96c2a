/* SPDX-License-Identifier: Apache-2.0 */
#include "fit.h"

#include "act.h"

#include <math.h>
#include <stdlib.h>

#define TOLERANCE 0.05 /* a relative lag that changes no width */
#define DAMPING   0.9  /* the part of a lag that one change makes up for */

struct worker {
    bool is_present, has_push;
    uint64_t base_version; /* of that push */
    double width, ordered; /* of its next order, and of its current one */
    double ns, timed;      /* time and width of its last order; 0: unknown */
};

struct fit {
    const struct ebsp_host *host;
    uint32_t steps, every;
    double least, recover, stall, age;
    bool is_started, has_recovered;
    uint64_t n_updates;
    double loss_sum;  /* since the last draw */
    double best_loss; /* the least mean between two draws */
    struct worker worker[];
};

struct fit *
fit_new(const struct ebsp_host *host)
{
    struct fit *s =
        calloc(1, sizeof *s + host->max_workers * sizeof *s->worker);

    if (!s)
        return NULL;
    s->host = host;
    s->steps = (uint32_t)host->option_number(host->ctx, "steps");
    s->every = (uint32_t)host->option_number(host->ctx, "every");
    s->least = host->option_number(host->ctx, "least");
    s->recover = host->option_number(host->ctx, "recover");
    s->stall = host->option_number(host->ctx, "stall");
    s->age = host->option_number(host->ctx, "age");
    s->best_loss = INFINITY;
    for (uint32_t i = 0; i < host->max_workers; i++)
        s->worker[i].width = 1;
    return s;
}

/* ---- widths ---- */

/* Aims at the time that the fastest worker takes for the whole network.  A new
 * width follows from the one that was timed, so a worker that has not pushed
 * since the last change is not narrowed twice for one lag. */
static void
fit_widths(struct fit *s)
{
    struct worker *end = s->worker + s->host->max_workers;
    double aim_ns = INFINITY;

    for (const struct worker *w = s->worker; w < end; w++)
        if (w->ns > 0)
            aim_ns = fmin(aim_ns, w->ns / w->timed);
    for (struct worker *w = s->worker; w < end; w++) {
        double lag = w->ns > 0 ? (w->ns - aim_ns) / w->ns : 0;

        if (fabs(lag) > TOLERANCE)
            w->width = round(100 * w->timed * (1 - DAMPING * lag)) / 100;
    }
}

static void
reconsider(struct fit *s)
{
    double loss = s->loss_sum / s->every;
    struct ebsp_value values[] = {{"loss", loss}, {"least", 0}};
    struct ebsp_note note = {sizeof note, sizeof *values, "widths", values, 2};

    if (!s->has_recovered)
        fit_widths(s);
    if (s->recover > 0 && loss > (1 - s->stall) * s->best_loss) {
        s->least = fmin(1, s->least + s->recover);
        s->has_recovered = true;
    }
    s->best_loss = fmin(s->best_loss, loss);
    s->loss_sum = 0;
    for (uint32_t i = 0; i < s->host->max_workers; i++)
        s->worker[i].width = fmin(1, fmax(s->least, s->worker[i].width));
    values[1].value = s->least;
    s->host->note(s->host->ctx, &note);
}

/* ---- events ---- */

static int32_t
order(struct fit *s, uint32_t i)
{
    struct ebsp_action how = {.flags = EBSP_RELEASE_RANKED | EBSP_RELEASE_FRESH,
                              .steps = s->steps,
                              .contribution = EBSP_PUSH_MODEL,
                              .end = s->worker[i].width,
                              .draw = s->n_updates / s->every};

    s->worker[i].ordered = how.end;
    return act_order(s->host, i, how);
}

static int32_t
update(struct fit *s, uint64_t version)
{
    for (uint32_t i = 0; i < s->host->max_workers; i++) {
        const struct worker *w = &s->worker[i];
        struct ebsp_action add = {.struct_size = sizeof add,
                                  .kind = EBSP_ACTION_ADD,
                                  .flags = EBSP_ADD_RETAIN,
                                  .worker = i};

        if (!w->has_push)
            continue;
        add.weight = pow(1 + (double)(version - w->base_version), -s->age);
        if (s->host->act(s->host->ctx, &add) != 0)
            return -1;
    }
    return act_commit_covered(s->host, 1);
}

static int32_t
on_push(struct fit *s, const struct ebsp_event *e)
{
    struct worker *w = &s->worker[e->worker];

    w->has_push = true;
    w->base_version = e->base_version;
    w->ns = (double)e->interval_ns;
    w->timed = w->ordered;
    if (update(s, e->version) != 0)
        return -1;
    s->loss_sum += e->loss;
    if (++s->n_updates % s->every == 0)
        reconsider(s);
    return order(s, e->worker);
}

static int32_t
start(struct fit *s)
{
    s->is_started = true;
    for (uint32_t i = 0; i < s->host->max_workers; i++)
        if (s->worker[i].is_present && order(s, i) != 0)
            return -1;
    return 0;
}

/* The push of a finished worker stays in the mean.  Otherwise the last update
 * of a run would be the model of its slowest worker alone.  A replacement keeps
 * the width of its rank, as it usually runs on the same machine. */
int32_t
fit_on_event(struct fit *s, const struct ebsp_event *e)
{
    switch (e->kind) {
    case EBSP_EVENT_START:
        return start(s);
    case EBSP_EVENT_JOIN:
        s->worker[e->worker].is_present = true;
        s->worker[e->worker].has_push = false;
        return s->is_started ? order(s, e->worker) : 0;
    case EBSP_EVENT_PUSH:
        return on_push(s, e);
    case EBSP_EVENT_LEAVE:
        s->worker[e->worker].is_present = false;
        s->worker[e->worker].has_push &= e->reason == EBSP_LEAVE_FINISHED;
        s->worker[e->worker].ns = 0;
        return 0;
    default:
        return 0;
    }
}
