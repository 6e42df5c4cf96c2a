/* SPDX-License-Identifier: Apache-2.0 */
#include "nn/subnet.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/rng.h"
#include "nn/layers/dense.h"
#include "nn/layers/types.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

/* The tolerance, in units, when a number of units is rounded up: a third of 6
 * must be 2, however the third was rounded. */
#define SLACK 1e-3

size_t
parts_count_missing(const struct graph *g, double share)
{
    double flop = (share - PARTS_FORWARD) / (1 - PARTS_FORWARD) * g->flop;
    size_t missing = g->segments.n_floats;

    for (size_t i = g->n; i-- > 0 && (flop -= g->layer[i].flop) >= 0;)
        if (g->layer[i].n_seg > 0)
            missing = g->segments.seg[g->layer[i].seg].offset;
    return missing;
}

/* ---- the network of a subnet ---- */

/* Returns the key that sets the layer's number of units, or NULL if the layer
 * has as many as its input. */
static const char *
get_units_key(const struct layer *l)
{
    if (!strcmp(l->type->name, "dense"))
        return "units";
    return strcmp(l->type->name, "conv2d") ? NULL : "filters";
}

/* Has it parameters for its units?  Those of an activation are for all. */
static bool
has_weights(const struct layer *l)
{
    return l->n_seg > 0 && !l->type->curve;
}

/* In a language model only the hidden units of a perceptron are free: those of
 * a dense layer that only an activation and then another dense layer read. */
static bool
is_perceptron(const struct graph *g, size_t i)
{
    const struct layer *l = &g->layer[i];

    return i + 2 < g->n && get_units_key(l) && get_units_key(l + 2) &&
           l[0].n_readers == 1 && l[1].n_readers == 1 && l[1].in[0] == i + 1 &&
           l[2].in[0] == i + 2 && l[1].n_in == 1 && !has_weights(l + 1) &&
           l[1].out.dim[1] == l[0].out.dim[1] &&
           l[1].type != &layer_unembedding;
}

static int
set_units(json_t *layer, const char *key, int64_t units, double width,
          struct err *err)
{
    double n = fmax(1, ceil(width * (double)units - SLACK));

    return json_object_set_new(layer, key, json_integer((json_int_t)n)) == 0
               ? 0
               : err_nomem(err);
}

static int
narrow_perceptrons(json_t *layers, const struct graph *g, double width,
                   struct err *err)
{
    for (size_t i = 0; i < g->n; i++)
        if (is_perceptron(g, i) &&
            set_units(json_array_get(layers, i), "units",
                      g->layer[i].out.dim[1], width, err) != 0)
            return -1;
    return 0;
}

/* Changes a copy of the job's layers.  The last one with units is the output.
 */
static int
narrow(json_t *layers, const struct graph *g, double width, struct err *err)
{
    bool is_hidden = false;

    for (size_t i = g->n; i-- > 0;) {
        const struct layer *l = &g->layer[i];
        const char *key = get_units_key(l);
        json_t *v = json_array_get(layers, i);

        if (l->n_in > 1 || !strcmp(l->type->name, "lrn") ||
            json_number_value(json_object_get(v, "groups")) > 1)
            return err_set(
                err, ERR_CONFIG,
                "no subnets: the channels of layer \"%s\" (%s) belong together",
                l->name, l->type->name);
        if (key && is_hidden &&
            set_units(v, key, l->out.dim[0], width, err) != 0)
            return -1;
        is_hidden |= key != NULL;
    }
    return 0;
}

int
subnet_set(struct subnet *s, const struct graph *g, const struct json_doc *job,
           double width, struct err *err)
{
    struct json_doc doc = *job;
    struct jcur root;

    /* Round the width, so that subnets of equal width share one network,
     * wherever they begin. */
    width = fmax(1, round(width * 0x1p32)) / 0x1p32;
    if (s->graph && s->width == width)
        return 0;
    subnet_release(s);
    doc.root = json_deep_copy(job->root);
    if (!doc.root)
        return err_nomem(err);
    (void)json_object_del(doc.root, "ways"); /* measured for other shapes */
    root = jcur_root(&doc);
    if ((g->n_tokens > 0 ? narrow_perceptrons : narrow)(
            json_object_get(doc.root, "layers"), g, width, err) == 0)
        *s = (struct subnet){width, graph_new(&root, err)};
    json_decref(doc.root);
    return s->graph ? 0 : -1;
}

