/* SPDX-License-Identifier: Apache-2.0 */
/* Sends results.  There is one sum for all workers: the next one is computed
 * only when every member has made or announced its next call, and so has read
 * this one. */
#include "base/clock.h"
#include "base/mem.h"
#include "live/coordinator/lockstep/lockstep.h"

#include <string.h>

/* ---- notes --------------------------------------------------------------- */

struct notes *
notes_new(size_t n)
{
    struct notes *x = mem_alloc(1, sizeof *x);
    char *bytes = mem_alloc(msg_pad_note(n), 1);

    if (x && bytes) {
        *x = (struct notes){.refs = 1, .bytes = bytes, .n = n};
        return x;
    }
    mem_free(x);
    mem_free(bytes);
    return NULL;
}

struct notes *
notes_ref(struct notes *x)
{
    if (x)
        x->refs++;
    return x;
}

void
notes_unref(struct notes *x)
{
    if (!x || --x->refs > 0)
        return;
    mem_free(x->bytes);
    mem_free(x);
}

static struct notes *
get_note(const struct worker_slot *w)
{
    return lockstep_is_member(w) ? w->lockstep->note : NULL;
}

int
lockstep_join_notes(const struct coordinator *co, struct notes **all)
{
    struct notes *last = NULL;
    size_t n = 0;

    for (uint32_t i = 0; i < co->n_slots; i++)
        if (get_note(&co->slot[i])) {
            last = get_note(&co->slot[i]);
            n += last->n;
        }
    if (!last || last->n == n) {
        *all = notes_ref(last);
        return 0;
    }
    *all = notes_new(n);
    n = 0;
    for (uint32_t i = 0; *all && i < co->n_slots; i++) {
        const struct notes *x = get_note(&co->slot[i]);

        if (x) {
            memcpy((*all)->bytes + n, x->bytes, x->n);
            n += x->n;
        }
    }
    return *all ? 0 : -1;
}

/* ---- the frames of a result ---------------------------------------------- */

static void
put_members(const struct coordinator *co, const struct result *r, uint32_t n,
            struct buf *b)
{
    for (const struct worker_slot *w = co->slot; w < co->slot + co->n_slots;
         w++) {
        const struct slot_lockstep *s = w->lockstep;
        struct msg_member m;

        if (!lockstep_is_member(w))
            continue;
        m = (struct msg_member){
            .rank = w->rank,
            .flags =
                (w->rank == co->lead ? EBSP_MEMBER_LEADS : 0) |
                (s->call.flags & EBSP_COLLECT_MAPS ? EBSP_MEMBER_MAPS : 0) |
                (s->call.kind != EBSP_COLLECT_ENTER ? EBSP_MEMBER_CALLED : 0),
            .share = lockstep_get_share(w, n),
            .most = s->rank.most,
            .ahead = w->program->ahead,
            .n_note = r->notes && s->note ? s->note->n : 0};
        msg_put_member(b, &m);
    }
}

bool
lockstep_shares_sum(const struct worker_slot *w)
{
    return w->shared.base && !w->has_link;
}

static struct msg_round
get_round(struct coordinator *co, const struct result *r)
{
    return r->has_members && !(r->flags & EBSP_RESULT_OVER) &&
                   co->placement->makes_sums
               ? routes_get_round(co)
               : (struct msg_round){0};
}

/* Only this training counts, but also with a checkpoint that is asked for or is
 * still being written. */
static bool
has_checkpoint(const struct coordinator *co)
{
    return co->model->earlier_trainings < co->program->resumed.n ||
           co->model->saved.taken.samples > co->lockstep->began.samples ||
           co->lockstep->state.wants_checkpoint;
}

static void
put_body(struct worker_slot *w, const struct result *r)
{
    struct coordinator *co = w->coordinator;
    struct buf *b = &w->lockstep->result;
    struct msg_result m = {
        .flags =
            r->flags | co->lockstep->avoided |
            (co->c.job->program.mini_batches == PROGRAM_SPLIT ||
                     co->lockstep->undoes_cuts
                 ? EBSP_RESULT_SPLITS
                 : 0) |
            (has_checkpoint(co) ? EBSP_RESULT_SAVED : 0) |
            (co->model->lacks_ended_training ? EBSP_RESULT_NO_WAY_BACK : 0) |
            (co->lockstep->newcomers.wants_place ? EBSP_RESULT_WANTS_PLACE
                                                 : 0) |
            (r->has_members && windows_are_planned(co) ? EBSP_RESULT_PLANS
                                                       : 0) |
            (saving_needs(w, w->lockstep->call.state.id) ? MSG_RESULT_KEEP
                                                         : 0) |
            (co->lockstep->hiding.wants_few_parts ? EBSP_RESULT_FEW_PARTS : 0),
        .from = co->lockstep->from,
        .version = store_get_version(co->model->ledger.store),
        .samples = co->model->ledger.samples,
        .held_ns = clock_now_ns() - w->lockstep->called_ns -
                   w->lockstep->routes.moving_ns,
        .n_notes = r->notes ? r->notes->n : 0,
        .sync = r->has_members ? lockstep_get_sync(co) : (struct msg_sync){0},
        .round = get_round(co, r),
        .n_members = r->has_members ? lockstep_count_members(co) : 0,
        .n_tensors = (uint32_t)co->model->t->n};

    b->max = FRAME_MAX_BODY;
    buf_clear(b);
    msg_put_result(b, &m);
    if (m.n_members > 0)
        put_members(co, r, m.n_members, b);
    for (size_t i = 0; i < co->model->t->n; i++)
        buf_u8(b, r->has_sum && co->lockstep->present[i]);
}

