/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/formats/npy_header.h"

#include "base/err.h"
#include "base/str.h"
#include "data/sets/archive.h"
#include "data/sets/kind.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define MAX_HEADER 65536
#define MAX_CHARS  4096 /* most characters of a string */

/* A dictionary as Python writes it:
 * {'descr': '<f8', 'fortran_order': False, 'shape': (3, 4), } */
struct dict {
    const char *p, *end;
    const char *name; /* of the file */
    uint64_t at;      /* where in it the dictionary begins */
    const char *text;
};

static int
fail(const struct dict *d, const char *expected, struct err *err)
{
    return err_set(err, ERR_CONFIG, "%s: byte %llu: expected %s", d->name,
                   (unsigned long long)(d->at + (uint64_t)(d->p - d->text)),
                   expected);
}

static void
skip_spaces(struct dict *d)
{
    while (d->p < d->end && isspace((unsigned char)*d->p))
        d->p++;
}

static bool
takes(struct dict *d, const char *word)
{
    size_t n = strlen(word);

    skip_spaces(d);
    if ((size_t)(d->end - d->p) < n || memcmp(d->p, word, n) != 0)
        return false;
    d->p += n;
    return true;
}

/* A string in quotes of either kind, without escapes. */
static bool
read_string(struct dict *d, char *to, size_t cap)
{
    const char *close;
    size_t n;

    skip_spaces(d);
    if (d->p == d->end || (*d->p != '\'' && *d->p != '"'))
        return false;
    close = memchr(d->p + 1, *d->p, (size_t)(d->end - d->p - 1));
    n = close ? (size_t)(close - d->p - 1) : cap;
    if (n >= cap)
        return false;
    memcpy(to, d->p + 1, n);
    to[n] = '\0';
    d->p = close + 1;
    return true;
}

/* ---- values -------------------------------------------------------------- */

static int
refuse_type(const struct dict *d, const char *what, const char *advice,
            struct err *err)
{
    char shown[64];

    return err_set(err, ERR_CONFIG, "%s: an array of %s, expected numbers%s",
                   d->name, str_escape(shown, sizeof shown, what, strlen(what)),
                   advice);
}

static int
read_type(struct npy_header *h, struct dict *d, struct err *err)
{
    static const char kinds[] = "fiubSU";
    char text[16], *rest;
    unsigned long n;

    skip_spaces(d);
    if (d->p < d->end && *d->p == '[')
        return refuse_type(d, "records", ": save their fields one by one", err);
    if (!read_string(d, text, sizeof text) || !*text || !strchr("<>|=", *text))
        return fail(d, "a type such as '<f8'", err);
    n = strtoul(text + 1 + (text[1] != '\0'), &rest, 10);
    if (text[1] == 'O')
        return refuse_type(d, "Python objects",
                           ": save array.astype(\"float32\")", err);
    if (!text[1] || !strchr(kinds, text[1]) || *rest)
        return refuse_type(d, text, "", err);
    h->type = (struct numtype){text[1], (unsigned char)n, *text == '>'};
    h->n_chars = 0;
    if (text[1] == 'S' || text[1] == 'U') {
        if (n > MAX_CHARS)
            return refuse_type(d, "long texts", "", err);
        h->n_chars = (uint32_t)n;
        h->type.n_bytes = text[1] == 'U' ? 4 : 1;
        h->item_bytes = h->n_chars * h->type.n_bytes;
        return 0;
    }
    h->item_bytes = (uint32_t)n;
    if (n == 1 ? text[1] != 'f'
               : (n == 2 || n == 4 || n == 8) && text[1] != 'b')
        return 0;
    return refuse_type(d, text, ": save array.astype(\"float64\")", err);
}

