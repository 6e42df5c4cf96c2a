/* SPDX-License-Identifier: Apache-2.0 */
/* Makes bench.json from the cells: means, intervals, paired comparisons. */
#include "base/err.h"
#include "base/mem.h"
#include "study/experiment/experiment.h"
#include "study/experiment/stats.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

static const char *const metrics[] = {
    "target_seconds",      "final_accuracy",
    "best_accuracy",       "samples_per_second",
    "waiting_share",       "mean_staleness",
    "max_staleness",       "bytes",
    "own_accuracy",        "distance",
    "final_loss",          "best_loss",
    "final_training_loss", "best_training_loss"};

/* Whether the function gives a number for any cell. */
static bool
is_known(const struct experiment *s, double (*get)(const json_t *result))
{
    for (size_t i = 0; i < s->n_cells; i++)
        if (!isnan(get(s->cell[i].result)))
            return true;
    return false;
}

static double
get_test_loss(const json_t *result)
{
    return result_get_best_loss(result, RESULT_EVALUATIONS);
}

static double
get_accuracy(const json_t *result)
{
    return json_get_number(result, "best_accuracy");
}

/* A program is judged by its training loss unless it tells a test loss, or an
 * accuracy while the target is no loss.  That holds for all cells or for none,
 * so that no table mixes the two losses. */
static bool
is_about_training(const struct experiment *s)
{
    return s->command && !is_known(s, get_test_loss) &&
           (s->target_loss > 0 || !is_known(s, get_accuracy));
}

static double
get_target_seconds(const struct experiment *s, const json_t *result)
{
    if (!(s->target_loss > 0))
        return result_time_to(result, s->target);
    return result_time_to_loss(
        result, is_about_training(s) ? RESULT_TRAINING : RESULT_EVALUATIONS,
        s->target_loss);
}

/* A metric as in a cell of bench.json; NAN when unknown, and for a failed
 * run. */
static double
measure(const struct experiment *s, const struct cell *c, const char *metric)
{
    if (!c->result || result_is(c->result, "failed"))
        return NAN;
    if (!strcmp(metric, "target_seconds"))
        return get_target_seconds(s, c->result);
    if (!strcmp(metric, "best_loss"))
        return get_test_loss(c->result);
    if (!strcmp(metric, "best_training_loss"))
        return result_get_best_loss(c->result, RESULT_TRAINING);
    if (!strcmp(metric, "final_training_loss"))
        return result_get_final(c->result, RESULT_TRAINING, "loss");
    if (metric == metrics[7])
        return json_get_number(c->result, "bytes_pushed") +
               json_get_number(c->result, "bytes_pulled") +
               fmax(0, json_get_number(c->result,
                                       "bytes_exchanged")); /* or none */
    if (!strcmp(metric, "own_accuracy") || !strcmp(metric, "distance"))
        return result_get_final(c->result, RESULT_EVALUATIONS, metric);
    return json_get_number(c->result, metric);
}

/* ---- a cell -------------------------------------------------------------- */

static json_t *
cell_json(const struct experiment *s, const struct cell *c)
{
    static const char *const numbers[] = {
        "seconds",       "samples",        "updates",
        "final_loss",    "final_accuracy", "best_accuracy",
        "waiting_share", "mean_staleness", "max_staleness",
        "bytes_pushed",  "bytes_pulled",   "samples_per_second",
        "workers_lost",  "eval_seconds",   "bytes_exchanged"};
    static const char *const derived[] = {
        "target_seconds", "final_training_loss", "best_training_loss"};
    const char *status = c->result ? NULL : "missing";
    json_t *v = json_pack("{s:s, s:s, s:s, s:I, s:s*}", "scenario",
                          s->scenario[c->scenario].name, "convention",
                          convention_names[s->convention[c->convention]],
                          "policy", s->policy[c->policy].spec, "seed",
                          (json_int_t)c->seed, "status", status);

    if (!v || !c->result)
        return v;
    (void)json_object_update(v, c->result);
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        if (!json_object_get(v, numbers[i]))
            (void)json_object_set_new(v, numbers[i], json_null());
    if (!json_object_get(v, "run"))
        (void)json_object_set_new(v, "run", json_null());
    (void)json_object_set_new(v, "best_loss",
                              result_number(get_test_loss(c->result)));
    for (size_t i = 0; i < ARRAY_LEN(derived); i++)
        (void)json_object_set_new(v, derived[i],
                                  result_number(measure(s, c, derived[i])));
    return v;
}

