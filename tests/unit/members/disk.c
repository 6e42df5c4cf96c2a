/* SPDX-License-Identifier: Apache-2.0 */
/* Checkpoints stay in memory, and the thread that writes one is an event. */
#include "rig.h"

#include <string.h>

WRAPPED(snapshot_lend_program_state);
WRAPPED(uv_queue_work);
WRAPPED(checkpoint_write);
WRAPPED(checkpoint_load);
WRAPPED(checkpoint_read_program_state);

/* The writer always begins with the snapshot that was taken last. */
static struct saved taken, being_written;

void
__wrap_snapshot_lend_program_state(struct snapshot *s,
                                   const struct program_state *state)
{
    if (must(state->n == sizeof taken.state, "a checkpoint has no state"))
        memcpy(&taken.state, state->bytes, state->n);
    memcpy(taken.values, snapshot_get_vector(s, 0), sizeof taken.values);
    taken.samples = coordinator_count_samples(rig.co);
    __real_snapshot_lend_program_state(s, state);
}

static void
do_work(void *ctx)
{
    uv_work_t *req = ctx;

    req->work_cb(req);
    req->after_work_cb(req, 0);
}

int
__wrap_uv_queue_work(uv_loop_t *loop, uv_work_t *req, uv_work_cb work_cb,
                     uv_after_work_cb after_work_cb)
{
    (void)loop;
    req->work_cb = work_cb;
    req->after_work_cb = after_work_cb;
    being_written = taken;
    rig_after(rig_draw(200 * MS), do_work, req);
    return 0;
}

int
__wrap_checkpoint_write(const struct checkpoint_place *place,
                        const struct snapshot *s, struct err *err)
{
    (void)place, (void)s, (void)err;
    rig.saved = being_written;
    referee_check_saved();
    return 0;
}

int
__wrap_checkpoint_load(const char *path, const struct job *job,
                       struct store *store, struct assign *assign,
                       struct checkpoint_state *state, struct err *err)
{
    (void)path, (void)job, (void)assign, (void)err;
    memcpy(store_edit(store), rig.saved.values, sizeof rig.saved.values);
    state->samples = rig.saved.samples;
    return 0;
}

int
__wrap_checkpoint_read_program_state(const char *path, struct buf *to,
                                     struct err *err)
{
    (void)path;
    buf_add(to, &rig.saved.state, sizeof rig.saved.state);
    return buf_ok(to, err);
}
