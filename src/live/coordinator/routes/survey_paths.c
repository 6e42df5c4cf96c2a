/* SPDX-License-Identifier: Apache-2.0 */
/* A path is narrow if it stays far slower than the cables of both its hosts
 * when it is measured by itself.  If no faster paths lead from one end to the
 * other, it crosses a line between two sites.  Then all paths between these
 * sites are narrow, and need no measurements of their own. */
#include "live/coordinator/routes/survey_impl.h"

#include <math.h>

#define FAR       2.5
#define AGREEMENT 1.1 /* of the best two measurements */
#define N_CHECKS  3   /* confirm a path even if they disagree */

#define EACH_PATH(p, h)                                                        \
    for (struct survey_path * (p) = (h)->path; (p) < (h)->path + (h)->n_paths; \
         (p)++)

static bool
is_far_faster(double rate, double other)
{
    return other > 0 && other < GAUGE_PRECISE_RATE && rate > FAR * other;
}

/* Returns h->n_paths if this host does not keep the path. */
static uint32_t
find_index(const struct survey_host *h, const struct survey_host *to)
{
    uint32_t i = 0;

    while (i < h->n_paths && h->path[i].to != to)
        i++;
    return i;
}

static const struct survey_path *
find_path(const struct survey_host *a, const struct survey_host *b)
{
    uint32_t i = find_index(a, b), k = find_index(b, a);

    return i < a->n_paths ? &a->path[i] : k < b->n_paths ? &b->path[k] : NULL;
}

static bool
seems_narrow(const struct survey_path *p)
{
    return p && is_far_faster(fmin(p->from->rate, p->to->rate), p->rate);
}

static bool
is_narrow(const struct survey_path *p)
{
    return seems_narrow(p) && p->second_rate > 0 &&
           p->n_checks >= (p->rate > AGREEMENT * p->second_rate ? N_CHECKS : 1);
}

/* ---- lines between sites ------------------------------------------------- */

static double
get_line_rate(const struct survey *s, const struct survey_host *a,
              const struct survey_host *b)
{
    for (uint32_t i = 0; i < s->n_lines; i++)
        if (a->site[i] && b->site[i] && a->site[i] != b->site[i])
            return s->line_rate[i];
    return 0;
}

/* Spreads the sites of both ends over all faster paths.  False: they meet. */
static bool
find_sites(struct survey *s, const struct survey_path *line, uint32_t i)
{
    bool has_spread = true;

    EACH_HOST (h, s)
        h->site[i] = h == line->from || h == line->to ? h : NULL;
    while (has_spread) {
        has_spread = false;
        EACH_HOST (h, s)
            EACH_PATH (p, h) {
                const struct survey_host *a = h->site[i], *b = p->to->site[i];

                if (a == b || !is_far_faster(p->rate, line->rate))
                    continue;
                if (a && b)
                    return false;
                h->site[i] = p->to->site[i] = a ? a : b;
                has_spread = true;
            }
    }
    return true;
}

static void
find_lines(struct survey *s)
{
    s->n_lines = 0;
    EACH_HOST (h, s)
        EACH_PATH (p, h)
            if (s->n_lines < SURVEY_MAX_LINES && is_narrow(p) &&
                !(get_line_rate(s, h, p->to) > 0) &&
                find_sites(s, p, s->n_lines))
                s->line_rate[s->n_lines++] = p->rate;
}

double
survey_get_narrow(const struct survey *s, const struct survey_host *a,
                  const struct survey_host *b)
{
    const struct survey_path *p = find_path(a, b);

    return is_narrow(p) ? p->rate : get_line_rate(s, a, b);
}

/* ---- results ------------------------------------------------------------- */

void
survey_add_path(struct survey *s, struct survey_host *a, struct survey_host *b,
                double rate)
{
    const struct survey_path *old = find_path(a, b);
    struct survey_host *h = old ? old->from : a->n_paths < b->n_paths ? a : b;
    struct survey_host *to = h == a ? b : a;
    uint32_t i = find_index(h, to);

    if (i < SURVEY_MAX_PATHS) {
        struct survey_path *p = &h->path[i];

        if (!old)
            h->path[h->n_paths++] = (struct survey_path){.from = h, .to = to};
        p->second_rate = fmax(p->second_rate, fmin(p->rate, rate));
        p->rate = fmax(p->rate, rate);
        p->n_checks += a->is_checking || b->is_checking;
    }
    a->is_checking = b->is_checking = false;
    find_lines(s);
}

void
survey_forget_paths(struct survey *s, struct survey_host *gone)
{
    gone->n_paths = 0;
    EACH_HOST (h, s) {
        uint32_t i = find_index(h, gone);

        if (i < h->n_paths)
            h->path[i] = h->path[--h->n_paths];
    }
    find_lines(s);
}

/* ---- what to measure ----------------------------------------------------- */

static bool
seems_slow(const struct survey_host *h)
{
    for (uint32_t i = 0; i < h->n_samples; i++)
        if (is_far_faster(h->sample[i].partner->rate, h->rate))
            return true;
    return false;
}

static bool
has_two_partners(const struct survey_host *h, bool are_slow)
{
    const struct survey_host *first = NULL;

    for (uint32_t i = 0; i < h->n_samples; i++) {
        if (seems_slow(h->sample[i].partner) != are_slow)
            continue;
        if (first && h->sample[i].partner != first)
            return true;
        first = h->sample[i].partner;
    }
    return false;
}

/* A host that is in neither site of a line tries both of its ends.  One that
 * seems slow may have had only narrow paths, so it tries two fast hosts, and
 * two slow ones, which may be its neighbours. */
bool
survey_lacks_path(const struct survey *s, const struct survey_host *a,
                  const struct survey_host *b)
{
    if (a->n_paths == SURVEY_MAX_PATHS || find_path(a, b))
        return false;
    for (uint32_t i = 0; i < s->n_lines; i++)
        if (!a->site[i] && b->site[i] == b)
            return true;
    if (s->breadth == SURVEY_EVERY_PATH && !(get_line_rate(s, a, b) > 0))
        return true;
    return a->n_samples < SURVEY_MAX_SAMPLES &&
           (s->breadth == SURVEY_SOME_PATHS ||
            (seems_slow(a) && !has_two_partners(a, seems_slow(b))));
}

bool
survey_shows_cables(const struct survey *s, const struct survey_host *a,
                    const struct survey_host *b)
{
    return !seems_narrow(find_path(a, b)) && !(get_line_rate(s, a, b) > 0);
}

/* The last check waits until the programs have finished starting. */
bool
survey_needs_check(const struct survey *s, const struct survey_path *p)
{
    return seems_narrow(p) && !(survey_get_narrow(s, p->from, p->to) > 0) &&
           p->n_checks + !survey_has_started(s) < N_CHECKS;
}
