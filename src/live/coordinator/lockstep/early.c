/* SPDX-License-Identifier: Apache-2.0 */
/* Sums that are made while members still compute.  A member announces the
 * factor and the weight of its next call, and then the parts of its push that
 * are final.  What all have announced, or handed over with their call, is added
 * up and returned at once.
 *
 * The calls decide whether these sums stand.  If a member is lost or calls
 * otherwise than it has announced, the whole sum is made again.  That goes into
 * a second vector, because devices may still be reading the first. */
#include "live/coordinator/coordinator_impl.h"
#include "net/io/ranges.h"

#include <string.h>

#define ALL_TENSORS ((struct range){0, WIRE_MAX_TENSORS})

/* ---- whether the sums stand ---------------------------------------------- */

static bool
has_called_for_early_sums(const struct slot_lockstep *s)
{
    return s->has_called && s->call.kind <= EBSP_COLLECT_PLAIN &&
           (s->call.flags & (EBSP_COLLECT_EARLY | EBSP_COLLECT_RESEND)) ==
               EBSP_COLLECT_EARLY;
}

static bool
is_counted_rightly(const struct worker_slot *w)
{
    const struct slot_lockstep *s = &w->lockstep;
    const struct slot_early *e = &s->early;

    if (!e->is_counted || e->is_shared != lockstep_shares_sum(w))
        return false;
    if (!s->has_called)
        return true;
    for (size_t i = 0; i < s->call.n_tensors; i++)
        if (e->final.count[i] > 0 && !s->call.present[i])
            return false;
    return has_called_for_early_sums(s) && s->call.factor == e->factor &&
           s->call.weight == e->weight;
}

static bool
do_sums_stand(const struct coordinator *co)
{
    EACH_MEMBER (w, co)
        if (!is_counted_rightly(w))
            return false;
    return lockstep_count_members(co) == co->lockstep.n_counted;
}

void
lockstep_choose_vector(struct coordinator *co)
{
    struct run_lockstep *l = &co->lockstep;

    l->sum.v = (void *)l->shared.base;
    if (l->n_counted == 0 || do_sums_stand(co))
        return;
    log_debug(co->c.log, "run", "the early sums are made again");
    l->sum.v += msg_get_second_vector(l->sum.t->n_floats);
    prefixes_clear(&l->sum.done);
}

void
lockstep_end_early(struct coordinator *co)
{
    co->lockstep.n_counted = 0;
    prefixes_clear(&co->lockstep.sum.done);
}

/* ---- whether they are worth their cost ----------------------------------- */

/* A member that shares memory never needs small parts.  Large ones already hide
 * the adding, and the time to wake a process cannot be hidden. */
void
lockstep_plan_hiding(struct coordinator *co)
{
    struct hiding *h = &co->lockstep.hiding;
    bool is_any_long = false;

    EACH_MEMBER (w, co)
        if (!lockstep_shares_sum(w))
            is_any_long |= hiding_count_member(h, &w->lockstep.hiding,
                                               w->push_msg.times.compute_ns,
                                               lockstep_get_transfer(w));
    hiding_count_step(h, is_any_long,
                      trials_allow(&co->lockstep.trials, TRIAL_OF_HIDING));
}

/* ---- adding up ----------------------------------------------------------- */

/* A sum that is compressed is compressed as a whole. */
static bool
may_begin(struct coordinator *co)
{
    struct range_codec *back = &co->lockstep.sum.packed.codec;
    bool is_ahead = false; /* of some call */

    EACH_MEMBER (w, co) {
        const struct slot_lockstep *s = &w->lockstep;

        if (s->has_called ? !has_called_for_early_sums(s)
                          : !s->early.is_announced)
            return false;
        is_ahead |= !s->has_called;
    }
    return is_ahead &&
           range_codec_choose(back, lockstep_get_way(co).bits, NULL) == 0 &&
           !back->codec;
}

static void
count_members(struct coordinator *co)
{
    EACH_MEMBER (w, co) {
        struct slot_lockstep *s = &w->lockstep;

        if (s->has_called) {
            s->early.factor = s->call.factor;
            s->early.weight = s->call.weight;
            prefixes_clear(&s->early.final);
        }
        s->early.is_counted = true;
        s->gets_packed = false;
        s->early.is_shared = lockstep_shares_sum(w);
        co->lockstep.n_counted++;
    }
    co->lockstep.sum.v = (void *)co->lockstep.shared.base;
}

/* Returns how many floats of the tensor are final in all pushes, or 0 if none
 * has it.  A level waits for the calls, which tell what it is the mean of. */
static size_t
count_final(const struct coordinator *co, size_t tensor)
{
    const struct segment *seg = &co->lockstep.sum.t->seg[tensor];
    size_t n = seg->count;
    bool is_present = false;

    EACH_MEMBER (w, co) {
        const struct slot_lockstep *s = &w->lockstep;

        if (s->early.weight == 0)
            continue;
        is_present |= !s->has_called || s->call.present[tensor];
        if (!s->has_called && s->early.final.count[tensor] < n)
            n = s->early.final.count[tensor];
    }
    return is_present && !seg->is_level ? n : 0;
}

