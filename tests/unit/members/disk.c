/* SPDX-License-Identifier: Apache-2.0 */
/* Checkpoints stay in memory, and the thread that writes one is an event. */
#include "core/checkpoint/program_state.h"
#include "rig.h"

#include <string.h>

WRAPPED(snapshot_lend_program_state);
WRAPPED(uv_queue_work);
WRAPPED(checkpoint_write);
WRAPPED(checkpoint_load);
WRAPPED(checkpoint_read_program_state);

struct blob *
disk_pack(uint64_t id, const struct state *s, const float *values)
{
    static const uint8_t types[N_TENSORS];
    struct program_state x;
    struct blob *b =
        program_state_new(&x, id, rig.co->model->t, types,
                          sizeof *s + rig.plan->setup->state_bytes, NULL);

    if (!b)
        abort();
    memcpy(b->shm.base + x.values.at[0], values, N_FLOATS * sizeof *values);
    memcpy(b->shm.base + x.note_at, s, sizeof *s);
    blob_seal(b);
    return b;
}

void
disk_unpack(const struct blob *b, struct state *s, float *values)
{
    struct program_state x;

    if (!b || !blob_is_whole(b) ||
        program_state_read(&x, b, rig.co->model->t, NULL) != 0) {
        must(false, "a state is used before it is whole");
        return;
    }
    memcpy(values, b->shm.base + x.values.at[0], N_FLOATS * sizeof *values);
    memcpy(s, b->shm.base + x.note_at, sizeof *s);
}

struct taken {
    const struct taken *older;
    const struct snapshot *snapshot;
    const struct blob *state;
    uint64_t samples;
};

void
__wrap_snapshot_lend_program_state(struct snapshot *s, struct blob *state)
{
    struct taken *t = rig_alloc(sizeof *t);

    *t = (struct taken){rig.taken, s, state, coordinator_count_samples(rig.co)};
    rig.taken = t;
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
    rig_after(rig_draw(200 * MS), do_work, req);
    return 0;
}

int
__wrap_checkpoint_write(const struct checkpoint_place *place,
                        const struct snapshot *s, struct err *err)
{
    const struct taken *t = rig.taken;

    (void)place, (void)err;
    while (t->snapshot != s)
        t = t->older;
    disk_unpack(t->state, &rig.saved.state, rig.saved.values);
    rig.saved.samples = t->samples;
    referee_check_saved();
    return 0;
}

int
__wrap_checkpoint_load(const char *path, const struct job *job,
                       struct store *store, struct assign *assign,
                       struct checkpoint_state *state, struct err *err)
{
    (void)path, (void)job, (void)store, (void)assign, (void)err;
    state->samples = rig.saved.samples;
    return 0;
}

int
__wrap_checkpoint_read_program_state(const char *path,
                                     struct checkpoint_reading *x,
                                     struct err *err)
{
    (void)path, (void)err;
    x->state = disk_pack(x->id, &rig.saved.state, rig.saved.values);
    return 0;
}
