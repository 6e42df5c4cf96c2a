/* SPDX-License-Identifier: Apache-2.0 */
/* The store of the server's range, and its updates.  Lists of the coordinator
 * are about all tensors, of which the server uses those in its range. */
#include "live/paramserver/param_server_impl.h"
#include "net/wire/msg_program.h"

static size_t
count_tensors(const struct param_server *s)
{
    return job_get_segments(&s->job)->n;
}

static int
take_counts(struct param_server *s, const struct msg_list *list,
            struct err *err)
{
    uint64_t *counts = optim_get_counts(store_get_optim(s->store));
    struct rd r;

    if (list->n != (counts ? count_tensors(s) * sizeof *counts : 0))
        return err_set(err, ERR_PROTO, "SERVE does not fit the model");
    if (!counts)
        return 0;
    rd_init(&r, list->bytes, list->n);
    (void)rd_skip(&r, s->first_tensor * sizeof *counts);
    for (size_t i = 0; i < s->part.n; i++)
        counts[i] = rd_u64(&r);
    return 0;
}

int
updates_open(struct param_server *s, const struct msg_serve *m, struct err *err)
{
    struct store_options options = {.threads =
                                        store_choose_threads(s->part.n_floats)};

    s->store = store_new(&s->part, &s->job.optim, &options, err);
    if (!s->store || store_set_outer(s->store, &s->job.outer, err) != 0)
        return -1;
    store_set_version(s->store, m->version);
    optim_set_count(store_get_optim(s->store), m->updates);
    if (store_get_outer(s->store))
        optim_set_count(store_get_outer(s->store), m->outer_updates);
    return take_counts(s, &m->counts, err);
}

int
updates_add(struct param_server *s, const float *push,
            const struct msg_command *m, struct err *err)
{
    const uint8_t *absent = m->list.bytes;

    if (m->list.n != 0 && m->list.n != count_tensors(s))
        return err_set(err, ERR_PROTO, "COMMAND: %u tensors, expected %zu",
                       m->list.n, count_tensors(s));
    if (job_is_program(&s->job))
        optim_mark_push(store_get_optim(s->store),
                        m->list.n ? absent + s->first_tensor : NULL);
    return store_add(s->store, push, m->kind, m->weight, err);
}

static int
take_settings(struct param_server *s, const struct msg_list *list,
              struct err *err)
{
    struct rd r;

    rd_init(&r, list->bytes, list->n);
    for (uint32_t g = 0; g < s->job.program.model.n_groups; g++) {
        struct msg_setting setting;

        if (msg_get_setting(&setting, &r, err) != 0)
            return -1;
        store_set_setting(s->store, g, &setting);
    }
    return rd_done(&r) ? 0
                       : err_set(err, ERR_PROTO,
                                 "COMMAND: the settings do not fit the model");
}

int
updates_commit(struct param_server *s, const struct msg_command *m,
               struct err *err)
{
    struct buf body = BUF_INIT(16);
    struct msg_square part;

    if (take_settings(s, &m->list, err) != 0)
        return -1;
    if (!store_needs_norm(s->store))
        return store_commit(s->store, m->weight, m->lr, err);
    if (store_measure(s->store, m->weight, &part.square, err) != 0)
        return -1;
    s->clip.is_due = true;
    s->clip.lr = m->lr;
    msg_put_square(&body, &part);
    conn_send_or_close(s->up.conn, MSG_SQUARE, &body);
    buf_release(&body);
    return 0;
}

int
updates_clip(struct param_server *s, const struct msg_command *m,
             struct err *err)
{
    if (!s->clip.is_due)
        return err_set(err, ERR_PROTO, "COMMAND: no update waits for a norm");
    s->clip.is_due = false;
    return store_commit_measured(s->store, m->norm, s->clip.lr, err);
}
