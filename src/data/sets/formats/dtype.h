/* SPDX-License-Identifier: Apache-2.0 */
/* Guesses the type of the numbers in a file without a header from their
 * values. */
#ifndef EBSP_DATA_SETS_FORMATS_DTYPE_H
#define EBSP_DATA_SETS_FORMATS_DTYPE_H

#include <stddef.h>

/* "float32", "int16", "big-endian int32", ... for a file with numbers of
 * `width` bytes: 2, 4 or 8.  NULL: the values fit no type clearly. */
const char *dtype_guess(const char *path, size_t width);
/* Read as reals of 4 or 8 bytes, are most numbers other than zero below 1e-12
 * or above 1e12 in magnitude?  Large integers look so. */
bool dtype_is_extreme(const char *path, size_t width);
/* Does the file have float16 numbers instead of float32? */
bool dtype_is_half(const char *path);

#endif
