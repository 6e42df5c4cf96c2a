/* SPDX-License-Identifier: Apache-2.0 */
/* The placement of a job with stages: the worker has the parameters of one
 * stage at a time.  What an order needs follows it in VALUES frames, and the
 * answer is the bulk of the PUSH. */
#include "live/worker/worker_impl.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/shortage.h"

#include <ebsp/policy.h>

struct stages {
    void *input[MSG_VALUES_KINDS]; /* with room for any stage */
    /* What has yet to come for the last order; 0: nothing. */
    size_t awaited[MSG_VALUES_KINDS];
    bool has_params; /* of this stage and version, unless they are awaited */
    uint32_t stage;
    uint64_t version;
};

static const struct pipeline *
get_pipeline(const struct worker *w)
{
    return &w->model->order->job->pipeline;
}

static uint32_t
get_awaited(const struct stages *s)
{
    uint32_t kinds = 0;

    for (uint32_t k = 0; k < MSG_VALUES_KINDS; k++)
        kinds |= s->awaited[k] > 0 ? 1u << k : 0;
    return kinds;
}

/* ---- orders -------------------------------------------------------------- */

static void
await_pass(struct stages *s, const struct pipeline *p,
           const struct msg_order *o)
{
    const struct pipeline_pass x =
        pipeline_get_pass(p, o->task, o->step[0].count);

    if ((o->follows & 1u << MSG_VALUES_PARAMS) || !s->has_params ||
        s->stage != x.stage || s->version != o->version)
        s->awaited[MSG_VALUES_PARAMS] =
            p->stage[x.stage].range.n_floats * sizeof(float);
    s->awaited[MSG_VALUES_VALUE] = pipeline_count_bytes(p, x.value);
    s->awaited[MSG_VALUES_GRADIENT] = pipeline_count_bytes(p, x.gradient);
    s->has_params = true;
    s->stage = x.stage;
    s->version = o->version;
}

static int
pull(struct worker *w, const struct msg_order *o, size_t *have, struct err *err)
{
    const struct pipeline *p = get_pipeline(w);
    struct stages *s = w->placement_state;
    const uint32_t last_forward = 2 * p->n_stages - 2;

    if (!(o->flags & MSG_ORDER_STAGE) || o->task > last_forward + 1 ||
        o->task == last_forward ||
        o->step[0].count > w->model->order->job->batch)
        return err_set(err, ERR_PROTO, "ORDER: this job has no such pass");
    if (o->contribution == EBSP_PUSH_PASS)
        await_pass(s, p, o);
    if (o->follows != get_awaited(s))
        return err_set(err, ERR_PROTO,
                       "ORDER: what follows is not what the pass needs");
    conn_set_limits(w->up.conn, FRAME_MAX_BODY, pipeline_get_max_bulk(p));
    w->model->state.params = s->input[MSG_VALUES_PARAMS];
    w->model->state.stage.value = s->input[MSG_VALUES_VALUE];
    w->model->state.stage.gradient = s->input[MSG_VALUES_GRADIENT];
    *have = o->follows ? 0 : SIZE_MAX;
    return 0;
}

/* Reads VALUES, which must be awaited. */
static int
read_values(const struct worker *w, const struct frame_head *h,
            const void *body, struct msg_values *m, struct err *err)
{
    const struct stages *s = w->placement_state;

    if (msg_get_values(m, body, h->body_len, err) != 0)
        return -1;
    if (m->iteration != w->iteration || s->awaited[m->kind] == 0)
        return worker_refuse(h, err);
    if (h->bulk_len != s->awaited[m->kind])
        return err_set(err, ERR_PROTO, "VALUES of %llu bytes, expected %zu",
                       (unsigned long long)h->bulk_len, s->awaited[m->kind]);
    return 0;
}

static int
place_values(struct worker *w, const struct frame_head *h, const void *body,
             void **bulk, struct err *err)
{
    const struct stages *s = w->placement_state;
    struct msg_values m;

    if (read_values(w, h, body, &m, err) != 0)
        return -1;
    *bulk = s->input[m.kind];
    return 0;
}

static int
on_values(struct worker *w, const struct frame_head *h, const void *body,
          struct err *err)
{
    struct stages *s = w->placement_state;
    struct msg_values m;

    if (read_values(w, h, body, &m, err) != 0)
        return -1;
    s->awaited[m.kind] = 0;
    w->pulled_ns = clock_now_ns();
    if (get_awaited(s) == 0)
        worker_feed(w, SIZE_MAX);
    return 0;
}

static void
push(struct worker *w)
{
    worker_send_push_frame(w, w->model->state.stage.answer,
                           w->model->state.stage.answer_bytes, true);
}

/* ---- the table ----------------------------------------------------------- */

static int
init(struct worker *w, struct err *err)
{
    const struct pipeline *p = get_pipeline(w);
    struct stages *s = mem_alloc(1, sizeof *s);

    w->placement_state = s;
    for (uint32_t k = 0; s && k < MSG_VALUES_KINDS; k++) {
        s->input[k] = mem_alloc_aligned(
            k == MSG_VALUES_PARAMS ? p->most_floats * sizeof(float)
                                   : pipeline_count_bytes(p, p->most_numbers));
        if (!s->input[k])
            return shortage_fail(err, "a stage of the model");
    }
    return s ? 0 : err_nomem(err);
}

static void
detach(struct worker *w)
{
    struct stages *s = w->placement_state;

    for (uint32_t k = 0; s && k < MSG_VALUES_KINDS; k++)
        s->awaited[k] = 0;
    if (s)
        s->has_params = false;
}

static void
release(struct worker *w)
{
    struct stages *s = w->placement_state;

    for (uint32_t k = 0; s && k < MSG_VALUES_KINDS; k++)
        mem_free(s->input[k]);
    mem_free(s);
}

static const struct worker_frame frames[] = {
    {MSG_VALUES, on_values, place_values},
    {0},
};

static const struct placement stages_placement = {
    .frames = frames,
    .pull_flags = MSG_ORDER_STAGE,
    .init = init,
    .pull = pull,
    .push = push,
    .detach = detach,
    .release = release,
};

int
stages_take_over(struct worker *w, struct err *err)
{
    if (get_pipeline(w)->n_stages == 0)
        return 0;
    w->placement->release(w);
    w->placement = &stages_placement;
    return w->placement->init(w, err);
}
