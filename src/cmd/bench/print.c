/* SPDX-License-Identifier: Apache-2.0 */
/* Prints bench.json as tables. */
#include "base/mem.h"
#include "base/rate.h"
#include "base/str.h"
#include "cmd/bench/bench.h"
#include "study/report/matrix.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

static double
get(const json_t *group, const char *metric, const char *what)
{
    return json_get_number(json_object_get(group, metric), what);
}

static long long
count(const json_t *v, const char *key)
{
    return (long long)json_integer_value(json_object_get(v, key));
}

/* "0.912 +-0.004": the interval is symmetric. */
static void
put_mean(char *to, size_t cap, const json_t *group, const char *metric,
         double scale, int digits)
{
    double mean = get(group, metric, "mean") * scale;
    double half = get(group, metric, "high") * scale - mean;

    if (isnan(mean))
        snprintf(to, cap, "-");
    else if (isnan(half))
        snprintf(to, cap, "%.*f", digits, mean);
    else
        snprintf(to, cap, "%.*f +-%.*f", digits, mean, digits, half);
}

static int
get_policy_width(const json_t *bench)
{
    size_t i, width = 28;
    json_t *policy;

    json_array_foreach(json_object_get(bench, "policies"), i, policy)
    {
        if (json_string_length(policy) > width)
            width = json_string_length(policy);
    }
    return (int)width;
}

/* Whether any group has a value of this metric. */
static bool
has_metric(const json_t *bench, const char *metric)
{
    size_t i;
    json_t *g;

    json_array_foreach(json_object_get(bench, "groups"), i, g)
    {
        if (!isnan(get(g, metric, "mean")))
            return true;
    }
    return false;
}

/* How the tables show the "figure" of bench.json. */
static const struct figure {
    const struct matrix_figure *of;
    const char *titles, *difference, *unit;
    const char *lacks_accuracy; /* why a target accuracy does not count */
    const char *note;           /* lines above the tables */
} figures[] = {
    {&matrix_accuracy, "final %          best %", "final points", " %", "", ""},
    {&matrix_loss, "final loss       best loss", "final loss", "",
     "data without classes need", ""},
    {&matrix_training_loss, "final training   best training",
     "final training loss", "", "a program that tells no accuracy needs",
     "The losses are training losses: means over a twentieth of a run.\n"},
};

static const struct figure *
get_figure(const json_t *bench)
{
    for (size_t i = 0; i < ARRAY_LEN(figures); i++)
        if (!strcmp(json_get_text(bench, "figure"), figures[i].of->name))
            return &figures[i];
    return &figures[0];
}

static void
print_scores(FILE *to, const json_t *g, const struct figure *f)
{
    char final[48], best[48];

    put_mean(final, sizeof final, g, f->of->final, f->of->scale,
             f->of->decimals);
    put_mean(best, sizeof best, g, f->of->best, f->of->scale, f->of->decimals);
    fprintf(to, "%15s %15s", final, best);
}

static void
print_consensus(FILE *to, const json_t *g)
{
    char own[48], distance[32] = "-";

    put_mean(own, sizeof own, g, "own_accuracy", 100, 2);
    if (!isnan(get(g, "distance", "mean")))
        snprintf(distance, sizeof distance, "%.3g", get(g, "distance", "mean"));
    fprintf(to, " %15s %9s", own, distance);
}

static void
print_rows(FILE *to, const json_t *bench, const char *scenario,
           const char *convention)
{
    const struct figure *f = get_figure(bench);
    bool target = !isnan(json_get_number(bench, f->of->target));
    bool peers = has_metric(bench, "distance");
    int width = get_policy_width(bench);
    size_t i;
    json_t *g;

    fprintf(to, "  %-*s %5s %s%31s %15s %8s %14s %9s", width, "policy", "runs",
            target ? "   seconds to target  " : "", f->titles, "samples/s",
            "waiting", "staleness", "bytes");
    if (peers)
        fprintf(to, " %15s %9s", "own %", "distance");
    fputc('\n', to);
    json_array_foreach(json_object_get(bench, "groups"), i, g)
    {
        char time[48], rate[48], wait[48], stale[48];
        char bytes[32] = "-";

        if (strcmp(json_get_text(g, "scenario"), scenario) != 0 ||
            strcmp(json_get_text(g, "convention"), convention) != 0)
            continue;
        put_mean(time, sizeof time, g, "target_seconds", 1, 1);
        put_mean(rate, sizeof rate, g, "samples_per_second", 1,
                 rate_decimals(get(g, "samples_per_second", "mean"), 0));
        snprintf(wait, sizeof wait, "%.1f%%",
                 100 * get(g, "waiting_share", "mean"));
        snprintf(stale, sizeof stale, "%.1f (%.0f)",
                 get(g, "mean_staleness", "mean"),
                 get(g, "max_staleness", "mean"));
        if (!isnan(get(g, "bytes", "mean")))
            (void)str_bytes(bytes, get(g, "bytes", "mean"));
        fprintf(to, "  %-*s %5lld ", width, json_get_text(g, "policy"),
                count(g, "runs"));
        if (target)
            fprintf(to, "%14s (%lld/%lld) ", time, count(g, "reached"),
                    count(g, "runs"));
        print_scores(to, g, f);
        fprintf(to, " %15s %8s %14s %9s", rate,
                isnan(get(g, "waiting_share", "mean")) ? "-" : wait,
                isnan(get(g, "mean_staleness", "mean")) ? "-" : stale, bytes);
        if (peers)
            print_consensus(to, g);
        fputc('\n', to);
        if (matrix_lacks_figure(g, f->of))
            fprintf(to, "  %*s   its runs have told no %s\n", width, "",
                    f->of->words);
        else if (count(g, "censored") > 0 && target)
            fprintf(to,
                    "  %*s   %lld never reached it: the time is that of "
                    "the others\n",
                    width, "", count(g, "censored"));
        if (count(g, "diverged") > 0)
            fprintf(to, "  %*s   %lld diverged\n", width, "",
                    count(g, "diverged"));
        if (count(g, "failed") + count(g, "missing") > 0)
            fprintf(to, "  %*s   %lld failed, %lld missing\n", width, "",
                    count(g, "failed"), count(g, "missing"));
    }
}

