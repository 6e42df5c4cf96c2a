/* SPDX-License-Identifier: Apache-2.0 */
#include "base/str.h"

#include "base/text.h"

#include <string.h>
#include <unistr.h>

/* Hidden: control characters, separators of lines and paragraphs, characters
 * that embed, override or isolate a writing direction, byte-order marks,
 * invisible tags. */
static bool
is_shown(uint32_t c)
{
    static const uint32_t hidden[][2] = {
        {0x00, 0x1f},       {0x7f, 0x9f},     {0x2028, 0x202e},
        {0x2066, 0x2069},   {0xfeff, 0xfeff}, {0xfff9, 0xfffb},
        {0xe0000, 0xe007f},
    };

    for (size_t i = 0; i < sizeof hidden / sizeof *hidden; i++)
        if (c >= hidden[i][0] && c <= hidden[i][1])
            return false;
    return true;
}

const char *
str_escape(char *to, size_t cap, const char *text, size_t n)
{
    static const char hex[] = "0123456789abcdef";
    const char *end = text + n;
    size_t len = 0;

    while (text < end) {
        ucs4_t code;
        const int got =
            u8_mbtoucr(&code, (const uint8_t *)text, (size_t)(end - text));
        size_t size = got > 0 ? (size_t)got : 1;

        if (got > 0 && is_shown(code)) {
            if (len + size >= cap)
                break;
            memcpy(to + len, text, size);
            len += size;
            text += size;
            continue;
        }
        if (len + 4 * size >= cap)
            break;
        for (; size > 0; size--) {
            unsigned char c = (unsigned char)*text++;

            to[len++] = '\\';
            to[len++] = 'x';
            to[len++] = hex[c >> 4];
            to[len++] = hex[c & 15];
        }
    }
    to[len] = '\0';
    return to;
}

const char *
str_escape_lines(char *to, size_t cap, const char *text)
{
    size_t len = 0;

    for (;;) {
        size_t n = strcspn(text, "\n");

        str_escape(to + len, cap - len, text, n);
        len += strlen(to + len);
        if (!text[n] || len + 2 > cap)
            return to;
        to[len++] = '\n';
        to[len] = '\0';
        text += n + 1;
    }
}

const char *
str_show(char to[STR_SHOWN], const char *text)
{
    return str_escape(to, STR_SHOWN, text, strlen(text));
}

const char *
str_cell(char to[STR_SHOWN], const char *text, int width)
{
    const char *end;
    size_t n = 0;

    str_show(to, text);
    end = to + strlen(to);
    for (; width > 0 && to + n < end; width--)
        n += text_character(to + n, end);
    for (; width > 0 && n + 1 < STR_SHOWN; width--)
        to[n++] = ' ';
    to[n] = '\0';
    return to;
}

int
str_widen(int width, const char *text)
{
    char shown[STR_SHOWN];
    const char *p = str_show(shown, text), *end = p + strlen(p);
    int n = 0;

    for (; p < end; n++)
        p += text_character(p, end);
    return n > width ? n : width;
}
