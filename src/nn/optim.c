/* SPDX-License-Identifier: Apache-2.0 */
#include "nn/optim.h"

#include "base/err.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/shortage.h"
#include "base/vec.h"
#include "nn/cpu/cache.h"
#include "nn/cpu/par.h"
#include "nn/optim_kernels.h"

#include <math.h>
#include <string.h>

#define MAX_PLANES 3

/* Larger rates are typing errors; smaller ones stay finite as floats. */
#define MAX_RATE 1e6

/* As in torch.nn.utils.clip_grad_norm_: prevents a division by 0. */
#define NORM_EPSILON 1e-6
/* For `normalize`, whose steps must keep their length when gradients vanish. */
#define UNIT_EPSILON 1e-12

#define MAX_ACCUMULATE (1 << 20)
#define EVEN_OMEGA     0.5

struct optim {
    struct optim_config config;
    struct segtab table;
    float *plane[MAX_PLANES];
    int n_planes;
    uint64_t count; /* updates done */
    /* Only the optimizer of a program has these; otherwise they are NULL. */
    struct optim_config *group; /* [config.n_groups] */
    uint64_t *counts;           /* [table.n] */
    bool *is_pushed;            /* [table.n], for the next update */
};

/* ---- "optimizer" of a job ---- */

const char *const optim_kind_names[] = {"sgd", "adam", "adamw", NULL};

enum momentum_of { OF_GRADIENT, OF_MOVEMENT, OF_MIX };
const char *const optim_momentum_names[] = {"gradient", "movement", "mix",
                                            NULL};

static const char *const sgd_keys[] = {
    "type",      "lr",         "momentum",     "nesterov", "weight_decay",
    "clip_norm", "clip_value", "normalize",    "proximal", "momentum_of",
    "omega",     "tracking",   "adaptive_mix", NULL};
static const char *const adam_keys[] = {
    "type",         "lr",           "beta1",      "beta2",     "epsilon",
    "weight_decay", "clip_norm",    "clip_value", "normalize", "proximal",
    "accumulate",   "adaptive_mix", NULL};
static const char *const outer_sgd_keys[] = {"type",     "lr",     "momentum",
                                             "nesterov", "scaled", NULL};
static const char *const outer_adam_keys[] = {
    "type", "lr", "beta1", "beta2", "epsilon", "weight_decay", NULL};

static int
above_zero(const struct jcur *c, const char *key, double v, struct err *err)
{
    struct jcur at = jcur_key(c, key);

    /* updates compute in single precision */
    return (float)v > 0
               ? 0
               : jcur_fail(&at, err, "expected a number above 0, got %g", v);
}

/* A decay factor; 1 would never forget. */
static int
below_one(const struct jcur *c, const char *key, double *v, struct err *err)
{
    struct jcur at = jcur_key(c, key);

    if (jcur_num_or(c, key, 0, 1, v, err) != 0)
        return -1;
    return (float)*v < 1
               ? 0
               : jcur_fail(&at, err, "expected a number below 1, got %g", *v);
}

static int
read_kind(struct optim_config *c, const struct jcur *o,
          const char *const *of_sgd, const char *const *of_adam,
          struct err *err)
{
    int kind = OPTIM_SGD;

    *c = (struct optim_config){.beta1 = 0.9, .beta2 = 0.999, .epsilon = 1e-8};
    if (jcur_enum_or(o, "type", optim_kind_names, &kind, err) != 0 ||
        jcur_object(o, kind == OPTIM_SGD ? of_sgd : of_adam, err) != 0)
        return -1;
    c->kind = (enum optim_kind)kind;
    if (c->kind == OPTIM_ADAMW)
        c->weight_decay = 0.01; /* PyTorch's default */
    return 0;
}

/* "lr" is required unless c has one. */
static int
read_numbers(struct optim_config *c, const struct jcur *o, struct err *err)
{
    if ((c->lr > 0 ? jcur_num_or : jcur_num)(o, "lr", 0, MAX_RATE, &c->lr,
                                             err) != 0 ||
        above_zero(o, "lr", c->lr, err) != 0 ||
        below_one(o, "momentum", &c->momentum, err) != 0 ||
        jcur_bool_or(o, "nesterov", &c->nesterov, err) != 0 ||
        jcur_num_or(o, "weight_decay", 0, MAX_RATE, &c->weight_decay, err) !=
            0 ||
        below_one(o, "beta1", &c->beta1, err) != 0 ||
        below_one(o, "beta2", &c->beta2, err) != 0 ||
        jcur_num_or(o, "epsilon", 0, 1, &c->epsilon, err) != 0 ||
        above_zero(o, "epsilon", c->epsilon, err) != 0 ||
        jcur_num_or(o, "clip_norm", 0, INFINITY, &c->clip_norm, err) != 0 ||
        jcur_num_or(o, "clip_value", 0, MAX_RATE, &c->clip_value, err) != 0)
        return -1;
    if (c->nesterov && !(c->momentum > 0)) {
        struct jcur at = jcur_key(o, "nesterov");

        return jcur_fail(&at, err, "needs a \"momentum\" above 0");
    }
    return 0;
}

