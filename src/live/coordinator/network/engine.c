/* SPDX-License-Identifier: Apache-2.0 */
/* The table of the built-in network, and what the coordinator does with the
 * data set: it compares it, sends it, and evaluates on it. */
#include "base/clock.h"
#include "base/str.h"
#include "core/rundir/rundir.h"
#include "live/coordinator/coordinator_impl.h"
#include "live/coordinator/network/dataset_sender.h"
#include "live/coordinator/network/network.h"

/* ---- the run ------------------------------------------------------------- */

static int
load(struct coordinator *co, struct err *err)
{
    co->before.data_hash = dataset_get_split_hash(co->c.data);
    if (coordinator_load(co, co->c.share, -1, err) != 0)
        return -1;
    co->has_params = true;
    /* A run that was interrupted after its last update still has to write its
     * end. */
    if (co->c.resume && ledger_is_done(&co->ledger) &&
        rundir_has_ended(co->c.run))
        return err_set(err, ERR_USAGE,
                       "resume: all %u epochs are done; ask for more with "
                       "--epochs",
                       co->c.job->epochs);
    return 0;
}

/* A job with validation samples or early stopping keeps its best model. */
static int
keep_best(struct coordinator *co, struct err *err)
{
    const struct stopping *s = &co->c.job->stopping;
    const struct dataset *d = co->c.data;

    if (d->validation.n == 0 && s->patience == 0)
        return best_remove(co->c.run, err);
    co->kept.best =
        best_new(checkpoint_writer_get_place(co->writer), s, d->n_classes > 0,
                 co->c.resume ? &co->before.patience : NULL, err);
    if (!co->kept.best)
        return -1;
    co->kept.score = best_get_score(co->kept.best);
    co->kept.patience = best_get_patience(co->kept.best);
    return 0;
}

static int
open_data(struct coordinator *co, struct err *err)
{
    const struct coordinator_config *c = &co->c;

    co->dataset_sender = dataset_sender_new(c->data, &c->job->distill, err);
    if (!co->dataset_sender || keep_best(co, err) != 0)
        return -1;
    co->eval_thread =
        eval_thread_new(co->loop, c->job, c->data, c->augment, co->kept.best,
                        coordinator_on_evaluated, co, err);
    return co->eval_thread ? 0 : -1;
}

static void
release(struct coordinator *co)
{
    dataset_sender_free(co->dataset_sender);
}

/* A worker that has become ready has built the network and read the data. */
bool
network_is_proven(const struct coordinator *co)
{
    return co->phase != COORDINATOR_STARTING;
}

static uint32_t
get_epochs(const struct coordinator *co)
{
    return co->c.job->epochs;
}

double
network_show_rate(const struct coordinator *co, double lr)
{
    (void)co;
    return lr;
}

/* ---- workers ------------------------------------------------------------- */

static void
get_shared(const struct worker_slot *w, int fd[JOIN_FDS])
{
    fd[0] = store_get_fd(w->coordinator->ledger.store);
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

/* The time limit for READY starts again with each chunk of the data set. */
static void
on_data_sent(void *ctx)
{
    struct worker_slot *w = ctx;

    w->since_ns = clock_now_ns();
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
    return network_send_data(w, w->coordinator->dataset_sender, h, body, err);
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

static const struct slot_frame frames[] = {
    {MSG_FETCH, may_fetch, NULL, on_fetch},
    {MSG_READY, slot_is_preparing, NULL, on_ready},
    {MSG_BYE, network_may_leave, NULL, network_on_bye},
    {0},
};

const struct engine_ops network_engine = {
    .load = load,
    .open = open_data,
    .release = release,
    .is_proven = network_is_proven,
    .get_epochs = get_epochs,
    .show_rate = network_show_rate,

    .frames = frames,
    .max_body = NETWORK_MAX_BODY,
    .alloc_push = slot_alloc_push,
    .get_shared = get_shared,
    .check_joined = network_check_joined,
    .describe_joined = network_describe_joined,

    .has_work = network_has_work,
    .take = network_take,
    .get_key = network_get_key,
    .describe_order = network_describe_order,
    .long_step_level = LOG_WARN,

    .take_answer = network_take_answer,
    .accept = network_accept,
    .retry = network_retry,
};
