/* SPDX-License-Identifier: Apache-2.0 */
/* A block of events.pack.  An input that begins with the head of a block is
 * decoded, and may be refused.  Any other is a text, which has to come back. */
#include "base/buf.h"
#include "base/mem.h"
#include "base/rd.h"
#include "core/rundir/events_block.h"
#include "core/rundir/pack/columns.h"
#include "core/rundir/pack/lines.h"

#include <stdlib.h>
#include <string.h>

#define MOST_TEXT 65536 /* more would only take time */

int LLVMFuzzerTestOneInput(const unsigned char *data, size_t n);

/* Hardly any changed byte gets past zlib and its checksum.  So the bytes behind
 * the head also count as those that zlib has given, and the code behind them.
 * Each part has memory of its exact size, for the sanitizer. */
static void
decode_inflated(const struct events_block_sizes *sizes,
                const unsigned char *data, size_t n)
{
    size_t n_inflated = sizes->inflated < n ? sizes->inflated : n;
    char *inflated = mem_alloc(n_inflated, 1);
    char *text = mem_alloc(sizes->text, 1);
    struct pack_text to = {text, text + sizes->text};
    struct rd code;

    memcpy(inflated, data, n_inflated);
    rd_init(&code, data + n_inflated, n - n_inflated);
    if (sizes->is_coded)
        (void)pack_decode_lines(inflated, n_inflated, &code, to, NULL);
    else
        (void)pack_decode_columns(inflated, n_inflated, to, NULL);
    mem_free(inflated);
    mem_free(text);
}

static void
decode(const struct events_block_sizes *sizes, const unsigned char *data,
       size_t n)
{
    struct buf text = BUF_INIT(EVENTS_BLOCK_MAX);

    if (sizes->stored > n || events_block_decode(sizes, data, &text, NULL) != 0)
        decode_inflated(sizes, data, n);
    buf_release(&text);
}

static void
encode_and_decode(const unsigned char *data, size_t n)
{
    struct buf block = BUF_INIT(EVENTS_BLOCK_MAX), text = block;
    struct events_block_sizes sizes;

    if (events_block_encode((const char *)data, n, &block, NULL) != 0 ||
        events_block_read_head((uint8_t *)block.data, &sizes, NULL) != 0 ||
        events_block_decode(&sizes, block.data + EVENTS_BLOCK_HEAD, &text,
                            NULL) != 0 ||
        text.len != n || memcmp(text.data, data, n) != 0)
        abort();
    buf_release(&block);
    buf_release(&text);
}

int
LLVMFuzzerTestOneInput(const unsigned char *data, size_t n)
{
    struct events_block_sizes sizes;

    if (n >= EVENTS_BLOCK_HEAD &&
        events_block_read_head(data, &sizes, NULL) == 0 &&
        sizes.text <= MOST_TEXT)
        decode(&sizes, data + EVENTS_BLOCK_HEAD, n - EVENTS_BLOCK_HEAD);
    else if (n > 0 && n <= MOST_TEXT)
        encode_and_decode(data, n);
    return 0;
}