void
subnet_release(struct subnet *s)
{
    graph_free(s->graph);
    *s = (struct subnet){0};
}

/* ---- the importance of units ---- */

struct importance {
    double square; /* of the norm */
    uint32_t unit;
};

static int
by_importance(const void *x, const void *y)
{
    const struct importance *a = x, *b = y;

    if (a->square != b->square)
        return a->square > b->square ? -1 : 1;
    return a->unit < b->unit ? -1 : 1;
}

static bool
is_transposed(const struct layer *l)
{
    return !strcmp(l->type->name, "dense") &&
           ((const struct dense_options *)l->opt)->transposed;
}

static int
rank_units(const struct segment *weights, bool is_by_column,
           const float *params, const float *origin, uint32_t *ranking,
           struct err *err)
{
    size_t n = (size_t)weights->dim[is_by_column], at = weights->offset;
    size_t rows = (size_t)weights->dim[0], columns = weights->count / rows;
    struct importance *v = mem_alloc(n, sizeof *v);

    if (!v)
        return err_nomem(err);
    for (size_t row = 0; row < rows; row++)
        for (size_t column = 0; column < columns; column++, at++) {
            double x = params[at] - (origin ? origin[at] : 0);

            v[is_by_column ? column : row].square += isnan(x) ? 0 : x * x;
        }
    for (uint32_t i = 0; i < n; i++)
        v[i].unit = i;
    qsort(v, n, sizeof *v, by_importance);
    for (size_t i = 0; i < n; i++)
        ranking[weights->offset + i] = v[i].unit;
    mem_free(v);
    return 0;
}

int
subnet_rank(const struct graph *g, const float *params, const float *origin,
            uint32_t *ranking, struct err *err)
{
    for (const struct layer *l = g->layer; l < g->layer + g->n; l++)
        if (get_units_key(l) &&
            rank_units(&g->segments.seg[l->seg], is_transposed(l), params,
                       origin, ranking, err) != 0)
            return -1;
    return 0;
}

/* ---- its place in the whole ---- */

/* n of the units of a layer, in rising order. */
struct units {
    uint32_t *v;
    size_t n, of;
};

static int
by_number(const void *x, const void *y)
{
    const uint32_t *a = x, *b = y;

    return *a < *b ? -1 : *a > *b;
}

/* What chooses the units of one layer after the other. */
struct chooser {
    const struct subnet *s;
    const struct graph *g;
    const struct subnet_choice *choice;
    struct rng rng;
};

/* axis: that of the units in the layer's output.  v is NULL when out of memory.
 */
static struct units
choose_units(struct chooser *c, const struct layer *l, int axis)
{
    size_t n = (size_t)c->s->graph->layer[l->index].out.dim[axis];
    size_t of = (size_t)l->out.dim[axis];
    size_t first = (size_t)(c->choice->begin * (double)of + SLACK);
    struct units u = {mem_alloc(of, sizeof *u.v), n, of};

    if (!u.v)
        return u;
    if (c->choice->ranking) {
        const uint32_t *ranked =
            c->choice->ranking + c->g->segments.seg[l->seg].offset;

        for (size_t i = 0; i < n; i++)
            u.v[i] = ranked[(first + i) % of];
    } else {
        for (uint32_t i = 0; i < of; i++)
            u.v[i] = i;
        rng_shuffle(&c->rng, u.v, of);
        memmove(u.v, u.v + (first < of - n ? first : of - n), n * sizeof *u.v);
    }
    qsort(u.v, n, sizeof *u.v, by_number);
    return u;
}

