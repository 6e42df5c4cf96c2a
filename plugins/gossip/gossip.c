/* SPDX-License-Identifier: Apache-2.0 */
/* The plugin gossip: its options, and what it promises with them. */
#include "gossip.h"

#include <stdlib.h>
#include <string.h>

static enum topology_kind
find_kind(const char *word)
{
    static const char *const names[] = {
        [TOPOLOGY_ALTERNATING] = "alternating",
        [TOPOLOGY_MATCHING] = "matching",
        [TOPOLOGY_RING] = "ring",
        [TOPOLOGY_TORUS] = "torus",
        [TOPOLOGY_ONEPEER] = "onepeer",
        [TOPOLOGY_EXPONENTIAL] = "exponential",
        [TOPOLOGY_LATTICE] = "lattice",
        [TOPOLOGY_COMPLETE] = "complete",
    };

    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (names[i] && !strcmp(names[i], word))
            return (enum topology_kind)i;
    return TOPOLOGY_BASE; /* and hypercube, a special case of it */
}

static struct gossip_options
read_options(const struct ebsp_host *host)
{
    const char *topology = host->option_text(host->ctx, "topology");
    struct gossip_options o = {
        .kind = find_kind(topology),
        .is_hypercube = !strcmp(topology, "hypercube"),
        .overlap = host->option_number(host->ctx, "overlap") > 0,
        .degree = (uint32_t)host->option_number(host->ctx, "degree"),
        .shrink = host->option_number(host->ctx, "shrink"),
        .share = host->option_number(host->ctx, "share"),
        .merge_from = host->option_number(host->ctx, "merge_from"),
        .merge_to = host->option_number(host->ctx, "merge_to"),
        .consensus = host->option_number(host->ctx, "consensus"),
        .consensus_min = host->option_number(host->ctx, "consensus_min"),
        .control = host->option_number(host->ctx, "control"),
        .loss = host->option_number(host->ctx, "loss"),
        .late = host->option_number(host->ctx, "late"),
        .packed = host->option_number(host->ctx, "packed"),
    };

    if (o.share < 1 && !strcmp(topology, "base"))
        o.kind = TOPOLOGY_PULL;
    return o;
}

/* Returns why the options do not go together, or NULL if they do. */
static const char *
find_conflict(const struct gossip_options *o)
{
    bool is_lattice = o->kind == TOPOLOGY_LATTICE;
    bool is_base = o->kind == TOPOLOGY_BASE && !o->is_hypercube;
    bool is_exact = o->kind == TOPOLOGY_COMPLETE && o->loss == 0 &&
                    o->packed == 0 && o->consensus == 0;

    if (o->share < 1 &&
        (o->kind != TOPOLOGY_PULL || o->degree > 1 || o->control > 0))
        return "share does not go with topology, degree or control";
    if (o->share == 0 && (o->loss > 0 || o->packed > 0 || o->consensus > 0))
        return "share=0 leaves no mix for loss, packed or consensus";
    if (o->degree > 1 && !is_base && !is_lattice)
        return "degree needs topology base or lattice";
    if (o->shrink > 0 && (!is_lattice || o->degree < 4))
        return "shrink needs topology lattice and a degree of 4 or more";
    if (o->merge_to < 1 && o->merge_from >= o->merge_to)
        return "merge_to needs a merge_from below it";
    if (is_exact && (o->merge_from < 1 || o->control > 0))
        return "topology complete leaves nothing to do for merge_from or "
               "control";
    if (o->consensus_min > 0 && o->consensus == 0)
        return "consensus_min needs consensus";
    if (o->control > 0 && (o->overlap || o->late > 0 || o->consensus > 0))
        return "control does not go with overlap, late or consensus";
    if (o->late > 0 && (o->overlap || o->packed > 0))
        return "late does not go with overlap or packed";
    return NULL;
}

static void
gossip_destroy(void *self)
{
    struct gossip *s = self;

    peers_release(&s->peers);
    free(s->worker);
    free(s->rank);
    free(s->due);
    free(s->everybody);
    free(s->members);
    free(s->from);
    free(s->weight);
    free(s->edge);
    free(s);
}

static bool
allocate(struct gossip *s, uint32_t n)
{
    s->worker = calloc(n, sizeof *s->worker);
    s->rank = calloc(n, sizeof *s->rank);
    s->due = calloc(n, sizeof *s->due);
    s->everybody = calloc(n, sizeof *s->everybody);
    s->members = calloc(n, sizeof *s->members);
    s->from = calloc(n, sizeof *s->from);
    s->weight = calloc(n, sizeof *s->weight);
    return s->worker && s->rank && s->due && s->everybody && s->members &&
           s->from && s->weight;
}

/* Widens the promised gap for n workers. Fewer workers may have a longer
 * sequence of mixes, so the gap never shrinks. */
static void
widen_gap(struct gossip *s, uint32_t n)
{
    uint64_t gap = 0;

    if (gossip_joins_all(&s->o))
        gap = 2;
    else if (s->o.kind == TOPOLOGY_BASE)
        gap = 4 * (uint64_t)topology_base_length(n, s->o.degree) + 1;
    if (gap > s->max_gap)
        s->max_gap = gap;
}

