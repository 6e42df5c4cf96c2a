/* SPDX-License-Identifier: Apache-2.0 */
#include "core/rundir/verdict.h"

#include "base/str.h"

#include <string.h>

static const struct {
    const char *key, *words, *words_of_ddp, *before_first, *before_next;
} kinds[] = {
    [VERDICT_SAME] = {"same", "as the script alone", "as under torchrun",
                      ", apart from ", " and "},
    [VERDICT_UNCHECKED] = {"not_checked", "not checked", "not checked",
                           ", because ", ", and because "},
    [VERDICT_DIFFERENT] = {"different", "different from the script alone",
                           "different from torchrun's model", ", because ",
                           ", and because "},
};

/* Anything but printable ASCII could steer a terminal, or be invalid JSON. */
static void
copy_printable(char to[VERDICT_CAP_REASON], const char *from)
{
    size_t n = strnlen(from, VERDICT_CAP_REASON - 1);

    for (size_t i = 0; i < n; i++)
        to[i] = (char)(from[i] >= ' ' && from[i] <= '~' ? from[i] : '?');
    to[n] = '\0';
}

void
verdict_add(struct verdict *v, enum verdict_kind kind, const char *reason)
{
    if (kind > v->kind) {
        v->kind = kind;
        v->n_reasons = 0;
    }
    if (kind < v->kind || !*reason || v->n_reasons == VERDICT_REASONS)
        return;
    copy_printable(v->reason[v->n_reasons], reason);
    for (unsigned i = 0; i < v->n_reasons; i++)
        if (strcmp(v->reason[i], v->reason[v->n_reasons]) == 0)
            return;
    v->n_reasons++;
}

void
verdict_merge(struct verdict *v, const struct verdict *other)
{
    verdict_add(v, other->kind, "");
    for (unsigned i = 0; i < other->n_reasons; i++)
        verdict_add(v, other->kind, other->reason[i]);
    v->is_beyond_check |= other->is_beyond_check;
    v->was_patient |= other->was_patient;
    v->steps.cut += other->steps.cut;
    v->steps.compared += other->steps.compared;
    v->steps.watched += other->steps.watched;
    v->steps.affected += other->steps.affected;
    v->staleness.steps += other->staleness.steps;
    v->staleness.sum += other->staleness.sum;
    if (v->staleness.max < other->staleness.max)
        v->staleness.max = other->staleness.max;
}

/* Returns NULL if no whole steps were dealt. */
static json_t *
pack_staleness(const struct verdict_staleness *s)
{
    if (s->steps == 0)
        return NULL;
    return json_pack("{s:I, s:I, s:I}", "steps", (json_int_t)s->steps, "sum",
                     (json_int_t)s->sum, "max", (json_int_t)s->max);
}

json_t *
verdict_to_json(const struct verdict *v)
{
    json_t *reasons = json_array();

    for (unsigned i = 0; i < v->n_reasons; i++)
        if (json_array_append_new(reasons, json_string(v->reason[i])) != 0) {
            json_decref(reasons);
            return NULL;
        }
    return json_pack(
        "{s:s, s:o, s:I, s:{s:I, s:I, s:I}, s:I, s:b, s:b, s:o*, s:o*}",
        "result", kinds[v->kind].key, "reasons", reasons, "untrained_samples",
        (json_int_t)v->untrained, "steps", "cut", (json_int_t)v->steps.cut,
        "compared", (json_int_t)v->steps.compared, "watched",
        (json_int_t)v->steps.watched, "affected_steps",
        (json_int_t)v->steps.affected, "waits_for_silent", v->was_patient,
        "beyond_check", v->is_beyond_check, "ddp",
        v->is_ddp ? json_true() : NULL, "staleness",
        pack_staleness(&v->staleness));
}

static uint64_t
get_count(const json_t *object, const char *key)
{
    json_int_t n = json_integer_value(json_object_get(object, key));

    return n > 0 ? (uint64_t)n : 0;
}

