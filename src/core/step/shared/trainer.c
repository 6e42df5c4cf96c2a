/* SPDX-License-Identifier: Apache-2.0 */
#include "core/step/shared/trainer.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/vec.h"
#include "core/step/losses/imitation.h"
#include "core/step/shared/samples.h"

#include <math.h>
#include <string.h>

struct shared_trainer {
    const struct job *job;
    size_t n_floats;
    int threads;
    struct shared_samples samples;
    struct net *net, *teacher;
    struct optim_config plain_sgd;
    struct optim *optim;
    float *gradient;
};

struct shared_trainer *
shared_trainer_new(const struct job *job, const struct dataset *data,
                   int threads, struct err *err)
{
    const struct net_options open = {.threads = threads, .is_open = true};
    const struct segtab *tensors = job_get_segments(job);
    struct shared_trainer *t = mem_alloc(1, sizeof *t);

    if (!t) {
        err_nomem(err);
        return NULL;
    }
    t->job = job;
    t->threads = threads;
    t->n_floats = tensors->n_floats;
    t->plain_sgd = (struct optim_config){.kind = OPTIM_SGD, .lr = 1};
    t->net = net_new(job->graph, &open, err);
    t->teacher = net_new(job->graph, &open, err);
    t->optim = optim_new(&t->plain_sgd, tensors, err);
    if (t->net && t->teacher && t->optim &&
        vec_need(&t->gradient, t->n_floats, err) == 0 &&
        shared_samples_init(&t->samples, job, data, err) == 0)
        return t;
    shared_trainer_free(t);
    return NULL;
}

void
shared_trainer_free(struct shared_trainer *t)
{
    if (!t)
        return;
    shared_samples_release(&t->samples);
    net_free(t->net);
    net_free(t->teacher);
    optim_free(t->optim);
    mem_free(t->gradient);
    mem_free(t);
}

static double
get_teacher_weight(const struct shared *s, const struct shared_work *w)
{
    const double share = fmin(1, (double)w->version / (double)s->over);

    return w->corrects ? s->from + (s->to - s->from) * share : 0;
}

/* Noise of the deviation S in the inputs adds 2 S^2 W / K to the gradient of
 * mse with K outputs.  A teacher sees the same noise, which cancels its share.
 */
static void
subtract_noise(const struct shared_trainer *t, const float *model,
               const float *teacher, double weight, float *gradient)
{
    const double noise = t->job->shared.noise;
    const double factor =
        2 * noise * noise / (double)graph_get_outputs(t->job->graph);

    vec_axpy(gradient, (float)-factor, model, t->n_floats);
    vec_axpy(gradient, (float)(weight * factor), teacher, t->n_floats);
}

/* Writes the gradient of `model` on the mini-batch with this number. */
static int
differentiate(struct shared_trainer *t, const struct shared_work *w,
              uint64_t number, const float *model, float *gradient,
              struct err *err)
{
    const struct shared *s = &t->job->shared;
    const double weight = get_teacher_weight(s, w);
    struct net_result unused;
    struct net_batch b;

    if (shared_samples_load(&t->samples, number, &b, err) != 0 ||
        (weight > 0 &&
         net_eval(t->teacher, &b, w->params, &unused, err) != 0) ||
        net_forward(t->net, &b, model, gradient, NULL, &unused, err) != 0)
        return -1;
    if (weight > 0)
        imitate(t->net, t->teacher, t->job->graph, b.n, weight, s->temperature);
    if (net_backward(t->net, err) != 0)
        return -1;
    if (s->noise > 0)
        subtract_noise(t, model, w->params, weight, gradient);
    return 0;
}

static int
descend(struct shared_trainer *t, const struct shared_work *w, uint64_t first,
        float *model, struct err *err)
{
    for (uint64_t number = first; number < first + w->steps; number++) {
        if (differentiate(t, w, number, model, t->gradient, err) != 0)
            return -1;
        optim_update(t->optim, model, t->gradient, w->lr, t->threads);
    }
    return 0;
}

static int
compute_vector(struct shared_trainer *t, const struct shared_work *w, size_t i,
               struct err *err)
{
    float *v = w->vector[i];

    if (w->corrects)
        return descend(t, w, w->first + i * w->steps, v, err);
    if (w->steps == 0)
        return differentiate(t, w, w->first, w->params, v, err);
    memcpy(v, w->params, t->n_floats * sizeof *v);
    if (descend(t, w, w->first, v, err) != 0)
        return -1;
    vec_axpy(v, -1, w->params, t->n_floats);
    return 0;
}

int
shared_trainer_run(struct shared_trainer *t, const struct shared_work *w,
                   struct err *err)
{
    for (size_t i = 0; i < w->n; i++) {
        if (!w->vector[i])
            continue;
        if (compute_vector(t, w, i, err) != 0)
            return -1;
        if (!vec_all_finite(w->vector[i], t->n_floats))
            return err_set(err, ERR_DIVERGED,
                           "diverged: the coordinator's steps on the shared "
                           "samples gave numbers that are not finite");
    }
    return 0;
}
