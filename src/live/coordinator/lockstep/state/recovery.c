/* SPDX-License-Identifier: Apache-2.0 */
/* The way back to a checkpoint, for a resumed run or after the loss of all
 * members.  A thread reads the files into a blob. */
#include "base/mem.h"
#include "base/str.h"
#include "live/coordinator/lockstep/lockstep.h"
#include "live/coordinator/waits/waits.h"

struct reading {
    uv_work_t work;
    struct coordinator *co; /* NULL: nobody wants the result */
    char *path;
    struct checkpoint_reading files;
    struct err err;
    bool is_done;
};

/* ---- reading ------------------------------------------------------------- */

static void
free_reading(struct reading *r)
{
    blob_drop(&r->files.state);
    mem_free(r->path);
    mem_free(r);
}

static void
read_files(uv_work_t *work)
{
    struct reading *r = work->data;

    (void)checkpoint_read_program_state(r->path, &r->files, &r->err);
}

static void
on_read(uv_work_t *work, int status)
{
    struct reading *r = work->data;
    struct coordinator *co = r->co;

    (void)status;
    r->is_done = true;
    if (!co) {
        free_reading(r);
        return;
    }
    waits_end_own(co);
    coordinator_begin_if_complete(co);
    coordinator_settle(co);
}

/* A checkpoint keeps the number of its blob, so that a worker which has lost
 * its connection can go on with the part that it has. */
static int
begin_reading(struct coordinator *co, const char *path, struct err *err)
{
    struct run_state *s = &co->lockstep->state;
    struct reading *r;

    if (s->read_id == 0 && blob_draw_id(&s->read_id, err) != 0)
        return -1;
    r = mem_alloc(1, sizeof *r);
    if (!r || !(r->path = mem_strdup(path))) {
        mem_free(r);
        return err_nomem(err);
    }
    r->work.data = s->reading = r;
    r->co = co;
    r->files.t = co->model->t;
    r->files.id = s->read_id;
    (void)uv_queue_work(co->loop, &r->work, read_files, on_read);
    return 0;
}

void
recovery_close(struct coordinator *co)
{
    struct reading *r = co->lockstep->state.reading;

    co->lockstep->state.reading = NULL;
    if (r && r->is_done)
        free_reading(r);
    else if (r)
        r->co = NULL;
}

bool
lockstep_prepare_recovery(struct coordinator *co)
{
    const struct run_state *s = &co->lockstep->state;
    const char *path = lockstep_find_checkpoint(co);
    struct err err = ERR_INIT;

    if (saving_await(co) || checkpoint_writer_is_busy(co->model->writer))
        return false;
    if (s->reading && s->reading->is_done && s->reading->files.id != s->read_id)
        recovery_close(co);
    if (path && !s->reading && begin_reading(co, path, &err) != 0)
        coordinator_fail(co, &err);
    return !path || (s->reading && s->reading->is_done);
}

/* A member may have returned with a newer state. */
void
recovery_advance(struct coordinator *co)
{
    const struct reading *r = co->lockstep->state.reading;

    if (r && !r->is_done)
        waits_note_own(co, "the checkpoint is being read",
                       r->files.progress.done, r->files.progress.total);
    else if (r && (lockstep_count_members(co) > 0 ||
                   co->lockstep->stage == STAGE_OPENING))
        recovery_close(co);
}

/* ---- going back ---------------------------------------------------------- */

/* The version counts the policy's rounds, which are not undone. */
static int
take_reading(struct coordinator *co, struct blob **state, uint64_t *samples,
             struct err *err)
{
    const struct reading *r = co->lockstep->state.reading;
    struct ledger *l = &co->model->ledger;
    uint64_t version = store_get_version(l->store);
    struct checkpoint_state st = {0};

    if (!r->files.state)
        return err_set(err, r->err.code, "%s", r->err.text);
    if (checkpoint_load(r->path, co->c.job, l->store, l->assign, &st, err) != 0)
        return -1;
    store_set_version(l->store, version);
    l->lockstep_hash = r->files.hash;
    *samples = co->program->repeats_training ? l->samples : st.samples;
    *state = blob_ref(r->files.state);
    recovery_close(co);
    return 0;
}

