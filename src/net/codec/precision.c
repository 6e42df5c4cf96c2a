/* SPDX-License-Identifier: Apache-2.0 */
#include "net/codec/precision.h"

#include "base/vec.h"
#include "net/codec/impl.h"

size_t
precision_count_bytes(enum codec_kind precision, size_t n)
{
    return precision == CODEC_NONE ? n * sizeof(float)
                                   : (n + n % 2) * sizeof(uint16_t);
}

void
precision_encode(enum codec_kind precision, const float *v, size_t n, void *out)
{
    if (precision == CODEC_NONE) {
        memcpy(out, v, n * sizeof *v);
        return;
    }
    (precision == CODEC_FP16 ? fp16_encode : bf16_encode)(v, n, out);
    memset((char *)out + n * sizeof(uint16_t), 0, n % 2 * sizeof(uint16_t));
}

void
precision_decode(enum codec_kind precision, const void *in, size_t n, float *v)
{
    if (precision == CODEC_NONE)
        memcpy(v, in, n * sizeof *v);
    else
        (precision == CODEC_FP16 ? fp16_decode : bf16_decode)(in, n, v);
}

static void
round_block(enum codec_kind precision, const float *v, size_t n, float *to)
{
    uint16_t halves[VEC_BLOCK];

    precision_encode(precision, v, n, halves);
    precision_decode(precision, halves, n, to);
}

void
precision_round(enum codec_kind precision, float *v, size_t n)
{
    for (size_t at = 0; precision != CODEC_NONE && at < n; at += VEC_BLOCK)
        round_block(precision, v + at, vec_block(at, n), v + at);
}

bool
precision_holds(enum codec_kind precision, const float *v, size_t n)
{
    float rounded[VEC_BLOCK];

    for (size_t at = 0; precision != CODEC_NONE && at < n; at += VEC_BLOCK) {
        round_block(precision, v + at, vec_block(at, n), rounded);
        if (memcmp(rounded, v + at, vec_block(at, n) * sizeof *v) != 0)
            return false;
    }
    return true;
}
