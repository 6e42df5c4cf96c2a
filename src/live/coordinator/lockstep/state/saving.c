/* SPDX-License-Identifier: Apache-2.0 */
/* Checkpoints of the lead's state.  Their counts are taken at the call, and
 * they are written when the blob is whole. */
#include "base/clock.h"
#include "base/mem.h"
#include "base/str.h"
#include "core/checkpoint/program_state.h"
#include "hosts/launch/proc.h"
#include "live/coordinator/lockstep/lockstep.h"

/* The next state waits for so many bytes, rather than being put off. */
#define FEW_BYTES ((uint64_t)256 << 10)

static struct upload *
get_upload(struct coordinator *co)
{
    return &co->lockstep->state.upload[UPLOAD_OF_CHECKPOINT];
}

static bool
holds_memory(const struct coordinator *co)
{
    const struct run_state *s = &co->lockstep->state;

    return s->n_saved > BLOB_SMALL_BYTES &&
           (s->snapshot || checkpoint_writer_is_busy(co->model->writer) ||
            blob_is_any_being_freed());
}

/* ---- a checkpoint that leaves no room for a step ------------------------- */

/* Returns the name of a machine on which that is so, or NULL. */
static const char *
find_tight_machine(const struct worker_slot *lead, const struct blob *state)
{
    double to_come = (double)(state->shm.n_bytes - state->n_filled);

    if (lead->lockstep->call.flags & MSG_COLLECT_TIGHT)
        return lead->host;
    if (state->shm.n_bytes <= BLOB_SMALL_BYTES || blobs_is_at_home(lead))
        return NULL;
    EACH_MEMBER (w, lead->coordinator)
        if (blobs_is_at_home(w))
            return proc_get_spare_memory(0) < to_come ? w->host : NULL;
    return NULL;
}

/* An agent otherwise holds the state of its call until the result comes. */
static void
send_drop(const struct worker_slot *w, uint64_t id)
{
    if (w->conn && w->coordinator->lockstep->state.paused_ns)
        blob_send(w->conn,
                  &(struct msg_blob){.verb = BLOB_DROP, .blob.id = id});
}

static void
pause_if_tight(struct coordinator *co, const struct blob *state)
{
    const char *machine = find_tight_machine(&co->slot[co->lead], state);
    struct run_state *s = &co->lockstep->state;
    char size[32];

    if (!machine)
        return;
    log_line(co->c.log, s->has_told_pause ? LOG_INFO : LOG_WARN, "checkpoint",
             "the training waits until the checkpoint is written, because %s "
             "may lack the main memory for a step beside its %s",
             machine, str_bytes(size, (double)state->shm.n_bytes));
    s->has_told_pause = true;
    s->paused_ns = clock_now_ns();
    if (blob_is_whole(state))
        send_drop(&co->slot[co->lead], state->id);
}

void
saving_end_pause(struct coordinator *co)
{
    struct run_state *s = &co->lockstep->state;
    int64_t now_ns = clock_now_ns();

    if (s->paused_ns == 0)
        return;
    checkpoint_timer_add_cost(&co->model->saved.clock,
                              (double)(now_ns - s->paused_ns) / NS_PER_S);
    s->paused_ns = 0;
    EACH_SLOT (w, co)
        if (w->lockstep->paused_ns) {
            w->lockstep->waited_ns += now_ns - w->lockstep->paused_ns;
            w->lockstep->paused_ns = 0;
            lockstep_send_held(w);
        }
}

static void
advance_pause(struct coordinator *co)
{
    EACH_SLOT (w, co)
        if (w->lockstep->paused_ns) /* this time is not the program's */
            w->ordered_ns = w->waited_until_ns = clock_now_ns();
    if (!saving_await(co) && !holds_memory(co) &&
        !(co->slot[co->lead].lockstep->rank.is_leaving &&
          checkpoint_writer_is_busy(co->model->writer)))
        saving_end_pause(co);
}

/* ---- taking -------------------------------------------------------------- */

void
lockstep_keep_state(struct coordinator *co, struct blob *state)
{
    const struct slot_lockstep *lead = co->slot[co->lead].lockstep;
    struct run_state *s = &co->lockstep->state;

    if (get_upload(co)->in.blob == state)
        return;
    saving_give_up(co, NULL);
    co->model->saved.prepared_ns =
        clamp_ns(lead->call.exchange_ns, lead->called_ns - co->state.start_ns);
    s->next_epoch =
        lead->call.kind == EBSP_COLLECT_STATE ? lead->call.epoch + 1 : 0;
    s->saved = blob_ref(state);
    trained_model_save_checkpoint(co->model, false);
    blob_drop(&s->saved);
    pause_if_tight(co, state);
    if (lead->rank.is_leaving) /* a further step would be lost */
        s->paused_ns = clock_now_ns();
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

        if (part > w->lockstep->rank.largest_part) {
            grows |= w->lockstep->rank.largest_part > 0;
            w->lockstep->rank.largest_part = part;
        }
    }
    return grows;
}

