/* SPDX-License-Identifier: Apache-2.0 */
#include "data/text/spelling.h"

#include "base/buf.h"
#include "base/text.h"
#include "data/text/utf8.h"

uint32_t
spelling_of_byte(uint8_t byte)
{
    if (byte <= 0x20)
        return 0x100U + byte;
    if (byte >= 0x7f && byte <= 0xa0)
        return 0x121U + byte - 0x7f;
    return byte == 0xad ? 0x143 : byte;
}

/* The byte that a character spells, or -1. */
static int
find_byte(uint32_t c)
{
    uint32_t byte = c < 0x100   ? c
                    : c < 0x121 ? c - 0x100
                    : c < 0x143 ? c - 0x121 + 0x7f
                                : 0xad;

    return spelling_of_byte((uint8_t)byte) == c ? (int)byte : -1;
}

void
spelling_write(const char *bytes, size_t n, struct buf *to)
{
    for (size_t i = 0; i < n; i++)
        text_put(to, spelling_of_byte((uint8_t)bytes[i]));
}

void
spelling_read(const char *text, size_t n, struct buf *to)
{
    bool is_spelling = true;

    for (const char *p = text; is_spelling && p < text + n;)
        is_spelling = find_byte(utf8_next(&p)) >= 0;
    if (!is_spelling)
        buf_add(to, text, n);
    for (const char *p = text; is_spelling && p < text + n;)
        buf_u8(to, (uint8_t)find_byte(utf8_next(&p)));
}
