/* SPDX-License-Identifier: Apache-2.0 */
#include "data/text/utf8.h"

#include "base/buf.h"
#include "base/text.h"

#include <unictype.h>
#include <unistr.h>

bool
utf8_is_of_word(uint32_t c)
{
    return uc_is_property_alphabetic(c) || uc_is_property_join_control(c) ||
           uc_is_general_category_withtable(c, UC_CATEGORY_MASK_M |
                                                   UC_CATEGORY_MASK_Nd |
                                                   UC_CATEGORY_MASK_Pc);
}

size_t
utf8_count_characters(const char *text, size_t n)
{
    return u8_mbsnlen((const uint8_t *)text, n);
}

bool
utf8_is_space(uint32_t c)
{
    return uc_is_property_white_space(c);
}

size_t
utf8_skip_spaces(const char *text, size_t at, size_t n)
{
    for (const char *p = text + at; at < n && utf8_is_space(utf8_next(&p));)
        at = (size_t)(p - text);
    return at;
}

size_t
utf8_skip_spaces_back(const char *text, size_t at)
{
    while (at > 0) {
        const size_t start = utf8_step_back(text, at);
        const char *p = text + start;

        if (!utf8_is_space(utf8_next(&p)))
            break;
        at = start;
    }
    return at;
}

/* One U+FFFD replaces the longest start of a character, or else a single byte,
 * as Unicode recommends (section 3.9, "maximal subparts"). */
static void
mend_byte(char byte, struct utf8_rest *rest, struct buf *to)
{
    size_t n = rest->n + 1;

    rest->byte[n - 1] = byte;
    rest->n = 0;
    if (text_is_incomplete(rest->byte, n)) {
        rest->n = n;
    } else if (text_count_valid(rest->byte, n) == n) {
        buf_add(to, rest->byte, n);
    } else {
        text_put(to, UTF8_REPLACEMENT);
        if (n > 1)
            mend_byte(byte, rest, to);
    }
}

void
utf8_mend(struct utf8_rest *rest, const char *bytes, size_t n, struct buf *to)
{
    for (size_t i = 0; i < n; i++)
        mend_byte(bytes[i], rest, to);
}

void
utf8_mend_end(struct utf8_rest *rest, struct buf *to)
{
    if (rest->n > 0)
        text_put(to, UTF8_REPLACEMENT);
    rest->n = 0;
}
