/* SPDX-License-Identifier: Apache-2.0 */
#include "auto/plan.h"

#include <math.h>
#include <stdlib.h>

/* What encoding and decoding a number costs a worker, and again the coordinator
 * for each worker. */
#define CODING_NS 1.0

/* k machines that never exchange learn like one of them with a k-th of the
 * samples, which needs about k^APART times the steps.  HALF_APART local steps
 * cost half of that. */
#define APART      0.5
#define HALF_APART 12.0

/* An overlap takes at most this share of a round, because a mean that comes a
 * whole round late can be worse than none. */
#define MOST_OVERLAP 0.5

/* A shorter exchange cannot be told from the delays of a busy machine, so it
 * stays exact. */
#define LEAST_EXCHANGE_NS 5e5

/* Each width with its bytes for a number, scales included, and the steps that
 * it needs with error feedback. */
static const struct width {
    uint32_t bits;
    double bytes, more_steps;
} widths[] = {
    {32, 4, 1},
    {16, 2, 1.002},
    {8, 1 + 4.0 / 256, 1.005},
    {4, 0.5 + 4.0 / 256, 1.03},
};

#define WIDTHS_END (widths + sizeof widths / sizeof widths[0])

static const struct width *
get_width(uint32_t bits)
{
    const struct width *w = widths;

    while (w->bits > bits && w + 1 < WIDTHS_END)
        w++;
    return w;
}

/* ---- the time of a plan -------------------------------------------------- */

double
plan_get_overhead(const struct plan_link *l, double values, uint32_t bits,
                  uint32_t k)
{
    double coding_ns = bits < PLAN_EXACT_BITS ? CODING_NS * values : 0;

    return 2 * l->latency_ns + (k + 1) * coding_ns;
}

double
plan_get_exchange(const struct plan_problem *p, const struct plan_link *l,
                  uint32_t bits, uint32_t k)
{
    double bytes = p->codec_bytes > 0 ? p->codec_bytes
                                      : 2 * p->values * get_width(bits)->bytes;

    if (!plan_has_link(l))
        return 0;
    return plan_get_overhead(l, p->values, bits, k) +
           bytes * fmax(l->own_ns, k * l->shared_ns);
}

double
plan_get_coding(const struct plan_problem *p, uint32_t bits)
{
    return plan_get_overhead(&(struct plan_link){0}, p->values, bits, 1);
}

uint32_t
plan_count_links(const struct plan_problem *p, const struct plan *plan)
{
    uint32_t k = 0;

    for (uint32_t i = 0; i < plan->n; i++)
        k += plan_has_link(&p->machine[i].link);
    return k;
}

/* What a step costs a machine whatever its share. */
static double
get_fixed(const struct plan_problem *p, const struct plan *plan,
          const struct plan_machine *m, uint32_t k)
{
    if (p->is_lockstep)
        return m->fixed_ns;
    return m->fixed_ns +
           plan_get_exchange(p, &m->link, plan->bits, k) / plan->steps;
}

/* The time in which the machines finish their shares together. */
static double
get_common_time(const struct plan_problem *p, const struct plan *plan,
                uint32_t k)
{
    double speed = 0, samples = p->samples, room = 0, least_ns = 0;

    for (uint32_t i = 0; i < plan->n; i++) {
        const struct plan_machine *m = &p->machine[i];
        double fixed_ns = get_fixed(p, plan, m, k);

        speed += 1 / m->each_ns;
        samples += fixed_ns / m->each_ns;
        room += m->most > 0 ? m->most : p->samples;
        if (plan_has_link(&m->link)) /* else balance would leave it out */
            least_ns = fmax(least_ns, fixed_ns + m->each_ns);
    }
    if (room < p->samples && plan->n < p->n)
        return INFINITY;
    return fmax(samples / speed, least_ns);
}

/* Unequal shares drift apart like fewer equal ones: this returns how many. */
static double
count_equals(const struct plan_problem *p, const struct plan *plan, uint32_t k,
             double ns)
{
    double sum = 0, squares = 0;

    for (uint32_t i = 0; i < plan->n; i++) {
        const struct plan_machine *m = &p->machine[i];
        double share = fmax(0, ns - get_fixed(p, plan, m, k)) / m->each_ns;

        sum += share;
        squares += share * share;
    }
    return squares > 0 && isfinite(squares) ? sum * sum / squares : 1;
}

