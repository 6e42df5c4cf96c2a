/* SPDX-License-Identifier: Apache-2.0 */
/* Labels or targets from arrays of NumPy: whole numbers of any type, one-hot
 * rows and texts are classes, other numbers targets. */
#ifndef EBSP_DATA_SETS_FORMATS_NPY_LABELS_H
#define EBSP_DATA_SETS_FORMATS_NPY_LABELS_H

#include "data/sets/formats/npy_header.h"
#include "data/table/words.h"

#include <stddef.h>
#include <stdint.h>

struct input;

struct npy_labels {
    struct words classes; /* their names; none: targets */
    size_t n_targets;
    /* Index 0 is for the training samples, index 1 for the test samples if they
     * have an array of their own. Either `class` (n[i] numbers) or `target`
     * (n[i] * n_targets numbers) is used. */
    size_t n[2];
    int32_t *class[2];
    float *target[2];
};

/* Reads the labels from inputs whose headers have been read; in[1] may be NULL.
 * With `are_targets`, numbers are never taken as classes. */
int npy_labels_read(struct npy_labels *l, struct input *const in[2],
                    const struct npy_header h[2], bool are_targets,
                    struct err *err);
void npy_labels_release(struct npy_labels *l);

#endif