/* The keys that change what an update takes for its gradient. */
static int
read_gradient(struct optim_config *c, const struct jcur *o, struct err *err)
{
    struct jcur normalize = jcur_key(o, "normalize");
    int64_t accumulate = 1;

    if (jcur_bool_or(o, "normalize", &c->normalize, err) != 0 ||
        jcur_num_or(o, "proximal", 0, MAX_RATE, &c->proximal, err) != 0 ||
        jcur_int_or(o, "accumulate", 1, MAX_ACCUMULATE, &accumulate, err) != 0)
        return -1;
    c->accumulate = (uint32_t)accumulate;
    if (c->normalize && (c->clip_norm > 0 || c->clip_value > 0))
        return jcur_fail(&normalize, err,
                         "takes the place of \"clip_norm\" and \"clip_value\": "
                         "set them to 0");
    return 0;
}

static int
read_momentum_of(struct optim_config *c, const struct jcur *o, struct err *err)
{
    struct jcur at = jcur_key(o, "momentum_of"), omega = jcur_key(o, "omega");
    int of = OF_GRADIENT;

    c->omega = EVEN_OMEGA;
    if (jcur_enum_or(o, "momentum_of", optim_momentum_names, &of, err) != 0 ||
        jcur_num_or(o, "omega", 0, 1, &c->omega, err) != 0)
        return -1;
    if (c->omega != EVEN_OMEGA && of != OF_MIX)
        return jcur_fail(&omega, err, "needs \"momentum_of\": \"mix\"");
    if (of == OF_GRADIENT)
        return 0;
    if (c->nesterov)
        return jcur_fail(&at, err, "\"%s\" excludes \"nesterov\"",
                         optim_momentum_names[of]);
    *(of == OF_MIX ? &c->mix_momentum : &c->movement) = c->momentum;
    c->momentum = 0;
    return 0;
}

static int
read_decentralized(struct optim_config *c, const struct jcur *o,
                   struct err *err)
{
    struct jcur tracking = jcur_key(o, "tracking");

    if (jcur_bool_or(o, "tracking", &c->tracking, err) != 0 ||
        below_one(o, "adaptive_mix", &c->adaptive_mix, err) != 0)
        return -1;
    if (c->tracking && c->momentum > 0)
        return jcur_fail(&tracking, err, "needs a \"momentum\" of 0");
    return read_momentum_of(c, o, err);
}

int
optim_config_parse(struct optim_config *c, const struct jcur *o,
                   struct err *err)
{
    if (read_kind(c, o, sgd_keys, adam_keys, err) != 0 ||
        read_numbers(c, o, err) != 0 || read_gradient(c, o, err) != 0)
        return -1;
    return read_decentralized(c, o, err);
}

const char *
optim_config_find_peer_key(const struct optim_config *c)
{
    if (c->tracking)
        return "tracking";
    if (c->movement > 0 || c->mix_momentum > 0)
        return "momentum_of";
    return c->adaptive_mix > 0 ? "adaptive_mix" : NULL;
}

int
optim_config_parse_outer(struct optim_config *c, const struct jcur *o,
                         struct err *err)
{
    *c = (struct optim_config){0};
    if (!o->v)
        return 0;
    if (read_kind(c, o, outer_sgd_keys, outer_adam_keys, err) != 0)
        return -1;
    if (c->kind == OPTIM_SGD)
        c->lr = 1;
    if (read_numbers(c, o, err) != 0 ||
        jcur_bool_or(o, "scaled", &c->scaled, err) != 0)
        return -1;
    if (c->kind == OPTIM_SGD && c->lr == 1 && c->momentum == 0)
        c->lr = 0;
    return 0;
}

/* ---- state ---- */

static int
planes_of(const struct optim_config *c)
{
    if (c->kind != OPTIM_SGD)
        return c->accumulate > 1 ? 3 : 2;
    return c->momentum > 0 ? 1 : 0;
}

static bool
alloc_groups(struct optim *o)
{
    o->group = mem_alloc(o->config.n_groups, sizeof *o->group);
    o->counts = mem_alloc(o->table.n, sizeof *o->counts);
    o->is_pushed = mem_alloc(o->table.n, sizeof *o->is_pushed);
    for (uint32_t g = 0; o->group && g < o->config.n_groups; g++)
        o->group[g] = o->config;
    return o->group && o->counts && o->is_pushed;
}

