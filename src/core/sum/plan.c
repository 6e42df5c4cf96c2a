/* SPDX-License-Identifier: Apache-2.0 */
/* Makes drafts of a plan, from simple to elaborate, and keeps the fastest. */
#include "core/sum/plan_impl.h"

#include "base/err.h"
#include "base/mem.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

/* The central plan may take so many times as long as the best. */
#define CENTRAL_MARGIN 1.03
/* A later draft has to be so many times as fast as an earlier one. */
#define DRAFT_MARGIN 1.01
/* What it takes to confirm a sum, beside the round trip to host 0. */
#define CONFIRM_SECONDS 1e-3
/* With more terminals a search that begins with stars runs out of trees. */
#define FEW_TERMINALS 16
/* So many limits are tried for the latency of the hosts that sum. */
#define N_LATENCY_LIMITS 3

struct planner {
    struct plan_draft draft;
    double n_bytes;
    struct sum_plan *best;
    double best_seconds; /* with the latency of its trees */
};

static struct plan_bottleneck
find_bottleneck(const struct plan_draft *d, double n_bytes)
{
    struct plan_bottleneck worst = plan_time_narrow(d, n_bytes);

    for (uint32_t h = 0; h < d->net->n; h++) {
        double seconds = d->load[h] * n_bytes / d->net->host[h].rate;

        if (seconds > worst.seconds)
            worst = (struct plan_bottleneck){h, h, seconds};
    }
    return worst;
}

/* The longest round trip between a host and its root. */
static double
time_round_trip(const struct plan_draft *d)
{
    const struct sum_host *host = d->net->host;
    double longest = 0;

    for (const struct plan_tree *t = d->tree; t < d->tree + d->n_trees; t++)
        for (uint32_t first = 0; first < d->net->n; first++) {
            double path = 0;

            for (uint32_t h = first; t->parent[h] < d->net->n; h = t->parent[h])
                path += host[h].latency + host[t->parent[h]].latency;
            longest = fmax(longest, path);
        }
    return 2 * longest;
}

static double
time_draft(const struct planner *pl)
{
    return find_bottleneck(&pl->draft, pl->n_bytes).seconds +
           time_round_trip(&pl->draft);
}

static void
keep_draft(struct planner *pl)
{
    const struct plan_draft *d = &pl->draft;
    struct sum_plan *p = pl->best;
    struct plan_bottleneck worst = find_bottleneck(d, pl->n_bytes);

    pl->best_seconds = time_draft(pl);
    p->n_trees = d->n_trees;
    p->busiest = worst.host;
    p->far_end = worst.far_end;
    p->seconds = worst.seconds;
    memset(p->part, 0, sizeof p->part);
    for (size_t i = 0; i < d->n_trees; i++) {
        p->part[i] = d->tree[i].part;
        memcpy(p->parent + i * p->n_hosts, d->tree[i].parent,
               p->n_hosts * sizeof *p->parent);
    }
}

static void
offer_draft(struct planner *pl)
{
    if (pl->draft.n_trees > 0 &&
        time_draft(pl) * DRAFT_MARGIN < pl->best_seconds)
        keep_draft(pl);
}

static void
offer_searches(struct planner *pl, uint32_t max_depth)
{
    for (uint32_t sharpness = 2; sharpness <= 6; sharpness += 2) {
        plan_search(&pl->draft, sharpness, max_depth);
        offer_draft(pl);
    }
}

/* Offers the drafts in which only the hosts of `may_sum` have children. */
static void
offer_drafts(struct planner *pl)
{
    struct plan_draft *d = &pl->draft;
    uint32_t n_summing = 0, n_hubs = 0;

    for (uint32_t h = 0; h < d->net->n; h++) {
        n_summing += d->may_sum[h];
        n_hubs += plan_is_hub(d, h);
    }
    plan_fill_stars(d);
    offer_draft(pl);
    if (n_hubs == n_summing && n_hubs <= SUM_MAX_TREES)
        return;
    if (d->n_terminals > FEW_TERMINALS) {
        plan_fill_shared(d);
        offer_draft(pl);
    }
    if (n_hubs < n_summing) {
        offer_searches(pl, 2);
        offer_searches(pl, PLAN_MAX_HOSTS);
    }
}

/* Lets the trusted terminals, or relays, below this latency sum, too.  Returns
 * their largest latency. */
