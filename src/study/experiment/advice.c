/* SPDX-License-Identifier: Apache-2.0 */
#include "study/experiment/advice.h"

#include "base/err.h"
#include "base/mem.h"
#include "core/job/policy_fit.h"
#include "core/policy/lib.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#define ITERATIONS 200 /* of each worker */
#define SEED       1

/* The constants of the formula in advice_predict.  They come from short runs
 * in virtual time, with a momentum of 0.9.
 *
 * STALE_COST is fitted to LeNet-5 on generated digits and an MLP on MNIST.
 * These give the exponent 0.6, whereas LeNet-5 on MNIST and AlexNet on CIFAR-10
 * give about 0.2; CROWD_COST is the middle.  With a scaled rate and three of
 * four pushes in an update, the last two need only 1 and 8 % fewer samples
 * (seeds 1 to 5). */
#define CROWD_COST        0.4
#define SCALED_CROWD_COST 0.2
#define STALE_COST        0.33
#define DRIFT_COST        0.4

static const char *const ladder[] = {
    "bsp",
    "balance",
    "backup",
    "kasync",
    "ssp:staleness=1",
    "ssp:staleness=3",
    "ssp:staleness=10",
    "dssp:low=3,high=15",
    "elasticbsp:balance=1",
    "elasticbsp:lookahead=15",
    "elasticbsp:lookahead=15,objective=rate",
    "elasticbsp:lookahead=15,objective=waste",
    "elasticbsp:lookahead=30",
    "elasticbsp:lookahead=30,objective=rate",
    "elasticbsp:lookahead=60",
    "elasticbsp:lookahead=60,objective=rate",
    "elasticbsp:lookahead=120",
    "asp",
    "local:steps=10",
    "local:steps=50",
    "fedbuff:k=2,steps=10",
    "blend:steps=10",
};

/* ---- warnings ------------------------------------------------------------ */

/* Thresholds of the warnings. */
#define STALE       0.5  /* mean, in updates */
#define MOMENTUM    0.8  /* of sgd */
#define MANY_PUSHES 8    /* per update */
#define NEAR_EQUAL  1.15 /* slowest / fastest */
#define UNEQUAL     1.5
#define SHORT_STEPS 3.5 /* iterations per worker in a superstep */
#define LONG_STEPS  10

/* Warnings that rule a candidate out. */
#define UNSUITED (1u << ADVICE_DROPS | 1u << ADVICE_OWN_SAMPLES)

static const struct {
    const char *name, *text;
} warnings[] = {
    [ADVICE_STALE_BATCHNORM] =
        {"stale-batchnorm",
         "asynchronous updates with momentum and batch normalization: the "
         "statistics that a worker normalizes by belong to parameters of "
         "several updates ago, and momentum carries the error on; accuracy "
         "often falls far behind bsp"},
    [ADVICE_STALE_MOMENTUM] =
        {"stale-momentum",
         "asynchrony acts like more momentum (about 1 - 1/workers more, "
         "Mitliagkas 2016); with that of the job it may be too much: try "
         "less of it"},
    [ADVICE_STALE_SCALED] =
        {"stale-scaled",
         "lr_scaling makes the rate of an update grow with its pushes while "
         "they are computed on old parameters: the largest stable rate falls "
         "with staleness, so this diverges first"},
    [ADVICE_BIG_STEP] =
        {"big-step",
         "lr_scaling linear multiplies the rate by the number of workers "
         "from the first update on: without a warm-up (schedule.warmup) it "
         "often diverges (Goyal 2017)"},
    [ADVICE_EARLY_DECAY] =
        {"early-decay",
         "progress updates: a policy that updates more often than once in a "
         "round comes to the end of the schedule too early"},
    [ADVICE_NEAR_EQUAL] =
        {"near-equal",
         "objective distance among workers that are nearly equal: the best "
         "meeting point is one of the next, so it has a barrier every two or "
         "three iterations, and gains next to nothing over bsp"},
    [ADVICE_FAR_AHEAD] =
        {"far-ahead",
         "objective distance with a long lookahead takes a meeting point that "
         "is far away for a gain of milliseconds: long supersteps, stale "
         "contributions; objective rate weighs both"},
    [ADVICE_WAITING] = {"waiting",
                        "the others wait for the slowest worker much of the "
                        "time"},
    [ADVICE_BOUND_HELPS_NOT] =
        {"bound-helps-not",
         "one worker is slower for good: once the others are as far ahead as "
         "they may be they wait for it in every round, as with bsp, but with "
         "stale contributions"},
    [ADVICE_DROPS] =
        {"drops",
         "the contributions of the slowest are dropped, and with an assignment "
         "that is not dynamic those samples are hardly used"},
    [ADVICE_DRIFT] = {"drift",
                      "models drift apart during local steps: give local and "
                      "fedbuff the job's key outer, and leave the age of blend "
                      "above 0, or one old model overwrites the others' work"},
    [ADVICE_OWN_SAMPLES] =
        {"own-samples",
         "not recommended with this assignment: smaller mini-batches leave a "
         "slow worker all of its samples to compute, so the run ends no "
         "sooner; with repeat the classes of fast workers count more, and "
         "accuracy falls"},
    [ADVICE_SMALL_BATCHNORM] =
        {"small-batchnorm",
         "a slow worker may get too few samples for batch normalization, which "
         "costs accuracy; --policy balance:min=8 prevents that"},
};

