/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the whole network in each way, so that caches are as full and
 * neighbouring layouts are the same as in training.  Takes the time of every
 * operation, and chooses the fastest way for each pass of each layer.  When the
 * time limit is reached, unmeasured passes keep the default (plan_choose.c). */
#include "nn/cpu/tune.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/shortage.h"
#include "nn/cpu/par.h"
#include "nn/cpu/tune_times.h"
#include "nn/dummy.h"
#include "nn/layers/conv2d.h"
#include "nn/layers/types.h"
#include "nn/plan.h"

#include <stdint.h>
#include <string.h>

/* Without `full`: mini-batches of at most this many operations; more if a layer
 * would be too small to measure. */
#define QUICK_FLOP    1e10
#define QUICK_SAMPLES ((size_t)16)
#define QUICK_STEPS   4
#define LONG_NS       (NS_PER_S / 40) /* slower plans run only twice */
#define FULL_STEPS    8
/* Time for all measurements.  On a busy machine, wall-clock time may be BUSY
 * times as long. */
#define QUICK_NS (5 * NS_PER_S)
#define FULL_NS  (60 * NS_PER_S)
#define BUSY     1.8
/* Operations per second of one thread on an ordinary machine, and how often the
 * network runs in all.  If the time is too short for that, fewer samples are
 * used. */
#define USUAL_FLOPS 6e10
#define USUAL_RUNS  8
/* Convolutions with fewer operations per step are not tuned. */
#define USEFUL_FLOP 2e8
/* A way this many times as slow in its first run is not tried again. */
#define HOPELESS 1.5

struct tuner {
    struct graph *graph;
    const struct tune_options *options;
    size_t n;
    struct dnn dnn;
    struct dummy dummy;
    struct tune_times trial, images[N_IMAGES];
    int64_t limit_ns, start, day_start; /* start: of plan_clock_ns */
    int to_try;                         /* ways not yet tried */
    bool is_complete; /* the last way has run a whole step, or is unused */
    int percent;      /* as last reported; -1: nothing is reported */
};

bool
tune_is_useful(const struct graph *g, const struct tune_options *o)
{
    double flop = 0;

    for (size_t i = 0; i < g->n; i++)
        if (g->layer[i].type == &layer_conv2d)
            flop += 3 * g->layer[i].flop;
    return flop * (double)o->batch >= USEFUL_FLOP;
}

static int64_t
limit_ns(const struct tune_options *o)
{
    if (o->limit_ns > 0)
        return o->limit_ns;
    return o->full ? FULL_NS : QUICK_NS;
}

/* Operations per second of all threads. */
static double
usual_flops(const struct tune_options *o)
{
    return USUAL_FLOPS * (o->threads > 1 ? o->threads : 1);
}

static int
count_ways(const struct tune_options *o)
{
    return o->exact ? 1 : 2 + dnn_has_winograd();
}

size_t
tune_samples(const struct graph *g, const struct tune_options *o)
{
    double step = 3 * g->flop;
    double quick = QUICK_FLOP / step;
    double most = (double)limit_ns(o) / 1e9 * usual_flops(o) / USUAL_RUNS;
    size_t n = o->batch;

    if (!o->full && n > QUICK_SAMPLES && (double)n > quick)
        n = quick > (double)QUICK_SAMPLES ? (size_t)quick : QUICK_SAMPLES;
    if ((double)n * step > most)
        n = most > step ? (size_t)(most / step) : 1;
    return n;
}

double
tune_seconds(const struct graph *g, const struct tune_options *o)
{
    const double limit = (double)limit_ns(o) / 1e9;
    double run = (double)tune_samples(g, o) * 3 * g->flop / usual_flops(o);
    double runs = (o->full ? FULL_STEPS : QUICK_STEPS) * run;
    const double few = (double)LONG_NS / 1e9 + run;

    if (!o->full && runs > few)
        runs = few > 2 * run ? few : 2 * run;
    runs *= 2 * count_ways(o);
    return runs < limit ? runs : limit;
}

static void
tuner_release(struct tuner *t)
{
    tune_times_release(&t->trial);
    for (int i = 0; i < N_IMAGES; i++)
        tune_times_release(&t->images[i]);
    dummy_release(&t->dummy);
    dnn_close(&t->dnn);
}