struct optim *
optim_new(const struct optim_config *c, const struct segtab *t, struct err *err)
{
    struct optim *o = mem_alloc(1, sizeof *o);
    bool ok;

    if (!o) {
        err_nomem(err);
        return NULL;
    }
    o->config = *c;
    o->table = *t;
    o->n_planes = planes_of(c);
    ok = c->n_groups == 0 || alloc_groups(o);
    for (int i = 0; ok && i < o->n_planes; i++) {
        o->plane[i] = mem_alloc_aligned(t->n_floats * sizeof(float));
        ok = o->plane[i];
    }
    if (ok)
        return o;
    shortage_fail(err, "the state of the optimizer");
    optim_free(o);
    return NULL;
}

void
optim_free(struct optim *o)
{
    if (!o)
        return;
    for (int i = 0; i < MAX_PLANES; i++)
        mem_free(o->plane[i]);
    mem_free(o->group);
    mem_free(o->counts);
    mem_free(o->is_pushed);
    mem_free(o);
}

int
optim_planes(const struct optim *o)
{
    return o->n_planes;
}

const char *
optim_plane_name(const struct optim *o, int plane)
{
    static const char *const of_adam[MAX_PLANES] = {
        "first_moment", "second_moment", "mean_gradient"};

    return o->config.kind == OPTIM_SGD ? "momentum" : of_adam[plane];
}

float *
optim_plane(struct optim *o, int plane)
{
    return o->plane[plane];
}

uint64_t
optim_get_count(const struct optim *o)
{
    return o->count;
}

void
optim_set_count(struct optim *o, uint64_t n_updates)
{
    o->count = n_updates;
}

/* ---- of a program ---- */

struct optim_config *
optim_get_group(struct optim *o, uint32_t group)
{
    return &o->group[group];
}

void
optim_mark_push(struct optim *o, const uint8_t *absent)
{
    for (size_t i = 0; i < o->table.n; i++)
        o->is_pushed[i] |= !absent || !absent[i];
}

void
optim_mark_tensor(struct optim *o, size_t i)
{
    if (o->is_pushed)
        o->is_pushed[i] = true;
}

void
optim_clear_marks(struct optim *o)
{
    if (o->is_pushed)
        memset(o->is_pushed, 0, o->table.n * sizeof *o->is_pushed);
}

bool
optim_is_absent(const struct optim *o, const struct segment *seg)
{
    return o->is_pushed && !o->is_pushed[seg - o->table.seg];
}

uint64_t *
optim_get_counts(struct optim *o)
{
    return o->counts;
}

/* ---- updates ---- */

double
optim_square_norm(const struct segtab *t, const float *grad, size_t first,
                  size_t end)
{
    double sum = 0;

    for (const struct segment *s = t->seg; s < t->seg + t->n; s++) {
        size_t at, n = segment_clip(s, first, end, &at);

        if (s->kind != SEGMENT_STAT && n > 0)
            sum += vec_sumsq(grad + at, n);
    }
    return sum;
}

double
optim_norm(const struct segtab *t, const float *grad)
{
    return sqrt(optim_square_norm(t, grad, 0, SIZE_MAX));
}

double
optim_square_distance(const struct segtab *t, const float *a, const float *b,
                      size_t first, size_t end)
{
    double sum = 0;

    for (const struct segment *s = t->seg; s < t->seg + t->n; s++) {
        size_t at, n = segment_clip(s, first, end, &at);

        if (s->kind != SEGMENT_STAT)
            sum += vec_square_distance(a + at, b + at, n);
    }
    return sum;
}

/* base^n by squaring: pow() may differ in the last bit between C libraries. */
static double
power(double base, uint64_t n)
{
    double r = 1;

    for (; n > 0; n >>= 1) {
        if (n & 1)
            r *= base;
        base *= base;
    }
    return r;
}

bool
optim_needs_norm(const struct optim *o)
{
    return o->config.clip_norm > 0 || o->config.normalize;
}

double
optim_get_factor(const struct optim *o, double norm)
{
    double factor = o->config.clip_norm / (norm + NORM_EPSILON);

    if (o->config.normalize)
        return 1 / (norm + UNIT_EPSILON);
    return factor < 1 || isnan(factor) ? factor : 1;
}

void
optim_clip_value(const struct optim *o, const struct segment *s, float *g,
                 size_t n)
{
    if (o->config.clip_value > 0 && s->kind != SEGMENT_STAT)
        kernel_clamp(g, (float)o->config.clip_value, n);
}

