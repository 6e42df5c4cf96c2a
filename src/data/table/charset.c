/* SPDX-License-Identifier: Apache-2.0 */
#include "data/table/charset.h"

#include "base/buf.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/str.h"
#include "base/text.h"

#include <ctype.h>
#include <errno.h>
#include <stdint.h>
#include <string.h>
#include <strings.h>
#include <uchardet.h>

#define WINDOWS  "WINDOWS-1252"
#define SAMPLE   4096 /* bytes that are judged */
#define MIN_HIGH 16   /* bytes above 127 that can show another alphabet */

static const char is_binary[] = "a zero byte: this is no text";
static const char is_utf32[] = "UTF-32: save the file as UTF-8";
static const char is_broken[] = "a byte that is not UTF-8, among characters "
                                "that are: save the file as UTF-8";
static const char is_broken_16[] = "broken UTF-16: save the file as UTF-8";
static const char is_not_named[] =
    "bytes that are no character of the encoding that data.encoding names";
static const char is_unknown[] = "this system's iconv lacks its encoding";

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

static size_t
count_high(const char *p, size_t n)
{
    size_t n_high = 0;

    for (size_t i = 0; i < n; i++)
        n_high += (unsigned char)p[i] >> 7;
    return n_high;
}

/* ---- converters ---- */

/* Python and editors write "latin-1" and "euc_kr", which iconv knows without
 * the punctuation.  A slash would give iconv options that drop characters.
 * Shift-JIS is read as CP932, because glibc's own turns a backslash into a yen
 * sign. */
static iconv_t
open_named(const char *name)
{
    char plain[CHARSET_NAME_CHARS] = "";
    iconv_t converter;
    size_t n = 0;

    if (strlen(name) >= sizeof plain || strchr(name, '/'))
        return NULL;
    for (const char *p = name; *p; p++)
        if (isalnum((unsigned char)*p))
            plain[n++] = *p;
    if (n == 0)
        return NULL;
    if (!strcasecmp(plain, "shiftjis") || !strcasecmp(plain, "sjis"))
        name = "CP932";
    converter = text_open_converter(name);
    return converter ? converter : text_open_converter(plain);
}

void
charset_release(struct charset *c)
{
    if (c->converter)
        (void)iconv_close(c->converter);
    c->converter = NULL;
}

int
charset_read_key(const struct jcur *data, const char **name, struct err *err)
{
    const struct jcur at = jcur_key(data, "encoding");
    iconv_t converter;

    if (!at.v)
        return 0;
    if (jcur_str(data, "encoding", name, err) != 0)
        return -1;
    converter = open_named(*name);
    if (!converter)
        return jcur_fail(&at, err,
                         "expected an encoding that \"iconv -l\" lists, such "
                         "as GBK, CP932 or CP1251");
    (void)iconv_close(converter);
    return 0;
}

void
charset_modules_load(struct charset_modules *m, const struct jcur *data)
{
    const char *names[] = {WINDOWS, "UTF-16LE", "UTF-32LE",
                           json_get_text(data->v, "encoding")};

    static_assert(ARRAY_LEN(names) == ARRAY_LEN(m->converter));
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        m->converter[i] = open_named(names[i]);
}

void
charset_modules_release(struct charset_modules *m)
{
    for (size_t i = 0; i < ARRAY_LEN(m->converter); i++)
        if (m->converter[i])
            (void)iconv_close(m->converter[i]);
}

/* ---- what uchardet says ---- */

/* Writes "" if the bytes fit no encoding.  uchardet also answers UTF-8 or
 * UTF-16 for some bytes that are not, and no caller has Unicode. */
static void
detect(const char *p, size_t n, char name[CHARSET_NAME_CHARS])
{
    uchardet_t detector = uchardet_new();
    const char *answer;

    (void)uchardet_handle_data(detector, p, n);
    uchardet_data_end(detector);
    answer = uchardet_get_charset(detector);
    (void)str_printf(name, CHARSET_NAME_CHARS, "%s",
                     strncmp(answer, "UTF", 3) != 0 ? answer : "");
    uchardet_delete(detector);
}

/* uchardet cannot tell these apart: it takes most Dutch tables in Windows-1252
 * for MAC-CENTRALEUROPE, and "España" for ISO-8859-10. */
