/* SPDX-License-Identifier: Apache-2.0 */
/* The overlap of a program's order.  The program knows nothing of it: right
 * after its push it gets an order to go on with the parameters that it has, and
 * pushes again.  The agent adds that movement to the parameters of the next
 * order, and to the push that answers it. */
#include "base/vec.h"
#include "live/worker/agent/agent.h"
#include "live/worker/worker_impl.h"

#include <string.h>

/* The byte of each tensor that says whether the push lacks it. */
static char *
get_absent(const struct agent *a, const struct buf *arrays,
           const struct packet_push *p)
{
    return arrays->data + arrays->len - p->notice_size - a->order.tensors->n;
}

int
agent_ahead_prepare(struct agent *a, struct err *err)
{
    struct step_state *state = &a->w->model->state;

    if (worker_shares_memory(a->w))
        return err_set(err, ERR_PROTO, "ORDER: an overlap in shared memory");
    if (a->ahead.written)
        return 0;
    a->ahead.written = state->push;
    state->push = NULL;
    state->is_push_lent = false;
    return vec_need(&a->ahead.moved, worker_vector_floats(a->w), err);
}

int
agent_ahead_keep(struct agent *a, const struct packet_push *p, struct err *err)
{
    a->ahead.push = *p;
    if (p->samples == 0)
        return 0;
    memcpy(a->ahead.moved, a->ahead.written, worker_vector_bytes(a->w));
    buf_clear(&a->ahead.arrays);
    buf_add(&a->ahead.arrays, a->arrays.data, a->arrays.len);
    return buf_ok(&a->ahead.arrays, err);
}

/* Adds the kept movement to v.  Levels are values, not movements, so they stay.
 * absent: the tensors that v lacks so far, or NULL. */
static void
add_moved(const struct agent *a, float *v, char *absent)
{
    const struct segtab *t = a->order.tensors;
    const char *unmoved = get_absent(a, &a->ahead.arrays, &a->ahead.push);

    for (size_t i = 0; i < t->n; i++) {
        const struct segment *s = &t->seg[i];

        if (s->is_level || unmoved[i])
            continue;
        if (absent && absent[i]) {
            memset(v + s->offset, 0, s->count * sizeof *v);
            absent[i] = 0;
        }
        vec_add(v + s->offset, a->ahead.moved + s->offset, s->count);
    }
}

/* A level that has changed since the last push stays the program's own. */
static void
keep_levels(const struct agent *a, float *v)
{
    const struct segtab *t = a->order.tensors;
    const char *absent = get_absent(a, &a->ahead.arrays, &a->ahead.push);

    for (size_t i = 0; i < t->n; i++) {
        const struct segment *s = &t->seg[i];
        const void *pushed = a->w->model->state.push + s->offset;
        const void *own = a->ahead.moved + s->offset;
        size_t n_bytes = s->count * sizeof *v;

        if (s->is_level && !absent[i] && memcmp(own, pushed, n_bytes) != 0)
            memcpy(v + s->offset, own, n_bytes);
    }
}

const float *
agent_ahead_add(const struct agent *a, const float *params)
{
    float *sum = agent_get_spare(a);

    if (a->ahead.push.samples == 0)
        return params;
    memcpy(sum, params, worker_vector_bytes(a->w));
    add_moved(a, sum, NULL);
    keep_levels(a, sum);
    return sum;
}

static double
get_weight(const struct packet_push *p)
{
    return p->weight > 0 ? p->weight : (double)p->samples;
}

static void
add_counts(struct packet_push *p, const struct packet_push *q)
{
    double samples = (double)p->samples + (double)q->samples;

    if (p->has_loss && q->has_loss)
        p->loss += (q->loss - p->loss) * (double)q->samples / samples;
    else if (q->has_loss)
        p->loss = q->loss;
    p->has_loss |= q->has_loss;
    p->weight = get_weight(p) + get_weight(q);
    p->samples += q->samples;
    p->steps += q->steps;
}

void
agent_ahead_merge(struct agent *a, struct packet_push *p)
{
    struct agent_ahead *kept = &a->ahead;
    float *push = a->w->model->state.push;

    if (kept->written && p->samples > 0)
        memcpy(push, kept->written, worker_vector_bytes(a->w));
    if (kept->push.samples > 0 && p->samples > 0) {
        add_moved(a, push, get_absent(a, &a->arrays, p));
        add_counts(p, &kept->push);
    } else if (kept->push.samples > 0) {
        struct buf spare = a->arrays;

        memcpy(push, kept->moved, worker_vector_bytes(a->w));
        a->arrays = kept->arrays;
        kept->arrays = spare;
        *p = kept->push;
    }
    kept->push = (struct packet_push){0};
}