static int
tuner_init(struct tuner *t, struct graph *g, const struct tune_options *o,
           struct err *err)
{
    memset(t, 0, sizeof *t);
    t->graph = g;
    t->options = o;
    t->n = tune_samples(g, o);
    t->limit_ns = limit_ns(o);
    t->to_try = 2 * count_ways(o);
    t->percent = o->progress && tune_seconds(g, o) > TUNE_SLOW_S ? 0 : -1;
    if (t->percent == 0)
        o->progress(o->ctx, 0);
    if (dnn_open(&t->dnn, err) != 0 || tune_times_init(&t->trial, g, err) != 0)
        return -1;
    for (int i = 0; i < N_IMAGES; i++)
        if (tune_times_init(&t->images[i], g, err) != 0)
            return -1;
    return dummy_init(&t->dummy, g, t->n, err);
}

static int64_t
spent_ns(const struct tuner *t)
{
    int64_t own = plan_clock_ns() - t->start;
    int64_t day = (int64_t)((double)(clock_now_ns() - t->day_start) / BUSY);

    return own > day ? own : day;
}

static void
report(struct tuner *t, int percent)
{
    if (t->percent >= 0 && percent > t->percent) {
        t->percent = percent;
        t->options->progress(t->options->ctx, percent);
    }
}

/* It is asked before each operation, so it reports the progress, too: the part
 * of the time that is used, or of the ways that are tried if that is more. */
static bool
is_over(void *ctx)
{
    struct tuner *t = ctx;
    const int64_t spent = spent_ns(t),
                  ways = 2 * (int64_t)count_ways(t->options);

    if (spent >= t->limit_ns)
        return true;
    report(t, (int)(99 * spent / t->limit_ns));
    report(t, (int)(99 * (ways - t->to_try) / ways));
    return false;
}

/* Should a plan that has run s times since `start` run again?  `share`: its
 * part of the remaining time; `than`: the best times so far, or NULL. */
static bool
goes_on(struct tuner *t, int s, int64_t start, int64_t share,
        const struct tune_times *than)
{
    int64_t spent = spent_ns(t) - start;

    if (s == 0)
        return true;
    if (s >= (t->options->full ? FULL_STEPS : QUICK_STEPS) ||
        spent + spent / s > share)
        return false;
    if (spent <= LONG_NS)
        return true;
    /* The first run finds cold caches: run at least twice. */
    return t->options->full ||
           (s < 2 && (!than || tune_times_wins_any(&t->trial, than, HOPELESS)));
}

/* Is this the last of the ways that are measured? */
static bool
is_last(const struct tuner *t, enum way way)
{
    return way == (t->options->exact ? WAY_DIRECT : WAY_OWN);
}

/* Runs a plan several times; t->trial gets the best time of each operation. */
static int
time_plan(struct tuner *t, struct plan *p, char *arena, enum way way,
          const struct tune_times *than, struct err *err)
{
    int64_t *spent = mem_alloc(2 * p->n_ops, sizeof *spent);
    int64_t *best = spent + p->n_ops;
    const int64_t start = spent_ns(t);
    const int64_t share = (t->limit_ns - start) / t->to_try;
    int r = spent ? 0 : err_nomem(err);
    size_t n_ran = 0;

    p->spent_ns = spent;
    p->stop = is_over;
    p->stop_ctx = t;
    for (int s = 0; r == 0 && goes_on(t, s, start, share, than); s++) {
        r = dummy_step(&t->dummy, p, arena, err);
        if (r == 0)
            plan_keep_best(p, best);
        n_ran = s == 0 ? p->n_ran : n_ran;
        tune_times_enter(&t->trial, p, best, n_ran);
    }
    t->is_complete |= is_last(t, way) && n_ran == p->n_ops;
    p->spent_ns = NULL;
    p->stop = NULL;
    mem_free(spent);
    return r;
}

/* Does a plan use the algorithm of this way anywhere? */
static bool
has_way(const struct plan *p, enum way way)
{
    for (size_t i = 0; i < p->n_ops; i++)
        if (conv_get_method(&p->op[i]) != BY_DIRECT)
            return true;
    return way == WAY_DIRECT;
}

