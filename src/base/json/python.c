/* SPDX-License-Identifier: Apache-2.0 */
#include "base/json/python.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "base/text.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define ESCAPE     ((size_t)6) /* bytes of one like \ud83d */
#define MAX_DIGITS 18          /* so many always fit into 64 bits */

static size_t
measure_non_number(const char *p, size_t n)
{
    static const char *const words[] = {"NaN", "Infinity", "-Infinity"};

    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (n >= strlen(words[i]) && !memcmp(p, words[i], strlen(words[i])))
            return strlen(words[i]);
    return 0;
}

/* Is this the escape of a surrogate, with one of `digits` in second place? */
static bool
is_surrogate(const char *p, size_t n, const char *digits)
{
    return n >= ESCAPE && !memcmp(p, "\\u", 2) &&
           (p[2] == 'd' || p[2] == 'D') && p[3] && strchr(digits, p[3]);
}

/* Copies an escape and returns its length.  Half of a surrogate pair becomes a
 * zero. */
static size_t
mend_escape(const char *p, size_t n, struct buf *to)
{
    const bool is_high = is_surrogate(p, n, "89abAB");
    size_t len = n < 2 ? n : 2;

    if (is_high && is_surrogate(p + ESCAPE, n - ESCAPE, "cdefCDEF")) {
        len = 2 * ESCAPE;
    } else if (is_high || is_surrogate(p, n, "cdefCDEF")) {
        buf_adds(to, "\\u0000");
        return ESCAPE;
    }
    buf_add(to, p, len);
    return len;
}

/* Copies the number that begins with the digit at p, and returns its length. */
static size_t
mend_number(const char *p, size_t n, struct buf *to)
{
    bool is_integer = true;
    size_t len = 0;

    for (; len < n && p[len] && strchr("0123456789.eE+-", p[len]); len++)
        is_integer = is_integer && isdigit((unsigned char)p[len]);
    buf_add(to, p, len);
    if (is_integer && len > MAX_DIGITS)
        buf_adds(to, ".0");
    return len;
}

void
json_python_mend(const char *text, size_t n, struct buf *to)
{
    bool is_in_string = false;

    for (size_t i = 0, len; i < n; i += len) {
        if (is_in_string && text[i] == '\\') {
            len = mend_escape(text + i, n - i, to);
        } else if (!is_in_string && isdigit((unsigned char)text[i])) {
            len = mend_number(text + i, n - i, to);
        } else if (!is_in_string &&
                   (len = measure_non_number(text + i, n - i)) > 0) {
            buf_adds(to, "null");
        } else {
            is_in_string ^= text[i] == '"';
            buf_add(to, text + i, len = 1);
        }
    }
}

int
json_python_load(struct json_doc *d, const char *path, struct err *err)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES), mended = BUF_INIT(SIZE_MAX);
    int r;

    if (text_read(path, &text, NULL) != 0 ||
        text_check_utf8(text.data, text.len, path, NULL) != 0) {
        r = json_doc_load(d, path, err); /* it names the cause */
    } else {
        *d = (struct json_doc){0};
        json_python_mend(text.data, text.len, &mended);
        r = mended.bad ? err_nomem(err)
                       : json_doc_parse(d, path, mended.data, mended.len, err);
    }
    buf_release(&text);
    buf_release(&mended);
    return r;
}

void
json_python_real(char to[JSON_PYTHON_REAL], double v)
{
    int digits = 15;

    do
        str_printf(to, JSON_PYTHON_REAL, "%.*g", digits++, v);
    while (digits <= 17 && strtod(to, NULL) != v);
    if (!strpbrk(to, ".e"))
        str_printf(to + strlen(to), sizeof ".0", ".0");
}

/* Copies the number that begins with the digit at p, and returns its length. */
static size_t
shorten_number(const char *p, struct buf *to)
{
    const size_t len = strspn(p, "0123456789.eE+-");
    char real[JSON_PYTHON_REAL];

    if (strspn(p, "0123456789") == len) {
        buf_add(to, p, len);
    } else {
        json_python_real(real, strtod(p, NULL));
        buf_adds(to, real);
    }
    return len;
}

int
json_python_dump(const json_t *v, int indent, struct buf *to, struct err *err)
{
    struct buf text = BUF_INIT(SIZE_MAX);
    const int r = json_dump(v, indent, &text, err);
    bool is_in_string = false;

    for (size_t i = 0, len; r == 0 && i < text.len; i += len) {
        if (!is_in_string && isdigit((unsigned char)text.data[i])) {
            len = shorten_number(text.data + i, to);
        } else {
            is_in_string ^= text.data[i] == '"';
            len = text.data[i] == '\\' ? 2 : 1;
            buf_add(to, text.data + i, len);
        }
    }
    buf_release(&text);
    return r == 0 ? buf_ok(to, err) : -1;
}
