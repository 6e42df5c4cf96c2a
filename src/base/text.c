/* SPDX-License-Identifier: Apache-2.0 */
#include "base/text.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"

#include <errno.h>
#include <string.h>
#include <unistr.h>

#define DOS_END 0x1a /* Ctrl-Z, which `copy a+b c` of Windows appends */
#define SAMPLE  4096 /* bytes that show whether a text is UTF-16 */

void
text_position(const char *text, size_t at, int *line, int *column)
{
    *line = *column = 1;
    for (size_t i = 0; i < at; i++) {
        if (text[i] == '\n') {
            ++*line;
            *column = 1;
        } else if ((text[i] & 0xc0) != 0x80) {
            ++*column;
        }
    }
}

static int
fail_at(const struct buf *b, size_t at, const char *name, const char *what,
        struct err *err)
{
    int line, column;

    text_position(b->data, at, &line, &column);
    return err_set(err, ERR_CONFIG, "%s:%d:%d: %s", name, line, column, what);
}

/* ---- encodings ----------------------------------------------------------- */

/* Text with mostly ASCII characters has a zero in every other byte, always on
 * the same side.  No other text has that. */
static bool
is_utf16(const char *p, size_t n_units, bool is_big)
{
    size_t n_ascii = 0;

    for (size_t i = 0; i < n_units; i++, p += 2) {
        const uint8_t high = (uint8_t)p[!is_big], low = (uint8_t)p[is_big];

        if (!low || (!high && low < ' ' && !strchr("\t\n\v\f\r", low)))
            return false;
        n_ascii += !high && low < 0x80;
    }
    return n_units > 0 && n_ascii >= n_units - n_units / 4;
}

struct text_form
text_find_form(const char *p, size_t n)
{
    static const struct {
        char mark[5];
        struct text_form form;
    } marked[] = {{"\xef\xbb\xbf", {"UTF-8", 8, 3}},
                  {"\xff\xfe\0\0", {"UTF-32LE", 32, 4}},
                  {"\0\0\xfe\xff", {"UTF-32BE", 32, 4}},
                  {"\xff\xfe", {"UTF-16LE", 16, 2}},
                  {"\xfe\xff", {"UTF-16BE", 16, 2}}};

    for (size_t i = 0; i < ARRAY_LEN(marked); i++)
        if (n >= marked[i].form.n_mark &&
            !memcmp(p, marked[i].mark, marked[i].form.n_mark))
            return marked[i].form;
    if (n > 0 && is_utf16(p, (n < SAMPLE ? n : SAMPLE) / 2, !*p))
        return (struct text_form){*p ? "UTF-16LE" : "UTF-16BE", 16, 0};
    return (struct text_form){NULL, 8, 0};
}

iconv_t
text_open_converter(const char *encoding)
{
    iconv_t converter = iconv_open("UTF-8", encoding);

    return (intptr_t)converter == -1 ? NULL : converter;
}

int
text_convert(iconv_t converter, const char **p, size_t *n, struct buf *to)
{
    char *from = NULL;
    int why;

    if (p)
        memcpy(&from, p, sizeof from); /* iconv only reads, but lacks const */
    do {
        char block[1 << 15], *end = block;
        size_t room = sizeof block;

        why = iconv(converter, &from, n, &end, &room) == (size_t)-1 ? errno : 0;
        buf_add(to, block, (size_t)(end - block));
    } while (why == E2BIG);
    if (p)
        *p = from;
    return why;
}

/* Converts a text of UTF-16 to UTF-8. */
static int
recode(struct buf *text, struct text_form form, const char *name,
       struct err *err)
{
    struct buf to = BUF_INIT(2 * text->max); /* 2 bytes become 3 at most */
    iconv_t converter = text_open_converter(form.encoding);
    const char *p = text->data + form.n_mark;
    size_t n = text->len - form.n_mark;
    int why, r;

    if (!converter)
        return err_errno(err, "%s: iconv from %s", name, form.encoding);
    why = text_convert(converter, &p, &n, &to);
    (void)iconv_close(converter);
    r = buf_ok(&to, err);
    if (r == 0 && why != 0)
        r = fail_at(&to, to.len, name, "broken UTF-16: save it as UTF-8", err);
    if (r != 0) {
        buf_release(&to);
        return -1;
    }
    to.max = text->max;
    buf_release(text);
    *text = to;
    return 0;
}

static int
decode_form(struct buf *text, const char *name, struct err *err)
{
    const struct text_form form = text_find_form(text->data, text->len);

    if (form.bits == 32)
        return err_set(err, ERR_CONFIG, "%s: UTF-32: save it as UTF-8", name);
    if (form.bits == 16)
        return recode(text, form, name, err);
    if (form.n_mark > 0) {
        text->len -= form.n_mark;
        memmove(text->data, text->data + form.n_mark, text->len + 1);
    }
    return 0;
}

/* ---- whole texts --------------------------------------------------------- */

/* "\r\n" and "\r" become "\n". */
static void
mend_line_ends(struct buf *text)
{
    char *from = memchr(text->data, '\r', text->len), *to = from;
    char *end = text->data + text->len;

    if (!from)
        return;
    for (; from < end; from++) {
        if (*from == '\r' && from + 1 < end && from[1] == '\n')
            continue;
        *to++ = *from == '\r' ? '\n' : *from;
    }
    *to = '\0';
    text->len = (size_t)(to - text->data);
}

int
text_decode(struct buf *text, const char *name, struct err *err)
{
    const char *zero;

    buf_add(text, "", 0); /* there is text, if only an empty one */
    if (buf_ok(text, err) != 0 || decode_form(text, name, err) != 0)
        return -1;
    mend_line_ends(text);
    if (text->len > 0 && text->data[text->len - 1] == DOS_END)
        text->data[--text->len] = '\0';
    zero = memchr(text->data, '\0', text->len);
    if (zero)
        return fail_at(text, (size_t)(zero - text->data), name,
                       "a zero byte: this is no text, or in an encoding that "
                       "is not known here: save it as UTF-8",
                       err);
    return 0;
}

int
text_read(const char *path, struct buf *to, struct err *err)
{
    if (fs_read(path, to, err) != 0)
        return -1;
    return text_decode(to, path, err);
}

/* ---- UTF-8 --------------------------------------------------------------- */

void
text_put(struct buf *to, uint32_t c)
{
    const int n = 1 + (c >= 0x80) + (c >= 0x800) + (c >= 0x10000);
    uint8_t *bytes = buf_grow(to, (size_t)n);

    if (bytes)
        (void)u8_uctomb(bytes, c, n);
}

size_t
text_character(const char *p, const char *end)
{
    ucs4_t c;
    const int n = u8_mbtoucr(&c, (const uint8_t *)p, (size_t)(end - p));

    return n > 0 ? (size_t)n : 0;
}

size_t
text_count_valid(const char *p, size_t n)
{
    const char *bad = (const char *)u8_check((const uint8_t *)p, n);

    return bad ? (size_t)(bad - p) : n;
}

bool
text_is_incomplete(const char *p, size_t n)
{
    ucs4_t c;

    return u8_mbtoucr(&c, (const uint8_t *)p, n) == -2;
}

int
text_check_utf8(const char *text, size_t n, const char *name, struct err *err)
{
    const size_t at = text_count_valid(text, n);
    int line, column;

    if (at == n)
        return 0;
    text_position(text, at, &line, &column);
    return err_set(err, ERR_CONFIG,
                   "%s:%d:%d: the byte 0x%02x is not UTF-8: save the file as "
                   "UTF-8",
                   name, line, column, (unsigned char)text[at]);
}