struct verdict
verdict_from_json(const json_t *object)
{
    const char *result = json_string_value(json_object_get(object, "result"));
    const json_t *reasons = json_object_get(object, "reasons");
    const json_t *steps = json_object_get(object, "steps");
    const json_t *stale = json_object_get(object, "staleness");
    struct verdict v = {.untrained = get_count(object, "untrained_samples"),
                        .steps = {.cut = get_count(steps, "cut"),
                                  .compared = get_count(steps, "compared"),
                                  .watched = get_count(steps, "watched")}};

    v.steps.affected = get_count(object, "affected_steps");
    v.staleness = (struct verdict_staleness){get_count(stale, "steps"),
                                             get_count(stale, "sum"),
                                             get_count(stale, "max")};
    v.was_patient = json_is_true(json_object_get(object, "waits_for_silent"));
    v.is_beyond_check = json_is_true(json_object_get(object, "beyond_check"));
    v.is_ddp = json_is_true(json_object_get(object, "ddp"));
    for (int k = VERDICT_SAME; result && k <= VERDICT_DIFFERENT; k++)
        if (strcmp(result, kinds[k].key) == 0)
            v.kind = (enum verdict_kind)k;
    for (size_t i = 0; i < json_array_size(reasons); i++)
        if (json_is_string(json_array_get(reasons, i)))
            verdict_add(&v, v.kind,
                        json_string_value(json_array_get(reasons, i)));
    return v;
}

static bool
is_uncompared(const struct verdict_steps *steps)
{
    return steps->watched > 0 || (steps->cut > 0 && steps->compared == 0);
}

static const char *
choose_words(const struct verdict *v, bool is_only_watched)
{
    if (is_only_watched)
        return v->is_ddp ? "no difference found from torchrun's model"
                         : "no difference found";
    return v->is_ddp ? kinds[v->kind].words_of_ddp : kinds[v->kind].words;
}

struct verdict_text
verdict_describe(const json_t *summary)
{
    struct verdict v = verdict_from_json(json_object_get(summary, "verdict"));
    bool is_only_watched = v.kind == VERDICT_SAME && is_uncompared(&v.steps);
    struct verdict_text t = {0};
    char *line = t.line[0];

    if (v.kind == VERDICT_NONE)
        return t;
    t.needs_check =
        !v.is_beyond_check &&
        (is_only_watched || (v.kind == VERDICT_UNCHECKED && v.steps.cut > 0));
    (void)str_printf(t.line[t.n++], VERDICT_CAP_LINE, "result: %s",
                     choose_words(&v, is_only_watched));
    for (unsigned i = 0; i < v.n_reasons; i++) {
        size_t n = strlen(line);

        (void)str_printf(line + n, VERDICT_CAP_LINE - n, "%s%s",
                         i == 0 ? kinds[v.kind].before_first
                                : kinds[v.kind].before_next,
                         v.reason[i]);
    }
    if (v.staleness.steps > 0 && v.staleness.max > 0)
        (void)str_printf(t.line[t.n++], VERDICT_CAP_LINE,
                         "%llu steps were pushed; each has missed %.1f "
                         "steps of other workers on average, and at most %llu",
                         (unsigned long long)v.staleness.steps,
                         (double)v.staleness.sum / (double)v.staleness.steps,
                         (unsigned long long)v.staleness.max);
    if (v.untrained > 0)
        (void)str_printf(t.line[t.n++], VERDICT_CAP_LINE,
                         "%llu sample%s never trained on",
                         (unsigned long long)v.untrained,
                         v.untrained == 1 ? " was" : "s were");
    if (v.steps.affected > 0)
        (void)str_printf(
            t.line[t.n++], VERDICT_CAP_LINE,
            "%llu step%s affected by a lost worker; %s",
            (unsigned long long)v.steps.affected,
            v.steps.affected == 1 ? " was" : "s were",
            v.was_patient
                ? "faults.min_silence waits only while a connection lasts, and "
                  "--tunnel always keeps it through a new address"
                : "to wait 10 minutes for a silent host, add --set "
                  "faults.min_silence=600");
    return t;
}
