/* SPDX-License-Identifier: Apache-2.0 */
/* The columns are the length of each part as a varint, and then the parts: the
 * text with a marker in place of each number, the digits of each column as
 * varints, and how many of them are behind the point.  Numbers that follow the
 * same beginning of a line form a column, which holds the difference of each to
 * the one before. */
#include "core/rundir/pack/columns.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/rd.h"

/* Two beginnings of lines may share a column, which only costs room. */
#define COLUMN_BITS 12
#define COLUMNS     (1u << COLUMN_BITS)

enum marker {
    MARK_INTEGER = 1,
    MARK_FRACTION,
    MARK_LITERAL /* a byte follows */
};

enum {
    PART_TEXT,
    PART_DIGITS,
    PART_PLACES = PART_DIGITS + COLUMNS,
    PARTS = PART_PLACES + COLUMNS
};

struct decoder {
    uint32_t line; /* hash of the line's text and markers so far */
    uint64_t last[COLUMNS];
    struct rd part[PARTS];
    struct pack_text to;
};

static void
note_byte(struct decoder *d, uint8_t byte)
{
    d->line = byte == '\n' ? 0 : (d->line + byte) * 0x9e3779b1u;
}

/* Returns the column of the number that comes now. */
static uint32_t
note_number(struct decoder *d)
{
    uint32_t column = d->line >> (32 - COLUMN_BITS);

    note_byte(d, MARK_INTEGER);
    return column;
}

static uint64_t
get_varint(struct rd *r)
{
    uint64_t v = 0;

    for (unsigned shift = 0; shift < 64; shift += 7) {
        uint8_t byte = rd_u8(r);

        v |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80)
            return v;
    }
    r->bad = true;
    return 0;
}

static bool
decode_number(struct decoder *d, bool is_fraction)
{
    uint32_t column = note_number(d);
    uint64_t step = get_varint(&d->part[PART_DIGITS + column]);
    struct pack_number x = {.digits = d->last[column]};

    x.digits = step % 2 ? x.digits - step / 2 - 1 : x.digits + step / 2;
    if (is_fraction)
        x.places = rd_u8(&d->part[PART_PLACES + column]);
    d->last[column] = x.digits;
    return pack_put_number(&d->to, x);
}

static bool
find_parts(struct decoder *d, const void *columns, size_t n)
{
    struct rd sizes, r;

    rd_init(&sizes, columns, n);
    r = sizes;
    for (size_t i = 0; i < PARTS; i++)
        (void)get_varint(&r);
    for (size_t i = 0; i < PARTS && !r.bad; i++) {
        size_t size = get_varint(&sizes);
        const void *bytes = rd_skip(&r, size);

        if (!r.bad)
            rd_init(&d->part[i], bytes, size);
    }
    return rd_done(&r);
}

static bool
merge(struct decoder *d)
{
    struct rd *text = &d->part[PART_TEXT];

    while (text->p < text->end) {
        uint8_t byte = *text->p++;

        if (byte == MARK_INTEGER || byte == MARK_FRACTION) {
            if (!decode_number(d, byte == MARK_FRACTION))
                return false;
        } else if (d->to.at == d->to.end) {
            return false;
        } else if (byte == MARK_LITERAL) {
            *d->to.at++ = (char)rd_u8(text);
        } else {
            note_byte(d, byte);
            *d->to.at++ = (char)byte;
        }
    }
    for (size_t i = 0; i < PARTS; i++)
        if (!rd_done(&d->part[i]))
            return false;
    return d->to.at == d->to.end;
}

int
pack_decode_columns(const void *columns, size_t n, struct pack_text to,
                    struct err *err)
{
    struct decoder *d = mem_alloc(1, sizeof *d);
    int r;

    if (!d)
        return err_nomem(err);
    d->to = to;
    r = find_parts(d, columns, n) && merge(d);
    mem_free(d);
    return r;
}