static void
time_links(const struct plan_problem *p, struct plan *plan, uint32_t k)
{
    for (uint32_t i = 0; i < plan->n; i++)
        plan->exchange_ns =
            fmax(plan->exchange_ns,
                 plan_get_exchange(p, &p->machine[i].link, plan->bits, k));
    if (p->is_lockstep && plan->n == 1) /* it sends no numbers */
        plan->exchange_ns = 2 * p->machine[0].link.latency_ns;
}

static bool
has_one_host(const struct plan_problem *p, const struct plan *plan)
{
    for (uint32_t i = 1; i < plan->n; i++)
        if (p->machine[i].route.host != p->machine[0].route.host)
            return false;
    return true;
}

/* Exact gradients may have 16 bits, but exact moves of local steps have 32. */
static double
count_bytes(const struct plan_problem *p, const struct plan *plan)
{
    if (p->codec_bytes > 0 ||
        (plan->bits == PLAN_EXACT_BITS && plan->steps == 1))
        return p->exact_bytes;
    return p->values * get_width(plan->bits)->bytes;
}

static void
time_routes(const struct plan_problem *p, struct plan *plan, double busy_ns)
{
    double cable_ns = 0, detour_ns = 0, all_ns;

    for (uint32_t i = 0; i < plan->n; i++) {
        const struct plan_route *r = &p->machine[i].route;

        plan->exchange_ns = fmax(plan->exchange_ns, r->round_trip_ns);
        cable_ns = fmax(cable_ns, r->byte_ns * count_bytes(p, plan));
        detour_ns = fmax(detour_ns, r->detour_ns);
    }
    if (has_one_host(p, plan))
        return;
    all_ns = p->exposure.stretch * cable_ns;
    plan->exchange_ns += detour_ns + plan_get_coding(p, plan->bits) + all_ns;
    if (plan->steps == 1)
        plan->hidden_ns =
            all_ns - exposure_predict(&p->exposure, cable_ns, busy_ns);
}

/* Local steps that would only save a round trip count as saving nothing.  So
 * the devices of one host train the same model from wherever they are started,
 * unless the way to the coordinator takes longer than their computing. */
static bool
is_needlessly_local(const struct plan_problem *p, const struct plan *plan,
                    double busy_ns)
{
    return p->has_routes && plan->steps > 1 && plan->n > 1 &&
           plan->exchange_ns < busy_ns && has_one_host(p, plan);
}

struct plan
plan_predict(const struct plan_problem *p, struct plan plan)
{
    uint32_t k = plan_count_links(p, &plan);
    double ns = get_common_time(p, &plan, k);
    double apart = pow(count_equals(p, &plan, k, ns), APART) - 1;
    /* An overlap adds to the age of the last mean at every step.  Without one
     * that age is half of the steps on average. */
    double local = plan.steps - 1 + 2.0 * plan.overlap;

    plan.exchange_ns = plan.hidden_ns = 0;
    if (p->has_routes)
        time_routes(p, &plan, ns);
    else
        time_links(p, &plan, k);
    plan.step_ns = ns;
    if (p->is_lockstep)
        plan.step_ns +=
            fmax(0, plan.exchange_ns - plan.hidden_ns - plan.overlap * ns) /
            plan.steps;
    if (is_needlessly_local(p, &plan, ns))
        plan.step_ns = ns + plan.exchange_ns;
    plan.more_steps = get_width(plan.bits)->more_steps *
                      (1 + apart * local / (local + HALF_APART));
    return plan;
}

/* ---- the choice ---------------------------------------------------------- */

bool
plan_is_more_exact(const struct plan *a, const struct plan *b)
{
    if (a->steps != b->steps)
        return a->steps < b->steps;
    if (a->overlap != b->overlap)
        return a->overlap < b->overlap;
    return a->bits != b->bits ? a->bits > b->bits : a->n > b->n;
}

static int
compare_ranks(const void *a, const void *b)
{
    const struct plan_machine *x = a, *y = b;

    return x->rank != y->rank
               ? (x->rank > y->rank) - (x->rank < y->rank)
               : (x->worker > y->worker) - (x->worker < y->worker);
}

/* Sorts by the time for an equal share with its exchange.  Machines without a
 * link cost the others nothing, so they stay.  Returns how many stay. */
