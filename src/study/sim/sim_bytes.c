/* SPDX-License-Identifier: Apache-2.0 */
/* How many bytes compressed vectors have in virtual time. */
#include "study/sim/learner.h"
#include "study/sim/sim_impl.h"

#include <ebsp/policy.h>

#include <math.h>

/* Without a job's tensors, one of this size shows what share a codec leaves. */
#define SOME_FLOATS ((size_t)1 << 20)

int
sim_init_codecs(struct sim_model *m, const struct job *job, struct err *err)
{
    const struct job *j =
        m->learner ? learner_get_ledger(m->learner)->job : job;

    if (!j || job_get_segments(j)->n_params == 0) {
        m->n_floats = m->n_params = SOME_FLOATS;
        return codecs_init_plain(&m->codecs, j, SOME_FLOATS, err);
    }
    m->n_floats = job_get_segments(j)->n_floats;
    m->n_params = job_get_segments(j)->n_params;
    return codecs_init(&m->codecs, j, err);
}

static uint64_t
shrink(const struct sim *s, uint64_t bytes, enum codec_way way, uint32_t bits)
{
    const struct codec *c = codecs_get(&s->model->codecs, way, bits);

    if (!c)
        return bytes;
    return (uint64_t)round((double)bytes *
                           (double)codec_estimate(c, 0, s->model->n_floats) /
                           (double)(s->model->n_params * sizeof(float)));
}

uint64_t
sim_count_pulled(const struct sim *s, const struct sim_worker *w,
                 const struct policy_host_release *how)
{
    uint64_t bytes = s->model->pull_bytes;

    return w->has_copy && how->end == 0
               ? shrink(s, bytes, CODEC_PULL, how->bits)
               : bytes;
}

uint64_t
sim_count_pushed(const struct sim *s, const struct policy_host_release *how)
{
    uint64_t bytes = s->model->push_bytes;

    if (how->contribution <= EBSP_PUSH_DELTA)
        return shrink(s, bytes, CODEC_PUSH, how->bits);
    return how->contribution == EBSP_PUSH_LOCAL ? 0 : bytes;
}

/* The rule is that of ledger_pack_pull. */
void
sim_note_pull(const struct sim *s, struct sim_worker *w,
              const struct policy_host_release *how)
{
    w->has_copy =
        !s->peer && how->end == 0 &&
        (w->has_copy || how->bits || s->model->codecs.named[CODEC_PULL]);
}
