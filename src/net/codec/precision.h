/* SPDX-License-Identifier: Apache-2.0 */
/* Floats that stand for numbers of 16 bits.  A precision is CODEC_FP16,
 * CODEC_BF16, or CODEC_NONE for float32. */
#ifndef EBSP_NET_CODEC_PRECISION_H
#define EBSP_NET_CODEC_PRECISION_H

#include "net/codec/codec.h"

/* Returns a multiple of 4, to which the encoding is padded with zeros. */
size_t precision_count_bytes(enum codec_kind precision, size_t n);
void precision_encode(enum codec_kind precision, const float *v, size_t n,
                      void *out);
void precision_decode(enum codec_kind precision, const void *in, size_t n,
                      float *v);
/* Makes the floats what a receiver would decode. */
void precision_round(enum codec_kind precision, float *v, size_t n);
/* Returns whether that would change no bit. */
bool precision_holds(enum codec_kind precision, const float *v, size_t n);

#endif