/* The factors of update t, from 1. */
static void
fill_step(const struct optim_config *c, uint64_t t, double lr,
          double clip_factor, struct optim_step *step)
{
    uint64_t k = c->accumulate > 1 ? c->accumulate : 1;
    uint64_t window = (t + k - 1) / k, place = (t - 1) % k + 1; /* from 1 */

    step->lr = lr;
    step->sgd = (struct sgd_factors){.scale = (float)clip_factor,
                                     .lr = (float)lr,
                                     .momentum = (float)c->momentum};
    step->adam = (struct adam_factors){
        .scale = (float)clip_factor,
        .keep = 1,
        .beta1 = (float)c->beta1,
        .beta2 = (float)c->beta2,
        .rest1 = (float)(1 - c->beta1),
        .rest2 = (float)(1 - c->beta2),
        .step = (float)(lr / (1 - power(c->beta1, window))),
        .unbias = (float)(1 / sqrt(1 - power(c->beta2, window))),
        .epsilon = (float)c->epsilon,
        .share = 1.0f / (float)place,
        .stores = place == k,
    };
}

void
optim_begin(struct optim *o, double lr, double clip_factor,
            struct optim_step *step)
{
    for (size_t i = 0; o->counts && i < o->table.n; i++)
        o->counts[i] += o->is_pushed[i];
    fill_step(&o->config, ++o->count, lr, clip_factor, step);
}

static void
sgd_move(struct optim *o, const struct optim_config *c,
         const struct sgd_factors *f, size_t at, size_t n, float *p,
         const float *g)
{
    if (!(c->momentum > 0))
        kernel_sgd(p, g, f, n);
    else if (c->nesterov)
        kernel_nesterov(p, g, o->plane[0] + at, f, n);
    else
        kernel_momentum(p, g, o->plane[0] + at, f, n);
}

void
optim_move(struct optim *o, const struct optim_step *step,
           const struct segment *s, size_t first, size_t n, float *p, float *g)
{
    const struct optim_config *c = o->group ? &o->group[s->group] : &o->config;
    double decay = s->kind == SEGMENT_WEIGHT ? c->weight_decay : 0;
    struct optim_step f = *step;
    size_t at = s->offset + first;

    if (s->frozen)
        return;
    if (s->kind == SEGMENT_STAT) {
        kernel_approach(p, g, (float)s->momentum, n);
        return;
    }
    optim_clip_value(o, s, g, n);
    if (o->group)
        fill_step(c, o->counts[s - o->table.seg], step->lr * c->lr,
                  (double)step->sgd.scale, &f);
    f.sgd.decay = (float)decay;
    f.adam.decay = c->kind == OPTIM_ADAM ? (float)decay : 0;
    f.adam.keep = c->kind == OPTIM_ADAMW ? (float)(1 - f.lr * decay) : 1;
    if (c->kind == OPTIM_SGD)
        sgd_move(o, c, &f.sgd, at, n, p, g);
    else if (c->accumulate > 1)
        kernel_accum_adam(p, g, o->plane[0] + at, o->plane[1] + at,
                          o->plane[2] + at, &f.adam, n);
    else
        kernel_adam(p, g, o->plane[0] + at, o->plane[1] + at, &f.adam, n);
}

struct update {
    struct optim *o;
    struct optim_step step;
    float *params, *grad;
};

/* A thread takes a part of every segment, in whole cache lines. */
static void
move_share(void *ctx, size_t thread, size_t threads)
{
    const struct update *u = ctx;
    const struct segtab *t = &u->o->table;

    for (const struct segment *s = t->seg; s < t->seg + t->n; s++) {
        size_t first,
            n = par_share(s->count, CACHE_LINE, thread, threads, &first);

        optim_move(u->o, &u->step, s, first, n, u->params + s->offset + first,
                   u->grad + s->offset + first);
    }
}

void
optim_update(struct optim *o, float *params, float *grad, double lr,
             int threads)
{
    const struct segtab *t = &o->table;
    struct update u = {.o = o, .params = params, .grad = grad};
    const int before = par_set_threads(threads);
    double factor = 1;

    if (optim_needs_norm(o)) {
        for (size_t i = 0; i < t->n; i++)
            optim_clip_value(o, &t->seg[i], grad + t->seg[i].offset,
                             t->seg[i].count);
        factor = optim_get_factor(o, optim_norm(t, grad));
    }
    optim_begin(o, lr, factor, &u.step);
    par_each(move_share, &u);
    par_set_threads(before);
}

void
optim_add_proximal(const struct optim *o, const float *params,
                   const float *base, float *grad)
{
    const struct segtab *t = &o->table;

    if (o->config.proximal == 0)
        return;
    for (const struct segment *s = t->seg; s < t->seg + t->n; s++)
        if (s->kind != SEGMENT_STAT)
            vec_add_difference(grad + s->offset, (float)o->config.proximal,
                               params + s->offset, base + s->offset, s->count);
}
