/* SPDX-License-Identifier: Apache-2.0 */
/* Reads samples from a NumPy array, in whatever order its file stores them. */
#ifndef EBSP_DATA_SETS_FORMATS_NPY_SAMPLES_H
#define EBSP_DATA_SETS_FORMATS_NPY_SAMPLES_H

#include "data/sets/dataset.h"
#include "data/sets/formats/npy_header.h"

struct input;

enum npy_layout {
    NPY_UNKNOWN,
    NPY_CHW, /* channels first, as here and in PyTorch */
    NPY_HWC  /* channels last, as in images and TensorFlow */
};

/* Finds the shape of a sample. If *layout is NPY_UNKNOWN, it also guesses where
 * the channels are. ERR_CONFIG if both layouts are possible, or if there are no
 * samples. */
int npy_samples_shape(const struct npy_header *h, const char *name,
                      enum npy_layout *layout, struct shape *to,
                      struct err *err);
/* Bytes stay bytes, everything else becomes float32. */
enum data_type npy_samples_type(const struct npy_header *h);
/* Reads the items that follow the header: sample i goes to to[i], in the plain
 * order (C, H, W); NULL: it is left out. */
int npy_samples_read(struct input *in, const struct npy_header *h,
                     enum npy_layout layout, void *const *to, struct err *err);

#endif
