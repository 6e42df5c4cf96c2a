/* SPDX-License-Identifier: Apache-2.0 */
/* Convolutions by our own algorithms, as operations of a plan. */
#include "base/err.h"
#include "base/mem.h"
#include "nn/cpu/conv/igemm.h"
#include "nn/cpu/conv/stem.h"
#include "nn/cpu/conv/wino.h"
#include "nn/cpu/par.h"
#include "nn/layers/conv2d.h"

#include <string.h>

/* One pass of a convolution. */
struct shapes {
    const struct simd *simd;
    const struct window *window;
    const struct dnn_layout *src, *dst;
    enum pass pass;
};

union prepared {
    struct wino wino;
    struct igemm igemm;
    struct stem stem;
};

struct conv_algorithm {
    const char *how;
    enum conv_method method;
    bool (*fits)(const struct shapes *s);
    /* Does `run` follow is_added and mask of its output?  NULL: always. */
    bool (*can_add)(const union prepared *c);
    /* Returns the floats of scratch memory that the pass needs. */
    size_t (*prepare)(union prepared *c, const struct shapes *s);
    void (*run)(const union prepared *c, const float *x, const float *filters,
                const struct pixel_output *out, float *scratch);
    void (*filter_grad)(const union prepared *c, const float *x, const float *g,
                        float *to_filters, float *to_bias, float *scratch);
};

/* ---- the algorithms ---- */

static bool
fits_wino(const struct shapes *s)
{
    const struct window *w = s->window;

    return wino_fits(s->src, s->dst, w->kernel, w->stride, w->dilation, 1);
}

static size_t
prepare_wino(union prepared *c, const struct shapes *s)
{
    struct wino w;

    wino_init(&w, s->src, s->dst, (int)s->window->kernel[0], s->window->pad,
              par_get_threads());
    c->wino = w;
    if (s->pass == PASS_DATA)
        wino_init_data(&c->wino, &w);
    return s->pass == PASS_WEIGHTS ? wino_grad_floats(&c->wino)
                                   : wino_run_floats(&c->wino);
}

static bool
can_add_wino(const union prepared *c)
{
    return wino_can_add(&c->wino);
}

static void
run_wino(const union prepared *c, const float *x, const float *filters,
         const struct pixel_output *out, float *scratch)
{
    wino_run(&c->wino, x, filters, out, scratch);
}

static void
grad_wino(const union prepared *c, const float *x, const float *g,
          float *to_filters, float *to_bias, float *scratch)
{
    wino_filter_grad(&c->wino, x, g, to_filters, to_bias, scratch);
}

static bool
fits_igemm(const struct shapes *s)
{
    return igemm_fits(s->simd, s->src, s->dst, s->window);
}

static size_t
prepare_igemm(union prepared *c, const struct shapes *s)
{
    igemm_init(&c->igemm, s->simd, s->src, s->dst, s->window,
               par_get_threads());
    if (s->pass == PASS_DATA)
        igemm_init_data(&c->igemm);
    return s->pass == PASS_WEIGHTS ? igemm_grad_floats(&c->igemm)
                                   : igemm_run_floats(&c->igemm);
}

static void
run_igemm(const union prepared *c, const float *x, const float *filters,
          const struct pixel_output *out, float *scratch)
{
    igemm_run(&c->igemm, x, filters, out, scratch);
}

static void
grad_igemm(const union prepared *c, const float *x, const float *g,
           float *to_filters, float *to_bias, float *scratch)
{
    igemm_filter_grad(&c->igemm, x, g, to_filters, to_bias, scratch);
}

static bool
fits_stem(const struct shapes *s)
{
    return s->pass == PASS_WEIGHTS &&
           stem_fits(s->simd, s->src, s->dst, s->window);
}

static size_t
prepare_stem(union prepared *c, const struct shapes *s)
{
    stem_init(&c->stem, s->simd, s->src, s->dst, s->window, par_get_threads());
    return stem_grad_floats(&c->stem);
}

static void
grad_stem(const union prepared *c, const float *x, const float *g,
          float *to_filters, float *to_bias, float *scratch)
{
    stem_filter_grad(&c->stem, x, g, to_filters, to_bias, scratch);
}

/* The first one that fits is used. */
static const struct conv_algorithm algorithms[] = {
    {"own:winograd", BY_WINOGRAD, fits_wino, can_add_wino, prepare_wino,
     run_wino, grad_wino},
    {"own:igemm", BY_IGEMM, fits_igemm, NULL, prepare_igemm, run_igemm,
     grad_igemm},
    {"own:stem", BY_STEM, fits_stem, NULL, prepare_stem, NULL, grad_stem},
};

enum conv_method
conv_get_method(const struct op *o)
{
    for (size_t i = 0; i < ARRAY_LEN(algorithms); i++)
        if (strcmp(o->how, algorithms[i].how) == 0)
            return algorithms[i].method;
    return strstr(o->how, "wino") ? BY_WINOGRAD : BY_DIRECT;
}

static struct shapes
find_shapes(const struct plan *p, const struct layer *l,
            const struct dnn_layout *src, const struct dnn_layout *dst)
{
    const struct conv_options *o = l->opt;

    return (struct shapes){p->simd, &o->window, src, dst, p->pass};
}

