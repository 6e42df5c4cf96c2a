/* SPDX-License-Identifier: Apache-2.0 */
/* Numbers as arrays have them in memory and in files: of every width, either
 * byte order. */
#ifndef EBSP_DATA_SETS_NUMTYPE_H
#define EBSP_DATA_SETS_NUMTYPE_H

#include <stddef.h>

struct numtype {
    char kind; /* 'f' float, 'i' integer, 'u' unsigned, 'b' true or false */
    unsigned char n_bytes;
    bool is_big; /* the highest byte is first */
};

/* NumPy's name, "float64"; false: there is no such type. */
bool numtype_named(struct numtype *t, const char *name);
/* "float64", "big-endian int16" */
#define NUMTYPE_CHARS 32
const char *numtype_name(const struct numtype *t, char to[NUMTYPE_CHARS]);

double numtype_load(const struct numtype *t, const void *p);
/* Converts n numbers.  Less than n: the number behind these is no finite
 * float32. */
size_t numtype_to_float(const struct numtype *t, const void *from, size_t n,
                        float *to);
/* "NaN", "infinity", "1e+300 is too large": what is wrong with that one. */
const char *numtype_why(const struct numtype *t, const void *p, char to[40]);

#endif