/* `count` floats from `at` on belong to the units in equal stretches (a kernel,
 * a flattened image).  Appends the places of those that u has. */
static uint32_t *
place_row(uint32_t *place, size_t at, size_t count, const struct units *u)
{
    size_t stretch = count / u->of;

    for (size_t i = 0; i < u->n; i++)
        for (size_t k = 0; k < stretch; k++)
            *place++ = (uint32_t)(at + u->v[i] * stretch + k);
    return place;
}

/* The rows of a matrix belong to the units of `out` in equal stretches, and the
 * floats of each row to those of `in`. */
static void
place_segment(uint32_t *place, const struct segment *whole,
              const struct units *in, const struct units *out)
{
    const size_t row = whole->count / (size_t)whole->dim[0];
    const size_t stretch = (size_t)whole->dim[0] / out->of;

    if (whole->count == 1) /* such as the slope of an activation */
        *place = (uint32_t)whole->offset;
    else if (whole->n_dims == 1)
        place_row(place, whole->offset, whole->count, out);
    else
        for (size_t i = 0; i < out->n * stretch; i++) {
            const size_t k = out->v[i / stretch] * stretch + i % stretch;

            place = place_row(place, whole->offset + k * row, row, in);
        }
}

/* The tensors of a layer of a language model.  Only those of dense layers can
 * be narrower than the whole's. */
static void
place_layer(uint32_t *place, const struct graph *part, const struct graph *g,
            const struct layer *l, const struct units *in,
            const struct units *out)
{
    for (size_t k = l->seg; k < l->seg + l->n_seg; k++) {
        const struct segment *whole = &g->segments.seg[k];
        const bool flip = is_transposed(l) && whole->n_dims == 2;

        place_segment(place + part->segments.seg[k].offset, whole,
                      flip ? out : in, flip ? in : out);
    }
}

/* An activation passes on the units of the layer before it, and `all` is one
 * stretch with every unit. */
static int
place_perceptrons(struct chooser *c, uint32_t *place, struct err *err)
{
    const struct graph *g = c->g;
    uint32_t zero = 0;
    const struct units all = {&zero, 1, 1};
    struct units in = all;

    for (size_t i = 0; i < g->n; i++) {
        const struct layer *l = &g->layer[i];
        struct units out = all;

        if (!has_weights(l)) {
            place_layer(place, c->s->graph, g, l, &all, &all);
            continue;
        }
        if (is_perceptron(g, i))
            out = choose_units(c, l, 1);
        if (out.v)
            place_layer(place, c->s->graph, g, l, &in, &out);
        if (in.v != &zero)
            mem_free(in.v);
        if (!out.v)
            return err_nomem(err);
        in = out;
    }
    return 0;
}

/* Any other subnet has no "add" layer, so the network is a chain. */
int
subnet_place(const struct subnet *s, const struct graph *g,
             const struct subnet_choice *choice, uint32_t *place,
             struct err *err)
{
    const struct segtab *t = &s->graph->segments;
    struct units in = {.of = 1}, out;
    struct chooser c = {.s = s, .g = g, .choice = choice};
    int r;

    rng_init(&c.rng, choice->draw);
    for (size_t i = 0; i < t->n_floats; i++)
        place[i] = SUBNET_GAP;
    if (g->n_tokens > 0)
        return place_perceptrons(&c, place, err);
    /* The input is one stretch. */
    out = (struct units){mem_alloc(1, sizeof *out.v), 1, 1};
    for (const struct layer *l = g->layer; out.v && l < g->layer + g->n; l++) {
        if (get_units_key(l)) {
            mem_free(in.v);
            in = out;
            out = choose_units(&c, l, 0);
        }
        for (size_t k = l->seg; out.v && k < l->seg + l->n_seg; k++)
            place_segment(place + t->seg[k].offset, &g->segments.seg[k], &in,
                          &out);
    }
    r = out.v ? 0 : err_nomem(err);
    mem_free(in.v);
    mem_free(out.v);
    return r;
}
