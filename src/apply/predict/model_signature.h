/* SPDX-License-Identifier: Apache-2.0 */
/* What a trained network takes, and what its outputs mean. Both come from the
 * encoding of its data, which is in the model file. */
#ifndef EBSP_APPLY_PREDICT_MODEL_SIGNATURE_H
#define EBSP_APPLY_PREDICT_MODEL_SIGNATURE_H

#include "core/job/job.h"
#include "data/image/resize.h"
#include "data/sets/formats/npy_samples.h"
#include "data/sets/row_code.h"
#include "data/sets/scale.h"

struct model_signature {
    struct shape shape;  /* of a sample */
    enum data_type type; /* of its numbers */
    bool has_type;       /* false: an array may have either */
    /* The kinds of input that the model accepts. */
    bool takes_photos, takes_rows, takes_arrays;
    bool takes_tokens; /* a language model: it has outputs at each position */
    struct image_size photo;
    struct row_code row;
    enum npy_layout layout; /* of arrays, if they do not tell */
    struct scale scale;     /* of arrays */
    /* Outputs: one for each class, or values. */
    int64_t n_outputs;
    bool are_classes;
    bool are_logits;        /* their softmax is probabilities */
    char **class;           /* names, or NULL: numbers */
    double mean, deviation; /* a value is mean + deviation * output */
};

/* Reads the signature of the model in `file`, which `job` has trained. */
int model_signature_read(struct model_signature *m, const char *file,
                         const struct job *job, struct err *err);
void model_signature_release(struct model_signature *m);

#endif
