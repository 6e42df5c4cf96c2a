/* SPDX-License-Identifier: Apache-2.0 */
#include "study/experiment/training_loss.h"

#include "base/mem.h"
#include "study/experiment/experiment.h"

#include <math.h>

struct training_push {
    double seconds, loss;
    uint64_t samples, samples_so_far; /* the second includes the first */
};

void
training_loss_release(struct training_loss *t)
{
    mem_free(t->push);
    *t = (struct training_loss){0};
}

static int
add_push(struct training_loss *t, const struct event *e, struct err *err)
{
    t->samples += (uint64_t)e->push.samples;
    if (!isfinite(e->push.loss))
        return 0;
    if (t->n == t->cap) {
        size_t cap = 2 * t->cap + 1024;
        struct training_push *more =
            mem_resize(t->push, t->cap, cap, sizeof *more);

        if (!more)
            return err_nomem(err);
        t->push = more;
        t->cap = cap;
    }
    t->push[t->n++] =
        (struct training_push){.seconds = e->t_s - t->begin_s,
                               .loss = e->push.loss,
                               .samples = (uint64_t)e->push.samples,
                               .samples_so_far = t->samples};
    return 0;
}

int
training_loss_take(struct training_loss *t, const struct event *e,
                   struct err *err)
{
    if (e->kind == EVENT_START && e->start.is_program && !t->has_begun) {
        t->has_begun = true;
        t->begin_s = e->t_s;
    }
    return e->kind == EVENT_PUSH && t->has_begun && e->push.samples > 0
               ? add_push(t, e, err)
               : 0;
}

/* A push belongs to the part that has its last sample. */
static uint64_t
get_part(const struct training_loss *t, size_t i)
{
    return (t->push[i].samples_so_far - 1) * TRAINING_LOSS_PARTS / t->samples;
}

int
training_loss_put(const struct training_loss *t, json_t *result)
{
    double sum = 0, weight = 0;
    json_t *curve;
    int r = 0;

    if (!t->has_begun)
        return 0;
    curve = json_array();
    for (size_t i = 0; i < t->n; i++) {
        const struct training_push *p = &t->push[i];

        sum += p->loss * (double)p->samples;
        weight += (double)p->samples;
        if (i + 1 < t->n && get_part(t, i + 1) == get_part(t, i))
            continue;
        r |= json_array_append_new(
            curve,
            result_point(p->seconds, p->samples_so_far, sum / weight, NAN));
        sum = weight = 0;
    }
    return r | json_object_set_new(result, RESULT_TRAINING, curve);
}