static bool
is_latin(const char *name)
{
    static const char *const latin[] = {
        "IBM852",       "IBM865",       "ISO-8859-1",   "ISO-8859-2",
        "ISO-8859-3",   "ISO-8859-4",   "ISO-8859-9",   "ISO-8859-10",
        "ISO-8859-13",  "ISO-8859-15",  "ISO-8859-16",  "MAC-CENTRALEUROPE",
        "VISCII",       "WINDOWS-1250", "WINDOWS-1252", "WINDOWS-1254",
        "WINDOWS-1257", "WINDOWS-1258"};

    for (size_t i = 0; i < ARRAY_LEN(latin); i++)
        if (!strcasecmp(name, latin[i]))
            return true;
    return false;
}

/* Judges a text by its first sample that has enough bytes above 127. */
static void
judge_alphabet(struct charset *c, const char *p, size_t n)
{
    size_t at = 0, size = 0;

    if (c->is_judged)
        return;
    do {
        at += size + count_ascii(p + at + size, n - at - size);
        size = n - at < SAMPLE ? n - at : SAMPLE;
        if (size == 0)
            return;
    } while (count_high(p + at, size) < MIN_HIGH);
    c->is_judged = true;
    detect(p + at, size, c->other);
    if (is_latin(c->other))
        *c->other = '\0';
    else
        c->is_misread = true;
}

/* ---- decoding ---- */

/* Reads a mark, which *used counts then.  A mark, or the zeros of UTF-16, count
 * more than a name. */
static const char *
begin(struct charset *c, const char *p, size_t n, size_t *used)
{
    const struct text_form form = text_find_form(p, n);

    *used = form.n_mark;
    if (form.bits == 8 && (form.encoding || !c->name)) {
        c->is = CHARSET_UTF8;
        return NULL;
    }
    if (form.bits == 32 && !c->name)
        return is_utf32;
    c->is = form.bits == 16 ? CHARSET_UTF16 : CHARSET_NAMED;
    c->has_wide = form.bits > 8;
    c->converter = open_named(form.encoding ? form.encoding : c->name);
    return c->converter ? NULL : is_unknown;
}

/* The last character may continue in the next piece.  *n_valid: the bytes
 * before it, or before the first wrong one.  Tables are mostly ASCII, which
 * text_count_valid would check byte by byte. */