static uint64_t
set_samples(struct coordinator *co, uint64_t samples)
{
    struct ledger *l = &co->model->ledger;
    uint64_t lost = l->samples > samples ? l->samples - samples : 0;

    l->samples = samples;
    events_begin(co->c.events, co->clock.now_ns, "recover");
    events_uint(co->c.events, "samples", samples);
    events_uint(co->c.events, "undone", lost);
    events_end(co->c.events);
    return lost;
}

uint64_t
lockstep_go_back(struct coordinator *co, uint64_t samples)
{
    uint64_t lost = set_samples(co, samples);

    gain_meter_undo(&co->lockstep->gain.meter, lost);
    return lost;
}

/* The policy releases all members with the last STEP. */
void
lockstep_take_back(const struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;
    const struct slot_lockstep *s = w->lockstep;
    uint64_t samples = co->model->ledger.samples;

    if (lockstep_is_member(w) && s->has_called &&
        s->call.kind == EBSP_COLLECT_STEP && s->call.samples > 0 &&
        s->call.samples <= samples && co->state.phase == COORDINATOR_TRAINING &&
        !co->lockstep->keeps_members &&
        policy_host_get_state(co->host, w->rank) == POLICY_HOST_RUNNING)
        (void)set_samples(co, samples - s->call.samples);
}

static bool
has_resting_worker(const struct coordinator *co)
{
    EACH_SLOT (w, co)
        if (lockstep_is_resting(w) && w->conn)
            return true;
    return false;
}

static void
go_back_to_checkpoint(struct coordinator *co, const char *path,
                      uint64_t samples)
{
    uint64_t lost = lockstep_go_back(co, samples);
    char cause[128] = "all workers were lost or had to start again", time[32];
    const char *start = "its start; --checkpoint-minutes or --checkpoint-every "
                        "saves more often";

    if (co->lockstep->starts_again) {
        str_printf(cause, sizeof cause, "%s, so all start again",
                   co->lockstep->undoes_cuts ? "the workers stop cutting"
                   : co->lockstep->avoided ? "a worker has failed on its share"
                                           : "the workers will split calls");
        start = "its start";
    } else if (has_resting_worker(co)) {
        str_printf(
            cause, sizeof cause,
            "the lead worker was lost while the other workers rested, and with "
            "it %s of training",
            str_duration(time, trained_model_get_unsaved_seconds(co->model)));
    }
    co->lockstep->starts_again = co->lockstep->undoes_cuts = false;
    trained_model_note_rollback(co->model);
    if (lost > 0)
        log_warn(co->c.log, "run",
                 "%s: the run goes back by %llu samples, to %s", cause,
                 (unsigned long long)lost, path ? path : start);
}

const char *
lockstep_find_checkpoint(const struct coordinator *co)
{
    const struct checkpoint_trainings *resumed = &co->program->resumed;
    const struct trained_model *m = co->model;

    if (m->saved.path && (!coordinator_is_past_first_training(co) ||
                          m->saved.version > co->lockstep->began.version))
        return m->saved.path;
    return m->earlier_trainings < resumed->n
               ? resumed->path[m->earlier_trainings]
               : NULL;
}

int
lockstep_recover(struct coordinator *co, struct blob **state, struct err *err)
{
    const char *path = lockstep_find_checkpoint(co);
    uint64_t samples = co->lockstep->began.samples;

    *state = NULL;
    if (path && take_reading(co, state, &samples, err) != 0)
        return err_wrap(err, "resume");
    notes_unref(co->lockstep->last_step.note);
    co->lockstep->last_step.note = NULL;
    co->lockstep->last_step.epoch = 0;
    if (co->lockstep->n_entries > 0)
        go_back_to_checkpoint(co, path, samples);
    else
        co->model->ledger.samples = samples;
    return 0;
}
