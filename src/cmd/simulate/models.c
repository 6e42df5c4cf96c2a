/* SPDX-License-Identifier: Apache-2.0 */
#include "cmd/simulate/models.h"

#include "base/err.h"
#include "base/str.h"
#include "core/ledger/models.h"
#include "study/experiment/evaluations.h"
#include "study/experiment/experiment.h"
#include "study/sim/learners.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

struct training {
    struct learners *learners;
    struct evaluations curve[MODELS_MAX];
    int64_t end_ns[MODELS_MAX]; /* of its last update */
    uint64_t version[MODELS_MAX];
};

static bool
has_reached_target(const struct evaluations *e, double target)
{
    const json_t *last =
        json_array_get(e->points, json_array_size(e->points) - 1);

    return target > 0 &&
           json_number_value(json_object_get(last, "accuracy")) >= target;
}

static int
on_update(void *ctx, int64_t now_ns, struct err *err)
{
    struct training *t = ctx;

    for (uint32_t m = 0; m < t->learners->n; m++) {
        struct ledger *l = t->learners->ledger[m];

        if (t->version[m] == store_get_version(l->store))
            continue;
        t->version[m] = store_get_version(l->store);
        t->end_ns[m] = now_ns;
        if (evaluations_on_update(&t->curve[m], now_ns, err) != 0)
            return -1;
        if (has_reached_target(&t->curve[m], l->job->target_accuracy))
            ledger_end(l);
    }
    return 0;
}

static int
describe(const struct training *t, uint32_t m, json_t *list, struct err *err)
{
    const struct ledger *l = t->learners->ledger[m];
    struct evaluation e;
    char hash[24];
    double error;

    if (learner_recalibrate(t->learners->of[m], err) != 0 ||
        learner_evaluate(t->learners->of[m], &e, err) != 0)
        return -1;
    error = evaluation_get_error(learner_get_data(t->learners->of[m]), e.loss);
    (void)str_printf(hash, sizeof hash, "%016" PRIx64, ledger_params_hash(l));
    return json_array_append_new(
               list,
               json_pack(
                   "{s:s, s:f, s:I, s:I, s:b, s:o, s:o, s:o*, s:s, s:O}",
                   "name", l->job->name, "seconds", (double)t->end_ns[m] / 1e9,
                   "samples", (json_int_t)ledger_get_samples(l), "updates",
                   (json_int_t)t->version[m], "reached_target",
                   assign_is_closed(l->assign), "test_accuracy",
                   result_number(e.accuracy), "test_loss",
                   result_number(e.loss), "test_error",
                   isfinite(error) ? json_real(error) : NULL, "params_hash",
                   hash, "evaluations", t->curve[m].points)) == 0
               ? 0
               : err_nomem(err);
}

int
simulate_models(const struct job *job, const struct sim_config *config,
                struct sim_result *result, json_t **models, uint64_t *hash,
                struct err *err)
{
    struct training t = {.learners = learners_new(job, err)};
    struct sim_config c = *config;
    int r = t.learners ? 0 : -1;

    c.job = job;
    c.learners = t.learners;
    c.on_update = on_update;
    c.ctx = &t;
    *models = json_array();
    for (uint32_t m = 0; r == 0 && m < t.learners->n; m++)
        r = evaluations_init(&t.curve[m], t.learners->of[m],
                             job_get_model(job, m), err);
    if (r == 0)
        r = sim_run(&c, result, err);
    for (uint32_t m = 0; r == 0 && m < t.learners->n; m++)
        r = describe(&t, m, *models, err);
    if (r == 0)
        *hash = ledger_models_hash(t.learners->ledger, t.learners->n);
    for (size_t m = 0; m < MODELS_MAX; m++)
        json_decref(t.curve[m].points);
    learners_free(t.learners);
    return r;
}

void
simulate_print_models(const json_t *models)
{
    for (size_t m = 0; m < json_array_size(models); m++) {
        const json_t *v = json_array_get(models, m);
        double accuracy = json_get_number(v, "test_accuracy");
        char name[STR_SHOWN], error[32];

        printf("  %s: %s after %.2f seconds, ",
               str_show(name, json_string_value(json_object_get(v, "name"))),
               json_is_true(json_object_get(v, "reached_target"))
                   ? "target reached"
                   : "all epochs done",
               json_number_value(json_object_get(v, "seconds")));
        if (isnan(accuracy))
            printf(
                "test error %s, test loss %.4f\n",
                evaluation_error_text(error, json_get_number(v, "test_error")),
                json_get_number(v, "test_loss"));
        else
            printf("accuracy %.2f%%\n", 100 * accuracy);
    }
}
