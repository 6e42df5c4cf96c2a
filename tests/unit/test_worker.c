/* SPDX-License-Identifier: Apache-2.0 */
/* The communicating thread of a worker, with a coordinator in the same loop
 * that can send anything at any time. */
#include "pair.h"

#include "live/worker/network/compute_thread.h"
#include "live/worker/worker_impl.h"
#include "net/wire/pieces.h"

#include <ebsp/policy.h>

#include <string.h>

#define JOB                                                                    \
    "{\"input\": [1000], \"layers\": [{\"type\": \"dense\", \"units\": 300}, " \
    "{\"type\": \"dense\", \"units\": 2}, "                                    \
    "{\"type\": \"softmax_cross_entropy\"}], "                                 \
    "\"data\": {\"type\": \"blobs\", \"classes\": 2, \"features\": 1000, "     \
    "\"train\": 8, \"test\": 1}, \"batch\": 1, "                               \
    "\"optimizer\": {\"type\": \"sgd\", \"lr\": 0.01}, \"workers\": 1}"

#define PUSHES 5

struct process_table {
    struct world world;
    struct worker w;
    float *params, *got;
    size_t n;
    bool hasty; /* the first answer is read before anything else happens */
    /* These belong to the coordinator's side. */
    struct conn *c;
    struct pieces coming;
    uint64_t n_ready, n_pushes, n_wrong;
    struct err why;
};

static void
order(struct buf *b, uint64_t iteration, uint32_t flags)
{
    struct msg_cursor step = {.count = 1};
    struct msg_order m = {.iteration = iteration,
                          .version = iteration,
                          .flags = flags,
                          .contribution = EBSP_PUSH_GRADIENT,
                          .n_steps = 1,
                          .step = &step};

    msg_put_order(b, &m);
}

/* ---- the coordinator ----------------------------------------------------- */

static int
on_body(void *ctx, struct conn *c, const struct frame_head *h, const void *body,
        void **bulk, struct err *err)
{
    struct process_table *s = ctx;
    struct msg_piece m;
    struct piece x;

    (void)c;
    if (h->type != MSG_PIECE)
        return 0;
    if (msg_get_piece(&m, body, h->body_len, err) != 0)
        return -1;
    x = (struct piece){m.first, m.count};
    if (pieces_check(&s->coming, &x, err) != 0)
        return -1;
    s->n_wrong += m.iteration != s->n_pushes + 1;
    pieces_add(&s->coming, &x);
    *bulk = s->got + x.first;
    return 0;
}

/* The first order has parameters, the others keep them. */
static int
on_frame(void *ctx, struct conn *c, const struct frame_head *h,
         const void *body, void *bulk, struct err *err)
{
    struct process_table *s = ctx;
    struct buf b = BUF_INIT(4096);
    bool first = h->type == MSG_READY;
    int r = 0;

    (void)body;
    (void)bulk;
    if (h->type == MSG_PUSH) {
        s->n_wrong += !pieces_is_whole(&s->coming);
        for (size_t i = 0; i < s->n; i++)
            s->n_wrong += s->got[i] != 1e-3f * s->params[i];
        s->n_pushes++;
    }
    s->n_ready += first;
    if (h->type == MSG_PUSH || first)
        pieces_begin(&s->coming, s->n, true);
    if (first || (h->type == MSG_PUSH && s->n_pushes < PUSHES &&
                  !(s->hasty && s->n_pushes == 1))) {
        order(&b, s->n_pushes + 1, first ? MSG_ORDER_PARAMS : 0);
        r = conn_send(c, MSG_ORDER, b.data, b.len, first ? s->params : NULL,
                      first ? s->n * sizeof *s->params : 0, NULL, NULL, err);
    }
    buf_release(&b);
    return r;
}

static void
on_closed(void *ctx, struct conn *c, const struct err *why)
{
    struct process_table *s = ctx;

    (void)c;
    s->c = NULL;
    s->why = *why;
}

static const struct conn_handlers coordinator = {on_body, on_frame, on_closed};

/* ---- the worker ---------------------------------------------------------- */

/* As when the coordinator is so fast that its answer is read in the same turn
 * of the loop in which the contribution was written. */
static void
answer_at_once(struct process_table *s)
{
    struct buf b = BUF_INIT(4096);
    struct frame_head h = {.type = MSG_ORDER};
    void *bulk = NULL;

    order(&b, 2, 0);
    h.body_len = (uint32_t)b.len;
    if (worker_handlers.on_body(&s->w, s->w.up.conn, &h, b.data, &bulk,
                                &s->why) != 0 ||
        worker_handlers.on_frame(&s->w, s->w.up.conn, &h, b.data, NULL,
                                 &s->why) != 0)
        s->n_wrong++;
    buf_release(&b);
}

