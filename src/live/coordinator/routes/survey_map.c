/* SPDX-License-Identifier: Apache-2.0 */
/* Describes the network of the present members for the planner. */
#include "base/clock.h"
#include "base/mem.h"
#include "live/coordinator/routes/survey_impl.h"

#include <math.h>

#define USUAL_RATE 125e6 /* bytes per second, where nothing is measured */

/* NULL: the worker has no direct connections. */
static const struct survey_host *
find_host(const struct coordinator *co, uint32_t rank)
{
    const struct worker_slot *w = &co->slot[rank];

    if (!co->survey || survey_get_role(w) == SURVEY_APART)
        return NULL;
    return survey_get_host(co->survey, w);
}

static bool
are_connected(const struct coordinator *co, uint32_t a, uint32_t b)
{
    return find_host(co, a) && find_host(co, b) &&
           survey_find_open(co->survey, a, b);
}

/* Returns the member's host in the map, which may be a new one. */
static uint32_t
place_member(struct survey_map *m, const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;
    const struct survey_host *own = find_host(co, w->rank);

    if (lockstep_shares_sum(w))
        return 0;
    for (uint32_t k = 1; own && k < m->net.n; k++)
        if (find_host(co, m->head[k]) == own &&
            are_connected(co, m->head[k], w->rank))
            return k;
    m->head[m->net.n] = w->rank;
    return m->net.n++;
}

/* What is known of a worker's connection without the survey.  Its emulation may
 * have changed since it was probed. */
static struct sum_host
describe_link(const struct worker_slot *w)
{
    struct sum_host h = {.rate = w->meter.path.rate,
                         .latency = w->meter.path.latency,
                         .is_trusted = !w->seat};
    struct link_spec emulated;

    if (w->has_link &&
        coordinator_get_link(w->coordinator, w->rank, &emulated)) {
        h.rate = emulated.bytes_per_s > 0 ? emulated.bytes_per_s : h.rate;
        h.latency = (double)emulated.delay_ns / (double)NS_PER_S;
    }
    return h;
}

/* The rate stays 0 if it is not known. */
static struct sum_host
describe_host(const struct coordinator *co, uint32_t head)
{
    const struct survey_host *known = co->survey ? &co->survey->home : NULL;
    struct sum_host h = {.is_trusted = true};

    if (head != SURVEY_COORDINATOR) {
        known = find_host(co, head);
        h = describe_link(&co->slot[head]);
    }
    if (known && survey_get_rate(co->survey, known) > 0) {
        h.rate = survey_get_rate(co->survey, known);
        h.latency = survey_get_latency(known);
    }
    return h;
}

/* NULL: the rank has an emulated link, or the run makes no survey. */
static const struct survey_host *
find_machine(const struct coordinator *co, uint32_t rank)
{
    if (co->survey &&
        (rank == SURVEY_COORDINATOR ||
         !(co->slot[rank].has_link || survey_may_report(&co->slot[rank]))))
        return &co->survey->home;
    return co->survey ? find_host(co, rank) : NULL;
}

static double
or_infinite(double rate)
{
    return rate > 0 ? rate : INFINITY;
}

double
survey_get_cable_rate(const struct coordinator *co, uint32_t rank)
{
    if (rank == SURVEY_COORDINATOR ||
        !(co->slot[rank].has_link || find_host(co, rank)))
        return INFINITY;
    return or_infinite(describe_host(co, rank).rate);
}

double
survey_get_path_rate(const struct coordinator *co, uint32_t rank, uint32_t to)
{
    const struct survey_host *a = find_machine(co, rank);
    const struct survey_host *b = find_machine(co, to);

    if (!a || !b)
        return fmin(survey_get_cable_rate(co, rank),
                    survey_get_cable_rate(co, to));
    if (a == b)
        return INFINITY;
    return fmin(fmin(or_infinite(survey_get_rate(co->survey, a)),
                     or_infinite(survey_get_rate(co->survey, b))),
                or_infinite(survey_get_narrow(co->survey, a, b)));
}

bool
survey_lacks_rate(const struct worker_slot *w)
{
    const struct coordinator *co = w->coordinator;
    const struct survey_host *h = find_machine(co, w->rank);

    return h && h != find_machine(co, co->lead) &&
           (h->partner || h->n_samples == 0);
}

