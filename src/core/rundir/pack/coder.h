/* SPDX-License-Identifier: Apache-2.0 */
/* An adaptive binary arithmetic coder without carries, as in Mahoney's PAQ.
 *
 * The same calls encode and decode, so that the two directions cannot differ:
 * each takes the value to encode, which a decoder ignores, and returns the
 * value that was coded. */
#ifndef EBSP_CORE_RUNDIR_PACK_CODER_H
#define EBSP_CORE_RUNDIR_PACK_CODER_H

#include <stdint.h>

struct buf;
struct rd;

struct coder {
    struct buf *to;     /* NULL: it decodes */
    struct rd *from;    /* NULL: it encodes */
    uint32_t low, high; /* the interval, behind the bytes that are settled */
    uint32_t read;      /* the decoder's point in it */
};

/* What a coder has learned about one decision.  Zeroed, it knows nothing. */
struct odds {
    int16_t bias;  /* the probability of true less 1/2, in 1/65536 */
    uint16_t seen; /* decisions so far, up to a limit */
};

void coder_init_encoder(struct coder *c, struct buf *to);
/* The decoder reads exactly the bytes that the encoder has written. */
void coder_init_decoder(struct coder *c, struct rd *from);
/* Writes the encoder's last bytes. */
void coder_flush(struct coder *c);

bool coder_code_bit(struct coder *c, struct odds *odds, bool bit);
/* Codes the low n_bits of `value` by a tree of 2^n_bits odds, which learns how
 * often each value comes. */
uint32_t coder_code_symbol(struct coder *c, struct odds *tree, unsigned n_bits,
                           uint32_t value);
/* Codes the low n_bits of `value` as they are. */
uint64_t coder_code_noise(struct coder *c, unsigned n_bits, uint64_t value);

#endif
