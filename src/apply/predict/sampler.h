/* SPDX-License-Identifier: Apache-2.0 */
/* Draws the next token from the scores of a language model. */
#ifndef EBSP_APPLY_PREDICT_SAMPLER_H
#define EBSP_APPLY_PREDICT_SAMPLER_H

#include "base/rng.h"

struct err;

/* The three apply in this order, as in `transformers`. */
struct sampling {
    double temperature; /* divides the scores; 0: always the best token */
    uint64_t top_k;     /* only so many of the best tokens; 0: all */
    double top_p; /* only the fewest best ones that have this probability */
    uint64_t seed;
};

struct sampler {
    struct sampling how;
    struct rng rng;
    struct candidate *all;
    size_t n; /* tokens */
};

int sampler_init(struct sampler *s, const struct sampling *how, size_t n_tokens,
                 struct err *err);
void sampler_release(struct sampler *s);
/* The scores must be finite.  Of equal ones the first is the better. */
uint32_t sampler_draw(struct sampler *s, const float *score);

#endif
