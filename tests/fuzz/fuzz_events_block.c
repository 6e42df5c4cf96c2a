/* SPDX-License-Identifier: Apache-2.0 */
/* A block of events.pack.  The input is taken as a text, which has to come
 * back.  With a changed code its block may be refused, and so may the input as
 * the columns of the first format. */
#include "base/buf.h"
#include "base/mem.h"
#include "base/rd.h"
#include "core/rundir/events_block.h"
#include "core/rundir/pack/columns.h"
#include "core/rundir/pack/lines.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const unsigned char *data, size_t n);

/* Lets the input change its own code, in pairs of a place and a byte.  Random
 * code would hardly get past its first line. */
static void
decode_changed(const unsigned char *data, size_t n)
{
    struct buf shapes = BUF_INIT(EVENTS_BLOCK_MAX), code = shapes;
    char *text = mem_alloc(n, 1);
    struct pack_text to = {text, text + n};
    struct rd r;

    if (pack_encode_lines((const char *)data, n, &shapes, &code, NULL) != 0)
        abort();
    for (size_t i = 0; i + 1 < n && i < 8; i += 2)
        code.data[data[i] % code.len] = (char)data[i + 1];
    rd_init(&r, code.data, code.len);
    (void)pack_decode_lines(shapes.data, shapes.len, &r, to, NULL);
    (void)pack_decode_columns(data, n, to, NULL);
    buf_release(&shapes);
    buf_release(&code);
    mem_free(text);
}

int
LLVMFuzzerTestOneInput(const unsigned char *data, size_t n)
{
    struct buf block = BUF_INIT(EVENTS_BLOCK_MAX), text = block;
    struct events_block_sizes sizes;

    if (n == 0 || n > EVENTS_BLOCK_TEXT)
        return 0;
    if (events_block_encode((const char *)data, n, &block, NULL) != 0 ||
        events_block_read_head((uint8_t *)block.data, &sizes, NULL) != 0 ||
        events_block_decode(&sizes, block.data + EVENTS_BLOCK_HEAD, &text,
                            NULL) != 0 ||
        text.len != n || memcmp(text.data, data, n) != 0)
        abort();
    decode_changed(data, n);
    buf_release(&block);
    buf_release(&text);
    return 0;
}
