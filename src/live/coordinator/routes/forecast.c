/* SPDX-License-Identifier: Apache-2.0 */
/* A replay has no network, so a policy cannot ask the planner.  Instead the
 * hosts are put in order, the best link first, and each push tells what a sum
 * takes among its own host and those before it. */
#include "base/mem.h"
#include "core/job/codecs.h"
#include "core/job/range_codec.h"
#include "live/coordinator/lockstep/lockstep.h"
#include "live/coordinator/scripted.h"

#include <math.h>
#include <stdlib.h>

/* Latencies count in such steps, so that their noise decides no order. */
#define LATENCY_STEP 2e-3
/* A sum and its confirmation cross a link so often. */
#define N_CROSSINGS 4
/* Beyond so many hosts from either end of the order, only some get a plan. */
#define FEW_HOSTS 4
/* The times of so many steps include the pause for a measurement. */
#define N_PAUSED 2
/* A policy sees so many steps of the new plan before it lets workers rest. */
#define N_SETTLING 4

/* ---- bytes --------------------------------------------------------------- */

/* Counts those of a push or of a sum, whichever has more. */
static int
count_bytes(const struct coordinator *co, uint32_t bits, uint64_t n_narrow,
            double *n_bytes, struct err *err)
{
    size_t n = co->model->t->n_floats;
    size_t plain = n * sizeof(float) - (n_narrow < n ? n_narrow : n) * 2;

    *n_bytes = 1;
    for (enum codec_way way = CODEC_PUSH; way < CODEC_WAYS; way++) {
        struct range_codec c = {.job = co->c.job, .way = way};

        if (range_codec_choose(&c, bits, err) != 0)
            return -1;
        *n_bytes =
            fmax(*n_bytes,
                 (double)(c.codec ? codec_estimate(c.codec, 0, n) : plain));
        range_codec_release(&c);
    }
    return 0;
}

/* The moves of local steps have 32 bits, whatever the gradients have. */
int
routes_count_bytes(struct coordinator *co, uint32_t bits, struct err *err)
{
    struct run_costs *c = &co->lockstep->routes.costs;
    uint64_t n_narrow = co->slot[co->lead].lockstep->call.traffic.n_narrow;
    bool has_moves = lockstep_get_sync(co).steps > 1;

    if (count_bytes(co, 0, n_narrow, &c->exact_bytes, err) != 0)
        return -1;
    return count_bytes(co, bits, has_moves ? 0 : n_narrow, &c->sum_bytes, err);
}

/* ---- the order of the hosts ---------------------------------------------- */

struct place {
    uint32_t host;
    double seconds; /* that its link takes for one vector */
    uint64_t share; /* of all its members */
    bool has_lead;
    struct policy_host_route forecast;
};

/* Among equal links, the host that computes least is the first to go. */
static int
compare_places(const void *x, const void *y)
{
    const struct place *a = x, *b = y;

    if (a->seconds != b->seconds)
        return a->seconds < b->seconds ? -1 : 1;
    if (a->share != b->share)
        return a->share > b->share ? -1 : 1;
    if (a->has_lead != b->has_lead)
        return a->has_lead ? -1 : 1;
    return (a->host > b->host) - (a->host < b->host);
}

/* Returns the number of hosts with members, which come first. */
static uint32_t
sort_hosts(const struct coordinator *co, struct place *place)
{
    const struct run_routes *r = &co->lockstep->routes;
    uint32_t n = 0;

    for (uint32_t k = 0; k < r->map.net.n; k++) {
        const struct sum_host *h = &r->map.net.host[k];
        double seconds =
            r->costs.exact_bytes / h->rate +
            N_CROSSINGS * LATENCY_STEP * floor(h->latency / LATENCY_STEP);

        place[k] = (struct place){
            .host = k, .seconds = h->has_members ? seconds : HUGE_VAL};
        n += h->has_members;
    }
    EACH_MEMBER (w, co) {
        struct place *p = &place[r->map.host_of[w->rank]];

        p->share += lockstep_get_share(w, r->planned.n_members);
        p->has_lead |= w->rank == co->lead;
    }
    qsort(place, r->map.net.n, sizeof *place, compare_places);
    /* Hosts of other sites than the best host's are the first to go. */
    for (struct place *p = place + 1; p < place + n; p++) {
        double rate = sum_get_narrow(&r->map.net, place->host, p->host);

        if (rate > 0)
            p->seconds += r->costs.exact_bytes / rate;
    }
    qsort(place, n, sizeof *place, compare_places);
    return n;
}

