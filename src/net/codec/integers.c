/* SPDX-License-Identifier: Apache-2.0 */
/* Blocks of 256 numbers: the scale (float), then an integer of 8 or 4 bits
 * each.  The error of a number is at most half of the scale, which is the
 * largest magnitude of the block divided by 127 or by 7. */
#include "base/vec.h"
#include "net/codec/impl.h"

#include <math.h>

#define BLOCK 256
#define SCALE sizeof(float) /* bytes */

/* 1.5 * 2^23: the lowest bit of a float of this size is 1, so adding it rounds
 * to the nearest integer, which is then in the lowest bits. */
#define ROUND 12582912.0f

/* Below this 127 / largest would not be finite, so the block is sent as
 * zero. */
#define NOTHING 1e-36f

static inline uint32_t
largest(const float *v, size_t n)
{
    uint32_t max = 0;

    for (size_t i = 0; i < n; i++) {
        uint32_t x = magnitude(v[i]);

        max = x > max ? x : max;
    }
    return max;
}

/* Writes the scale, and for each number an integer from -top to top. */
VEC_CLONES static void
encode_block(const float *restrict v, size_t n, float top,
             uint8_t *restrict out)
{
    uint32_t bits = largest(v, n);
    float max = bits_float(bits), scale, factor;

    if (bits >= UINT32_C(0x7f800000)) { /* decodes as not finite */
        memcpy(out, &max, sizeof max);
        memset(out + sizeof max, 1, n);
        return;
    }
    scale = max < NOTHING ? 0.0f : max / top;
    factor = max < NOTHING ? 0.0f : top / max;
    memcpy(out, &scale, sizeof scale);
    out += sizeof scale;
    for (size_t i = 0; i < n; i++)
        out[i] = (uint8_t)float_bits(v[i] * factor + ROUND);
}

VEC_CLONES static void
decode_block(const uint8_t *restrict in, size_t n, float *restrict v)
{
    float scale;

    memcpy(&scale, in, sizeof scale);
    in += sizeof scale;
    for (size_t i = 0; i < n; i++)
        v[i] = (float)(int8_t)in[i] * scale;
}

/* ---- int8 ---- */

size_t
int8_size(size_t n)
{
    return n + (n + BLOCK - 1) / BLOCK * SCALE;
}

void
int8_encode(const float *v, size_t n, uint8_t *out)
{
    for (; n > BLOCK; n -= BLOCK, v += BLOCK, out += int8_size(BLOCK))
        encode_block(v, BLOCK, 127, out);
    if (n > 0)
        encode_block(v, n, 127, out);
}

void
int8_decode(const uint8_t *in, size_t n, float *v)
{
    for (; n > BLOCK; n -= BLOCK, v += BLOCK, in += int8_size(BLOCK))
        decode_block(in, BLOCK, v);
    if (n > 0)
        decode_block(in, n, v);
}

/* ---- int4 ---- */

size_t
int4_size(size_t n)
{
    return (n + 1) / 2 + (n + BLOCK - 1) / BLOCK * SCALE;
}

/* The first half of a block goes into the low bits of the bytes, and the second
 * half into the high bits.  So neither loop has to shuffle. */
VEC_CLONES static void
pack(const uint8_t *restrict wide, size_t half, uint8_t *restrict out)
{
    for (size_t i = 0; i < half; i++)
        out[i] = (uint8_t)((wide[i] & 15) | wide[half + i] << 4);
}

VEC_CLONES static void
unpack(const uint8_t *restrict in, size_t half, uint8_t *restrict low,
       uint8_t *restrict high)
{
    for (size_t i = 0; i < half; i++) {
        low[i] = (uint8_t)(((in[i] & 15) ^ 8) - 8);
        high[i] = (uint8_t)((in[i] >> 4 ^ 8) - 8);
    }
}

/* Takes what a block of bytes says off the feedback. */
static void
subtract_sent(const uint8_t *wide, size_t n, float *residual)
{
    float sent[BLOCK];

    decode_block(wide, n, sent);
    if (isfinite(sent[0]))
        vec_axpy(residual, -1, sent, n);
    else
        memset(residual, 0, n * sizeof *residual);
}

void
int4_encode(const float *v, size_t n, float *residual, uint8_t *out)
{
    uint8_t wide[SCALE + BLOCK];

    for (size_t at = 0; at < n; at += BLOCK) {
        size_t some = n - at < BLOCK ? n - at : BLOCK, half = (some + 1) / 2;

        wide[SCALE + 2 * half - 1] =
            0; /* fills the last byte of an odd block */
        if (residual)
            vec_add(residual + at, v + at, some);
        encode_block((residual ? residual : v) + at, some, 7, wide);
        if (residual)
            subtract_sent(wide, some, residual + at);
        memcpy(out, wide, SCALE);
        pack(wide + SCALE, half, out + SCALE);
        out += SCALE + half;
    }
}

void
int4_decode(const uint8_t *in, size_t n, float *v)
{
    uint8_t wide[SCALE + BLOCK];

    for (size_t at = 0; at < n; at += BLOCK) {
        size_t some = n - at < BLOCK ? n - at : BLOCK, half = (some + 1) / 2;

        memcpy(wide, in, SCALE);
        unpack(in + SCALE, half, wide + SCALE, wide + SCALE + half);
        decode_block(wide, some, v + at);
        in += SCALE + half;
    }
}
