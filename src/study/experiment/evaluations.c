/* SPDX-License-Identifier: Apache-2.0 */
#include "study/experiment/evaluations.h"

#include "base/err.h"
#include "study/experiment/experiment.h"
#include "study/sim/learner.h"

#include <math.h>

int
evaluations_init(struct evaluations *e, struct learner *l,
                 const struct job *job, struct err *err)
{
    *e = (struct evaluations){.learner = l, .points = json_array()};
    epoch_timer_start(&e->timer, job->eval_every, 0);
    learner_evaluate_workers(l);
    return e->points ? 0 : err_nomem(err);
}

/* What a point tells of the workers' own models; not 0: out of memory. */
static int
add_own(json_t *point, const struct learner *l, uint32_t n_wanted)
{
    double sum = 0, n = 0;
    int r = json_object_set_new(point, "distance",
                                result_number(learner_get_distance(l)));

    if (n_wanted == 0)
        return r;
    r |= json_object_set_new(point, "own", json_array());
    for (uint32_t i = 0; i < n_wanted && i < learner_get_workers(l); i++) {
        double accuracy = learner_get_own_accuracy(l, i);

        r |= json_array_append_new(json_object_get(point, "own"),
                                   result_number(accuracy));
        sum += isnan(accuracy) ? 0 : accuracy;
        n += !isnan(accuracy);
    }
    return r | json_object_set_new(point, "own_accuracy",
                                   result_number(n > 0 ? sum / n : NAN));
}

int
evaluations_add(struct evaluations *e, int64_t now_ns, struct err *err)
{
    const struct ledger *l = learner_get_ledger(e->learner);
    struct evaluation v;
    json_t *point;

    if (learner_evaluate(e->learner, &v, err) != 0)
        return -1;
    point = result_point((double)now_ns / 1e9, assign_get_done(l->assign),
                         v.loss, v.accuracy);
    if (json_array_append_new(e->points, point) != 0 ||
        (l->has_peers && add_own(point, e->learner, l->job->eval_workers) != 0))
        return err_nomem(err);
    return 0;
}

int
evaluations_on_update(void *ctx, int64_t now_ns, struct err *err)
{
    struct evaluations *e = ctx;
    const struct ledger *l = learner_get_ledger(e->learner);

    return l->has_peers || epoch_timer_is_due(&e->timer, ledger_epochs(l))
               ? evaluations_add(e, now_ns, err)
               : 0;
}