static double
admit_hosts(struct planner *pl, bool have_members, double limit)
{
    struct plan_draft *d = &pl->draft;
    double largest = 0;
    bool has_any = false;

    for (uint32_t h = 0; h < d->net->n; h++) {
        const struct sum_host *host = &d->net->host[h];

        if (host->is_trusted && host->has_members == have_members &&
            host->latency < limit) {
            d->may_sum[h] = has_any = true;
            largest = fmax(largest, host->latency);
        }
    }
    if (has_any)
        offer_drafts(pl);
    return largest;
}

/* Drafts look only at rates.  So they are made again without the far hosts, as
 * long as the latency of these matters. */
static void
find_best(struct planner *pl)
{
    double limit = INFINITY;

    for (int i = 0; i < N_LATENCY_LIMITS; i++) {
        double largest;

        memset(pl->draft.may_sum, 0, sizeof pl->draft.may_sum);
        largest = admit_hosts(pl, true, limit);
        largest = fmax(largest, admit_hosts(pl, false, limit));
        if (2 * largest <= (DRAFT_MARGIN - 1) * pl->best_seconds)
            return;
        limit = largest / 3;
    }
}

static void
choose_plan(struct planner *pl)
{
    struct plan_draft *d = &pl->draft;
    uint32_t terminal = 0;

    for (uint32_t h = 0; h < d->net->n; h++)
        if (d->net->host[h].has_members) {
            d->n_terminals++;
            terminal = h;
        }
    if (d->n_terminals < 2) {
        plan_add_star(d, terminal, SUM_PARTS);
        keep_draft(pl);
        return;
    }
    plan_find_widest(d);
    find_best(pl);
    plan_clear(d);
    plan_add_star(d, 0, SUM_PARTS);
    if (pl->best->n_trees == 0 ||
        time_draft(pl) <=
            CENTRAL_MARGIN *
                (pl->best_seconds + time_round_trip(d) + CONFIRM_SECONDS))
        keep_draft(pl);
}

static int
check_network(const struct sum_network *net, struct err *err)
{
    if (net->n < 1 || net->n > PLAN_MAX_HOSTS)
        return err_set(err, ERR_CONFIG, "%" PRIu32 " hosts, expected 1 to %d",
                       net->n, PLAN_MAX_HOSTS);
    for (uint32_t h = 0; h < net->n; h++) {
        const struct sum_host *host = &net->host[h];

        if (!isfinite(host->rate + host->latency) || host->rate <= 0 ||
            host->latency < 0)
            return err_set(err, ERR_CONFIG,
                           "host %" PRIu32
                           " has the rate %g and the latency %g",
                           h, host->rate, host->latency);
    }
    return 0;
}

int
sum_plan_make(struct sum_plan *p, const struct sum_network *net, double n_bytes,
              struct err *err)
{
    struct planner *pl;

    *p = (struct sum_plan){0};
    if (check_network(net, err) != 0)
        return -1;
    p->n_hosts = net->n;
    p->parent = mem_alloc((size_t)SUM_MAX_TREES * net->n, sizeof *p->parent);
    pl = p->parent ? mem_alloc(1, sizeof *pl) : NULL;
    if (!pl) {
        sum_plan_release(p);
        return err_nomem(err);
    }
    pl->draft.net = net;
    pl->n_bytes = n_bytes;
    pl->best = p;
    pl->best_seconds = INFINITY;
    choose_plan(pl);
    mem_free(pl);
    return 0;
}

void
sum_plan_release(struct sum_plan *p)
{
    mem_free(p->parent);
    *p = (struct sum_plan){0};
}

double
sum_plan_get_load(const struct sum_plan *p, uint32_t host)
{
    double load = 0;

    for (size_t i = 0; i < p->n_trees; i++) {
        const uint32_t *parent = p->parent + i * p->n_hosts;
        uint32_t degree = parent[host] < p->n_hosts;

        for (uint32_t h = 0; h < p->n_hosts; h++)
            degree += parent[h] == host;
        load += (double)degree * p->part[i] / SUM_PARTS;
    }
    return load;
}

bool
sum_plan_is_central(const struct sum_plan *p)
{
    if (p->n_trees != 1 || p->parent[0] != SUM_ROOT)
        return false;
    for (uint32_t h = 1; h < p->n_hosts; h++)
        if (p->parent[h] != 0 && p->parent[h] != SUM_ABSENT)
            return false;
    return true;
}
