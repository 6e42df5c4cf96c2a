/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/session/frames.h"

#include "base/err.h"
#include "base/rd.h"

void
relay_put_head(uint8_t to[RELAY_HEAD], enum relay_kind kind, uint16_t n)
{
    to[0] = (uint8_t)kind;
    to[1] = (uint8_t)(n & 0xff);
    to[2] = (uint8_t)(n >> 8);
}

static bool
is_valid(uint8_t kind, size_t n)
{
    return n > 0 ? kind == RELAY_TEXT || kind == RELAY_ERRORS ||
                       kind == RELAY_DATA
                 : kind == RELAY_OPEN || kind == RELAY_END;
}

int
relay_read_piece(struct relay_reader *r, struct rd *in,
                 struct relay_piece *piece, struct err *err)
{
    size_t n;

    *piece = (struct relay_piece){.kind = RELAY_NONE};
    while (r->n_head < RELAY_HEAD) {
        if (rd_done(in))
            return 0;
        r->head[r->n_head++] = rd_u8(in);
        r->left = r->head[1] | (size_t)r->head[2] << 8;
    }
    if (!is_valid(r->head[0], r->left))
        return err_set(err, ERR_PROTO, "bytes that are no frame");
    n = (size_t)(in->end - in->p);
    if (n == 0 && r->left > 0)
        return 0;
    piece->kind = (enum relay_kind)r->head[0];
    piece->n = n < r->left ? n : r->left;
    piece->bytes = rd_skip(in, piece->n);
    r->left -= piece->n;
    if (r->left == 0)
        r->n_head = 0;
    return 0;
}