static_assert(ARRAY_LEN(warnings) == N_ADVICE_WARNINGS, "a text for each");

const char *
advice_warning_name(enum advice_warning w)
{
    return warnings[w].name;
}

const char *
advice_warning_text(enum advice_warning w)
{
    return warnings[w].text;
}

static bool
has_batchnorm(const struct job *j)
{
    size_t i;
    json_t *layer;

    json_array_foreach(json_object_get(j->doc.root, "layers"), i, layer)
    {
        const char *type = json_string_value(json_object_get(layer, "type"));

        if (type && !strncmp(type, "batchnorm", 9))
            return true;
    }
    return false;
}

static bool
is_policy(const char *spec, const char *name)
{
    size_t n = strlen(name);

    return !strncmp(spec, name, n) && (spec[n] == '\0' || spec[n] == ':');
}

/* Is it an installed policy that chooses the size of mini-batches? */
static bool
chooses_sizes(const char *spec)
{
    return is_policy(spec, "balance") || is_policy(spec, "auto") ||
           (is_policy(spec, "elasticbsp") && strstr(spec, "balance=1"));
}

bool
advice_starves_batchnorm(const struct job *j, const char *spec)
{
    return chooses_sizes(spec) && !strstr(spec, "min=") && has_batchnorm(j);
}

/* Must each worker compute its own samples, however slow it is? */
static bool
has_fixed_work(const struct job *j)
{
    return j->assign.kind != ASSIGN_DYNAMIC && !j->assign.repeat;
}

/* Warnings about the learning rate and the optimizer with this order of
 * updates. */
static unsigned
warn_of_training(const struct job *j, const struct candidate *c)
{
    bool stale = c->r.mean_staleness >= STALE;
    /* A program's momentum is not in its job. */
    bool momentum =
        j->graph && j->optim.kind == OPTIM_SGD && j->optim.momentum >= MOMENTUM;
    unsigned w = 0;

    if (stale && momentum)
        w |= 1u << (has_batchnorm(j) ? ADVICE_STALE_BATCHNORM
                                     : ADVICE_STALE_MOMENTUM);
    if (stale && j->lr_scaling != LR_SCALING_NONE && c->pushes > 1.5)
        w |= 1u << ADVICE_STALE_SCALED;
    if (j->lr_scaling == LR_SCALING_LINEAR && c->pushes >= MANY_PUSHES &&
        !(j->schedule.warmup_epochs > 0))
        w |= 1u << ADVICE_BIG_STEP;
    if (j->progress == PROGRESS_UPDATES && c->pushes < 0.9 * j->workers)
        w |= 1u << ADVICE_EARLY_DECAY;
    return w;
}

unsigned
advice_warn(const struct job *j, const struct candidate *c,
            const struct candidate *bsp, double spread)
{
    bool distance = is_policy(c->spec, "elasticbsp") &&
                    (!strstr(c->spec, "objective=") ||
                     strstr(c->spec, "objective=distance"));
    bool bounded = is_policy(c->spec, "ssp") || is_policy(c->spec, "dssp");
    bool favours_fast = spread > NEAR_EQUAL &&
                        c->rate > NEAR_EQUAL * bsp->rate &&
                        !is_policy(c->spec, "local");
    unsigned w = warn_of_training(j, c);

    if (distance && spread < NEAR_EQUAL &&
        c->r.superstep_iterations < SHORT_STEPS * (double)j->workers)
        w |= 1u << ADVICE_NEAR_EQUAL;
    if (distance && c->r.superstep_iterations > LONG_STEPS * (double)j->workers)
        w |= 1u << ADVICE_FAR_AHEAD;
    if (c->r.waiting_share > ADVICE_MUCH_WAITING)
        w |= 1u << ADVICE_WAITING;
    if (bounded && spread > UNEQUAL && c->rate < 1.15 * bsp->rate)
        w |= 1u << ADVICE_BOUND_HELPS_NOT;
    if (c->steps > 0)
        w |= 1u << ADVICE_DRIFT;
    if (c->r.dropped > 0 && j->assign.kind != ASSIGN_DYNAMIC)
        w |= 1u << ADVICE_DROPS;
    if (chooses_sizes(c->spec) &&
        (has_fixed_work(j) || j->assign.kind == ASSIGN_DIRICHLET))
        w |= 1u << ADVICE_OWN_SAMPLES;
    if (spread > UNEQUAL && advice_starves_batchnorm(j, c->spec))
        w |= 1u << ADVICE_SMALL_BATCHNORM;
    if (favours_fast && j->assign.kind == ASSIGN_DIRICHLET && j->assign.repeat)
        w |= 1u << ADVICE_OWN_SAMPLES;
    return w;
}

