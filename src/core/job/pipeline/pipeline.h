/* SPDX-License-Identifier: Apache-2.0 */
/* "pipeline" of a job: the network cut into stages (ebsp-policy-swarm(7)).
 *
 * One tensor crosses each cut, the value.  Cut s lies before stage s.  Task 2s
 * is the forward pass of stage s, and task 2s + 1 its backward pass, which
 * repeats the forward one. */
#ifndef EBSP_CORE_JOB_PIPELINE_PIPELINE_H
#define EBSP_CORE_JOB_PIPELINE_PIPELINE_H

#include "net/codec/codec.h"
#include "nn/graph.h"

#define PIPELINE_MAX_STAGES 256
#define PIPELINE_MAX_ROUND                                                     \
    4096                  /* one order names all mini-batches of a sum         \
                           */
#define PIPELINE_ROUND 32 /* by default */

struct job;

struct pipeline_stage {
    size_t first, end;        /* its layers are first .. end - 1 */
    struct graph_range range; /* its parameters */
    struct segtab tensors;    /* of that range, with offsets from its start */
    size_t width; /* numbers of one sample at its cut; 0 for the first stage */
};

struct pipeline {
    uint32_t n_stages; /* 0: the job has no pipeline */
    uint32_t round;    /* mini-batches of an update */
    enum codec_kind compress;
    struct codec *codec;          /* of values and their gradients */
    struct pipeline_stage *stage; /* [n_stages] */
    double *cost;                 /* [2 n_stages], as in struct ebsp_host */
    size_t most_floats;           /* of the parameters of a stage */
    size_t most_numbers;          /* of a mini-batch at a cut */
};

/* Reads `round` and `compress`, which need no graph.  root: the job. */
int pipeline_read(struct pipeline *p, const struct jcur *root, struct err *err);
/* Makes the stages of a job whose other keys are read.  ERR_CONFIG if the
 * network cannot be cut so, or if another key does not go with stages. */
int pipeline_cut(struct job *j, const struct jcur *root, struct err *err);
void pipeline_release(struct pipeline *p);
/* The `round` of a job that is not read yet, or 0 if it has no pipeline. */
json_int_t pipeline_peek_round(const json_t *job);

/* What travels for a pass, in numbers; 0 where nothing does. */
struct pipeline_pass {
    uint32_t stage;
    bool is_backward;
    size_t value;    /* at the cut before the stage */
    size_t gradient; /* at the cut behind it */
    size_t answer;   /* the next value, or the gradient of `value` */
};
struct pipeline_pass pipeline_get_pass(const struct pipeline *p, uint32_t task,
                                       size_t samples);
/* The bytes in which so many numbers of a value travel; a multiple of 4. */
size_t pipeline_count_bytes(const struct pipeline *p, size_t numbers);
/* The most bytes of a value, or of the parameters of a stage. */
size_t pipeline_get_max_bulk(const struct pipeline *p);
/* Decodes n numbers from untrusted bytes, as many as pipeline_count_bytes says.
 */
int pipeline_decode(const struct pipeline *p, const void *bytes, size_t n,
                    float *to, struct err *err);

/* The origin of the type of a layer that pipeline_untie has changed. */
#define PIPELINE_UNTIED "the stages"
/* Two stages cannot share a tensor.  So in a new job with several, this turns
 * an unembedding into a dense layer that begins as a copy of the embedding. */
int pipeline_untie(struct json_doc *job, struct err *err);

/* cuts.c: sets `first` of all p->n_stages stages as "stages" of the job says.
 */
int pipeline_find_cuts(struct pipeline *p, const struct graph *g,
                       const struct jcur *stages, struct err *err);

#endif
