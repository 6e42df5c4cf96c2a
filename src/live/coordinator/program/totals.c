/* SPDX-License-Identifier: Apache-2.0 */
/* Adds up numbers of programs that are dealt mini-batches (ebsp_add_up).
 *
 * A call waits only for workers that have an order, and these either make a
 * call or push.  So it cannot block the run, whatever the policy does and
 * whichever workers leave the call out.  Where the policy has rounds, the sum
 * is that of the workers that make the call in the same round.  Elsewhere a
 * call waits only for workers that have not begun its epoch, and the others
 * contribute their latest numbers of that epoch. */
#include "base/buf.h"
#include "base/clock.h"
#include "base/mem.h"
#include "live/coordinator/program/program.h"

#define KEPT_CALLS 16

struct totals {
    const struct msg_total *open; /* the call that waits, or NULL */
    size_t n_keys;                /* so far; the oldest are overwritten */
    struct msg_total call[KEPT_CALLS];
};

static const struct msg_total *
get_open(const struct worker_slot *w)
{
    return w->program->totals && w->conn ? w->program->totals->open : NULL;
}

static struct msg_total *
find_key(struct totals *t, uint64_t key)
{
    for (size_t i = 0; t && i < t->n_keys && i < KEPT_CALLS; i++)
        if (t->call[i].key == key)
            return &t->call[i];
    return NULL;
}

/* Returns the worker's numbers for this call, or NULL.  Workers with data of
 * their own share no epochs. */
static const struct msg_total *
find_addends(const struct worker_slot *w, const struct msg_total *call)
{
    const struct coordinator *co = w->coordinator;
    const struct msg_total *m = find_key(w->program->totals, call->key);

    if (!m || m->n != call->n || (program_has_rounds(co) && m != get_open(w)))
        return NULL;
    return m->epoch == call->epoch || program_has_own_data(co) ? m : NULL;
}

static bool
may_yet_call(const struct worker_slot *w, const struct msg_total *call)
{
    const struct coordinator *co = w->coordinator;

    if (!w->conn || get_open(w) || !(w->program->is_working || w->may_finish))
        return false;
    return program_has_rounds(co) ||
           (!program_has_own_data(co) && !find_addends(w, call) &&
            w->program->epochs_begun <= call->epoch);
}

/* The call of the earliest epoch comes first.  Within an epoch the lowest rank
 * does, because it may make further calls while it evaluates. */
static const struct msg_total *
find_due(const struct coordinator *co)
{
    const struct msg_total *first = NULL;

    for (uint32_t i = 0; i < co->n_slots; i++) {
        const struct msg_total *m = get_open(&co->slot[i]);

        if (m && (!first || m->epoch < first->epoch))
            first = m;
    }
    for (uint32_t i = 0; first && i < co->n_slots; i++)
        if (may_yet_call(&co->slot[i], first))
            return NULL;
    return first;
}

static void
answer(struct coordinator *co, const struct msg_total *call)
{
    struct msg_total sum = {
        .key = call->key, .epoch = call->epoch, .n = call->n};
    struct buf body = BUF_INIT(FRAME_MAX_BODY);

    for (uint32_t i = 0; i < co->n_slots; i++) {
        const struct msg_total *m = find_addends(&co->slot[i], call);

        for (uint32_t k = 0; m && k < m->n; k++)
            sum.value[k] += m->value[k];
        sum.workers += m != NULL;
    }
    msg_put_total(&body, &sum);
    for (uint32_t i = 0; i < co->n_slots; i++) {
        struct worker_slot *w = &co->slot[i];

        if (!get_open(w) || get_open(w) != find_addends(w, &sum))
            continue;
        w->program->totals->open = NULL;
        w->waited_until_ns = clock_now_ns();
        conn_send_or_close(w->conn, MSG_TOTAL, &body);
    }
    buf_release(&body);
}

void
program_answer_totals(struct coordinator *co)
{
    for (const struct msg_total *call; (call = find_due(co));)
        answer(co, call);
}

int
program_on_total(struct worker_slot *w, const struct frame_head *h,
                 const void *body, struct err *err)
{
    struct totals *t = w->program->totals;
    struct msg_total m, *kept;

    if (get_open(w) || !w->coordinator->host)
        return slot_fail_unexpected(h, err);
    if (msg_get_total(&m, body, h->body_len, err) != 0)
        return -1;
    if (!t && !(t = w->program->totals = mem_alloc(1, sizeof *t)))
        return err_nomem(err);
    kept = find_key(t, m.key);
    if (!kept)
        kept = &t->call[t->n_keys++ % KEPT_CALLS];
    *kept = m;
    t->open = kept;
    w->waited_until_ns = INT64_MAX;
    program_answer_totals(w->coordinator);
    return 0;
}

void
program_forget_totals(struct worker_slot *w)
{
    mem_free(w->program->totals);
    w->program->totals = NULL;
    w->waited_until_ns = 0;
}