static bool
is_utf8(const char *p, size_t n, bool is_last, size_t *n_valid)
{
    size_t i = count_ascii(p, n), size;

    while (i < n && (size = text_character(p + i, p + n)) > 0)
        i += size + count_ascii(p + i + size, n - i - size);
    *n_valid = i;
    return i == n || (!is_last && text_is_incomplete(p + i, n - i));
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

/* The five bytes that Windows-1252 leaves unassigned stand for the characters
 * with their numbers, as they do on Windows.  The code pages of DOS and Mac OS
 * have letters there. */
static const char *
decode_windows(struct charset *c, const char *p, size_t n, size_t *used,
               struct buf *to)
{
    const char *rest = p;
    size_t n_left = n, n_unassigned = 0;

    if (!c->converter && !(c->converter = text_open_converter(WINDOWS)))
        return is_unknown;
    for (; text_convert(c->converter, &rest, &n_left, to) != 0; n_left--) {
        text_put(to, (unsigned char)*rest++);
        n_unassigned++;
    }
    *used += n;
    c->is_misread |= n_unassigned > 0 && 16 * n_unassigned > count_high(p, n);
    judge_alphabet(c, p, n);
    return NULL;
}

/* ISO-2022 has only bytes of ASCII, and changes its alphabet by these.
 * uchardet overlooks its Chinese form. */
static bool
has_escapes(const char *p, size_t n)
{
    return memchr(p, '\x1b', n) &&
           (memmem(p, n, "\x1b$B", 3) || memmem(p, n, "\x1b$)", 3));
}

/* Goes over to Windows-1252 if the first bytes above 127 are no UTF-8. */
static const char *
decode_utf8(struct charset *c, const char *p, size_t n, bool is_last,
            size_t *used, struct buf *to)
{
    size_t n_valid;
    const bool is_valid = is_utf8(p, n, is_last, &n_valid);

    c->has_wide = c->has_wide || count_ascii(p, n) < n_valid;
    if (!is_valid && !c->has_wide && !is_mostly_utf8(p, n)) {
        c->is = CHARSET_WINDOWS;
        return decode_windows(c, p, n, used, to);
    }
    c->is_misread |= !c->has_wide && has_escapes(p, n_valid);
    buf_add(to, p, n_valid);
    *used += n_valid;
    return is_valid ? NULL : is_broken;
}

static const char *
decode_other(struct charset *c, const char *p, size_t n, bool is_last,
             size_t *used, struct buf *to)
{
    const size_t before = to->len;
    size_t n_left = n;
    int why = text_convert(c->converter, &p, &n_left, to);
    const char *zero = NULL;

    if (why == 0 && is_last)
        why = text_convert(c->converter, NULL, NULL, to);
    *used += n - n_left;
    if (to->len > before)
        zero = memchr(to->data + before, '\0', to->len - before);
    if (zero) {
        to->len = (size_t)(zero - to->data);
        return is_binary;
    }
    if (why == 0 || (why == EINVAL && !is_last))
        return NULL;
    return c->is == CHARSET_UTF16 ? is_broken_16 : is_not_named;
}

/* A folder may have files in UTF-8 beside those in the named encoding, and most
 * encodings would accept their bytes.  The first piece that is not ASCII
 * decides.  A single character of two bytes is often valid UTF-8 by chance. */
static void
choose_named_or_utf8(struct charset *c, const char *p, size_t n, bool is_last)
{
    size_t n_valid;

    c->has_wide = count_ascii(p, n) < n;
    if (is_utf8(p, n, is_last, &n_valid) && count_high(p, n_valid) > 2)
        c->is = CHARSET_UTF8;
}

const char *
charset_decode(struct charset *c, const char *p, size_t n, bool is_last,
               size_t *used, struct buf *to)
{
    const char *why, *zero;

    *used = 0;
    if (c->is == CHARSET_UNKNOWN && (why = begin(c, p, n, used)))
        return why;
    p += *used;
    n -= *used;
    if (c->is == CHARSET_NAMED && !c->has_wide)
        choose_named_or_utf8(c, p, n, is_last);
    if (c->is == CHARSET_NAMED || c->is == CHARSET_UTF16)
        return decode_other(c, p, n, is_last, used, to);
    zero = memchr(p, '\0', n);
    if (zero) {
        buf_add(to, p, (size_t)(zero - p));
        return is_binary;
    }
    return c->is == CHARSET_UTF8 ? decode_utf8(c, p, n, is_last, used, to)
                                 : decode_windows(c, p, n, used, to);
}

/* ---- binary files ---- */

static size_t
count_controls(const char *p, size_t n)
{
    size_t n_controls = 0;

    for (size_t i = 0; i < n; i++)
        n_controls +=
            (unsigned char)p[i] < ' ' && !strchr("\b\t\n\v\f\r\x1a\x1b", p[i]);
    return n_controls;
}

bool
charset_is_binary(const struct charset *c, const char *head, size_t n)
{
    n = n < SAMPLE ? n : SAMPLE;
    if (text_find_form(head, n).bits > 8 ||
        (c->name && (strstr(c->name, "16") || strstr(c->name, "32")) &&
         !strncasecmp(c->name, "utf", 3)))
        return false; /* wide characters have any bytes */
    return memchr(head, '\0', n) || count_controls(head, n) > 1 + n / 16;
}

/* Half of all random bytes are above 127, and hardly any is a space.  Texts are
 * like that only in the scripts that do not separate their words. */
bool
charset_fits_none(const char *p, size_t n)
{
    char name[CHARSET_NAME_CHARS];
    size_t n_spaces = 0;

    n = n < SAMPLE ? n : SAMPLE;
    for (size_t i = 0; i < n; i++) /* The space of EBCDIC is the @ of ASCII. */
        n_spaces += p[i] && strchr(" \t\r\n,;@", p[i]);
    if (text_find_form(p, n).encoding || 4 * count_high(p, n) < n ||
        16 * n_spaces >= n || is_mostly_utf8(p, n))
        return false;
    detect(p, n, name);
    return !*name || is_latin(name);
}