/* Rates that differ by less than the error of a measurement become the highest
 * of them, so that equal cables get equal parts. */
static void
level_rates(struct sum_network *net)
{
    double above = INFINITY;

    while (above > 0) {
        double top = 0;

        for (const struct sum_host *h = net->host; h < net->host + net->n; h++)
            if (h->rate < above)
                top = fmax(top, h->rate);
        for (struct sum_host *h = net->host; h < net->host + net->n; h++)
            if (h->rate < top && !survey_is_faster(top, h->rate))
                h->rate = top;
        above = top;
    }
}

/* An unknown host is taken for as slow as the slowest, so that little depends
 * on it.  The coordinator has kept up with all that it has probed, and a worker
 * of its machine has the loopback. */
static void
guess_rates(const struct coordinator *co, struct survey_map *m)
{
    double least = INFINITY, most = 0;

    for (uint32_t k = 0; k < m->net.n; k++) {
        m->is_measured[k] = m->net.host[k].rate > 0;
        if (m->is_measured[k])
            least = fmin(least, m->net.host[k].rate);
        most = fmax(most, m->net.host[k].rate);
    }
    for (uint32_t k = 0; k < m->net.n; k++)
        if (!m->is_measured[k])
            m->net.host[k].rate =
                k > 0 && most > 0 && survey_may_report(&co->slot[m->head[k]])
                    ? least
                    : fmax(most, USUAL_RATE);
}

static int
add_narrow_paths(const struct coordinator *co, struct survey_map *m)
{
    size_t n = m->net.n;

    for (size_t a = 1; a < n; a++) {
        const struct survey_host *x = find_host(co, m->head[a]);

        for (size_t b = 0; x && b < a; b++) {
            const struct survey_host *y =
                b == 0 ? &co->survey->home : find_host(co, m->head[b]);
            double rate = y ? survey_get_narrow(co->survey, x, y) : 0;

            if (rate <= 0)
                continue;
            if (!m->net.narrow &&
                !(m->net.narrow = mem_alloc(n * n, sizeof *m->net.narrow)))
                return -1;
            m->net.narrow[a * n + b] = m->net.narrow[b * n + a] = rate;
        }
    }
    return 0;
}

static int
fill_map(const struct coordinator *co, struct survey_map *m)
{
    size_t n;

    m->head = mem_alloc(co->n_slots + 1, sizeof *m->head);
    m->host_of = mem_alloc(co->n_slots, sizeof *m->host_of);
    if (!m->head || !m->host_of)
        return -1;
    m->head[m->net.n++] = SURVEY_COORDINATOR;
    EACH_MEMBER (w, co)
        m->host_of[w->rank] = place_member(m, w);
    n = m->net.n;
    m->net.host = mem_alloc(n, sizeof *m->net.host);
    m->net.reaches = mem_alloc(n * n, sizeof *m->net.reaches);
    m->is_measured = mem_alloc(n, sizeof *m->is_measured);
    if (!m->net.host || !m->net.reaches || !m->is_measured)
        return -1;
    for (size_t a = 0; a < n; a++) {
        m->net.host[a] = describe_host(co, m->head[a]);
        for (size_t b = 0; b <= a; b++)
            m->net.reaches[a * n + b] = m->net.reaches[b * n + a] =
                b == 0 || b == a || are_connected(co, m->head[a], m->head[b]);
    }
    EACH_MEMBER (w, co)
        m->net.host[m->host_of[w->rank]].has_members = true;
    level_rates(&m->net);
    guess_rates(co, m);
    return add_narrow_paths(co, m);
}

int
survey_describe(const struct coordinator *co, struct survey_map *m,
                struct err *err)
{
    *m = (struct survey_map){0};
    if (fill_map(co, m) == 0)
        return 0;
    survey_map_release(m);
    return err_nomem(err);
}

void
survey_map_release(struct survey_map *m)
{
    mem_free(m->net.host);
    mem_free(m->net.reaches);
    mem_free(m->net.narrow);
    mem_free(m->head);
    mem_free(m->host_of);
    mem_free(m->is_measured);
    *m = (struct survey_map){0};
}
