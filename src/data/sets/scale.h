/* SPDX-License-Identifier: Apache-2.0 */
/* Standardizes the numbers of arrays: each becomes (x - mean) / deviation. The
 * means and deviations are a part of the encoding, so that a model reads other
 * arrays as it read those that it learned. */
#ifndef EBSP_DATA_SETS_SCALE_H
#define EBSP_DATA_SETS_SCALE_H

#include "data/sets/kind.h"

/* A sample consists of n equal parts, each with a mean and a deviation of its
 * own: the numbers of a row, or the channels of an image. */
struct scale {
    size_t n; /* 0: the numbers stay as they are */
    double *mean, *deviation;
};

enum scale_choice { SCALE_NEVER, SCALE_IF_NEEDED, SCALE_ALWAYS };

/* Reads the choice from the keys "standardize" and "rules" of the data. */
int scale_read_choice(enum scale_choice *to, const struct jcur *data,
                      struct err *err);
/* Adds the scales of the training samples and of their targets to d->encoding.
 * They are needed where numbers are far from the size that networks expect. */
int scale_choose(struct dataset *d, enum scale_choice choice, struct err *err);
/* Adds those of the encoding `learned` instead. */
int scale_adopt(struct dataset *d, const json_t *learned, struct err *err);
/* Standardizes d as its encoding says; `room` is its memory, from data_alloc.
 * Samples of bytes become floats if they have a scale. */
int scale_data(struct dataset *d, const struct data_room room[2],
               struct err *err);

/* Reads the scale of samples with `count` numbers from an encoding. */
int scale_read(struct scale *s, const json_t *encoding, size_t count,
               struct err *err);
/* Reads the one mean and deviation of all targets from an encoding. */
void scale_read_target(const json_t *encoding, double *mean, double *deviation);
void scale_sample(const struct scale *s, float *x, size_t count);
void scale_release(struct scale *s);

#endif
