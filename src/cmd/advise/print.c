/* SPDX-License-Identifier: Apache-2.0 */
#include "base/err.h"
#include "base/rate.h"
#include "base/str.h"
#include "cmd/advise/advise.h"
#include "cmd/print_json.h"
#include "study/experiment/experiment.h"

#include <inttypes.h>
#include <math.h>

/* What the figures do not cover. */
static const char *const unknown[] = {
    "accuracy: nothing is trained here; what staleness costs is taken from "
    "other networks, and depends on the learning rate (ebsp bench measures it)",
    "what an update costs the coordinator: the result is a bound, and far from "
    "what is reached where an iteration takes less than some milliseconds",
};
static const char unknown_scatter[] =
    "how much the times of an iteration scatter, and whether they change: a "
    "scatter of 5 % is assumed (--trace takes those of a run)";
static const char unknown_crowd[] =
    "how much workers that share processors hinder each other: they are taken "
    "to share them equally";
static const char unknown_foreign[] =
    "how long an iteration of this job takes: the run is of another one, whose "
    "input, layers, batch or threads differ; its times are taken as they are";

static const char unknown_emulation[] =
    "what the job emulates: machines are measured as they are (--trace takes "
    "the times of a run that emulates)";
static const char unknown_routes[] =
    "what balance and auto save where hosts add up among themselves: all "
    "gradients are taken to go to the coordinator (--trace of a run with -p "
    "balance has its routes)";
static const char unknown_own_link[] =
    "the rate of the coordinator's link, which all policies but balance and "
    "auto depend on (--trace of a run with -p bsp has it)";

#define N_UNKNOWN 6

/* Returns item i of `unknown`, or NULL if the figures do cover it. */
static const char *
get_unknown(const struct advise *a, size_t i)
{
    switch (i) {
    case 0:
    case 1:
        return unknown[i];
    case 2:
        if (!a->source)
            return unknown_scatter;
        return a->foreign ? unknown_foreign : NULL;
    case 3:
        return !a->source && a->crowded ? unknown_crowd : NULL;
    case 4:
        if (a->profile.routes.route)
            return unknown_own_link;
        return job_is_program(&a->job) ? unknown_routes : NULL;
    default:
        return !a->source && json_object_get(a->job.doc.root, "emulate")
                   ? unknown_emulation
                   : NULL;
    }
}

static const struct candidate *
get_best(const struct advise *a)
{
    return &a->advice.candidate[a->advice.best];
}

/* ---- for people ---------------------------------------------------------- */

static void
print_table(FILE *to, const struct advise *a)
{
    fprintf(to, "  %-40s %10s %9s %10s %5s %6s  %s\n", "policy", "samples/s",
            "waiting", "staleness", "max", "time", "warnings");
    for (size_t i = 0; i < a->advice.n; i++) {
        const struct candidate *c = &a->advice.candidate[i];
        bool first = true;

        fprintf(to, "%c %-40s %10.*f %8.1f%% %10.2f %5" PRIu64 " %5.2fx  ",
                i == a->advice.best ? '*' : ' ', c->spec,
                rate_decimals(c->rate, 1), c->rate, 100 * c->r.waiting_share,
                c->r.mean_staleness, c->r.max_staleness,
                c->time / get_best(a)->time);
        for (unsigned w = 0; w < N_ADVICE_WARNINGS; w++)
            if (c->warnings & 1u << w) {
                fprintf(to, "%s%s", first ? "" : ", ",
                        advice_warning_name((enum advice_warning)w));
                first = false;
            }
        fputc('\n', to);
    }
}

static void
print_workers(FILE *to, const struct advise *a)
{
    const struct profile *p = &a->profile;
    uint32_t shown = p->n < 8 ? p->n : 8;
    char name[STR_SHOWN], source[STR_SHOWN];

    fprintf(to, "%s, %" PRIu32 " worker%s, iterations from %s:",
            str_show(name, a->job.name), p->n, p->n == 1 ? "" : "s",
            str_show(source, a->source ? a->source : "a probe"));
    for (uint32_t i = 0; i < shown; i++)
        fprintf(to, " %.4g", profile_get_ms(p, i));
    fprintf(to, "%s ms\n\n", shown < p->n ? " ..." : "");
}

static void
print_alternatives(FILE *to, const struct advise *a)
{
    if (a->advice.n_alternatives > 0)
        fprintf(to, "\nalso for these machines:\n");
    for (size_t i = 0; i < a->advice.n_alternatives; i++) {
        const struct alternative *other = &a->advice.alternative[i];

        fprintf(to, "  --policy %s", other->spec);
        if (isfinite(other->time))
            fprintf(to, " (time %.2fx)", other->time / get_best(a)->time);
        fprintf(to, "\n    if %s\n", other->when);
    }
}