static void *
gossip_create(const struct ebsp_host *host)
{
    struct gossip *s = calloc(1, sizeof *s);
    const char *why = "out of memory";

    if (s) {
        s->host = host;
        s->o = read_options(host);
        widen_gap(s, 1);
        if (peers_init(&s->peers, host) && allocate(s, host->max_workers))
            why = find_conflict(&s->o);
        if (!why)
            return s;
        gossip_destroy(s);
    }
    host->fail(host->ctx, why);
    return NULL;
}

/* Warns of options that do not suit the n workers that the run starts with. */
static void
warn(const struct gossip *s, uint32_t n)
{
    const struct gossip_options *o = &s->o;
    bool changes = !topology_joins_all(o->kind) || o->kind == TOPOLOGY_ONEPEER;

    if (o->is_hypercube && (n & (n - 1)) != 0)
        s->host->log(s->host->ctx, EBSP_LOG_WARNING,
                     "a hypercube needs a power of 2 workers: using base");
    if (o->packed > 0 && changes && n > o->degree + 1)
        s->host->log(s->host->ctx, EBSP_LOG_WARNING,
                     "packed saves few bytes or none when partners change: "
                     "try topology=ring");
}

/* Warns that `consensus` has no effect if the learning rate does not fall. A
 * policy does not see the schedule, so it knows that only near the end. */
static void
warn_of_constant_rate(struct gossip *s, const struct ebsp_event *push)
{
    bool has_fallen = push->lr < s->largest_lr;

    if (s->has_checked_rate || (!has_fallen && push->progress < 0.9))
        return;
    s->has_checked_rate = true;
    if (!has_fallen)
        s->host->log(s->host->ctx, EBSP_LOG_WARNING,
                     "consensus has had no effect so far: it needs a "
                     "\"schedule\" whose learning rate falls");
}

static int32_t
gossip_on_event(void *self, const struct ebsp_event *e)
{
    struct gossip *s = self;

    if (peers_on_event(&s->peers, e) != 0)
        return -1;
    if (e->kind == EBSP_EVENT_JOIN)
        widen_gap(s, s->peers.n_present);
    if (e->kind == EBSP_EVENT_START) {
        s->seed = s->host->random(s->host->ctx);
        warn(s, s->peers.n_present);
    }
    if (e->kind == EBSP_EVENT_PUSH && s->o.consensus > 0)
        warn_of_constant_rate(s, e);
    return gossip_meet(s, e);
}

static void
gossip_bounds(void *self, struct ebsp_bounds *b)
{
    const struct gossip *s = self;
    bool is_one_sided = s->o.loss > 0 || (s->o.share > 0 && s->o.share < 1);

    b->flags = (s->max_gap > 0 ? EBSP_BOUND_GAP : 0) |
               (is_one_sided ? 0 : EBSP_BOUND_MEAN);
    b->max_gap = s->max_gap;
}

static const struct ebsp_option options[] = {
    {
        .name = "topology",
        .fallback = "base",
        .help = "who averages with whom",
        .words = "base|hypercube|alternating|matching|ring|torus|onepeer|"
                 "exponential|lattice|complete",
        .type = EBSP_OPTION_WORD,
    },
    {
        .name = "degree",
        .fallback = "1",
        .help = "for base and lattice: most neighbours in a step",
        .type = EBSP_OPTION_INTEGER,
        .minimum = 1,
        .maximum = 1024,
    },
    {
        .name = "shrink",
        .fallback = "0",
        .help = "for lattice: reduces the degree by this in each epoch",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1024,
    },
    PEERS_OPTION_STEPS,
    {
        .name = "overlap",
        .fallback = "0",
        .help = "1: average while the next step is computed",
        .type = EBSP_OPTION_INTEGER,
        .maximum = 1,
    },
    {
        .name = "share",
        .fallback = "1",
        .help =
            "below 1, instead of a topology: probability to take from another",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1,
    },
    {
        .name = "merge_from",
        .fallback = "1",
        .help = "progress from which everybody averages with everybody",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1,
    },
    {
        .name = "merge_to",
        .fallback = "1",
        .help = "progress at which merge_from ends",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1,
    },
    {
        .name = "consensus",
        .fallback = "0",
        .help = "above 0: mixes weaken with this power of the learning rate",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 100,
    },
    {
        .name = "consensus_min",
        .fallback = "0",
        .help = "with consensus: the least weight of a mix",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1,
    },
    {
        .name = "control",
        .fallback = "0",
        .help = "above 0: mix until models move by at most so many steps",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1000,
    },
    {
        .name = "loss",
        .fallback = "0",
        .help = "probability that an edge fails",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1,
    },
    {
        .name = "late",
        .fallback = "0",
        .help = "share of the parameters that is mixed during the next step",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1,
    },
    {
        .name = "packed",
        .fallback = "0",
        .help =
            "above 0: send compressed differences, and mix with this weight",
        .type = EBSP_OPTION_NUMBER,
        .maximum = 1,
    },
};

static const struct ebsp_policy gossip = {
    EBSP_POLICY_HEAD,
    .needs = PEERS_NEEDS | EBSP_CAN_PARTS,
    .name = "gossip",
    .version = "1.1",
    .summary = "no server: rounds of averaging with neighbours",
    .options = options,
    .n_options = sizeof options / sizeof options[0],
    .create = gossip_create,
    .destroy = gossip_destroy,
    .on_event = gossip_on_event,
    .bounds = gossip_bounds,
};

EBSP_POLICY_EXPORT(gossip);
