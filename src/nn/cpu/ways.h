/* SPDX-License-Identifier: Apache-2.0 */
/* The ways in which a network is computed, where several give the same result
 * except for rounding.  Tuning chooses them by measuring (tune.h).  A job
 * records them as a string under "ways" (ebsp-job(5)), so that all workers of a
 * run, and replays of it, use the same:
 *
 *   "nhwc ddd ooo odo"
 *
 * the layout of images, then three letters for each convolution in order. */
#ifndef EBSP_NN_CPU_WAYS_H
#define EBSP_NN_CPU_WAYS_H

#include <stddef.h>

struct buf;
struct err;
struct graph;

/* The layout of images between layers. */
enum images {
    IMAGES_RULE,    /* chosen by a rule of thumb (plan_choose.c) */
    IMAGES_BLOCKED, /* nChw8c, nChw16c: blocks of channels */
    IMAGES_NHWC,
    N_IMAGES
};

/* The algorithm of one pass of a convolution.  If oneDNN has no Winograd, ours
 * replaces it; if none of ours fits (other processors, other shapes),
 * oneDNN's direct one. */
enum way {
    WAY_DIRECT,   /* d */
    WAY_WINOGRAD, /* w: oneDNN's */
    WAY_OWN,      /* o: ours, one of conv/ */
    N_WAYS
};
enum pass { PASS_FORWARD, PASS_DATA, PASS_WEIGHTS, N_PASSES };

struct ways {
    enum images images;
    struct layer_ways {
        unsigned char pass[N_PASSES]; /* enum way */
    } * layer; /* one per layer of the graph; NULL: all direct */
};

/* Replaces the ways of a graph; NULL: all by default.  -1 with ERR_CONFIG, and
 * the ways unchanged, if `text` is malformed or does not fit the number of
 * convolutions.  Do not call it while a net of the graph exists. */
int graph_set_ways(struct graph *g, const char *text, struct err *err);
/* Appends the text of the ways of g; nothing if all are by default. */
void graph_get_ways(const struct graph *g, struct buf *to);
/* "rule", "blocked" or "nhwc". */
const char *graph_get_images(const struct graph *g);
/* Describes what training with mini-batches of this size uses on this machine:
 * "direct", "winograd", "own winograd", "own implicit gemm" or "own direct" for
 * each pass, "own (not for this shape: direct)" if that is not what the ways
 * specify, and "none" for a pass that is not needed.  `way` has one row per
 * layer, with NULL for layers that are not convolutions. */
int graph_find_ways(const struct graph *g, size_t batch, int threads,
                    const char *(*way)[N_PASSES], struct err *err);

#endif
