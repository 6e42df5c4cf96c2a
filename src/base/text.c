/* SPDX-License-Identifier: Apache-2.0 */
#include "base/text.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"

#include <string.h>
#include <unistr.h>

#define DOS_END 0x1a /* Ctrl-Z, which `copy a+b c` of Windows appends */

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

/* ---- UTF-16 -------------------------------------------------------------- */

static uint32_t
unit_at(const char *p, bool big)
{
    unsigned char a = (unsigned char)p[0], b = (unsigned char)p[1];

    return big ? (uint32_t)a << 8 | b : (uint32_t)b << 8 | a;
}

void
text_put(struct buf *to, uint32_t c)
{
    uint8_t bytes[4];
    const int n = u8_uctomb(bytes, c, sizeof bytes);

    buf_add(to, bytes, n > 0 ? (size_t)n : 0);
}

/* Converts UTF-16.  False if it is invalid; `to` has the text before that. */
bool
text_put_utf16(struct buf *to, const char *p, size_t n, bool big)
{
    for (size_t i = 0; i + 1 < n; i += 2) {
        uint32_t c = unit_at(p + i, big), low;

        if (c >= 0xd800 && c < 0xe000) { /* one character of two units */
            low = i + 3 < n ? unit_at(p + i + 2, big) : 0;
            if (c >= 0xdc00 || low < 0xdc00 || low >= 0xe000)
                return false;
            c = 0x10000 + ((c - 0xd800) << 10) + (low - 0xdc00);
            i += 2;
        }
        text_put(to, c);
    }
    return n % 2 == 0;
}

/* Text with mostly ASCII characters has a zero in every other byte, always on
 * the same side.  No other text has that. */
bool
text_is_utf16(const char *p, size_t n, bool *big)
{
    size_t n_ascii = 0;

    if (n < 2 || n % 2 != 0)
        return false;
    *big = p[0] == '\0';
    for (size_t i = 0; i < n; i += 2) {
        uint32_t c = unit_at(p + i, *big);

        if ((c & 0xff) == 0 || (c < 0x20 && !strchr("\t\n\v\f\r", (int)c)))
            return false;
        n_ascii += c < 0x80;
    }
    return n_ascii >= n / 2 - n / 8;
}

/* Converts the text after `skip` bytes to UTF-8. */
static int
recode(struct buf *text, size_t skip, bool big, const char *name,
       struct err *err)
{
    struct buf to = BUF_INIT(2 * text->max); /* 2 bytes become 3 at most */
    bool good = text_put_utf16(&to, text->data + skip, text->len - skip, big);
    int r = buf_ok(&to, err);

    buf_add(&to, "", 0);
    if (r == 0 && !good)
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

/* ---- all ----------------------------------------------------------------- */

static void
drop_front(struct buf *text, size_t n)
{
    text->len -= n;
    memmove(text->data, text->data + n, text->len + 1);
}

static int
decode_marked(struct buf *text, const char *name, struct err *err)
{
    const char *p = text->data;
    size_t n = text->len;
    bool big;

    if (n >= 3 && !memcmp(p, "\xef\xbb\xbf", 3)) {
        drop_front(text, 3);
        return 0;
    }
    if (n >= 4 &&
        (!memcmp(p, "\xff\xfe\0\0", 4) || !memcmp(p, "\0\0\xfe\xff", 4)))
        return err_set(err, ERR_CONFIG, "%s: UTF-32: save it as UTF-8", name);
    if (n >= 2 && (!memcmp(p, "\xff\xfe", 2) || !memcmp(p, "\xfe\xff", 2)))
        return recode(text, 2, p[0] == '\xfe', name, err);
    if (memchr(p, '\0', n) && text_is_utf16(p, n, &big))
        return recode(text, 0, big, name, err);
    return 0;
}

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
    if (buf_ok(text, err) != 0 || decode_marked(text, name, err) != 0)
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