/* The terms are those that the calls will give, in the same order. */
static void
add_up(struct coordinator *co, const size_t *upto)
{
    struct sum_term term[WIRE_MAX_MEMBERS];
    uint8_t all[WIRE_MAX_TENSORS];
    size_t n = 0;

    memset(all, true, co->lockstep.sum.t->n);
    EACH_MEMBER (w, co) {
        const struct slot_lockstep *s = &w->lockstep;

        if (s->early.weight > 0)
            term[n++] = (struct sum_term){w->push,
                                          s->has_called ? s->call.present : all,
                                          s->early.factor, s->early.weight};
    }
    sum_add_early(&co->lockstep.sum, term, n, upto);
}

/* ---- returning ----------------------------------------------------------- */

static void
send_floats(struct coordinator *co, struct range x)
{
    EACH_MEMBER (w, co)
        if (!w->lockstep.early.is_shared && lockstep_open_ranges(w))
            ranges_add(w->lockstep.ranges, x.first, x.count);
}

/* Notes the new parts as done.  A member that shares memory is told of them,
 * and any other gets their floats. */
static void
return_parts(struct coordinator *co, const size_t *upto, uint32_t n_parts)
{
    struct prefixes *done = &co->lockstep.sum.done;
    struct buf body = BUF_INIT(FRAME_MAX_BODY);

    msg_put_early(&body, &(struct msg_early){.n_parts = n_parts});
    for (uint32_t i = 0; i < done->t->n; i++) {
        struct range x = prefixes_raise(done, i, upto[i]);

        if (x.count == 0)
            continue;
        msg_put_part(&body, &(struct msg_part){i, upto[i]});
        send_floats(co, x);
    }
    EACH_MEMBER (w, co) {
        if (w->lockstep.early.is_shared)
            conn_send_or_close(w->conn, MSG_EARLY, &body);
        else if (w->lockstep.ranges)
            ranges_send(w->lockstep.ranges);
    }
    buf_release(&body);
}

/* Only the pushes of these tensors have grown since the last time. */
static void
sum_tensors(struct coordinator *co, struct range tensors)
{
    struct run_lockstep *l = &co->lockstep;
    size_t upto[WIRE_MAX_TENSORS];
    uint32_t n_parts = 0;

    if (co->state.phase != COORDINATOR_TRAINING)
        return;
    if (l->n_counted == 0 && may_begin(co)) {
        count_members(co);
        tensors = ALL_TENSORS;
    }
    if (l->n_counted == 0 || !do_sums_stand(co))
        return;
    memcpy(upto, l->sum.done.count, l->sum.t->n * sizeof *upto);
    for (size_t i = tensors.first;
         i < tensors.first + tensors.count && i < l->sum.t->n; i++) {
        upto[i] = count_final(co, i);
        n_parts += upto[i] > l->sum.done.count[i];
    }
    if (n_parts == 0)
        return;
    add_up(co, upto);
    return_parts(co, upto, n_parts);
}

void
lockstep_sum_early(struct coordinator *co)
{
    sum_tensors(co, ALL_TENSORS);
}

/* ---- what members announce ----------------------------------------------- */

static int
on_early(struct worker_slot *w, const struct frame_head *h, const void *body,
         struct err *err)
{
    struct slot_early *e = &w->lockstep.early;
    struct msg_early m;
    size_t first = e->final.t->n, end = 0; /* of the tensors that it names */

    if (msg_get_early(&m, e->final.t->n, body, h->body_len, err) != 0)
        return -1;
    if (!w->lockstep.is_member)
        return 0;
    e->is_counted &= m.factor == e->factor && m.weight == e->weight;
    e->is_announced = true;
    e->factor = m.factor;
    e->weight = m.weight;
    for (uint32_t i = 0; i < m.n_parts; i++) {
        struct msg_part x = msg_get_part(&m.parts);

        (void)prefixes_raise(&e->final, x.tensor, x.count);
        first = x.tensor < first ? x.tensor : first;
        end = x.tensor < end ? end : x.tensor + 1;
    }
    sum_tensors(w->coordinator,
                (struct range){first, end > first ? end - first : 0});
    return 0;
}

void
lockstep_note_range(struct worker_slot *w, struct range arrived)
{
    struct slot_early *e = &w->lockstep.early;

    if (e->is_announced)
        sum_tensors(w->coordinator,
                    prefixes_cover(&e->final, arrived.first, arrived.count));
}

void
lockstep_forget_early(struct worker_slot *w)
{
    struct slot_early *e = &w->lockstep.early;

    prefixes_clear(&e->final);
    *e = (struct slot_early){.final = e->final};
}

const struct slot_frame lockstep_early_frames[] = {
    {MSG_EARLY, lockstep_may_call, NULL, on_early},
    {0},
};