/* Measures all convolutions in one way, and compares them with the best so
 * far. */
static int
time_way(struct tuner *t, enum images images, enum way way, struct err *err)
{
    struct tune_times *to = &t->images[images];
    struct ways *w = &t->graph->ways;
    char *arena = NULL;
    struct plan *p;
    int r = 0;

    w->images = images;
    for (size_t i = 0; i < t->graph->n; i++)
        memset(w->layer[i].pass, (int)way, sizeof w->layer[i].pass);
    p = plan_new(t->graph, &t->dnn, t->n, true, err);
    if (!p)
        return -1;
    if (has_way(p, way)) {
        arena = mem_alloc_aligned(p->arena_bytes);
        r = arena ? time_plan(t, p, arena, way, way == WAY_DIRECT ? NULL : to,
                              err)
                  : shortage_fail(err, "the activations of a mini-batch");
        if (r == 0)
            tune_times_take(to, &t->trial, way);
    } else {
        t->is_complete |= is_last(t, way);
    }
    t->to_try--;
    mem_free(arena);
    plan_free(p);
    return r;
}

/* Measures the other ways with this layout. */
static int
time_others(struct tuner *t, enum images images, struct err *err)
{
    for (int way = WAY_DIRECT + 1; !t->options->exact && way < N_WAYS; way++) {
        if (way == WAY_WINOGRAD && !dnn_has_winograd())
            continue;
        if (is_over(t))
            break;
        if (time_way(t, images, (enum way)way, err) != 0)
            return -1;
    }
    return 0;
}

/* Chooses the layout.  One that was not measured completely is not chosen. */
static int
choose_images(struct tuner *t, enum images rule, enum images *best,
              struct err *err)
{
    enum images other = rule == IMAGES_NHWC ? IMAGES_BLOCKED : IMAGES_NHWC;
    double direct;

    *best = rule;
    if (time_way(t, rule, WAY_DIRECT, err) != 0)
        return -1;
    direct = tune_times_total(&t->images[rule]);
    if (time_others(t, rule, err) != 0)
        return -1;
    if (is_over(t))
        return 0;
    if (time_way(t, other, WAY_DIRECT, err) != 0)
        return -1;
    if (is_over(t) || tune_times_total(&t->images[other]) > HOPELESS * direct)
        return 0;
    if (time_others(t, other, err) != 0)
        return -1;
    if (!is_over(t) && tune_times_total(&t->images[other]) <
                           BETTER * tune_times_total(&t->images[rule]))
        *best = other;
    return 0;
}

static int
choose(struct tuner *t, struct err *err)
{
    struct ways *w = &t->graph->ways;
    enum images best;

    t->start = plan_clock_ns();
    t->day_start = clock_now_ns();
    w->images = IMAGES_RULE;
    if (choose_images(t,
                      plan_choose_images(t->graph) == DNN_NHWC ? IMAGES_NHWC
                                                               : IMAGES_BLOCKED,
                      &best, err) != 0)
        return -1;
    w->images = best;
    for (size_t i = 0; i < t->graph->n; i++)
        for (int k = 0; k < N_PASSES; k++)
            w->layer[i].pass[k] = (unsigned char)t->images[best].best[i][k];
    return 0;
}

int
tune_graph(struct graph *g, const struct tune_options *o, bool *is_cut_short,
           struct err *err)
{
    struct ways before = g->ways;
    int threads = par_set_threads(o->threads), r;
    struct tuner t;

    g->ways = (struct ways){.layer = mem_alloc(g->n, sizeof *before.layer)};
    r = tuner_init(&t, g, o, err);
    if (!g->ways.layer)
        r = err_nomem(err);
    if (r == 0)
        r = choose(&t, err);
    if (r != 0) {
        mem_free(g->ways.layer);
        g->ways = before;
    } else {
        mem_free(before.layer);
    }
    *is_cut_short = r == 0 && !t.is_complete;
    tuner_release(&t);
    report(&t, *is_cut_short ? TUNE_CUT_SHORT : 100);
    par_set_threads(threads);
    return r;
}

void
tune_machine(struct buf *to)
{
    dnn_machine(to);
}
