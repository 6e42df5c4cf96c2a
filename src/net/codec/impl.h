/* SPDX-License-Identifier: Apache-2.0 */
/* Private to codec/.  A piece is the intersection of a range and a part.
 * Pointers to bytes may be unaligned. */
#ifndef EBSP_NET_CODEC_IMPL_H
#define EBSP_NET_CODEC_IMPL_H

#include "net/codec/codec.h"

#include <string.h>

/* Numbers processed at a time, so that they stay in the first-level cache. */
#define CODEC_CHUNK 2048

static inline uint32_t
float_bits(float v)
{
    uint32_t bits;

    memcpy(&bits, &v, sizeof bits);
    return bits;
}

static inline float
bits_float(uint32_t bits)
{
    float v;

    memcpy(&v, &bits, sizeof v);
    return v;
}

/* Magnitudes as integers in the same order; Inf and NaN are the largest. */
static inline uint32_t
magnitude(float v)
{
    return float_bits(v) & UINT32_C(0x7fffffff);
}

struct codec_memory {
    float *residual; /* feedback, for the whole vector; NULL: none */
    uint32_t *room;  /* [codec_count_room], to select the largest */
    /* What is not sent comes again in the next vector, without feedback. */
    bool is_difference;
};

size_t codec_count_room(const struct codec *c);

/* The part of a codec_part within a range. */
struct part_range {
    size_t at, n; /* at: position in the vector */
    bool exact;
};

/* Finds the next part in [first, end), from part *i on; false at the end. */
bool codec_next_range(const struct codec *c, size_t *i, size_t first,
                      size_t end, struct part_range *p);

/* Number of values sent, of n. */
size_t codec_keep(const struct codec_spec *s, size_t n);

void fp16_encode(const float *v, size_t n, uint8_t *out);
void fp16_decode(const uint8_t *in, size_t n, float *v);
void bf16_encode(const float *v, size_t n, uint8_t *out);
void bf16_decode(const uint8_t *in, size_t n, float *v);

size_t int8_size(size_t n);
void int8_encode(const float *v, size_t n, uint8_t *out);
void int8_decode(const uint8_t *in, size_t n, float *v);

/* residual: the error feedback of these numbers, which is updated; or NULL. */
size_t int4_size(size_t n);
void int4_encode(const float *v, size_t n, float *residual, uint8_t *out);
void int4_decode(const uint8_t *in, size_t n, float *v);

size_t sign_size(size_t n);
void sign_encode(const float *v, size_t n, float *residual, uint8_t *out);
void sign_decode(const uint8_t *in, size_t n, float *v);

/* `at`: position of the piece in the vector, so that each piece draws
 * differently.  scales: without a residual, make it right on average. */
void randomk_encode(const float *v, size_t n, size_t k, uint64_t key, size_t at,
                    bool scales, float *residual, uint8_t *out);
void randomk_decode(const uint8_t *in, size_t n, size_t k, uint64_t key,
                    size_t at, float *v);

/* room: 2 n words. */
size_t topk_bound(size_t k);
size_t topk_encode(const float *v, size_t n, size_t k, float *residual,
                   uint32_t *room, uint8_t *out);
/* Returns the bytes read from `in`; 0 when they are malformed. */
size_t topk_decode(const uint8_t *in, size_t n_bytes, size_t n, size_t k,
                   float *v);

/* Selects the indices of the k largest magnitudes among v[0..n-1], ascending;
 * of equal ones the first.  Writes them to the begin of `room`.  With error
 * feedback it adds v to `residual`, and selects from `residual`. */
void topk_select(const float *v, float *residual, size_t n, size_t k,
                 uint32_t *room);

#endif
