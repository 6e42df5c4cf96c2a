/* SPDX-License-Identifier: Apache-2.0 */
#include "core/step/losses/objective.h"

#include "base/err.h"
#include "core/step/losses/imitation.h"

int
objective_init(struct objective *o, const struct job *job, const char *teacher,
               const struct dataset *data, const struct net_options *options,
               struct err *err)
{
    const struct net_options open = {.threads = options->threads,
                                     .is_open = true,
                                     .device = options->device};

    *o = (struct objective){.job = job, .options = *options};
    if (teacher) {
        if (teacher_load(&o->teacher, teacher, job->graph, err) != 0)
            return err_wrap(err, "distill.teacher");
        o->teacher_net = net_new(o->teacher.graph, &open, err);
        if (!o->teacher_net)
            return -1;
    }
    return weights_init(&o->weights, &job->robust, job->graph,
                        (size_t)data->n_groups, options->threads, err);
}

void
objective_release(struct objective *o)
{
    weights_release(&o->weights);
    net_free(o->teacher_net);
    teacher_release(&o->teacher);
}

static bool
is_plain(const struct objective *o)
{
    return !o->teacher_net && o->job->robust.type == ROBUST_NONE;
}

struct net *
objective_new_net(const struct objective *o, const struct graph *g,
                  struct err *err)
{
    struct net_options options = o->options;

    options.is_open = !is_plain(o);
    return net_new(g, &options, err);
}

static int
teach(struct objective *o, const struct net_batch *b, struct err *err)
{
    struct net_result unused;
    int r = (o->has_taught ? net_eval_again : net_eval)(
        o->teacher_net, b, o->teacher.params, &unused, err);

    o->has_taught = r == 0;
    return r;
}

/* The teacher comes first, because it need not wait for the parameters. */
int
objective_step(struct objective *o, struct net *net, const struct net_batch *b,
               const float *params, float *grads,
               const struct net_progress *progress, struct net_result *result,
               struct err *err)
{
    const struct job *j = o->job;

    if (is_plain(o))
        return net_step(net, b, params, grads, progress, result, err);
    if ((o->teacher_net && teach(o, b, err) != 0) ||
        net_forward(net, b, params, grads, progress, result, err) != 0)
        return -1;
    if (o->teacher_net)
        imitate(net, o->teacher_net, j->graph, b->n, j->distill.weight,
                j->distill.temperature);
    if (j->robust.type != ROBUST_NONE &&
        weights_apply(&o->weights, net, b, params, grads, progress, err) != 0)
        return -1;
    return net_backward(net, err);
}