static void
on_sent(void *ctx, int status)
{
    (void)status; /* a failure closes the connection: on_closed handles it */
    notes_unref(ctx);
}

void
lockstep_send_held(struct worker_slot *w)
{
    const struct buf *body = &w->lockstep->result;
    struct notes *x = w->lockstep->result_notes;

    w->lockstep->result_notes = NULL;
    if (!w->conn || body->bad ||
        conn_send(w->conn, MSG_RESULT, body->data, body->len,
                  x ? x->bytes : NULL, x ? msg_pad_note(x->n) : 0, on_sent, x,
                  NULL) != 0) {
        notes_unref(x);
        if (w->conn)
            conn_close(w->conn, false);
    }
}

void
lockstep_send(struct worker_slot *w, const struct result *r)
{
    struct coordinator *co = w->coordinator;

    if (r->has_members && w->rank == co->lead)
        co->lockstep->is_lead_told = true;
    lockstep_note_result(w);
    rescue_inform(w);
    put_body(w, r);
    notes_unref(w->lockstep->result_notes);
    w->lockstep->result_notes = notes_ref(r->notes);
    if (r->blob) {
        offer_make(w, r->blob);
        w->lockstep->blobs.offer.holds_result = true;
    } else if (co->lockstep->state.paused_ns && lockstep_is_member(w)) {
        w->lockstep->paused_ns = clock_now_ns();
    } else {
        lockstep_send_held(w);
    }
}

/* ---- the end of a call --------------------------------------------------- */

void
lockstep_reopen_call(struct worker_slot *w)
{
    w->lockstep->blobs.offer.holds_result = false;
    w->lockstep->has_called = true;
}

/* The policy times a worker from its release, so the waits in calls other than
 * STEP have to be taken out. */
void
lockstep_end_call(struct worker_slot *w)
{
    struct slot_lockstep *s = w->lockstep;

    w->ordered_ns = s->ended_ns = clock_now_ns();
    if (s->call.kind != EBSP_COLLECT_STEP && s->call.kind != EBSP_COLLECT_ENTER)
        s->waited_ns += w->ordered_ns - s->called_ns;
    else
        s->notes_ns = s->in_pass_ns = 0;
    if (s->call.flags & EBSP_COLLECT_IN_PASS)
        s->in_pass_ns += w->ordered_ns - s->called_ns;
    s->has_called = false;
    s->routes.moving_ns = 0;
    notes_unref(s->note);
    s->note = NULL;
}

void
lockstep_answer(struct worker_slot *w, uint32_t flags)
{
    lockstep_send(w, &(struct result){.flags = flags});
    lockstep_end_call(w);
}

void
lockstep_answer_members(struct coordinator *co, const struct result *r,
                        const struct result *state)
{
    EACH_MEMBER (w, co)
        if (w->lockstep->has_called && w->conn)
            lockstep_send(
                w, w->lockstep->call.kind == EBSP_COLLECT_ENTER ? state : r);
    EACH_MEMBER (w, co)
        if (w->lockstep->has_called)
            lockstep_end_call(w);
}

void
lockstep_refuse(struct worker_slot *w, const char *why)
{
    struct result r = {.flags = MSG_RESULT_REFUSED,
                       .notes = notes_new(strlen(why))};

    if (r.notes)
        memcpy(r.notes->bytes, why, r.notes->n);
    lockstep_send(w, &r);
    lockstep_end_call(w);
    notes_unref(r.notes);
}

void
lockstep_clear_slot(struct worker_slot *w)
{
    struct slot_lockstep *s = w->lockstep;
    /* A worker that is removed keeps its connection, which may be in the middle
     * of a note. */
    struct notes *arriving =
        w->conn && !s->has_called ? notes_ref(s->note) : NULL;

    notes_unref(s->note);
    notes_unref(s->result_notes);
    buf_release(&s->result);
    *s = (struct slot_lockstep){.membership = s->membership,
                                .entry = s->entry,
                                .is_newcomer = s->is_newcomer,
                                .signal = s->signal,
                                .held = s->held,
                                .present = s->present,
                                .note = arriving,
                                .blobs = s->blobs,
                                .rank = s->rank};
}
