/* SPDX-License-Identifier: Apache-2.0 */
#include "cmd/session_benefit.h"

#include "base/str.h"

#include <math.h>

/* A worker has computed little below this part of the busiest one's samples. */
#define LITTLE 0.1
/* A worker that has missed most steps may have had a few very long ones. */
#define LATE    0.9
#define FEW     8   /* steps, which may only show how long it warms up */
#define SHORT_S 0.1 /* of a step, whose sharing may cost more than it saves */

static const json_t *
get_workers(const struct benefit *b)
{
    return json_object_get(b->summary, "per_worker");
}

static double
get_samples(const json_t *w)
{
    return json_get_number(w, "samples");
}

static double
get_computing(const json_t *w)
{
    return json_get_number(json_object_get(w, "seconds"), "compute");
}

static bool
is_resumed(const struct benefit *b)
{
    return json_is_true(json_object_get(b->summary, "resumed"));
}

static bool
has_missed_most(const struct benefit *b, const json_t *w)
{
    return json_get_number(w, "iterations") < b->most_iterations / 2;
}

static bool
has_computed_little(const struct benefit *b, const json_t *w)
{
    return get_samples(w) < LITTLE * get_samples(b->busiest) ||
           (w != b->busiest && *json_get_text(w, "left_out") &&
            has_missed_most(b, w));
}

/* ---- the answer ---------------------------------------------------------- */

static void
add_up(struct benefit *b)
{
    const json_t *w;
    size_t i;

    json_array_foreach(get_workers(b), i, w)
    {
        if (!b->busiest || get_samples(w) > get_samples(b->busiest))
            b->busiest = w;
        b->samples += get_samples(w);
        b->most_iterations =
            fmax(b->most_iterations, json_get_number(w, "iterations"));
        b->longest_s =
            fmax(b->longest_s, json_get_number(w, "present_seconds"));
    }
}

/* A few passes do not show how fast a worker is, and a gain without shared
 * samples is noise. */
static bool
is_credible(const struct benefit *b, const struct gain *g)
{
    const json_t *w;
    size_t i;

    json_array_foreach(get_workers(b), i, w)
    {
        if (json_get_number(w, "rank") == g->rank && has_computed_little(b, w))
            return false;
    }
    return g->times > 0 && !(b->is_single && g->times >= GAIN_NOTABLE);
}

struct benefit
benefit_find(const struct json_doc *summary)
{
    struct jcur root = jcur_root(summary), at = jcur_key(&root, "gain");
    struct benefit b = {.summary = summary->root};
    struct gain g;

    add_up(&b);
    b.is_single = json_array_size(get_workers(&b)) > 1 &&
                  b.samples < GAIN_NOTABLE * get_samples(b.busiest);
    if (at.v && gain_read(&g, &at, NULL) == 0 && is_credible(&b, &g)) {
        b.gain = gain_describe(&g);
        b.kind = g.times < GAIN_NOTABLE ? BENEFIT_NONE
                 : g.is_bound           ? BENEFIT_POSSIBLE
                                        : BENEFIT_GAINED;
    } else if (b.is_single) {
        b.kind = BENEFIT_NONE;
    }
    return b;
}

static void
print_answer(FILE *to, const struct benefit *b, const char *subject)
{
    static const char *const words[] = {[BENEFIT_NONE] = "has not helped",
                                        [BENEFIT_POSSIBLE] = "may have helped",
                                        [BENEFIT_GAINED] = "has helped"};

    fprintf(to, "%s %s%s: ", subject, words[b->kind],
            is_resumed(b) ? " since the resume" : "");
    if (b->gain.n > 0)
        fprintf(to, "%s\n", b->gain.line[0]);
    else
        fprintf(to, "worker %.0f has computed %sall samples\n",
                json_get_number(b->busiest, "rank"),
                get_samples(b->busiest) < b->samples ? "nearly " : "");
}

/* ---- the reasons --------------------------------------------------------- */

/* The run has noted no cause, so only its measurements can explain this. */
static void
print_measured_cause(FILE *to, const struct benefit *b, const json_t *w)
{
    static const char too_short[] = "only a longer training can use it";
    double present_s = json_get_number(w, "present_seconds");
    double slowness = get_computing(w) / get_samples(w) /
                      (get_computing(b->busiest) / get_samples(b->busiest));
    bool is_slow = isfinite(slowness) && slowness > 1 / LITTLE / 2 &&
                   !*json_get_text(b->summary, "obstacle");
    char part[32], all[32];

    if (present_s == 0)
        fprintf(to,
                ", because the training was over before it could take part: %s",
                too_short);
    else if (has_missed_most(b, w) && present_s < LATE * b->longest_s &&
             !(is_slow && json_get_number(w, "iterations") > FEW))
        fprintf(to, ", because it has taken part for only %s of %s: %s",
                str_duration(part, present_s), str_duration(all, b->longest_s),
                too_short);
    else if (is_slow)
        fprintf(to,
                ", because a sample has taken it %.0f times as long as worker "
                "%.0f: give it a faster device, or run without it",
                slowness, json_get_number(b->busiest, "rank"));
}

static void
print_worker(FILE *to, const struct benefit *b, const json_t *w)
{
    const char *why = json_get_text(w, "left_out");
    const char *remedy = json_get_text(w, "remedy");
    char shown[STR_SHOWN];

    fprintf(to, "worker %.0f (%s) has computed ", json_get_number(w, "rank"),
            str_show(shown, json_get_text(w, "host")));
    if (get_samples(w) > 0)
        fprintf(to, "only %.2g%% of the samples",
                100 * get_samples(w) / b->samples);
    else
        fputs("no sample", to);
    if (is_resumed(b))
        fputs(" since the resume", to);
    if (*why)
        fprintf(to, ", because %s", str_show(shown, why));
    else
        print_measured_cause(to, b, w);
    if (*remedy)
        fprintf(to, ": %s", str_show(shown, remedy));
    fputc('\n', to);
}

/* Returns whether there is one. */
static bool
print_idle_workers(FILE *to, const struct benefit *b)
{
    const json_t *w;
    bool any = false;
    size_t i;

    json_array_foreach(get_workers(b), i, w)
    {
        if (has_computed_little(b, w)) {
            print_worker(to, b, w);
            any = true;
        }
    }
    return any;
}

/* A run may end before its policy has let a worker rest. */
static void
print_short_steps(FILE *to, const struct benefit *b)
{
    const json_t *gain = json_object_get(b->summary, "gain"), *w;
    double step_s = 0;
    size_t i;

    json_array_foreach(get_workers(b), i, w)
    {
        step_s += get_computing(w) / json_get_number(w, "iterations");
    }
    if (json_get_number(gain, "times") < GAIN_LOSING && step_s < SHORT_S)
        fprintf(to,
                "steps of %.3g ms are too short to share: one worker is "
                "faster\n",
                1000 * step_s);
}

void
benefit_print(FILE *to, const struct benefit *b, const char *subject)
{
    const char *obstacle = json_get_text(b->summary, "obstacle");
    char shown[STR_SHOWN];
    bool has_idle;

    if (b->kind != BENEFIT_UNKNOWN)
        print_answer(to, b, subject);
    else if (json_object_get(b->summary, "gain"))
        fprintf(to, "it is not known whether %s has helped\n", subject);
    has_idle = print_idle_workers(to, b);
    if (*obstacle && (has_idle || b->kind != BENEFIT_GAINED))
        fprintf(to, "%s\n", str_show(shown, obstacle));
    else if (!has_idle && b->gain.n > 0)
        print_short_steps(to, b);
}
