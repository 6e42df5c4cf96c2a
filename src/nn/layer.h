/* SPDX-License-Identifier: Apache-2.0 */
/* Kinds of layers, and the layers of a graph; private to nn/.
 *
 * A new kind needs one file in layers/ that defines a struct layer_type, and
 * one line in the table of layer.c. */
#ifndef EBSP_NN_LAYER_H
#define EBSP_NN_LAYER_H

#include "nn/cpu/ways.h"
#include "nn/graph.h"
#include "nn/init.h"

#define LAYER_INPUTS 8
#define LAYER_NAME   64
#define LAYER_KEYS   "type", "name", "input" /* valid for every layer */

struct curve;
struct layer;
struct layer_reader;
struct outline;
struct plan;

struct layer_type {
    const char *name;        /* "conv2d", the "type" of a job */
    const char *prefix;      /* default names: "conv" gives conv1, conv2, ... */
    const char *const *keys; /* LAYER_KEYS and its own; the last is NULL */
    size_t min_inputs, max_inputs;
    bool is_loss;
    enum loss_kind loss;
    size_t opt_size; /* bytes of layer->opt */
    /* The type that takes this one's place if the input is a sequence, when
     * keys and inputs are checked; it may be this one.  NULL: the input must
     * not be a sequence. */
    const struct layer_type *for_sequences;
    /* The curve of an activation that has parameters, which all units share.
     * Other types have NULL. */
    const struct curve *curve;

    /* Reads and checks the options against the shapes of the inputs; fills
     * l->opt, l->out and l->flop and adds segments. */
    int (*read)(const struct layer_reader *r, struct layer *l, struct err *err);
    /* Both append operations to a plan (plan.h).  `backward` reads the complete
     * gradient of the output and adds those of inputs and parameters; it is not
     * called if neither is needed. */
    int (*forward)(struct plan *p, const struct layer *l, struct err *err);
    int (*backward)(struct plan *p, const struct layer *l, struct err *err);
    /* For outline.h: the operator, and a function that adds its attributes, or
     * NULL.  A loss has no operator. */
    const char *op;
    void (*outline)(const struct layer *l, struct outline *o);
};

struct layer {
    const struct layer_type *type;
    char name[LAYER_NAME];
    size_t index;
    /* The values it reads: 0 is the input of the network, i + 1 the output of
     * layer i. */
    size_t in[LAYER_INPUTS], n_in;
    char *inputs; /* names of the inputs: "a, b" */
    struct shape out;
    double flop;       /* forward, per sample */
    size_t seg, n_seg; /* its segments: seg .. seg + n_seg - 1 */
    bool frozen;       /* its segments are */
    bool borrows;      /* it also uses the first segment of the graph */
    size_t n_readers;  /* inputs that read the output */
    void *opt;
};

/* The context of layer_type.read. */
struct layer_reader {
    struct graph *graph;
    const struct jcur *at; /* JSON object of the layer */
    const struct shape *in[LAYER_INPUTS];
};

struct graph {
    struct shape input;
    int64_t n_tokens;    /* see graph_get_tokens */
    struct layer *layer; /* room for cap, n are read */
    size_t n, cap;
    struct segtab segments;
    struct init *init; /* one per segment */
    struct ways ways;
    size_t n_floats; /* of all outputs of one sample together */
    double flop;
};

/* Largest number of floats in the parameters, and in all outputs of one sample
 * together. */
#define GRAPH_MAX_FLOATS ((size_t)1 << 31)
#define GRAPH_MAX_LAYERS 4096
/* Largest extent of one dimension, number of filters or units. */
#define GRAPH_MAX_DIM ((int64_t)1 << 20)

/* All types; the last is NULL.  layer_type_find returns NULL if no type has the
 * name. */
extern const struct layer_type *const layer_types[];
const struct layer_type *layer_type_find(const char *name);

/* graph_name_layers for a list that grows.  The object `counts` has the number
 * of layers before `first` for each prefix, and is brought up to date. */
int graph_name_further_layers(json_t *layers, size_t first, json_t *counts,
                              struct err *err);

/* Reads "freeze" of a job, when all layers are read. */
int graph_freeze(struct graph *g, const struct jcur *job, struct err *err);

/* ---- for `read` ---- */

/* Appends segment "NAME.suffix" of the layer.  Checks the dimensions against
 * the limits. */
int layer_add_segment(const struct layer_reader *r, struct layer *l,
                      const char *suffix, enum segment_kind kind, int n_dims,
                      const int64_t *dim, const struct init *init,
                      struct err *err);
/* Calls a segment "name.suffix", unless another one has that name. */
int layer_rename_segment(const struct layer_reader *r, struct segment *s,
                         const char *name, const char *suffix, struct err *err);
/* Fail unless input 0 is an image (C, H, W), or a sequence (T, K). */
int layer_need_image(const struct layer_reader *r, struct err *err);
int layer_need_sequence(const struct layer_reader *r, struct err *err);
/* Reads "init" and "bias_init" of a normalization, and appends its segments
 * "weight" and "bias" of n numbers each. */
int layer_add_affine(const struct layer_reader *r, struct layer *l, int64_t n,
                     struct err *err);
/* Reads the name of a layer or of a tensor; *name stays if the key is absent.
 */
int layer_read_name(const struct jcur *at, const char *key, const char **name,
                    struct err *err);
/* Gives the output the shape of input 0, at `flop` per element. */
void layer_same_shape(const struct layer_reader *r, struct layer *l,
                      double flop);

#endif
