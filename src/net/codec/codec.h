/* SPDX-License-Identifier: Apache-2.0 */
/* Compression: contiguous ranges of a flat vector of floats to bytes and
 * back.  Each range is independent, so a vector may be sent in pieces.
 *
 *   none          4 bytes per number
 *   fp16, bf16    2 bytes; to nearest even.  Finite numbers stay finite: those
 *                 out of range become the largest number
 *   int8          1 byte, and one scale per block of 256 numbers, to nearest
 *                 (blocks as in QSGD: Alistarh et al., NIPS 2017)
 *   int4          like int8, with half a byte: the largest magnitude is 7
 *   topk:SHARE    the k largest magnitudes, exactly (ties: the lowest index);
 *                 4 bytes, and mostly 1 for the distance from the previous one
 *   randomk:SHARE k numbers at positions that both sides draw from a key:
 *                 4 bytes.  One from each of k equal strata
 *   sign          1 bit, and one scale, the mean magnitude (Karimireddy et al.,
 *                 ICML 2019, EF-signSGD; 1-bit SGD: Seide et al., INTERSPEECH
 *                 2014)
 *
 * Error feedback (Seide; Stich et al., NeurIPS 2018; Lin et al., ICLR 2018 call
 * it accumulation) stores what was not sent and adds it to the next vector, so
 * that everything is sent in the end.  It applies to int4, topk, randomk and
 * sign; the others lose too little to justify another vector.  Without it
 * randomk multiplies by the size of the stratum, so that its expectation is the
 * vector.
 *
 * Numbers that are not finite arrive as themselves (none, fp16, bf16), or make
 * the whole piece, or block, not finite.
 *
 * The same input gives the same bytes on every machine (little-endian). */
#ifndef EBSP_NET_CODEC_CODEC_H
#define EBSP_NET_CODEC_CODEC_H

#include <stddef.h>
#include <stdint.h>

struct err;

enum codec_kind {
    CODEC_NONE,
    CODEC_FP16,
    CODEC_BF16,
    CODEC_INT8,
    CODEC_INT4,
    CODEC_TOPK,
    CODEC_RANDOMK,
    CODEC_SIGN
};

/* "none", "fp16" ..., ended by NULL. */
extern const char *const codec_names[];

struct codec_spec {
    enum codec_kind kind;
    bool feedback; /* error feedback, if the kind has it */
    double share;  /* for topk and randomk: k = share * n, rounded up */
};

/* Parses "topk:0.01" and so on; the default share is 0.01.  Sets feedback.
 * ERR_CONFIG. */
int codec_spec_parse(struct codec_spec *s, const char *text, struct err *err);

/* A range of the vector that contains numbers; gaps between parts are zero and
 * not sent.  Each part has its own scale, or its own k. */
struct codec_part {
    size_t first, n;
    bool exact; /* never compressed, for statistics */
};

/* The configuration, equal on both sides.  Constant, so any number of threads
 * may use it. */
struct codec;
/* Copies the parts, which must be ascending and disjoint, within n_floats. */
struct codec *codec_new(const struct codec_spec *s,
                        const struct codec_part *part, size_t n_parts,
                        size_t n_floats, struct err *err);
void codec_free(struct codec *c);

/* The most bytes of the range [first, first + n) of the vector; except for topk
 * the exact number.  A multiple of 4, padded with zeros. */
size_t codec_bound(const struct codec *c, size_t first, size_t n);
/* The usual number: topk takes one byte for each distance. */
size_t codec_estimate(const struct codec *c, size_t first, size_t n);

/* State of the sending side: one vector for error feedback, and a buffer for
 * selection.  For one thread at a time. */
struct codec_memory;
struct codec_memory *codec_memory_new(const struct codec *c, struct err *err);
void codec_memory_free(struct codec_memory *m);
/* The feedback, n_floats numbers; NULL without error feedback. */
const float *codec_memory_get_residual(const struct codec_memory *m);

/* Encodes the range from v[0..n-1] into `out`, which has codec_bound bytes;
 * returns the number of bytes used.  `key` draws positions, and differs for
 * each push. */
size_t codec_encode(const struct codec *c, struct codec_memory *m, uint64_t key,
                    size_t first, size_t n, const float *v, void *out);

/* Decodes untrusted bytes, with the same key and range; writes all of
 * v[0..n-1].  ERR_PROTO when no encoder writes such bytes; v is undefined
 * then. */
int codec_decode(const struct codec *c, uint64_t key, size_t first, size_t n,
                 const void *in, size_t n_bytes, float *v, struct err *err);

#endif