/* ---- candidates ---------------------------------------------------------- */

static uint32_t
count_steps(const char *spec)
{
    const char *option = strstr(spec, "steps=");

    return option ? (uint32_t)strtoul(strchr(option, '=') + 1, NULL, 10) : 0;
}

static uint64_t
count_bytes(const struct job *j)
{
    return job_get_segments(j)->n_params * sizeof(float);
}

/* In lockstep all workers share one of the job's mini-batches.  Makes an equal
 * share the mini-batch of the simulation, with the times that it takes. */
static void
divide_batch(struct sim_config *c)
{
    uint32_t share = (c->batch + c->n - 1) / c->n;
    double size = speed_size_factor(c->fixed, share, c->batch);

    c->unit_ns *= size;
    c->fixed /= size;
    c->batch = share;
}

/* The simulator knows no routes.  With them it shows only the computing of a
 * policy in lockstep, and routed_rate limits the result. */
static int
simulate(struct candidate *c, const struct job *j, struct profile *p,
         double routed_rate, struct err *err)
{
    struct policy_lib lib;
    struct sim_config config = {.n = p->n,
                                .policy = &lib,
                                .speeds = &p->speeds,
                                .unit_ns = p->unit_ns,
                                .net = p->net,
                                .path = p->path,
                                .iterations = (uint64_t)ITERATIONS * p->n,
                                .batch = j->batch,
                                .job = j,
                                .fixed = p->fixed,
                                .seed = SEED};
    double most_rate = INFINITY;
    int r;

    config.net.push_bytes = config.net.pull_bytes = count_bytes(j);
    if (policy_lib_open(&lib, c->spec, err) != 0)
        return -1;
    if (job_is_program(j) && (lib.p.offers & EBSP_OFFERS_SHARES)) {
        divide_batch(&config);
        if (routed_rate > 0) {
            config.path = NULL;
            most_rate = routed_rate;
        }
    }
    speeds_rewind(&p->speeds, SEED);
    r = sim_run(&config, &c->r, err);
    policy_lib_close(&lib);
    if (r != 0)
        return err_wrap(err, "%s", c->spec);
    if (c->r.seconds > 0)
        c->rate = fmin((double)c->r.samples / c->r.seconds, most_rate);
    if (c->r.updates > 0)
        c->pushes = (double)c->r.samples / j->batch / fmax(c->steps, 1) /
                    (double)c->r.updates;
    c->time = advice_predict(c);
    return 0;
}

/* The simulator lets fast workers take the samples of slow ones.  With fixed
 * work a run lasts until the slowest has done its part. */
static void
limit_rates(struct advice *a, const struct job *j, const struct profile *p)
{
    double ms = 0, most;

    for (uint32_t i = 0; i < p->n; i++)
        ms = fmax(ms, profile_get_ms(p, i));
    most = fmax(1000.0 * p->n * j->batch / ms, a->candidate[0].rate);
    for (size_t i = 0; i < a->n; i++) {
        struct candidate *c = &a->candidate[i];

        c->rate = fmin(c->rate, most);
        c->time = advice_predict(c);
    }
}

double
advice_get_age(const struct candidate *c)
{
    return c->r.mean_staleness * c->pushes;
}

double
advice_predict(const struct candidate *c)
{
    double stale = c->r.mean_staleness;
    double crowd = c->is_scaled ? SCALED_CROWD_COST : CROWD_COST;

    return c->rate > 0 ? pow(c->pushes * (1 + stale), crowd) *
                             pow(fmax(c->steps, 1), DRIFT_COST) *
                             (1 + STALE_COST * stale) / c->rate
                       : INFINITY;
}

size_t
advice_choose(const struct candidate *c, size_t n)
{
    double least = INFINITY;
    size_t best = 0;

    for (size_t i = 0; i < n; i++)
        if (!(c[i].warnings & UNSUITED))
            least = fmin(least, c[i].time);
    for (size_t i = 1; i < n; i++) {
        double age = advice_get_age(&c[i]), best_age = advice_get_age(&c[best]);

        if (c[i].time > ADVICE_EQUAL * least || c[i].warnings & UNSUITED)
            continue;
        if (c[best].time > ADVICE_EQUAL * least || age < best_age ||
            (age <= best_age && c[i].time < c[best].time))
            best = i;
    }
    return best;
}