static uint32_t
sort_machines(struct plan_problem *p)
{
    uint32_t n_staying = 0;

    for (struct plan_machine *m = p->machine; m < p->machine + p->n; m++) {
        bool stays = m->must_stay || !plan_has_link(&m->link);

        m->rank = stays ? 0
                        : m->fixed_ns + m->each_ns * p->samples / p->n +
                              plan_get_exchange(p, &m->link, p->fewest_bits, 1);
        m->rank *= m->is_out ? 1 + 2 * p->gain : 1;
        n_staying += stays;
    }
    qsort(p->machine, p->n, sizeof *p->machine, compare_ranks);
    return n_staying;
}

/* Sorts by the hosts, but first come those with a worker that must stay: the
 * others there add nothing to the exchange.  Returns the number of workers on
 * those hosts. */
static uint32_t
sort_hosts(struct plan_problem *p)
{
    struct plan_machine *end = p->machine + p->n;
    uint32_t n_staying = 0;

    for (struct plan_machine *m = p->machine; m < end; m++)
        m->rank = m->route.host;
    for (const struct plan_machine *s = p->machine; s < end; s++) {
        if (!s->must_stay || s->rank == 0)
            continue;
        for (struct plan_machine *m = p->machine; m < end; m++)
            if (m->route.host == s->route.host) {
                m->rank = 0;
                n_staying++;
            }
    }
    qsort(p->machine, p->n, sizeof *p->machine, compare_ranks);
    return n_staying;
}

static bool
divides_host(const struct plan_problem *p, uint32_t n)
{
    return p->has_routes &&
           p->machine[n - 1].route.host == p->machine[n].route.host;
}

/* Moves on to the next plan in the order of plan_is_more_exact; false after the
 * last one.  Large numbers of steps and of machines are tried sparsely. */
static bool
advance(const struct plan_problem *p, uint32_t fewest, struct plan *plan)
{
    uint32_t n_out = p->n - plan->n;
    uint32_t stride = 1 + (n_out < plan->n ? n_out : plan->n - 1) / 4;

    if (plan->n > fewest) {
        plan->n = plan->n - fewest > stride ? plan->n - stride : fewest;
        while (plan->n > fewest && divides_host(p, plan->n))
            plan->n--;
        return true;
    }
    plan->n = p->n;
    if (plan->bits > p->fewest_bits && !(p->codec_bytes > 0)) {
        plan->bits /= 2;
        return true;
    }
    plan->bits = PLAN_EXACT_BITS;
    if (plan->steps >= p->most_steps)
        return false;
    plan->steps += 1 + plan->steps / 4;
    if (plan->steps > p->most_steps)
        plan->steps = p->most_steps;
    return true;
}

/* Predicts a plan that has no overlap, and gives it one if that is faster.  The
 * best one hides the exchange, to the nearest step below or above. */
static struct plan
fit_overlap(const struct plan_problem *p, struct plan plan)
{
    struct plan best = plan_predict(p, plan);
    double whole;

    if (!p->is_lockstep || !p->may_overlap)
        return best;
    whole = best.exchange_ns /
            get_common_time(p, &plan, plan_count_links(p, &plan));
    for (int above = 0; above < 2; above++) {
        plan.overlap = (uint32_t)fmin(floor(whole) + above,
                                      floor(plan.steps * MOST_OVERLAP));
        plan = plan_predict(p, plan);
        if (plan_get_time(&plan) < plan_get_time(&best))
            best = plan;
    }
    return best;
}

/* Returns the first plan that takes at most limit_ns, or else the fastest. */
static struct plan
search(const struct plan_problem *p, uint32_t fewest, double limit_ns)
{
    struct plan plan = plan_exact(p), best = plan_predict(p, plan);

    while (plan_get_time(&best) > limit_ns && advance(p, fewest, &plan)) {
        struct plan next = fit_overlap(p, plan);

        if (plan_get_time(&next) < plan_get_time(&best))
            best = next;
    }
    return best;
}

struct plan
plan_choose(struct plan_problem *p)
{
    struct plan exact = plan_predict(p, plan_exact(p)), fastest;
    uint32_t fewest = p->has_routes ? sort_hosts(p) : sort_machines(p);

    if (exact.exchange_ns - exact.hidden_ns <=
        fmax(p->gain * exact.step_ns, LEAST_EXCHANGE_NS))
        return exact;
    fewest += fewest == 0;
    fastest = search(p, fewest, 0);
    return search(p, fewest, (1 + p->gain / 2) * plan_get_time(&fastest));
}
