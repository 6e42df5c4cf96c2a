/* SPDX-License-Identifier: Apache-2.0 */
/* A block is three u32 (struct events_block_sizes), a stream of zlib with the
 * shapes of its lines, the CRC-32 of the text, and the code of the lines
 * (pack/lines.h).  The first u32 has the bit CODED.  Without that bit the block
 * is of the first format, and has only the stream of zlib (pack/columns.h). */
#include "core/rundir/events_block.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/rd.h"
#include "core/rundir/pack/columns.h"
#include "core/rundir/pack/lines.h"

#include <zlib.h>

#define CODED (UINT32_C(1) << 31)

static uint32_t
get_checksum(const char *text, size_t n)
{
    return (uint32_t)crc32(0, (const Bytef *)text, (uInt)n);
}

static int
put_block(size_t n_text, const struct buf *shapes, const struct buf *code,
          struct buf *to, struct err *err)
{
    uLongf n = compressBound(shapes->len);
    Bytef *deflated = mem_alloc(n, 1);
    bool is_done =
        deflated && compress(deflated, &n, (const Bytef *)shapes->data,
                             shapes->len) == Z_OK;

    if (is_done) {
        buf_u32(to, (uint32_t)n_text | CODED);
        buf_u32(to, (uint32_t)shapes->len);
        buf_u32(to, (uint32_t)(n + code->len));
        buf_add(to, deflated, n);
        buf_add(to, code->data, code->len);
    }
    mem_free(deflated);
    return is_done ? buf_ok(to, err) : err_nomem(err);
}

int
events_block_encode(const char *text, size_t n, struct buf *to, struct err *err)
{
    struct buf shapes = BUF_INIT(EVENTS_BLOCK_MAX), code = shapes;
    int r;

    buf_u32(&code, get_checksum(text, n));
    r = pack_encode_lines(text, n, &shapes, &code, err);
    if (r == 0)
        r = put_block(n, &shapes, &code, to, err);
    buf_release(&shapes);
    buf_release(&code);
    return r;
}

static int
fail_damaged(struct err *err)
{
    return err_set(err, ERR_CONFIG, "a block is damaged");
}

int
events_block_read_head(const uint8_t head[EVENTS_BLOCK_HEAD],
                       struct events_block_sizes *sizes, struct err *err)
{
    struct rd r;
    uint32_t first;

    rd_init(&r, head, EVENTS_BLOCK_HEAD);
    first = rd_u32(&r);
    sizes->is_coded = first & CODED;
    sizes->text = first & ~CODED;
    sizes->inflated = rd_u32(&r);
    sizes->stored = rd_u32(&r);
    if (sizes->text == 0 || sizes->text > EVENTS_BLOCK_TEXT ||
        sizes->inflated > EVENTS_BLOCK_MAX || sizes->stored > EVENTS_BLOCK_MAX)
        return fail_damaged(err);
    return 0;
}

/* Returns what pack_decode_lines does. */
static int
decode(const struct events_block_sizes *sizes, const Bytef *stored,
       char *inflated, struct pack_text to, struct err *err)
{
    uLongf n = sizes->inflated;
    uLong used = sizes->stored;
    struct rd code;
    uint32_t checksum;
    int r;

    if (uncompress2((Bytef *)inflated, &n, stored, &used) != Z_OK)
        return 0;
    if (!sizes->is_coded)
        return pack_decode_columns(inflated, n, to, err);
    rd_init(&code, stored + used, sizes->stored - used);
    checksum = rd_u32(&code);
    r = pack_decode_lines(inflated, n, &code, to, err);
    return r > 0 ? get_checksum(to.at, sizes->text) == checksum : r;
}

int
events_block_decode(const struct events_block_sizes *sizes, const void *stored,
                    struct buf *to, struct err *err)
{
    char *inflated = mem_alloc(sizes->inflated, 1);
    char *text = buf_grow(to, sizes->text);
    int r = inflated && text
                ? decode(sizes, stored, inflated,
                         (struct pack_text){text, text + sizes->text}, err)
                : err_nomem(err);

    mem_free(inflated);
    if (r == 0)
        return fail_damaged(err);
    return r > 0 ? 0 : -1;
}