void
advise_print(FILE *to, const struct advise *a)
{
    const struct candidate *best = get_best(a);
    unsigned all = 0;
    const char *text;

    print_workers(to, a);
    print_table(to, a);
    fprintf(to,
            "\nrecommended: --policy %s\n"
            "  it should reach an accuracy soonest (column time);\n"
            "  predicted: %.*f samples/s, %.1f %% waiting, staleness %.2f (at "
            "most %" PRIu64 ")\n",
            best->spec, rate_decimals(best->rate, 1), best->rate,
            100 * best->r.waiting_share, best->r.mean_staleness,
            best->r.max_staleness);
    fprintf(to, "\nwith --policy auto:\n  %s\n", a->advice.plan_text);
    print_alternatives(to, a);
    for (size_t i = 0; i < a->advice.n; i++)
        all |= a->advice.candidate[i].warnings;
    if (all)
        fprintf(to, "\nwarnings:\n");
    for (unsigned w = 0; w < N_ADVICE_WARNINGS; w++)
        if (all & 1u << w)
            fprintf(to, "  %s: %s\n",
                    advice_warning_name((enum advice_warning)w),
                    advice_warning_text((enum advice_warning)w));
    fprintf(to, "\nnot known:\n");
    for (size_t i = 0; i < N_UNKNOWN; i++)
        if ((text = get_unknown(a, i)))
            fprintf(to, "  %s\n", text);
}

/* ---- for programs -------------------------------------------------------- */

static json_t *
candidate_json(const struct candidate *c, const struct candidate *best)
{
    json_t *names = json_array();

    for (unsigned w = 0; w < N_ADVICE_WARNINGS; w++)
        if (c->warnings & 1u << w)
            (void)json_array_append_new(names, json_string(advice_warning_name(
                                                   (enum advice_warning)w)));
    return json_pack(
        "{s:s, s:f, s:f, s:f, s:f, s:I, s:f, s:f, s:f, s:o}", "policy", c->spec,
        "relative_time", c->time / best->time, "samples_per_second", c->rate,
        "waiting_share", c->r.waiting_share, "mean_staleness",
        c->r.mean_staleness, "max_staleness", (json_int_t)c->r.max_staleness,
        "age", advice_get_age(c), "superstep_ms", c->r.superstep_ms,
        "superstep_iterations", c->r.superstep_iterations, "warnings", names);
}

static json_t *
alternatives_json(const struct advise *a)
{
    json_t *all = json_array();

    for (size_t i = 0; i < a->advice.n_alternatives; i++) {
        const struct alternative *other = &a->advice.alternative[i];
        json_t *time = result_number(other->time / get_best(a)->time);

        (void)json_array_append_new(all, json_pack("{s:s, s:o, s:s}", "policy",
                                                   other->spec, "relative_time",
                                                   time, "when", other->when));
    }
    return all;
}

static json_t *
plan_json(const struct advice *a)
{
    return json_pack(
        "{s:I, s:I, s:I, s:I, s:s}", "bits", (json_int_t)a->plan.bits, "steps",
        (json_int_t)a->plan.steps, "overlap", (json_int_t)a->plan.overlap,
        "workers", (json_int_t)a->plan.n, "text", a->plan_text);
}

static json_t *
everything(const struct advise *a)
{
    json_t *candidates = json_array(), *times = json_array();
    json_t *warnings = json_object(), *missing = json_array();
    const char *text;

    for (size_t i = 0; i < a->advice.n; i++)
        (void)json_array_append_new(
            candidates, candidate_json(&a->advice.candidate[i], get_best(a)));
    for (uint32_t i = 0; i < a->profile.n; i++)
        (void)json_array_append_new(times,
                                    json_real(profile_get_ms(&a->profile, i)));
    for (unsigned w = 0; w < N_ADVICE_WARNINGS; w++)
        (void)json_object_set_new(
            warnings, advice_warning_name((enum advice_warning)w),
            json_string(advice_warning_text((enum advice_warning)w)));
    for (size_t i = 0; i < N_UNKNOWN; i++)
        if ((text = get_unknown(a, i)))
            (void)json_array_append_new(missing, json_string(text));
    return json_pack("{s:s, s:I, s:o, s:o, s:f, s:s, s:o, s:o, s:o, s:o, s:o}",
                     "job", a->job.name, "workers", (json_int_t)a->profile.n,
                     "source", a->source ? json_text(a->source) : json_null(),
                     "iteration_ms", times, "spread",
                     profile_get_spread(&a->profile), "recommended",
                     get_best(a)->spec, "auto", plan_json(&a->advice),
                     "alternatives", alternatives_json(a), "candidates",
                     candidates, "warnings", warnings, "not_known", missing);
}

int
advise_print_json(const struct advise *a, struct err *err)
{
    return print_json(everything(a), 2, err);
}