static int
read_shape(struct npy_header *h, struct dict *d, struct err *err)
{
    if (!takes(d, "("))
        return fail(d, "a shape such as (3, 4)", err);
    for (h->n_dims = 0; !takes(d, ")"); h->n_dims++) {
        int64_t v = 0;

        if (h->n_dims == NPY_MAX_DIMS || d->p == d->end ||
            !isdigit((unsigned char)*d->p))
            return fail(d, "a size", err);
        for (; d->p < d->end && isdigit((unsigned char)*d->p); d->p++) {
            v = v * 10 + (*d->p - '0');
            if (v > (int64_t)DATA_MAX_BYTES)
                return fail(d, "a smaller size", err);
        }
        h->dim[h->n_dims] = v;
        takes(d, "L"); /* Python 2 */
        takes(d, ",");
    }
    return 0;
}

static int
read_dict(struct npy_header *h, struct dict *d, struct err *err)
{
    bool has_type = false, has_order = false, has_shape = false;

    if (!takes(d, "{"))
        return fail(d, "'{'", err);
    while (!takes(d, "}")) {
        char key[32];

        if (!read_string(d, key, sizeof key) || !takes(d, ":"))
            return fail(d, "a key", err);
        if (strcmp(key, "descr") == 0) {
            if (read_type(h, d, err) != 0)
                return -1;
            has_type = true;
        } else if (strcmp(key, "fortran_order") == 0) {
            h->is_fortran = takes(d, "True");
            if (!h->is_fortran && !takes(d, "False"))
                return fail(d, "True or False", err);
            has_order = true;
        } else if (strcmp(key, "shape") == 0) {
            if (read_shape(h, d, err) != 0)
                return -1;
            has_shape = true;
        } else {
            return fail(d, "descr, fortran_order or shape", err);
        }
        takes(d, ",");
    }
    return has_type && has_order && has_shape
               ? 0
               : fail(d, "descr, fortran_order and shape", err);
}

/* ---- all ----------------------------------------------------------------- */

static int
count_items(struct npy_header *h, struct input *in, struct err *err)
{
    uint64_t size = h->item_bytes ? h->item_bytes : 1;

    h->n_items = 1;
    for (int i = 0; i < h->n_dims; i++) {
        uint64_t dim = (uint64_t)h->dim[i];

        if (dim > 0 && h->n_items > DATA_MAX_BYTES / size / dim)
            return err_set(err, ERR_CONFIG, "%s: larger than %d GiB",
                           input_name(in), (int)(DATA_MAX_BYTES >> 30));
        h->n_items *= dim;
    }
    return input_expect(in, input_tell(in) + h->n_items * h->item_bytes, err);
}

int
npy_header_read(struct npy_header *h, struct input *in, struct err *err)
{
    static const char magic[] = "\x93NUMPY";
    unsigned char begin[8], length[4] = {0};
    struct dict d = {.name = input_name(in)};
    char text[MAX_HEADER];
    size_t n;

    memset(h, 0, sizeof *h);
    if (input_read(in, begin, sizeof begin, err) != 0)
        return -1;
    if (memcmp(begin, magic, sizeof magic - 1) != 0)
        return err_set(err, ERR_CONFIG,
                       "%s: no NumPy file: save it by numpy.save()",
                       input_name(in));
    if (begin[6] < 1 || begin[6] > 3)
        return err_set(err, ERR_CONFIG,
                       "%s: version %d of the format, expected 1 to 3",
                       input_name(in), begin[6]);
    if (input_read(in, length, begin[6] == 1 ? 2 : 4, err) != 0)
        return -1;
    n = (size_t)length[0] | (size_t)length[1] << 8 | (size_t)length[2] << 16 |
        (size_t)length[3] << 24;
    if (n > sizeof text)
        return err_set(err, ERR_CONFIG, "%s: a header of %zu bytes",
                       input_name(in), n);
    d.at = input_tell(in);
    if (input_read(in, text, n, err) != 0)
        return -1;
    d.p = d.text = text;
    d.end = text + n;
    return read_dict(h, &d, err) == 0 ? count_items(h, in, err) : -1;
}
