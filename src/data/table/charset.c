/* SPDX-License-Identifier: Apache-2.0 */
#include "data/table/charset.h"

#include "base/buf.h"
#include "base/text.h"

#include <stdint.h>
#include <string.h>

#define SAMPLE 4096 /* bytes that show whether text is UTF-16 */

static const char is_binary[] = "a zero byte: this is no text";
static const char is_utf32[] = "UTF-32: save the file as UTF-8";
static const char is_broken[] = "a byte that is not UTF-8, among characters "
                                "that are: save the file as UTF-8";
static const char is_broken_16[] = "broken UTF-16: save the file as UTF-8";

/* What Windows-1252 has from 0x80 to 0x9f; the others are those of Unicode. */
static const uint16_t windows[32] = {
    0x20ac, 0x81,   0x201a, 0x0192, 0x201e, 0x2026, 0x2020, 0x2021,
    0x02c6, 0x2030, 0x0160, 0x2039, 0x0152, 0x8d,   0x017d, 0x8f,
    0x90,   0x2018, 0x2019, 0x201c, 0x201d, 0x2022, 0x2013, 0x2014,
    0x02dc, 0x2122, 0x0161, 0x203a, 0x0153, 0x9d,   0x017e, 0x0178};

static size_t
count_ascii(const char *p, size_t n)
{
    size_t i = 0;

    for (; i + 8 <= n; i += 8) {
        uint64_t word;

        memcpy(&word, p + i, 8);
        if (word & UINT64_C(0x8080808080808080))
            break;
    }
    while (i < n && !(p[i] & 0x80))
        i++;
    return i;
}

/* Reads a mark, which *used counts then. */
static const char *
begin(struct charset *c, const char *p, size_t n, size_t *used)
{
    bool big;

    c->is = CHARSET_UTF8;
    if (n >= 3 && !memcmp(p, "\xef\xbb\xbf", 3)) {
        *used = 3;
    } else if (n >= 4 && (!memcmp(p, "\xff\xfe\0\0", 4) ||
                          !memcmp(p, "\0\0\xfe\xff", 4))) {
        return is_utf32;
    } else if (n >= 2 &&
               (!memcmp(p, "\xff\xfe", 2) || !memcmp(p, "\xfe\xff", 2))) {
        c->is = *p == '\xff' ? CHARSET_UTF16_LE : CHARSET_UTF16_BE;
        *used = 2;
    } else if (text_is_utf16(p, (n < SAMPLE ? n : SAMPLE) & ~(size_t)1, &big)) {
        c->is = big ? CHARSET_UTF16_BE : CHARSET_UTF16_LE;
    }
    return NULL;
}

static const char *
decode_utf16(const struct charset *c, const char *p, size_t n, bool is_last,
             size_t *used, struct buf *to)
{
    bool big = c->is == CHARSET_UTF16_BE;
    size_t whole = n & ~(size_t)1, before = to->len;
    const char *zero;

    /* the first half of a pair waits for the second */
    if (!is_last && whole >= 2 && (p[whole - (big ? 2 : 1)] & 0xfc) == 0xd8)
        whole -= 2;
    *used += is_last ? n : whole;
    if (!text_put_utf16(to, p, is_last ? n : whole, big))
        return is_broken_16;
    zero = to->len > before ? memchr(to->data + before, '\0', to->len - before)
                            : NULL;
    if (zero)
        to->len = (size_t)(zero - to->data);
    return zero ? is_binary : NULL;
}

static void
decode_windows(const char *p, size_t n, struct buf *to)
{
    for (size_t i = 0; i < n; i++) {
        size_t ascii = count_ascii(p + i, n - i);
        unsigned char c;

        buf_add(to, p + i, ascii);
        i += ascii;
        if (i == n)
            break;
        c = (unsigned char)p[i];
        text_put(to, c < 0xa0 ? windows[c - 0x80] : c);
    }
}

/* Text in Windows-1252 has hardly any bytes that look like UTF-8. */
static bool
is_mostly_utf8(const char *p, size_t n)
{
    size_t n_good = 0, n_bad = 0;

    for (size_t i = count_ascii(p, n); i < n; i += count_ascii(p + i, n - i)) {
        size_t len = text_character(p + i, p + n);

        *(len ? &n_good : &n_bad) += 1;
        i += len ? len : 1;
    }
    return n_good > n_bad;
}

/* Sets c->is to Windows-1252 when the text shows that it is. */
static const char *
decode_utf8(struct charset *c, const char *p, size_t n, bool is_last,
            size_t *used, struct buf *to)
{
    size_t i = count_ascii(p, n), len = 1;

    for (; i < n; i += count_ascii(p + i, n - i)) {
        len = text_character(p + i, p + n);
        if (len == 0)
            break;
        c->has_wide = true;
        i += len;
    }
    if (i < n && !is_last && n - i < 4 && (p[i] & 0xc0) == 0xc0) {
        n = i; /* the end of the piece may have cut it */
    } else if (i < n && !c->has_wide && !is_mostly_utf8(p + i, n - i)) {
        c->is = CHARSET_WINDOWS;
        decode_windows(p, n, to);
        *used += n;
        return NULL;
    }
    buf_add(to, p, i);
    *used += i;
    return i < n ? is_broken : NULL;
}

const char *
charset_decode(struct charset *c, const char *p, size_t n, bool is_last,
               size_t *used, struct buf *to)
{
    const char *why = NULL, *zero;

    *used = 0;
    if (c->is == CHARSET_UNKNOWN)
        why = begin(c, p, n, used);
    if (why)
        return why;
    p += *used;
    n -= *used;
    if (c->is == CHARSET_UTF16_LE || c->is == CHARSET_UTF16_BE)
        return decode_utf16(c, p, n, is_last, used, to);
    zero = memchr(p, '\0', n);
    if (zero) {
        buf_add(to, p, (size_t)(zero - p));
        return is_binary;
    }
    if (c->is == CHARSET_UTF8)
        return decode_utf8(c, p, n, is_last, used, to);
    decode_windows(p, n, to);
    *used += n;
    return NULL;
}
