/* SPDX-License-Identifier: Apache-2.0 */
/* The frames of a tunnel: however the bytes are cut, the same ones come out. */
#include "base/buf.h"
#include "base/rd.h"
#include "hosts/launch/session/frames.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const unsigned char *data, size_t n);

/* Writes each byte behind the kind of its frame. */
static void
record(const struct relay_piece *piece, struct buf *to)
{
    if (piece->n == 0)
        buf_u8(to, (uint8_t)piece->kind);
    for (size_t i = 0; i < piece->n; i++) {
        buf_u8(to, (uint8_t)piece->kind);
        buf_u8(to, piece->bytes[i]);
    }
}

static int
read_in_steps(const unsigned char *data, size_t n, size_t step, struct buf *to)
{
    struct relay_reader reader = {0};
    struct relay_piece piece;
    struct rd in;

    for (size_t at = 0; at < n; at += step) {
        rd_init(&in, data + at, n - at < step ? n - at : step);
        do {
            if (relay_read_piece(&reader, &in, &piece, NULL) != 0)
                return -1;
            if (piece.kind != RELAY_NONE)
                record(&piece, to);
        } while (piece.kind != RELAY_NONE);
        if (!rd_done(&in))
            abort();
    }
    return 0;
}

int
LLVMFuzzerTestOneInput(const unsigned char *data, size_t n)
{
    struct buf whole = BUF_INIT(2 * n), cut = BUF_INIT(2 * n);

    if (read_in_steps(data, n, n, &whole) !=
            read_in_steps(data, n, 1 + n % 5, &cut) ||
        whole.len != cut.len ||
        (cut.len > 0 && memcmp(whole.data, cut.data, cut.len) != 0))
        abort();
    buf_release(&whole);
    buf_release(&cut);
    return 0;
}