/* ---- sums among the first hosts ------------------------------------------ */

/* The terms of a central plan travel beside the calls.  Other plans add the
 * round trip between a host and its parent. */
static struct policy_host_route
time_plan(const struct sum_plan *p, const struct sum_network *net,
          double n_bytes)
{
    double latency = 0;

    if (!(p->seconds > 0))
        return (struct policy_host_route){0};
    for (size_t i = 0; i < (size_t)p->n_trees * net->n; i++)
        if (p->parent[i] < net->n)
            latency = fmax(latency, net->host[i % net->n].latency +
                                        net->host[p->parent[i]].latency);
    return (struct policy_host_route){
        .sum_rate = (uint64_t)fmin(ceil(n_bytes / p->seconds), 1e15),
        .detour_ns =
            sum_plan_is_central(p) ? 0 : 1000 * llround(2e6 * latency)};
}

/* A host without members relays nothing, unless it is the coordinator's.  A
 * place that gets no plan of its own has the forecast of the one behind it. */
static int
plan_places(const struct run_routes *r, struct sum_network *net,
            struct place *place, uint32_t n, struct err *err)
{
    struct policy_host_route last =
        time_plan(&r->plan, net, r->costs.sum_bytes);

    for (uint32_t k = n, next = n - 1; k > 0; k--) {
        struct place *p = &place[k - 1];
        struct sum_plan plan;

        if (k == next) {
            if (sum_plan_make(&plan, net, r->costs.sum_bytes, err) != 0)
                return -1;
            last = time_plan(&plan, net, r->costs.sum_bytes);
            sum_plan_release(&plan);
            next -= 1 + (k <= n - k ? k - 1 : n - k) / FEW_HOSTS;
        }
        p->forecast = last;
        p->forecast.machine = k;
        net->host[p->host].has_members = false;
        net->host[p->host].is_trusted = p->host == 0;
    }
    return 0;
}

static int
make_forecast(struct coordinator *co, struct place *place,
              struct sum_network *net, struct err *err)
{
    struct run_routes *r = &co->lockstep->routes;
    uint32_t n = sort_hosts(co, place);

    for (uint32_t k = 0; k < net->n; k++)
        net->host[k] = r->map.net.host[k];
    if (plan_places(r, net, place, n, err) != 0)
        return -1;
    EACH_MEMBER (w, co) {
        w->lockstep->routes.costs.share = w->lockstep->share;
        for (const struct place *p = place; p < place + n; p++)
            if (p->host == r->map.host_of[w->rank])
                w->lockstep->routes.costs.forecast = p->forecast;
    }
    r->costs.forecast_plan = r->planned.number;
    return 0;
}

static bool
does_forecast_fit(const struct coordinator *co)
{
    const struct run_routes *r = &co->lockstep->routes;

    EACH_MEMBER (w, co)
        if (w->lockstep->routes.costs.share != w->lockstep->share)
            return false;
    return r->costs.forecast_plan == r->planned.number;
}

int
routes_update_forecast(struct coordinator *co, struct err *err)
{
    struct sum_network net = co->lockstep->routes.map.net;
    struct place *place;
    int r;

    if (does_forecast_fit(co))
        return 0;
    place = mem_alloc(net.n, sizeof *place);
    net.host = mem_alloc(net.n, sizeof *net.host);
    r = place && net.host ? make_forecast(co, place, &net, err)
                          : err_nomem(err);
    mem_free(place);
    mem_free(net.host);
    return r;
}