static void
on_thought(void *ctx)
{
    struct process_table *s = ctx;
    const struct err *e = compute_thread_get_error(s->w.model->engine_state);

    if (e->code != ERR_OK) {
        printf("# %s\n", e->text);
        s->n_wrong++;
    } else if (!s->w.ready) {
        s->w.model->order =
            &compute_thread_get_network(s->w.model->engine_state)->order;
        s->n = worker_vector_floats(&s->w);
        s->params = mem_alloc_aligned(s->n * sizeof *s->params);
        s->got = mem_alloc_aligned(s->n * sizeof *s->got);
        for (size_t i = 0; i < s->n; i++)
            s->params[i] = (float)(i % 1000) + 1;
        worker_send_ready(&s->w);
    } else {
        worker_send_push(&s->w);
        if (s->hasty && s->w.iteration == 1)
            answer_at_once(s);
    }
}

static void
on_final(void *ctx, const float *v, size_t n)
{
    worker_send_early(&((struct process_table *)ctx)->w, v, n);
}

static bool
is_busy(const struct worker *w)
{
    return compute_thread_is_busy(w->model->engine_state);
}

static void
start_order(struct worker *w, const struct msg_order *o, size_t have)
{
    compute_thread_order(w->model->engine_state, &w->model->state, o, have);
}

static bool
never_go_ahead(struct worker *w)
{
    (void)w;
    return false;
}

/* The test has an engine of its own, so that it hears when an order is done. */
static const struct worker_frame no_frames[] = {{0}};
static const struct engine engine = {.go_ahead = never_go_ahead,
                                     .frames = no_frames,
                                     .is_busy = is_busy,
                                     .order = start_order};

/* A worker that only communicates: it answers with a fraction of the
 * parameters. */
static bool
begin(struct process_table *s)
{
    static const struct compute_thread_handlers h = {on_thought, on_final};
    struct err e = ERR_INIT;

    memset(s, 0, sizeof *s);
    world_init(&s->world);
    if (!world_meet(&s->world))
        return false;
    s->c = s->world.server.c;
    s->world.server.c = NULL;
    s->w.up.conn = s->world.client.c;
    s->world.client.c = NULL;
    conn_set_handlers(s->c, &coordinator, s);
    conn_set_handlers(s->w.up.conn, &worker_handlers, &s->w);
    s->w.join = (struct join){
        .job_dir = (char *)(uintptr_t) "/", .threads = 1, .echo = true};
    s->w.model = s->w.models;
    s->w.n_models = 1;
    s->w.model->text.job = (char *)(uintptr_t)JOB;
    s->w.engine = &engine;
    s->w.placement = &worker_direct_placement;
    if (s->w.placement->init(&s->w, &e) == 0)
        s->w.model->engine_state =
            compute_thread_new(&s->world.loop, &s->w.join, &s->w.model->text,
                               NULL, NULL, NULL, 0, &h, s, &e);
    if (!s->w.model->engine_state)
        printf("# %s\n", e.text);
    return s->w.model->engine_state;
}

static bool
end(struct process_table *s)
{
    bool r;

    if (s->c)
        conn_close(s->c, false);
    conn_set_handlers(s->w.up.conn, NULL, NULL);
    conn_close(s->w.up.conn, false);
    s->w.placement->detach(&s->w);
    r = compute_thread_stop(s->w.model->engine_state);
    r &= world_end(&s->world);
    s->w.placement->release(&s->w);
    worker_release_vectors(&s->w);
    mem_free(s->params);
    mem_free(s->got);
    return r;
}

static void
answers_come_when_they_come(bool hasty)
{
    struct process_table s;

    if (!begin(&s)) {
        ok(false, "a worker and a coordinator meet");
        return;
    }
    s.hasty = hasty;
    WAIT(&s.world, s.n_pushes == PUSHES || s.n_wrong || !s.c);
    ok(s.n > PIECE_MAX && s.n_ready == 1, "contributions go in pieces");
    ok(s.n_pushes == PUSHES && s.n_wrong == 0 && s.why.code == ERR_OK,
       hasty ? "an answer may be heard before the end of what it answers"
             : "each order is answered");
    if (s.why.code != ERR_OK)
        printf("# %s\n", s.why.text);
    ok(end(&s), "nothing is left");
}

int
main(void)
{
    signal(SIGPIPE, SIG_IGN);
    answers_come_when_they_come(false);
    answers_come_when_they_come(true);
    return done();
}
