/* SPDX-License-Identifier: Apache-2.0 */
#include "core/rundir/pack/coder.h"

#include "base/buf.h"
#include "base/rd.h"

#define HALF   32768 /* the probability 1/2 */
#define MEMORY 250   /* odds are the mean of about so many last decisions */

void
coder_init_encoder(struct coder *c, struct buf *to)
{
    *c = (struct coder){.to = to, .high = UINT32_MAX};
}

void
coder_init_decoder(struct coder *c, struct rd *from)
{
    *c = (struct coder){.from = from, .high = UINT32_MAX};
    for (int i = 0; i < 4; i++)
        c->read = c->read << 8 | rd_u8(from);
}

void
coder_flush(struct coder *c)
{
    for (int shift = 24; shift >= 0; shift -= 8)
        buf_u8(c->to, (uint8_t)(c->low >> shift));
}

/* Narrows the interval to the part that stands for the bit. */
static bool
narrow(struct coder *c, int bias, bool bit)
{
    uint64_t width = c->high - c->low;
    uint32_t middle =
        c->low + (uint32_t)(width * (uint64_t)(HALF + bias) >> 16);

    if (c->from)
        bit = c->read <= middle;
    if (bit)
        c->high = middle;
    else
        c->low = middle + 1;
    while ((c->low ^ c->high) >> 24 == 0) {
        if (c->from)
            c->read = c->read << 8 | rd_u8(c->from);
        else
            buf_u8(c->to, (uint8_t)(c->low >> 24));
        c->low <<= 8;
        c->high = c->high << 8 | 0xff;
    }
    return bit;
}

bool
coder_code_bit(struct coder *c, struct odds *odds, bool bit)
{
    int distance, step;

    bit = narrow(c, odds->bias, bit);
    /* The step is rounded up, so that a decision which never changes comes to
     * cost nothing. */
    distance = HALF - 1 - (bit ? odds->bias : -odds->bias);
    step = (distance + odds->seen + 1) / (odds->seen + 2);
    odds->bias = (int16_t)(odds->bias + (bit ? step : -step));
    if (odds->seen < MEMORY)
        odds->seen++;
    return bit;
}

uint32_t
coder_code_symbol(struct coder *c, struct odds *tree, unsigned n_bits,
                  uint32_t value)
{
    uint32_t node = 1;

    for (unsigned i = n_bits; i-- > 0;)
        node = 2 * node + coder_code_bit(c, &tree[node], value >> i & 1);
    return node - (1u << n_bits);
}

uint64_t
coder_code_noise(struct coder *c, unsigned n_bits, uint64_t value)
{
    uint64_t coded = 0;

    for (unsigned i = n_bits; i-- > 0;)
        coded = 2 * coded + narrow(c, 0, value >> i & 1);
    return coded;
}
