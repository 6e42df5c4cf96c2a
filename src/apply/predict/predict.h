/* SPDX-License-Identifier: Apache-2.0 */
/* Computes what a trained network says about new inputs. */
#ifndef EBSP_APPLY_PREDICT_PREDICT_H
#define EBSP_APPLY_PREDICT_PREDICT_H

#include "apply/predict/model_signature.h"

struct err;
struct sample;

/* The outputs for one sample: probabilities of the classes if m->are_logits,
 * else as they are; NULL: it could not be read (s->why). */
typedef int predict_fn(void *ctx, const struct sample *s, const float *output,
                       struct err *err);

struct predict_job {
    const struct job *job;
    const float *params;
    struct model_signature *m;
    int threads;
    char *const *path; /* of inputs; "-": standard input */
    size_t n_paths;
    predict_fn *answer;                       /* for each sample, in order */
    int (*flush)(void *ctx, struct err *err); /* before it waits for more */
    void *ctx;
};

int predict(const struct predict_job *p, struct err *err);

#endif
