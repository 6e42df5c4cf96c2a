/* SPDX-License-Identifier: Apache-2.0 */
/* Writes arrays as NumPy does: a .npz file, which is a zip archive of .npy
 * files. */
#ifndef EBSP_DATA_SETS_FORMATS_NPZ_H
#define EBSP_DATA_SETS_FORMATS_NPZ_H

#include "nn/segment.h"

struct err;

/* Writes each segment of v under its name, atomically. */
int npz_write(const char *path, const struct segtab *t, const float *v,
              struct err *err);

#endif
