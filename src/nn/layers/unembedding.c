/* SPDX-License-Identifier: Apache-2.0 */
/* The last layer of a language model that shares the table of its embedding
 * (Press, Wolf 2017): the score of a token is the product of the position's
 * vector with the token's.  So it is a dense layer without a bias whose weights
 * belong to the first layer. */
#include "base/json.h"
#include "nn/layers/dense.h"
#include "nn/layers/types.h"

static int
read_unembedding(const struct layer_reader *r, struct layer *l, struct err *err)
{
    const struct layer *embedding = &r->graph->layer[0];
    struct dense_options *o = l->opt;

    if (layer_need_sequence(r, err) != 0)
        return -1;
    if (r->in[0]->dim[1] != embedding->out.dim[1])
        return jcur_fail(r->at, err,
                         "expected %lld numbers at each position, as the "
                         "embedding \"%s\" has, got %lld",
                         (long long)embedding->out.dim[1], embedding->name,
                         (long long)r->in[0]->dim[1]);
    *o = (struct dense_options){.units = r->graph->n_tokens,
                                .owner = embedding->index};
    l->borrows = true;
    l->out = (struct shape){2, {r->in[0]->dim[0], o->units}};
    l->flop = 2.0 * (double)shape_count(r->in[0]) * (double)o->units;
    return 0;
}

static const char *const keys[] = {LAYER_KEYS, NULL};

const struct layer_type layer_unembedding = {
    .name = "unembedding",
    .prefix = "unembed",
    .keys = keys,
    .min_inputs = 1,
    .max_inputs = 1,
    .opt_size = sizeof(struct dense_options),
    .for_sequences = &layer_unembedding,
    .read = read_unembedding,
    .forward = dense_sequence_forward,
    .backward = dense_sequence_backward,
    .op = "Unembedding",
};
