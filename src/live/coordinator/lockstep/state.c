/* SPDX-License-Identifier: Apache-2.0 */
/* The lead's state in checkpoints: its values are the model file, and its note
 * lies beside it.  The coordinator keeps no copy of either while the run
 * trains.
 */
#include "base/mem.h"
#include "base/str.h"
#include "live/coordinator/coordinator_impl.h"

#include <string.h>

static size_t
count_bytes(const struct coordinator *co)
{
    return co->model->t->n_floats * sizeof(float);
}

/* ---- saving -------------------------------------------------------------- */

/* A lead without a note has an empty one. */
static bool
hold_state(struct coordinator *co, struct notes *state)
{
    co->lockstep.state = state ? notes_ref(state) : notes_new(0);
    return co->lockstep.state != NULL;
}

/* All members have stood still while the lead made its state and sent it. */
static int64_t
get_giving_time(const struct coordinator *co)
{
    const struct worker_slot *w = &co->slot[co->lead];
    const struct slot_lockstep *s = &w->lockstep;

    return clamp_ns(s->call.exchange_ns, s->called_ns - co->state.start_ns) +
           s->called_ns - s->began_ns;
}

void
lockstep_keep_state(struct coordinator *co, struct notes *state)
{
    co->model->saved.prepared_ns = get_giving_time(co);
    if (hold_state(co, state))
        trained_model_save_checkpoint(co->model, false);
    notes_unref(co->lockstep.state);
    co->lockstep.state = NULL;
}

/* Returns whether a member is about to get a larger share than ever. */
static bool
note_growth(struct coordinator *co)
{
    uint32_t n = lockstep_count_members(co);
    double sum = 0;
    bool grows = false;

    EACH_MEMBER (w, co)
        sum += lockstep_get_share(w, n);
    EACH_MEMBER (w, co) {
        double part = lockstep_get_share(w, n) / sum;

        if (part > w->lockstep.rank.largest_part) {
            grows |= w->lockstep.rank.largest_part > 0;
            w->lockstep.rank.largest_part = part;
        }
    }
    return grows;
}

void
lockstep_save_before_growth(struct coordinator *co)
{
    if (!co->lockstep.is_whole && !co->c.job->program.is_ddp && note_growth(co))
        trained_model_save_early(co->model);
}

void
lockstep_keep_final_state(struct coordinator *co, struct notes *state)
{
    memcpy(store_edit(co->model->ledger.store), co->lockstep.sum.v,
           count_bytes(co));
    co->model->has_params = hold_state(co, state);
}

static void
release_state(void *ctx)
{
    notes_unref(ctx);
}

int
lockstep_save(struct trained_model *m, struct snapshot *snapshot, bool is_final,
              struct err *err)
{
    const struct coordinator *co = m->coordinator;
    struct notes *state = notes_ref(co->lockstep.state);

    (void)err;
    memcpy(snapshot_get_vector(snapshot, 0), co->lockstep.sum.v,
           count_bytes(co));
    snapshot_lend_program_state(
        snapshot,
        &(struct program_state){state->bytes, state->n, release_state, state});
    checkpoint_writer_submit(m->writer, snapshot, is_final);
    return 0;
}

/* ---- going back ---------------------------------------------------------- */

/* The version counts the policy's rounds, which are not undone. */
static int
load_values(struct coordinator *co, const char *path, uint64_t *samples,
            struct err *err)
{
    struct ledger *l = &co->model->ledger;
    uint64_t version = store_get_version(l->store);
    struct checkpoint_state st = {0};
    int r = checkpoint_load(path, co->c.job, l->store, l->assign, &st, err);

    store_set_version(l->store, version);
    if (r != 0)
        return -1;
    *samples = st.samples;
    memcpy(co->lockstep.sum.v, store_peek(l->store), count_bytes(co));
    memset(co->lockstep.sum.present, true, co->model->t->n);
    return 0;
}

static int
load_state(const char *path, struct notes **state, struct err *err)
{
    struct buf file = BUF_INIT(FRAME_MAX_BULK);
    int r = checkpoint_read_program_state(path, &file, err);
    size_t n = file.len;

    buf_add(&file, "\0\0\0", 3); /* the padding of a frame */
    *state = r == 0 && !file.bad ? notes_new(0) : NULL;
    if (*state) {
        mem_free((*state)->bytes);
        (*state)->bytes = buf_take(&file, &(*state)->n);
        (*state)->n = n;
    } else if (r == 0) {
        r = err_nomem(err);
    }
    buf_release(&file);
    return r;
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

    gain_meter_undo(&co->lockstep.gain.meter, lost);
    return lost;
}

/* The policy releases all members with the last STEP. */
void
lockstep_take_back(const struct worker_slot *w)
{
    struct coordinator *co = w->coordinator;
    const struct slot_lockstep *s = &w->lockstep;
    uint64_t samples = co->model->ledger.samples;

    if (s->is_member && s->has_called && s->call.kind == EBSP_COLLECT_STEP &&
        s->call.samples > 0 && s->call.samples <= samples &&
        co->state.phase == COORDINATOR_TRAINING &&
        !co->lockstep.keeps_members &&
        policy_host_get_state(co->host, w->rank) == POLICY_HOST_RUNNING)
        (void)set_samples(co, samples - s->call.samples);
}

static bool
has_resting_worker(const struct coordinator *co)
{
    EACH_SLOT (w, co)
        if (w->lockstep.has_rested && w->conn)
            return true;
    return false;
}

static void
go_back_to_checkpoint(struct coordinator *co, const char *path,
                      uint64_t samples)
{
    uint64_t lost = lockstep_go_back(co, samples);
    char cause[128] = "all workers were lost", time[32];
    const char *start = "its start; --checkpoint-minutes or --checkpoint-every "
                        "saves more often";

    if (co->lockstep.starts_again) {
        str_printf(cause, sizeof cause,
                   "a worker has failed on its share, so all start again");
        start = "its start";
    } else if (has_resting_worker(co)) {
        str_printf(
            cause, sizeof cause,
            "the lead was lost while the other workers rested, and "
            "with it %s of training",
            str_duration(time, trained_model_get_unsaved_seconds(co->model)));
    }
    co->lockstep.starts_again = false;
    trained_model_note_rollback(co->model);
    if (lost > 0)
        log_warn(co->c.log, "run",
                 "%s: the run goes back by %llu samples, to %s", cause,
                 (unsigned long long)lost, path ? path : start);
}

const char *
lockstep_find_checkpoint(const struct coordinator *co)
{
    const struct trained_model *m = co->model;

    if (coordinator_is_past_first_training(co) &&
        m->saved.version <= co->lockstep.began.version)
        return NULL;
    return m->saved.path ? m->saved.path : co->c.resume;
}

int
lockstep_recover(struct coordinator *co, struct notes **state, struct err *err)
{
    const char *path = lockstep_find_checkpoint(co);
    uint64_t samples = co->lockstep.began.samples;

    *state = NULL;
    routes_end_round(co, false);
    if (path && (load_values(co, path, &samples, err) != 0 ||
                 load_state(path, state, err) != 0))
        return err_wrap(err, "resume");
    notes_unref(co->lockstep.last_step.note);
    co->lockstep.last_step.note = NULL;
    co->lockstep.last_step.epoch = 0;
    if (co->lockstep.n_entries > 0)
        go_back_to_checkpoint(co, path, samples);
    else
        co->model->ledger.samples = samples;
    return 0;
}