const struct conv_algorithm *
conv_find_own(const struct plan *p, const struct layer *l,
              const struct dnn_layout *src, const struct dnn_layout *dst)
{
    const struct conv_options *o = l->opt;
    const struct shapes s = find_shapes(p, l, src, dst);

    if (plan_choose_conv(p, l, p->pass) != WAY_OWN || o->groups != 1)
        return NULL;
    for (size_t i = 0; i < ARRAY_LEN(algorithms); i++)
        if (algorithms[i].fits(&s))
            return &algorithms[i];
    return NULL;
}

/* ---- the operations ---- */

/* Their places.  A pass has either a bias or a mask, or neither. */
enum { AT_FIRST, AT_SECOND, AT_RESULT, AT_SCRATCH, AT_MORE };

/* The constants of an operation. */
struct own {
    const struct conv_algorithm *algorithm;
    union prepared prepared;
    bool has_bias, has_mask, is_added, is_rectified;
    float slope;
};

/* Reads the input, or the gradient of the output, and the weights. */
static void
run_conv(const struct plan *p, const struct op *o)
{
    const struct own *own = o->ctx;
    const struct pixel_output out = {
        .y = plan_at(p, o->place[AT_RESULT]),
        .bias = own->has_bias ? plan_at(p, o->place[AT_MORE]) : NULL,
        .mask = own->has_mask ? plan_at(p, o->place[AT_MORE]) : NULL,
        .slope = own->is_rectified ? &own->slope : NULL,
        .is_added = own->is_added};

    own->algorithm->run(&own->prepared, plan_at(p, o->place[AT_FIRST]),
                        plan_at(p, o->place[AT_SECOND]), &out,
                        plan_at(p, o->place[AT_SCRATCH]));
}

/* Reads the input and the gradient of the output. */
static void
run_weights(const struct plan *p, const struct op *o)
{
    const struct own *own = o->ctx;

    own->algorithm->filter_grad(
        &own->prepared, plan_at(p, o->place[AT_FIRST]),
        plan_at(p, o->place[AT_SECOND]), plan_at(p, o->place[AT_RESULT]),
        own->has_bias ? plan_at(p, o->place[AT_MORE]) : NULL,
        plan_at(p, o->place[AT_SCRATCH]));
}

/* Returns the floats of scratch memory for the current pass of the plan. */
static size_t
prepare(struct plan *p, const struct layer *l, struct own *own)
{
    const struct shapes s = find_shapes(p, l, plan_state(p, l)->src.layout,
                                        plan_out(p, l)->data.layout);

    return own->algorithm->prepare(&own->prepared, &s);
}

/* Appends the current pass of the plan; `more` may be NULL. */
static int
append(struct plan *p, const struct layer *l, struct own *own,
       const struct tensor *first, const struct tensor *second,
       const struct tensor *result, const struct tensor *more, struct err *err)
{
    static const char *const names[] = {"forward", "data", "weights"};
    struct tensor scratch;
    const struct tensor *const t[] = {first, second, result, &scratch, more};
    struct op *o;

    if (plan_new_scratch(p, prepare(p, l, own), &scratch, err) != 0)
        return -1;
    o = plan_kernel(p, l, names[p->pass], own->algorithm->how,
                    p->pass == PASS_WEIGHTS ? run_weights : run_conv, t,
                    more ? AT_MORE + 1 : AT_MORE, sizeof *own, err);
    if (!o)
        return -1;
    *(struct own *)o->ctx = *own;
    return 0;
}

int
conv_own_forward(struct plan *p, const struct layer *l,
                 const struct conv_algorithm *a, const struct tensor *weights,
                 const struct tensor *bias, const float *slope, struct err *err)
{
    struct own own = {.algorithm = a,
                      .has_bias = bias != NULL,
                      .is_rectified = slope != NULL,
                      .slope = slope ? *slope : 0.0f};

    return append(p, l, &own, &plan_state(p, l)->src, weights,
                  &plan_out(p, l)->data, bias, err);
}

int
conv_own_data(struct plan *p, const struct layer *l,
              const struct conv_algorithm *a, const struct tensor *g,
              const struct tensor *weights, struct err *err)
{
    const struct dnn_layout *layout = plan_state(p, l)->src.layout;
    struct value *in = plan_in(p, l, 0);
    struct own own = {.algorithm = a, .slope = in->slope};
    struct tensor term;

    (void)prepare(p, l, &own);
    if ((!a->can_add || a->can_add(&own.prepared)) &&
        plan_grad_join(p, in, layout, &own.has_mask)) {
        own.is_added = true;
        own.is_rectified = own.has_mask;
        return append(p, l, &own, g, weights, &in->grad,
                      own.has_mask ? &in->data : NULL, err);
    }
    if (plan_new_tensor(p, layout, &term, err) != 0 ||
        append(p, l, &own, g, weights, &term, NULL, err) != 0)
        return -1;
    return plan_grad_add(p, l, in, &term, false, err);
}

int
conv_own_weights(struct plan *p, const struct layer *l,
                 const struct conv_algorithm *a, const struct tensor *g,
                 const struct tensor *weights, const struct tensor *bias,
                 struct err *err)
{
    struct own own = {.algorithm = a, .has_bias = bias != NULL};

    return append(p, l, &own, &plan_state(p, l)->src, g, weights, bias, err);
}
