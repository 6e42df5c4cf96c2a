/* SPDX-License-Identifier: Apache-2.0 */
#include "core/rundir/gain.h"

#include "base/str.h"
#include "core/job/job.h"
#include "core/rundir/events.h"

#include <math.h>
#include <string.h>

#define MOST_TIMES 1e9

static const struct {
    const char *key, *words;
} losses[GAIN_LOSSES] = {
    [GAIN_WAITING] = {"waiting", "waiting"},
    [GAIN_EXCHANGE] = {"exchange", "all-reduce"},
    [GAIN_EVALUATION] = {"evaluation", "evaluation"},
    [GAIN_UNUSED] = {"unused", "passes that did not count"},
    [GAIN_REPEATED] = {"repeated", "repeated fixed costs"},
};

/* What is written has to be within the limits of gain_read. */
static double
get_times(const struct gain *g)
{
    return g->times > 0 ? fmin(g->times, MOST_TIMES) : 0;
}

void
gain_log(const struct gain *g, struct events *e, int64_t now_ns)
{
    events_begin(e, now_ns, "gain");
    events_num(e, "times", get_times(g));
    events_uint(e, "fastest", g->rank);
    events_json(e, "at_most", g->is_bound ? "true" : "false");
    for (int k = 0; k < GAIN_LOSSES; k++)
        events_num(e, losses[k].key, g->lost[k]);
    events_end(e);
}

json_t *
gain_to_json(const struct gain *g)
{
    json_t *v = json_pack("{s:f, s:I, s:b}", "times", get_times(g), "fastest",
                          (json_int_t)g->rank, "at_most", (int)g->is_bound);

    for (int k = 0; k < GAIN_LOSSES; k++)
        if (json_object_set_new(v, losses[k].key, json_real(g->lost[k])) != 0) {
            json_decref(v);
            return NULL;
        }
    return v;
}

int
gain_read(struct gain *g, const struct jcur *object, struct err *err)
{
    int64_t rank = 0;

    *g = (struct gain){0};
    if (jcur_num(object, "times", 0, MOST_TIMES, &g->times, err) != 0 ||
        jcur_int(object, "fastest", 0, JOB_MAX_WORKERS - 1, &rank, err) != 0 ||
        jcur_bool_or(object, "at_most", &g->is_bound, err) != 0)
        return -1;
    g->rank = (uint32_t)rank;
    for (int k = 0; k < GAIN_LOSSES; k++)
        if (jcur_num_or(object, losses[k].key, 0, 1, &g->lost[k], err) != 0)
            return -1;
    return 0;
}

struct gain_text
gain_describe(const struct gain *g)
{
    struct gain_text t = {.n = g->times > 0 ? GAIN_LINES : 0};
    char *lost = t.line[1];

    if (!g->is_bound)
        (void)str_printf(t.line[0], GAIN_CAP_LINE,
                         "%.2f times as fast as worker %u alone (estimated)",
                         g->times, g->rank);
    else if (g->times < GAIN_NOTABLE)
        (void)str_printf(t.line[0], GAIN_CAP_LINE,
                         "hardly faster than worker %u alone, or slower",
                         g->rank);
    else
        (void)str_printf(t.line[0], GAIN_CAP_LINE,
                         "too little is known of worker %u alone to estimate "
                         "the gain",
                         g->rank);
    for (int k = 0; k < GAIN_LOSSES; k++) {
        size_t n = strlen(lost);

        (void)str_printf(lost + n, GAIN_CAP_LINE - n, "%s %s %.0f%%",
                         k == 0 ? "of the workers' time:" : ",",
                         losses[k].words, 100 * g->lost[k]);
    }
    return t;
}
