/* SPDX-License-Identifier: Apache-2.0 */
/* The table of the built-in network, and what the coordinator does with the
 * data set: it compares it, sends it, and evaluates on it. */
#include "base/clock.h"
#include "base/str.h"
#include "core/rundir/rundir.h"
#include "live/coordinator/coordinator_impl.h"
#include "live/coordinator/network/dataset_sender.h"
#include "live/coordinator/network/network.h"
#include "live/coordinator/waits/waits.h"

/* ---- the run ------------------------------------------------------------- */

int
network_load_model(struct trained_model *m, bool share, struct err *err)
{
    m->before.data_hash = dataset_get_split_hash(m->c.data);
    m->has_params = true;
    return trained_model_load(m, share, -1, err);
}

int
network_load(struct coordinator *co, struct err *err)
{
    trained_model_init_only(co);
    if (network_load_model(co->model, co->c.share, err) != 0)
        return -1;
    /* A run that was interrupted after its last update still has to write its
     * end. */
    if (co->c.resume && ledger_is_done(&co->model->ledger) &&
        rundir_has_ended(co->c.run))
        return err_set(err, ERR_USAGE,
                       "resume: all %u epochs are done; ask for more with "
                       "--epochs",
                       co->c.job->epochs);
    return 0;
}

/* A job with validation samples or early stopping keeps its best model. */
static int
keep_best(struct trained_model *m, struct err *err)
{
    const struct stopping *s = &m->c.job->stopping;
    const struct dataset *d = m->c.data;

    if (d->validation.n == 0 && s->patience == 0)
        return best_remove(m->c.dir, err);
    m->kept.best =
        best_new(checkpoint_writer_get_place(m->writer), s, d->n_classes > 0,
                 m->c.resume ? &m->before.patience : NULL, err);
    if (!m->kept.best)
        return -1;
    m->kept.score = best_get_score(m->kept.best);
    m->kept.patience = best_get_patience(m->kept.best);
    return 0;
}

static int
open_data(struct trained_model *m, struct err *err)
{
    const struct trained_model_config *c = &m->c;

    m->dataset_sender = dataset_sender_new(c->data, &c->job->distill, err);
    if (!m->dataset_sender || keep_best(m, err) != 0)
        return -1;
    m->eval_thread =
        eval_thread_new(m->coordinator->loop, c->job, c->data, c->augment,
                        m->kept.best, trained_model_on_evaluated, m, err);
    return m->eval_thread ? 0 : -1;
}

int
network_open(struct coordinator *co, struct err *err)
{
    for (uint32_t m = 0; m < co->n_models; m++)
        if (open_data(&co->model[m], err) != 0)
            return -1;
    return 0;
}

void
network_close(struct coordinator *co)
{
    for (uint32_t m = 0; m < co->n_models; m++)
        dataset_sender_free(co->model[m].dataset_sender);
}

/* A worker that has become ready has built the network and read the data. */
bool
network_is_proven(const struct coordinator *co)
{
    return co->state.phase != COORDINATOR_STARTING;
}

uint32_t
network_get_epochs(const struct trained_model *m)
{
    return m->c.job->epochs;
}

double
network_show_rate(const struct coordinator *co, double lr)
{
    (void)co;
    return lr;
}

/* ---- workers ------------------------------------------------------------- */

void
network_get_shared(const struct worker_slot *w, int fd[JOIN_FDS])
{
    fd[0] = store_get_fd(w->model->ledger.store);
    fd[1] = w->shared.fd;
    fd[2] = w->coordinator->c.data->shared.fd;
}

void
network_check_joined(struct worker_slot *w, int64_t now_ns)
{
    deadline_check_ready(w, w->steps.n > 0, now_ns);
}

void
network_describe_joined(const struct coordinator *co, char *to, size_t cap)
{
    (void)co;
    str_printf(to, cap, "job and data are not read yet");
}

/* ---- frames -------------------------------------------------------------- */

/* A worker may fetch once for the data set and once for a teacher, but no more,
 * because that postpones its deadline. */
static bool
may_fetch(const struct worker_slot *w)
{
    const unsigned most = w->coordinator->c.job->distill.teacher ? 2 : 1;

    return slot_is_preparing(w) && w->n_fetches < most;
}

static void
on_data_sent(void *ctx, const char *what, uint64_t done, uint64_t total)
{
    waits_note(ctx, WAIT_TO_WORKER, what, done, total);
}

int
network_send_data(struct worker_slot *w, struct dataset_sender *sender,
                  const struct frame_head *h, const void *body, struct err *err)
{
    w->n_fetches++;
    return dataset_sender_start(sender, w->conn, body, h->body_len,
                                on_data_sent, w, err);
}

static int
on_fetch(struct worker_slot *w, const struct frame_head *h, const void *body,
         struct err *err)
{
    return network_send_data(w, w->model->dataset_sender, h, body, err);
}

static int
on_ready(struct worker_slot *w, const struct frame_head *h, const void *body,
         struct err *err)
{
    uint64_t hash = w->coordinator->c.data->hash;
    struct msg_ready m;

    if (slot_read_ready(w, h, body, &m, err) != 0)
        return -1;
    if (m.data_hash != hash)
        return err_set(err, ERR_CONFIG,
                       "it has other data: hash %016llx, expected %016llx",
                       (unsigned long long)m.data_hash,
                       (unsigned long long)hash);
    slot_take_ready(w, &m);
    return 0;
}

bool
network_may_leave(const struct worker_slot *w)
{
    return w->state == SLOT_STOPPING;
}

int
network_on_bye(struct worker_slot *w, const struct frame_head *h,
               const void *body, struct err *err)
{
    if (slot_read_bye(w, h, body, err) != 0)
        return -1;
    coordinator_worker_left(w->coordinator, w);
    coordinator_settle(w->coordinator);
    return 0;
}

const struct slot_frame network_frames[] = {
    {MSG_FETCH, may_fetch, NULL, on_fetch},
    {MSG_READY, slot_is_preparing, NULL, on_ready},
    {MSG_BYE, network_may_leave, NULL, network_on_bye},
    {0},
};

const struct engine_ops network_engine = {
    NETWORK_COMMON_OPS,
    .load = network_load,
    .release = network_close,
    .frames = network_frames,
    .alloc_push = slot_alloc_push,
    .get_shared = network_get_shared,
    .has_work = network_has_work,
    .take = network_take,
    .accept = network_accept,
};