/* "1.77x (1.60 .. 1.95) better" */
static void
put_pairs(char *to, size_t cap, const json_t *pairs, double scale, int digits,
          const char *unit)
{
    double mean = json_get_number(pairs, "mean") * scale;
    const char *verdict = json_get_text(pairs, "verdict");
    long long left_out = count(pairs, "left_out");
    char why[48] = "";

    if (isnan(mean)) {
        snprintf(to, cap, "no pair");
        return;
    }
    if (left_out > 0)
        snprintf(why, sizeof why, "%lld pair%s left out", left_out,
                 left_out == 1 ? "" : "s");
    else if (!strcmp(verdict, "unknown"))
        snprintf(why, sizeof why, "one pair");
    else
        snprintf(why, sizeof why, "%s", verdict);
    if (isnan(json_get_number(pairs, "low")))
        snprintf(to, cap, "%.*f%s %s", digits, mean, unit, why);
    else
        snprintf(to, cap, "%.*f%s (%.*f .. %.*f) %s", digits, mean, unit,
                 digits, json_get_number(pairs, "low") * scale, digits,
                 json_get_number(pairs, "high") * scale, why);
}

static void
print_pairs(FILE *to, const json_t *bench, const char *scenario,
            const char *convention)
{
    const struct figure *f = get_figure(bench);
    bool target = !isnan(json_get_number(bench, f->of->target));
    int width = get_policy_width(bench);
    size_t i;
    json_t *g;

    if (json_array_size(json_object_get(bench, "policies")) < 2)
        return;
    fprintf(to, "  against %s, pairs of the same seed (95 %% intervals):\n",
            json_get_text(bench, "baseline"));
    json_array_foreach(json_object_get(bench, "groups"), i, g)
    {
        const json_t *a = json_object_get(g, "against");
        char speedup[96], rate[96], final[96];

        if (strcmp(json_get_text(g, "scenario"), scenario) != 0 ||
            strcmp(json_get_text(g, "convention"), convention) != 0 ||
            !json_is_object(a))
            continue;
        put_pairs(speedup, sizeof speedup, json_object_get(a, "speedup"), 1, 2,
                  "x");
        put_pairs(rate, sizeof rate, json_object_get(a, "samples_per_second"),
                  1, 2, "x");
        put_pairs(final, sizeof final, json_object_get(a, f->of->final),
                  f->of->scale, f->of->decimals, "");
        fprintf(to, "  %-*s", width, json_get_text(g, "policy"));
        if (target)
            fprintf(to, " to target %s;", speedup);
        fprintf(to, " samples/s %s; %s %s\n", rate, f->difference, final);
    }
}

void
bench_print(FILE *to, const json_t *bench)
{
    const json_t *conventions = json_object_get(bench, "conventions");
    const struct figure *f = get_figure(bench);
    double target = json_get_number(bench, f->of->target);
    char shown[STR_SHOWN];
    size_t i, k;
    json_t *scenario, *convention;

    fprintf(to, "%s, %s time", str_show(shown, json_get_text(bench, "job")),
            strcmp(json_get_text(bench, "mode"), "live") ? "virtual" : "real");
    if (!isnan(target))
        fprintf(to, ", target %s %g%s", f->of->words, f->of->scale * target,
                f->unit);
    else if (!isnan(json_get_number(bench, "target_accuracy")))
        fprintf(to, ", no target: %s --target-loss", f->lacks_accuracy);
    fprintf(to, "\n%s", f->note);
    json_array_foreach(json_object_get(bench, "scenarios"), i, scenario)
    {
        json_array_foreach(conventions, k, convention)
        {
            const char *name = json_get_text(scenario, "name");
            const char *how = json_string_value(convention);

            fprintf(to, "\n%s", name);
            if (strcmp(how, "job") != 0)
                fprintf(to, ", rate by %s", how);
            fprintf(to, ": %s\n",
                    str_show(shown, json_get_text(scenario, "description")));
            print_rows(to, bench, name, how);
            print_pairs(to, bench, name, how);
        }
    }
}
