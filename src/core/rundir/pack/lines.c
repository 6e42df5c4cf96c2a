/* SPDX-License-Identifier: Apache-2.0 */
#include "core/rundir/pack/lines.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/rd.h"
#include "core/rundir/pack/coder.h"
#include "core/rundir/pack/model.h"

#include <string.h>

/* In place of an index: the next of the stored shapes. */
#define NEW_SHAPE 255

struct shape {
    size_t at, n; /* among the stored shapes; n = 0: there is none */
};

/* The shapes that have an index.  A new one replaces the oldest. */
struct known {
    struct shape shape[NEW_SHAPE];
    size_t count; /* of all so far */
};

static void
learn(struct known *k, struct shape s)
{
    k->shape[k->count++ % NEW_SHAPE] = s;
}

static const char *
find_line_end(const char *p, const char *end)
{
    const char *newline = memchr(p, '\n', (size_t)(end - p));

    return newline ? newline + 1 : end;
}

/* ---- encoding ------------------------------------------------------------ */

static const char *
find_digit(const char *p, const char *end)
{
    while (p < end && (*p < '0' || *p > '9'))
        p++;
    return p;
}

static void
add_shape(const char *p, const char *end, struct buf *shapes)
{
    while (p < end) {
        const char *digit = find_digit(p, end);
        struct pack_number x;

        buf_add(shapes, p, (size_t)(digit - p));
        if (digit == end)
            return;
        buf_u8(shapes, '0');
        p = pack_scan_number(digit, end, &x);
    }
}

static uint8_t
find_shape(const struct known *k, const char *shapes, struct shape s)
{
    uint8_t i = 0;

    while (i < NEW_SHAPE &&
           (k->shape[i].n != s.n ||
            memcmp(shapes + k->shape[i].at, shapes + s.at, s.n) != 0))
        i++;
    return i;
}

static void
encode_line(struct pack_model *m, struct known *k, const char *p,
            const char *end, struct buf *shapes)
{
    struct shape s = {.at = shapes->len};
    struct pack_number x;

    add_shape(p, end, shapes);
    if (shapes->bad)
        return;
    s.n = shapes->len - s.at;
    if (pack_model_code_shape(m, find_shape(k, shapes->data, s)) == NEW_SHAPE)
        learn(k, s);
    else
        shapes->len = s.at; /* its bytes stay until the next line */
    pack_model_begin_line(m, shapes->data + s.at, s.n);
    while ((p = find_digit(p, end)) < end) {
        p = pack_scan_number(p, end, &x);
        (void)pack_model_code_number(m, x);
    }
}

int
pack_encode_lines(const char *text, size_t n, struct buf *shapes,
                  struct buf *code, struct err *err)
{
    const char *end = text + n;
    struct known known = {0};
    struct coder coder;
    struct pack_model *m = pack_model_new(&coder);

    if (!m)
        return err_nomem(err);
    coder_init_encoder(&coder, code);
    while (text < end) {
        const char *line_end = find_line_end(text, end);

        encode_line(m, &known, text, line_end, shapes);
        text = line_end;
    }
    coder_flush(&coder);
    mem_free(m);
    return buf_ok(shapes, err) == 0 ? buf_ok(code, err) : -1;
}

/* ---- decoding ------------------------------------------------------------ */

static bool
decode_line(struct pack_model *m, const char *shape, size_t n,
            struct pack_text *to)
{
    pack_model_begin_line(m, shape, n);
    for (size_t i = 0; i < n; i++) {
        if (to->at == to->end)
            return false;
        if (shape[i] != '0')
            *to->at++ = shape[i];
        else if (!pack_put_number(
                     to, pack_model_code_number(m, (struct pack_number){0})))
            return false;
    }
    return n > 0;
}

int
pack_decode_lines(const char *shapes, size_t n, struct rd *code,
                  struct pack_text to, struct err *err)
{
    const char *next = shapes, *end = shapes + n;
    struct known known = {0};
    struct coder coder;
    struct pack_model *m = pack_model_new(&coder);
    bool is_sound = true;

    if (!m)
        return err_nomem(err);
    coder_init_decoder(&coder, code);
    while (is_sound && to.at < to.end) {
        uint8_t index = pack_model_code_shape(m, 0);
        struct shape s = {.at = (size_t)(next - shapes)};

        if (index == NEW_SHAPE) {
            next = find_line_end(next, end);
            s.n = (size_t)(next - shapes) - s.at;
            learn(&known, s);
        } else {
            s = known.shape[index];
        }
        is_sound = !code->bad && decode_line(m, shapes + s.at, s.n, &to);
    }
    mem_free(m);
    return is_sound && next == end && rd_done(code);
}
