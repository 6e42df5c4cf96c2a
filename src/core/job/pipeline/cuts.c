/* SPDX-License-Identifier: Apache-2.0 */
/* Where a network is cut: before the layers that the job names, or so that the
 * largest stage has the least arithmetic. */
#include "base/err.h"
#include "base/mem.h"
#include "core/job/pipeline/pipeline.h"

#include <string.h>

#define BISECTIONS 60 /* enough for all digits of a double */

/* ---- by name ------------------------------------------------------------- */

static int
find_named(struct pipeline_stage *x, const struct graph *g,
           const struct jcur *at, struct err *err)
{
    const char *name = json_string_value(at->v);
    struct layer_info l;

    if (!name)
        return jcur_fail(at, err, "expected the name of a layer");
    for (x->first = 0; x->first < graph_get_layers(g); x->first++) {
        graph_get_layer(g, x->first, &l);
        if (strcmp(l.name, name) != 0)
            continue;
        if (x->first <= x[-1].first)
            return jcur_fail(at, err,
                             "\"%s\" does not come after the first layer of "
                             "the stage before",
                             name);
        if (!graph_is_cut(g, x->first))
            return jcur_fail(at, err,
                             "a branch passes by \"%s\", but only one tensor "
                             "may cross a cut",
                             name);
        return 0;
    }
    return jcur_fail(at, err, "no layer is called \"%.64s\"", name);
}

/* ---- by number ----------------------------------------------------------- */

/* Layers that stay together.  Each block has parameters. */
struct block {
    size_t first;
    double flop;
};

/* Between two layers with parameters, this takes the cut with the smallest
 * value, and the last one among equals.  Returns the number of blocks. */
static size_t
find_blocks(const struct graph *g, struct block *block)
{
    size_t n = 0, best = 0, n_layers = graph_get_layers(g);
    struct layer_info l;

    for (size_t i = 0; i < n_layers; i++) {
        graph_get_layer(g, i, &l);
        if (n > 0 && graph_is_cut(g, i) &&
            (best == 0 || shape_count(graph_get_cut(g, i)) <=
                              shape_count(graph_get_cut(g, best))))
            best = i;
        if (l.n_params > 0 && (n == 0 || best > 0)) {
            block[n++].first = best;
            best = 0;
        }
    }
    for (size_t i = 0, k = 0; i < n_layers; i++) {
        graph_get_layer(g, i, &l);
        k += k + 1 < n && block[k + 1].first == i;
        block[k].flop += l.flop;
    }
    return n;
}

/* Fills each stage up to `most` FLOP, but leaves a block for each later one.
 * False: the blocks do not fit. */
static bool
fill(struct pipeline *p, const struct block *block, size_t n, double most)
{
    uint32_t s = 0;
    double flop = 0;

    for (size_t k = 0; k < n; k++) {
        if (k > 0 && (flop + block[k].flop > most || n - k < p->n_stages - s)) {
            if (++s == p->n_stages)
                return false;
            p->stage[s].first = block[k].first;
            flop = 0;
        }
        flop += block[k].flop;
        if (flop > most)
            return false;
    }
    return true;
}

static int
find_even(struct pipeline *p, const struct graph *g, const struct jcur *at,
          struct err *err)
{
    struct block *block = mem_alloc(graph_get_layers(g), sizeof *block);
    double low = 0, high = 2 * graph_get_flop(g);
    size_t n;

    if (!block)
        return err_nomem(err);
    n = find_blocks(g, block);
    for (int i = 0; i < BISECTIONS; i++) {
        double middle = (low + high) / 2;

        *(fill(p, block, n, middle) ? &high : &low) = middle;
    }
    (void)fill(p, block, n, high);
    mem_free(block);
    if (n >= p->n_stages)
        return 0;
    return jcur_fail(at, err,
                     "expected at most %zu, got %u: each stage needs "
                     "parameters, and no branch may pass by a cut",
                     n, p->n_stages);
}

int
pipeline_find_cuts(struct pipeline *p, const struct graph *g,
                   const struct jcur *stages, struct err *err)
{
    if (!json_is_array(stages->v))
        return find_even(p, g, stages, err);
    for (uint32_t s = 1; s < p->n_stages; s++) {
        struct jcur at = jcur_at(stages, s - 1);

        if (find_named(&p->stage[s], g, &at, err) != 0)
            return -1;
    }
    return 0;
}