void
lockstep_save_before_growth(struct coordinator *co)
{
    if (!co->lockstep->is_whole && !co->c.job->program.is_ddp &&
        note_growth(co))
        trained_model_save_early(co->model);
}

int
lockstep_save(struct trained_model *m, struct snapshot *snapshot, bool is_final,
              struct err *err)
{
    struct run_state *s = &m->coordinator->lockstep->state;

    if (m->coordinator->program->repeats_training) {
        snapshot_free(snapshot);
        blob_drop(&s->saved);
        return 0;
    }
    if (snapshot_copy_layout(snapshot, checkpoint_writer_get_place(m->writer),
                             err) != 0)
        return -1;
    snapshot_lend_program_state(snapshot, s->saved);
    s->n_saved = s->saved->shm.n_bytes;
    s->read_id = 0;
    if (blob_is_whole(s->saved)) {
        checkpoint_writer_submit(m->writer, snapshot, is_final);
    } else {
        s->snapshot = snapshot;
        s->upload[UPLOAD_OF_CHECKPOINT] = s->upload[UPLOAD_OF_CALL];
        s->upload[UPLOAD_OF_CHECKPOINT].is_awaited = false;
        s->upload[UPLOAD_OF_CALL] = (struct upload){0};
        trained_model_note_travel(m);
    }
    blob_drop(&s->saved);
    return 0;
}

/* ---- a checkpoint that travels ------------------------------------------- */

static void
send_done(const struct worker_slot *w, uint64_t id)
{
    if (w->conn)
        blob_send(w->conn,
                  &(struct msg_blob){.verb = BLOB_DONE, .blob.id = id});
}

static struct snapshot *
end_travel(struct coordinator *co, bool has_arrived)
{
    struct snapshot *snapshot = co->lockstep->state.snapshot;
    struct upload *u = get_upload(co);

    send_done(u->giver, u->place.id);
    send_drop(u->giver, u->place.id);
    upload_end(u);
    co->lockstep->state.snapshot = NULL;
    trained_model_end_travel(co->model, has_arrived);
    return snapshot;
}

void
saving_give_up(struct coordinator *co, const char *why)
{
    bool is_timed = co->model->saved.taken.is_timed;

    if (!get_upload(co)->giver)
        return;
    log_info(co->c.log, "checkpoint", "one that travels is given up: %s",
             why ? why : "a later state takes its place");
    snapshot_free(end_travel(co, false));
    if (!why || co->state.phase != COORDINATOR_TRAINING)
        return;
    if (is_timed)
        trained_model_save_timed(co->model);
    else
        trained_model_save_checkpoint(co->model, false);
}

bool
saving_await(struct coordinator *co)
{
    struct upload *u = get_upload(co);

    if (!upload_is_connected(u))
        saving_give_up(co, "its worker has no connection");
    u->is_awaited = u->giver != NULL;
    return u->is_awaited;
}

/* Short trainings would otherwise replace each other's checkpoints for ever. */
bool
saving_await_if_overdue(struct coordinator *co)
{
    double wanted = co->model->saved.clock.wanted;

    return wanted > 0 &&
           trained_model_get_unsaved_seconds(co->model) > wanted &&
           saving_await(co);
}

bool
saving_needs(const struct worker_slot *w, uint64_t id)
{
    const struct upload *u = get_upload(w->coordinator);

    return u->giver == w && u->place.id == id;
}

void
saving_on_kept(const struct worker_slot *w, const struct msg_blob *m)
{
    struct upload *u = get_upload(w->coordinator);

    if (!saving_needs(w, m->blob.id))
        send_done(w, m->blob.id);
    else if (m->verb == BLOB_ORPHANED)
        u->is_orphaned = u->is_awaited = true;
}

bool
saving_has_orphan(const struct coordinator *co)
{
    const struct upload *u = &co->lockstep->state.upload[UPLOAD_OF_CHECKPOINT];

    return u->is_orphaned && upload_is_connected(u);
}

static bool
holds_up_others(const struct worker_slot *giver)
{
    if (!lockstep_is_member(giver) || giver->lockstep->has_called)
        return false;
    EACH_MEMBER (w, giver->coordinator)
        if (w->lockstep->has_called &&
            w->lockstep->call.kind != EBSP_COLLECT_END &&
            !lockstep_is_signalled(w))
            return true;
    return false;
}

/* A newer state from the same machine would only begin the transfer again.
 * But the agent reports the failure only after it, and an abort must not wait.
 */
static bool
may_be_outdone(const struct coordinator *co)
{
    const struct upload *u = &co->lockstep->state.upload[UPLOAD_OF_CHECKPOINT];

    return u->is_orphaned && u->giver->rank != co->lead &&
           (!blobs_are_neighbours(u->giver, &co->slot[co->lead]) ||
            coordinator_faults(co)->on_loss == ON_LOSS_ABORT);
}

