/* SPDX-License-Identifier: Apache-2.0 */
/* The engine of a job with a built-in network.  It fetches the data set and the
 * teacher if the coordinator has to send them, then starts the thread that
 * computes. */
#include "live/worker/network/network.h"

#include "base/mem.h"
#include "live/worker/network/compute_thread.h"
#include "live/worker/network/dataset_fetch.h"
#include "live/worker/network/device.h"
#include "live/worker/network/own_data.h"
#include "live/worker/network/teacher_file.h"
#include "net/wire/vector_in.h"

#include <stdio.h>

struct network_engine {
    struct dataset *own_data; /* of a joiner, until the thread takes it */
    char *blob; /* the file of a data set that was fetched, or NULL */
    struct teacher_file teacher;
    struct dataset_fetch *fetch;   /* only while one of the two is received */
    struct compute_thread *thread; /* NULL until both are there */
    bool has_told_of_loading;
};

/* ---- what the thread reports --------------------------------------------- */

static int
finish_set_up(struct worker *w, const struct network *n, struct err *err)
{
    w->model->order = &n->order;
    w->model->state.lie = lie_find(n->job.lies, w->join.rank);
    w->data_hash = w->model->data_hash = n->data->hash;
    if (stages_take_over(w, err) != 0)
        return -1;
    return w->join.shared
               ? worker_attach_memory(w, JOIN_FD_PARAMS, JOIN_FD_PUSH, err)
               : 0;
}

/* The set-up, an order or its overlap is done.  A result for a connection that
 * is lost is dropped: another worker has the mini-batch by then. */
static void
on_done(void *ctx)
{
    struct worker *w = ctx;
    struct network_engine *e = w->model->engine_state;
    struct err err = *compute_thread_get_error(e->thread);

    if (w->up.ending)
        return;
    if (err.code != ERR_OK ||
        (!w->model->order &&
         finish_set_up(w, compute_thread_get_network(e->thread), &err) != 0)) {
        uplink_fail(&w->up, &err);
        return;
    }
    if (!e->has_told_of_loading)
        e->has_told_of_loading =
            worker_device_tell_of_loading(&w->join, &w->total.times);
    if (w->overlap.is_running)
        worker_end_overlap(w);
    else if (w->ready)
        worker_send_push(w);
    worker_send_ready(w); /* unless it has been sent */
}

static void
on_final(void *ctx, const float *v, size_t n)
{
    worker_send_early(ctx, v, n);
}

/* ---- set-up -------------------------------------------------------------- */

/* Adds a line to the log of the run. */
static void
note_threads(const struct join *j)
{
    int threads = net_limit_threads((int)j->threads);

    if (threads < (int)j->threads)
        fprintf(stderr,
                JOIN_NOTE
                "computes with %d of %u threads: OpenMP gives no more, "
                "see OMP_THREAD_LIMIT\n",
                threads, j->threads);
}

static void
start_thread(struct worker *w)
{
    static const struct compute_thread_handlers h = {.on_done = on_done,
                                                     .on_final = on_final};
    struct network_engine *e = w->model->engine_state;
    struct err err = ERR_INIT;

    note_threads(&w->join);
    e->thread = compute_thread_new(&w->up.loop, &w->join, &w->model->text,
                                   e->blob, e->teacher.fetched, e->own_data,
                                   w->zero_ns, &h, w, &err);
    if (e->thread)
        e->own_data = NULL;
    else
        uplink_fail(&w->up, &err);
}

static void
ask(void *ctx, const struct msg_fetch *m)
{
    struct worker *w = ctx;

    if (w->up.conn) /* else dataset_fetch_resume asks again */
        worker_send_fetch(w, m);
}

static bool
lacks_data(const struct worker *w)
{
    const struct network_engine *e = w->model->engine_state;

    return w->join.push_data && !e->own_data && !e->blob;
}

static void set_up(struct worker *w);

static void
on_fetched(void *ctx, const char *path, const struct err *why)
{
    struct worker *w = ctx;
    struct network_engine *e = w->model->engine_state;
    struct err err = *why;

    /* The fetch frees itself later, so the path stays valid. */
    dataset_fetch_close(e->fetch);
    e->fetch = NULL;
    if (err.code == ERR_OK && !lacks_data(w))
        (void)teacher_file_take(&e->teacher, path, &err);
    else if (err.code == ERR_OK && !(e->blob = mem_strdup(path)))
        err_nomem(&err);
    if (err.code != ERR_OK)
        uplink_fail(&w->up, &err);
    else
        set_up(w);
}

static void
start_fetch(struct worker *w, uint64_t hash)
{
    static const struct dataset_fetch_handlers h = {.ask = ask,
                                                    .on_done = on_fetched};
    struct network_engine *e = w->model->engine_state;
    struct err err = ERR_INIT;

    e->fetch = dataset_fetch_new(&w->up.loop, hash, &h, w, &err);
    if (!e->fetch)
        uplink_fail(&w->up, &err);
}