/* ---- whether it holds ---------------------------------------------------- */

static void
measure_again(struct coordinator *co, enum survey_scope scope)
{
    if (!survey_renew(co, scope))
        return;
    co->lockstep->routes.costs.n_unchecked = N_PAUSED;
    trials_claim(&co->lockstep->trials, TRIAL_OF_LINKS, N_SETTLING);
}

static bool
have_rates_expired(struct coordinator *co, const struct drift_step *step)
{
    if (!expiry_count_step(&co->lockstep->routes.costs.expiry, step,
                           (double)routes_get_cable_time(co)))
        return false;
    log_info(co->c.log, "links", "a link may have become faster");
    return true;
}

/* A run with scripted times must not depend on the real ones. */
static bool
has_real_times(const struct coordinator *co)
{
    return !(scripted_get_share_seconds(&co->slot[co->lead]) > 0);
}

void
routes_heed_survey(struct coordinator *co)
{
    if (survey_is_measuring(co) && has_real_times(co))
        trials_claim(&co->lockstep->trials, TRIAL_OF_LINKS, 0);
}

void
routes_check_forecast(struct coordinator *co)
{
    struct run_costs *c = &co->lockstep->routes.costs;
    struct drift_step step;
    enum drift_verdict verdict;

    if (!co->survey || survey_is_measuring(co) || !has_real_times(co) ||
        routes_get_cable_time(co) == 0)
        return;
    if (c->n_unchecked > 0) {
        c->n_unchecked--;
        return;
    }
    step = routes_time_step(co);
    verdict = drift_count_step(&c->drift, &step);
    if (verdict == DRIFT_SUSPECTED)
        trials_claim(&co->lockstep->trials, TRIAL_OF_LINKS, 1);
    if (verdict == DRIFT_MEASURE)
        c->expiry = (struct expiry){0};
    if (verdict == DRIFT_MEASURE ||
        (verdict == DRIFT_NONE && have_rates_expired(co, &step)))
        measure_again(co, SURVEY_ALL);
    else if (drift_matters(&step, (double)routes_get_cable_time(co)))
        measure_again(co, SURVEY_BACK_FROM_REST);
}

/* ---- for the policy ------------------------------------------------------ */

/* In local steps only the tensors that have moved travel. */
static bool
is_sum_empty(const struct coordinator *co)
{
    if (lockstep_get_sync(co).steps == 1)
        return false;
    EACH_MEMBER (w, co)
        if (w->lockstep->has_called && msg_has_tensors(&w->lockstep->call))
            return false;
    return true;
}

struct policy_host_route
routes_get_forecast(const struct worker_slot *w)
{
    const struct run_routes *r = &w->coordinator->lockstep->routes;
    struct policy_host_route route = w->lockstep->routes.costs.forecast;

    if (r->map.net.n < 2 || w->lockstep->routes.plan != r->planned.number)
        return (struct policy_host_route){0};
    route.round_trip_ns = routes_get_round_trip(w);
    route.sum_bytes =
        is_sum_empty(w->coordinator) ? 0 : (uint64_t)r->costs.sum_bytes;
    route.exact_bytes = (uint64_t)r->costs.exact_bytes;
    return route;
}

void
routes_describe_forecast(const struct policy_host_route *r, struct events *e)
{
    if (r->machine == 0)
        return;
    events_uint(e, "machine", r->machine);
    events_uint(e, "sum_rate", r->sum_rate);
    events_seconds(e, "detour", r->detour_ns);
    events_seconds(e, "round_trip", r->round_trip_ns);
    events_uint(e, "sum_bytes", r->sum_bytes);
    events_uint(e, "exact_bytes", r->exact_bytes);
}