void
saving_dismiss_orphan(struct coordinator *co)
{
    struct worker_slot *giver = get_upload(co)->giver;

    if (!saving_has_orphan(co) || !holds_up_others(giver))
        return;
    windows_lose(giver);
    lockstep_dismiss(giver, MEMBER_OUTSIDE, "its program has ended");
    if (may_be_outdone(co))
        trained_model_save_timed(co->model);
}

/* The other programs may fail as the giver's has, so only a state that has
 * been made counts.  A giver on a silent host delivers nothing. */
static bool
is_outdone(const struct upload *u)
{
    const struct coordinator *co = u->giver->coordinator;
    const struct worker_slot *next =
        co->lockstep->state.upload[UPLOAD_OF_CALL].giver;

    if (u->giver->silence.is_kept)
        return lockstep_count_members(co) > 0;
    return u->is_orphaned && next && next != u->giver &&
           !(next->lockstep->call.flags & EBSP_COLLECT_TO_ALL);
}

void
saving_advance(struct coordinator *co)
{
    const struct upload *u = get_upload(co);

    if (co->lockstep->state.paused_ns)
        advance_pause(co);
    if (!u->giver)
        return;
    if (upload_is_whole(u))
        checkpoint_writer_submit(co->model->writer, end_travel(co, true),
                                 false);
    else if (!slot_is(u->giver, SLOT_IN_RUN) || is_outdone(u))
        saving_give_up(co, "the run goes on without its worker");
}

/* ---- one state at a time ------------------------------------------------- */

bool
saving_has_room(const struct coordinator *co)
{
    const struct blob_in *in =
        &co->lockstep->state.upload[UPLOAD_OF_CHECKPOINT].in;

    if (may_be_outdone(co))
        return !checkpoint_writer_is_busy(co->model->writer);
    return !holds_memory(co) && (co->lockstep->stop.asked_ns ||
                                 in->n_bytes - in->pace.n_got <= FEW_BYTES);
}

/* A program without EBSP_COLLECT_MAPS would not ask for room. */
bool
saving_yields_to(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;
    const struct worker_slot *lead = &co->slot[co->lead];

    return get_upload(w->coordinator)->giver == lead && holds_memory(co) &&
           (lead->lockstep->call.flags & EBSP_COLLECT_MAPS) &&
           !blobs_are_neighbours(w, lead);
}

/* A run that is being stopped may soon be killed, so it first secures a
 * checkpoint of which the greater part has come.  It could not be resumed
 * without that of its last training. */
bool
saving_make_room(struct coordinator *co)
{
    const struct blob_in *in = &get_upload(co)->in;
    bool stops = co->lockstep->stop.asked_ns != 0;
    bool is_of_earlier_training =
        coordinator_is_past_first_training(co) &&
        co->model->saved.taken.version == co->lockstep->began.version;

    if (!holds_memory(co))
        return true;
    if (stops && (is_of_earlier_training || in->pace.n_got > in->n_bytes / 2))
        (void)saving_await(co);
    else if (stops ||
             co->slot[co->lead].lockstep->call.kind == EBSP_COLLECT_END)
        saving_give_up(co, NULL);
    else
        saving_give_up(co, "the state for a newcomer takes its place");
    return !holds_memory(co);
}

/* ---- the final state ----------------------------------------------------- */

void
lockstep_keep_final_state(struct coordinator *co, struct blob *state)
{
    saving_give_up(co, NULL);
    co->lockstep->state.saved = blob_ref(state);
    co->model->has_params = true;
}

struct hashing {
    uv_work_t work;
    struct coordinator *co; /* NULL: it is closed */
    const struct segtab *t;
    struct blob *state;
    uint64_t hash;
};

/* The writer of the checkpoint reports a state that is malformed. */
static void
hash_state(uv_work_t *work)
{
    struct hashing *h = work->data;

    (void)program_state_hash(h->state, h->t, &h->hash, NULL);
}

static void
on_hashed(uv_work_t *work, int status)
{
    struct hashing *h = work->data;

    (void)status;
    if (h->co) {
        h->co->lockstep->state.hashing = NULL;
        h->co->model->ledger.lockstep_hash = h->hash;
        coordinator_take_final_params(h->co);
    }
    blob_drop(&h->state);
    mem_free(h);
}

bool
lockstep_hash_final_state(struct coordinator *co)
{
    struct run_state *s = &co->lockstep->state;
    struct trained_model *m = co->model;

    if (!s->saved)
        return false;
    if (s->saved->shm.n_bytes > BLOB_SMALL_BYTES)
        s->hashing = mem_alloc(1, sizeof *s->hashing);
    if (!s->hashing) {
        (void)program_state_hash(s->saved, m->t, &m->ledger.lockstep_hash,
                                 NULL);
        return false;
    }
    *s->hashing = (struct hashing){.work.data = s->hashing,
                                   .co = co,
                                   .t = m->t,
                                   .state = blob_ref(s->saved)};
    (void)uv_queue_work(co->loop, &s->hashing->work, hash_state, on_hashed);
    return true;
}

void
saving_close(struct coordinator *co)
{
    if (co->lockstep->state.hashing)
        co->lockstep->state.hashing->co = NULL;
}