/* Takes the next step towards a thread that computes. */
static void
set_up(struct worker *w)
{
    const struct network_engine *e = w->model->engine_state;

    if (lacks_data(w))
        start_fetch(w, w->model->text.data_hash);
    else if (e->teacher.is_missing)
        start_fetch(w, e->teacher.checksum);
    else
        start_thread(w);
}

void
worker_network_on_connected(struct worker *w)
{
    const struct network_engine *e = w->model->engine_state;

    if (e->thread)
        worker_send_ready(w);
    else if (e->fetch)
        dataset_fetch_resume(e->fetch);
    else
        set_up(w);
}

static int
place_data(struct worker *w, const struct frame_head *h, const void *body,
           void **bulk, struct err *err)
{
    const struct network_engine *e = w->model->engine_state;

    return e->fetch ? dataset_fetch_on_body(e->fetch, h, body, bulk, err)
                    : vector_in_refuse(h, err);
}

static int
on_data(struct worker *w, const struct frame_head *h, const void *body,
        struct err *err)
{
    const struct network_engine *e = w->model->engine_state;

    (void)body;
    (void)err;
    if (e->fetch)
        dataset_fetch_on_frame(e->fetch, h);
    return 0;
}

/* ---- the table ----------------------------------------------------------- */

/* Returns NULL until the model's data set is there. */
static struct compute_thread *
get_thread(const struct engine_model *m)
{
    const struct network_engine *e = m->engine_state;

    return e->thread;
}

static int
init_model(struct engine_model *m, const struct join *j, struct err *err)
{
    struct network_engine *e = mem_alloc(1, sizeof *e);
    struct err why = ERR_INIT;

    if (!e)
        return err_nomem(err);
    m->engine_state = e;
    if (j->is_joiner && j->data_dir)
        e->own_data = own_data_open(j, &m->text, &why);
    if (why.code != ERR_OK)
        fprintf(stderr, JOIN_NOTE "the run sends its data set: %s\n", why.text);
    return teacher_file_look(&e->teacher, m->text.job, j->is_joiner, err);
}

int
worker_network_init(struct worker *w, struct err *err)
{
    for (uint32_t m = 0; m < w->n_models; m++)
        if (init_model(&w->models[m], &w->join, err) != 0)
            return -1;
    return worker_device_prepare(&w->join, err);
}

bool
worker_network_is_busy(const struct worker *w)
{
    return !w->model->order || compute_thread_is_busy(get_thread(w->model));
}

void
worker_network_order(struct worker *w, const struct msg_order *o, size_t have)
{
    compute_thread_order(get_thread(w->model), &w->model->state, o, have);
}

bool
worker_network_go_ahead(struct worker *w)
{
    return compute_thread_go_ahead(get_thread(w->model));
}

void
worker_network_feed(struct worker *w, size_t have)
{
    compute_thread_feed(get_thread(w->model), have);
}

void
worker_network_end_feed(struct worker *w)
{
    if (get_thread(w->model))
        compute_thread_end_feed(get_thread(w->model));
}

/* A thread that starts later reads the speed from the join. */
int
worker_network_emulate(struct worker *w, struct err *err)
{
    for (uint32_t m = 0; m < w->n_models; m++) {
        struct compute_thread *t = get_thread(&w->models[m]);

        if (t &&
            compute_thread_emulate(t, w->join.slow, w->join.pace_ms, err) != 0)
            return -1;
    }
    return 0;
}

void
worker_network_close(struct worker *w)
{
    const struct network_engine *e = w->model->engine_state;

    dataset_fetch_close(e->fetch);
}

static bool
stop_thread(const struct engine_model *m)
{
    return !get_thread(m) || compute_thread_stop(get_thread(m));
}

/* Only the thread of w->model can be computing, so it comes first. */
bool
worker_network_stop(struct worker *w)
{
    if (!stop_thread(w->model))
        return false;
    for (uint32_t m = 0; m < w->n_models; m++)
        if (&w->models[m] != w->model && !stop_thread(&w->models[m]))
            return false;
    return true;
}

/* The fetch and the threads have freed themselves on the loop. */
void
worker_network_release(struct worker *w, struct err *failure)
{
    (void)failure;
    for (uint32_t m = 0; m < w->n_models; m++) {
        struct network_engine *e = w->models[m].engine_state;

        if (!e)
            continue;
        dataset_free(e->own_data);
        mem_free(e->blob);
        mem_free(e->teacher.fetched);
        mem_free(e);
    }
}

const struct worker_frame worker_network_frames[] = {
    {MSG_DATA, on_data, place_data},
    {0},
};

const struct engine worker_network_engine = {
    WORKER_NETWORK_COMMON_OPS,
    .can_use_replica = true,
    .release = worker_network_release,
};