/* ---- a group ------------------------------------------------------------- */

static json_t *
interval_json(const struct interval *i)
{
    return json_pack("{s:I, s:o, s:o, s:o}", "n", (json_int_t)i->n, "mean",
                     result_number(i->mean), "low", result_number(i->low),
                     "high", result_number(i->high));
}

/* What is compared with the baseline.  A ratio is above 1 where the policy is
 * better; a difference is the policy's value less that of the baseline. */
static const struct comparison {
    const char *key, *metric;
    bool is_ratio, is_less_better;
} comparisons[] = {
    {"speedup", "target_seconds", true, true},
    {"samples_per_second", "samples_per_second", true, false},
    {"final_accuracy", "final_accuracy", false, false},
    {"final_loss", "final_loss", false, true},
    {"final_training_loss", "final_training_loss", false, true},
};

static double
compare(const struct experiment *s, const struct cell *base,
        const struct cell *c, const struct comparison *how)
{
    double own = measure(s, c, how->metric);
    double other = measure(s, base, how->metric);

    if (!how->is_ratio)
        return own - other;
    return how->is_less_better ? other / own : own / other;
}

/* Half of the last digit that the tables show.  An interval that they show as
 * reaching 1.00 or 0 gets no better verdict than one that contains it. */
#define RATIO_ROUNDING      0.005
#define DIFFERENCE_ROUNDING 0.00005

static const char *
get_verdict(const struct interval *i, const struct comparison *how,
            size_t left_out)
{
    double equal = how->is_ratio ? 1 : 0;
    double rounding = how->is_ratio ? RATIO_ROUNDING : DIFFERENCE_ROUNDING;
    bool is_above_better = how->is_ratio || !how->is_less_better;

    if (left_out > 0 || isnan(i->low))
        return "unknown";
    if (i->low <= equal + rounding && i->high >= equal - rounding)
        return "within noise";
    return (i->low > equal) == is_above_better ? "better" : "worse";
}

/* v: a buffer of n_seeds values. */
static json_t *
pairs_json(const struct experiment *s, const struct cell *base,
           const struct cell *cells, const struct comparison *how, double *v)
{
    struct interval i;
    size_t left_out;

    for (uint32_t k = 0; k < s->n_seeds; k++)
        v[k] = compare(s, &base[k], &cells[k], how);
    i = how->is_ratio ? stats_geometric(v, s->n_seeds)
                      : stats_mean(v, s->n_seeds);
    left_out = s->n_seeds - i.n;
    return json_pack("{s:I, s:I, s:o, s:o, s:o, s:s}", "pairs", (json_int_t)i.n,
                     "left_out", (json_int_t)left_out, "mean",
                     result_number(i.mean), "low", result_number(i.low), "high",
                     result_number(i.high), "verdict",
                     get_verdict(&i, how, left_out));
}

struct counts {
    json_int_t runs, diverged, failed, missing, reached;
};

static struct counts
count(const struct experiment *s, const struct cell *cells)
{
    struct counts n = {0};

    for (uint32_t k = 0; k < s->n_seeds; k++) {
        const json_t *r = cells[k].result;

        n.missing += !r;
        n.diverged += r && result_is(r, "diverged");
        n.failed += r && result_is(r, "failed");
        n.reached += r && !result_is(r, "failed") &&
                     !isnan(measure(s, &cells[k], metrics[0]));
    }
    n.runs = (json_int_t)s->n_seeds - n.missing - n.failed;
    return n;
}

static json_t *
group_json(const struct experiment *s, size_t scenario, size_t convention,
           size_t policy, double *v)
{
    const struct cell *cells =
        experiment_get_cells(s, scenario, convention, policy);
    const struct cell *base =
        experiment_get_cells(s, scenario, convention, s->baseline);
    struct counts n = count(s, cells);
    json_t *g =
        json_pack("{s:s, s:s, s:s, s:I, s:I, s:I, s:I, s:I, s:I}", "scenario",
                  s->scenario[scenario].name, "convention",
                  convention_names[s->convention[convention]], "policy",
                  s->policy[policy].spec, "runs", n.runs, "diverged",
                  n.diverged, "failed", n.failed, "missing", n.missing,
                  "reached", n.reached, "censored",
                  s->target > 0 || s->target_loss > 0 ? n.runs - n.reached : 0);
    json_t *against = policy == s->baseline ? json_null() : json_object();
    int r = 0;

    for (size_t m = 0; g && m < ARRAY_LEN(metrics); m++) {
        struct interval i;

        for (uint32_t k = 0; k < s->n_seeds; k++)
            v[k] = measure(s, &cells[k], metrics[m]);
        i = stats_mean(v, s->n_seeds);
        (void)json_object_set_new(g, metrics[m], interval_json(&i));
    }
    for (size_t k = 0; policy != s->baseline && k < ARRAY_LEN(comparisons); k++)
        r |=
            json_object_set_new(against, comparisons[k].key,
                                pairs_json(s, base, cells, &comparisons[k], v));
    if (json_object_set_new(g, "against", against) == 0 && r == 0)
        return g;
    json_decref(g);
    return NULL;
}