/* Unless the job cannot use the policy, or it is recommended anyway. */
static void
add_alternative(struct advice *a, const char *name, const char *when)
{
    for (size_t i = 0; i < a->n; i++) {
        const struct candidate *c = &a->candidate[i];

        if (i != a->best && is_policy(c->spec, name)) {
            a->alternative[a->n_alternatives++] =
                (struct alternative){c->spec, when, c->time};
            return;
        }
    }
}

static void
add_alternatives(struct advice *a, const struct job *j)
{
    add_alternative(a, "fedbuff",
                    "traffic counts: it sends a tenth for each sample, and "
                    "nobody waits");
    add_alternative(a, "blend",
                    "traffic counts, and each model that arrives is to be "
                    "merged at once");
    if (j->graph) /* the models of programs cannot be mixed */
        a->alternative[a->n_alternatives++] = (struct alternative){
            "adpsgd", "no server is to carry the models: workers mix in pairs",
            NAN};
}

/* Does the server's link need longer for the pushes of a round than any worker
 * needs to compute and send one, with the link to itself? */
static bool
is_server_bound(const struct profile *p, double bytes)
{
    if (!(p->net.bytes_per_s > 0))
        return false;
    for (uint32_t i = 0; i < p->n; i++) {
        struct sim_path own = p->path ? p->path[i] : (struct sim_path){0, 0};
        double rate = fmin(p->net.bytes_per_s,
                           own.bytes_per_s > 0 ? own.bytes_per_s : INFINITY);
        double delay_ns = (double)p->net.latency_ns + (double)own.latency_ns;
        double alone_s =
            profile_get_ms(p, i) / 1e3 + delay_ns / 1e9 + bytes / rate;

        if (alone_s >= p->n * bytes / p->net.bytes_per_s)
            return false;
    }
    return true;
}

/* Would a run of the job refuse the policy?  A plugin that cannot be opened is
 * left to the simulation, which reports that. */
static bool
is_refused(const struct job *j, const char *spec)
{
    struct job tried = *j;
    struct policy_lib lib;
    struct policy_traits traits;
    bool refused;

    if (policy_lib_open(&lib, spec, NULL) != 0)
        return false;
    tried.program.is_lockstep = lib.p.offers & EBSP_OFFERS_SHARES;
    refused = (j->program.is_ddp && !tried.program.is_lockstep) ||
              policy_fit_rehearse(&tried, &lib, false, &traits, NULL) != 0;
    policy_lib_close(&lib);
    return refused;
}

int
advice_make(struct advice *a, const struct job *j, const struct profile *p,
            struct err *err)
{
    struct profile mine = *p; /* a copy: its speeds advance */
    double spread = profile_get_spread(p);

    *a = (struct advice){
        .candidate = mem_alloc(ARRAY_LEN(ladder), sizeof *a->candidate)};
    if (!a->candidate)
        return err_nomem(err);
    if (advice_make_plan(a, j, p, err) != 0) {
        advice_release(a);
        return -1;
    }
    for (size_t i = 0; i < ARRAY_LEN(ladder); i++) {
        struct candidate *c = &a->candidate[a->n];

        /* a single worker has no use for other policies */
        if (i > 0 && p->n == 1)
            break;
        /* Every program can use the first policy, bsp. */
        if (i > 0 && job_is_program(j) && is_refused(j, ladder[i]))
            continue;
        c->spec = ladder[i];
        c->steps = count_steps(c->spec);
        c->is_scaled = j->lr_scaling == LR_SCALING_LINEAR;
        if (simulate(c, j, &mine, a->routed_rate, err) != 0) {
            advice_release(a);
            return -1;
        }
        a->n++;
    }
    if (has_fixed_work(j))
        limit_rates(a, j, p);
    for (size_t i = 0; i < a->n; i++)
        a->candidate[i].warnings =
            advice_warn(j, &a->candidate[i], &a->candidate[0], spread);
    a->best = advice_choose(a->candidate, a->n);
    if (spread > UNEQUAL)
        add_alternatives(a, j);
    if (j->graph && is_server_bound(p, (double)count_bytes(j)))
        a->alternative[a->n_alternatives++] =
            (struct alternative){"gossip",
                                 "the server's link is not to be the limit: "
                                 "workers mix with their neighbours",
                                 NAN};
    return 0;
}

void
advice_release(struct advice *a)
{
    mem_free(a->candidate);
    *a = (struct advice){.candidate = NULL};
}
