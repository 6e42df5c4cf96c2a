/* SPDX-License-Identifier: Apache-2.0 */
/* Recognizes files that are not the plain numbers they should be. */
#ifndef EBSP_DATA_SETS_FORMATS_SNIFF_H
#define EBSP_DATA_SETS_FORMATS_SNIFF_H

#include <stddef.h>
#include <stdint.h>

struct err;

/* ERR_CONFIG if the file has the header of another format (.npy, .npz, gzip,
 * HDF5). */
int sniff_plain(const char *path, struct err *err);
/* ERR_CONFIG if the file is no .npy, or with is_npz no .npz, and says what it
 * is. */
int sniff_numpy(const char *path, bool is_npz, struct err *err);
/* Are these float32 numbers really halves of float64 ones, NumPy's default
 * type?  Integers stored as float64 are recognized only together with the
 * labels (int32; may be NULL). */
bool sniff_float64(const char *path, const char *labels);
/* Is every other float32 zero, as in integers stored as float64?  One file
 * alone is no proof. */
bool sniff_halved(const char *path);

/* Returns the width in bytes of labels that are wider than the `bytes` that fit
 * the file's size: all bytes other than zero are at the beginning of each group
 * of 2, 4 or 8, or at its end (big-endian).  0: not wider. */
size_t sniff_wider(const char *labels, size_t bytes);
/* Are all integers of `bytes` bytes, 1 to 4, below the limit? */
bool sniff_below(const char *labels, size_t bytes, uint64_t limit);

#endif