/* ---- bench.json ---------------------------------------------------------- */

/* Data without classes have only a loss.  Otherwise the target decides, and
 * without one a language model goes by its loss. */
static bool
is_about_loss(const struct experiment *s)
{
    for (size_t i = 0; i < s->n_cells; i++)
        if (!isnan(measure(s, &s->cell[i], "best_loss")) &&
            isnan(measure(s, &s->cell[i], "best_accuracy")))
            return true;
    return s->target_loss > 0 ||
           (s->target == 0 &&
            json_is_type(json_object_get(s->job.doc.root, "data"), "text"));
}

static const char *
name_figure(const struct experiment *s)
{
    if (is_about_training(s))
        return "training_loss";
    return is_about_loss(s) ? "loss" : "accuracy";
}

static int
add_axes(const struct experiment *s, json_t *v)
{
    json_t *policies = json_array(), *seeds = json_array();
    json_t *conventions = json_array(), *scenarios = json_array();
    int r = 0;

    for (size_t i = 0; i < s->n_policies; i++)
        r |= json_array_append_new(policies, json_text(s->policy[i].spec));
    for (uint32_t i = 0; i < s->n_seeds; i++)
        r |= json_array_append_new(
            seeds, json_integer((json_int_t)(s->first_seed + i)));
    for (size_t i = 0; i < s->n_conventions; i++)
        r |= json_array_append_new(
            conventions, json_string(convention_names[s->convention[i]]));
    for (size_t i = 0; i < s->n_scenarios; i++)
        r |= json_array_append(scenarios, s->scenario[i].doc.root);
    r |= json_object_set_new(v, "policies", policies);
    r |= json_object_set_new(v, "seeds", seeds);
    r |= json_object_set_new(v, "conventions", conventions);
    r |= json_object_set_new(v, "scenarios", scenarios);
    return r;
}

static int
add_groups(const struct experiment *s, json_t *v, struct err *err)
{
    double *room = mem_alloc(s->n_seeds, sizeof *room);
    json_t *groups = json_array();
    int r = room ? 0 : err_nomem(err);

    for (size_t i = 0; r == 0 && i < s->n_scenarios; i++)
        for (size_t k = 0; k < s->n_conventions; k++)
            for (size_t p = 0; p < s->n_policies; p++)
                r |=
                    json_array_append_new(groups, group_json(s, i, k, p, room));
    r |= json_object_set_new(v, "groups", groups);
    mem_free(room);
    return r;
}

json_t *
experiment_tabulate(const struct experiment *s, struct err *err)
{
    json_t *settings = settings_make(s, err), *cells = json_array(), *v = NULL;
    char *checksum = NULL;
    int r = -1;

    if (settings)
        checksum = settings_checksum(settings, s, NULL, err);
    json_decref(settings);
    if (checksum)
        v = json_pack(
            "{s:i, s:s, s:s, s:s, s:s, s:o, s:o, s:s, s:f}", "format", 1, "job",
            s->job.name, "mode", s->is_virtual ? "virtual" : "live", "settings",
            checksum, "baseline", s->policy[s->baseline].spec,
            "target_accuracy",
            s->target > 0 ? json_real(s->target) : json_null(), "target_loss",
            s->target_loss > 0 ? json_real(s->target_loss) : json_null(),
            "figure", name_figure(s), "confidence", STATS_CONFIDENCE);
    mem_free(checksum);
    if (v && add_axes(s, v) == 0) {
        r = 0;
        for (size_t i = 0; i < s->n_cells; i++)
            r |= json_array_append_new(cells, cell_json(s, &s->cell[i]));
        r |= json_object_set(v, "cells", cells);
        r |= add_groups(s, v, err);
    }
    json_decref(cells);
    if (r == 0)
        return v;
    json_decref(v);
    err_nomem(err);
    return NULL;
}
