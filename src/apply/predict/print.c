/* SPDX-License-Identifier: Apache-2.0 */
/* A small network answers a row sooner than printf formats the answer.  So
 * names are escaped once, and the usual numbers are written digit by digit. */
#include "apply/predict/print.h"

#include "apply/predict/samples.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/str.h"

#include <math.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define MAX_TEXT ((size_t)256 << 20)

/* ---- classes ------------------------------------------------------------- */

/* The classes with the largest outputs, the first of equal ones first. */
static void
choose_best(struct printer *p, const float *output)
{
    size_t n = (size_t)p->m->n_outputs, found = 0;

    for (size_t i = 0; i < n; i++) {
        size_t at = found;

        while (at > 0 && output[p->best[at - 1]] < output[i])
            at--;
        if (at == p->top)
            continue;
        found += found < p->top;
        memmove(p->best + at + 1, p->best + at,
                (found - at - 1) * sizeof *p->best);
        p->best[at] = i;
    }
}

/* ---- names --------------------------------------------------------------- */

/* A spreadsheet reads no formula in what is text. */
static void
put_cell(struct buf *to, const char *s)
{
    buf_adds(to, str_is_formula(s) ? "\"'" : "\"");
    for (; *s; s++)
        buf_add(to, *s == '"' ? "\"\"" : s, *s == '"' ? 2 : 1);
    buf_adds(to, "\"");
}

static void
put_string(struct buf *to, enum print_form form, const char *s)
{
    char shown[STR_SHOWN];

    if (form == PRINT_TEXT) {
        buf_adds(to, str_show(shown, s));
    } else if (form == PRINT_CSV) {
        put_cell(to, s);
    } else {
        json_t *v = json_text(s);

        if (!v || json_dump(v, 0, to, NULL) != 0)
            to->bad = true;
        json_decref(v);
    }
}

static void
put_buf(struct buf *to, const struct buf *from)
{
    buf_add(to, from->data, from->len);
    to->bad |= from->bad;
}

static void
put_file(struct printer *p, const char *name)
{
    if (p->file.len == 0 || strcmp(p->file.data, name) != 0) {
        buf_clear(&p->file);
        buf_adds(&p->file, name);
        buf_clear(&p->file_text);
        put_string(&p->file_text, p->form, name);
    }
    put_buf(&p->text, &p->file_text);
}

static void
put_class(struct printer *p, size_t class)
{
    struct buf *name = &p->class[class];

    if (!name->data) {
        name->max = MAX_TEXT;
        if (p->m->class)
            put_string(name, p->form, p->m->class[class]);
        else
            buf_addf(name, p->form == PRINT_CSV ? "\"%zu\"" : "%zu", class);
    }
    put_buf(&p->text, name);
}

/* ---- numbers ------------------------------------------------------------- */

/* As "%.*g" with up to 9 digits: a float times 10^9 is exact as a double. */
static void
put_real(struct buf *to, float v, int digits)
{
    double scaled = (double)v;
    uint64_t whole;

    if (!(v >= 0.1f && v <= 1)) {
        buf_addf(to, "%.*g", digits, scaled);
        return;
    }
    for (int i = 0; i < digits; i++)
        scaled *= 10;
    for (whole = (uint64_t)lrint(scaled); whole % 10 == 0; whole /= 10)
        digits--;
    buf_add_decimal(to, whole, digits);
}

/* ---- text ---------------------------------------------------------------- */

static void
put_percent(struct buf *to, float probability)
{
    buf_adds(to, " ");
    if (isnan(probability))
        buf_adds(to, "nan");
    else
        buf_add_decimal(to, (uint64_t)lrint(1e4 * (double)probability), 2);
    buf_adds(to, "%");
}

static void
put_text(struct printer *p, const struct sample *s, const float *output)
{
    char shown[STR_SHOWN], room[32];
    struct buf *to = &p->text;

    put_file(p, s->file);
    if (s->kind != PLACE_NONE) {
        buf_adds(to, s->kind == PLACE_LINE ? ":" : "[");
        buf_add_decimal(to, s->place, 0);
    }
    if (s->kind == PLACE_INDEX)
        buf_adds(to, "]");
    if (s->why)
        buf_addf(to, ": not read: %s", str_show(shown, s->why));
    for (size_t i = 0; output && i < p->top; i++) {
        buf_adds(to, i ? ", " : ": ");
        if (p->m->are_classes)
            put_class(p, p->best[i]);
        else
            buf_adds(to, str_number(room, (double)output[i]));
        if (p->m->are_logits)
            put_percent(to, output[p->best[i]]);
    }
    buf_adds(to, "\n");
}

/* ---- JSON ---------------------------------------------------------------- */

/* Nine digits tell all floats apart.  A whole number stays a real. */
static void
put_json_real(struct buf *to, float v)
{
    if (isfinite(v))
        put_real(to, v, 9);
    else
        buf_adds(to, "null");
    if (fabsf(v) < 1e9f && v == truncf(v))
        buf_adds(to, ".0");
}

static void
put_json_class(struct printer *p, const float *output, size_t class)
{
    buf_adds(&p->text, "\"class\":");
    put_class(p, class);
    if (p->m->are_logits) {
        buf_adds(&p->text, ",\"probability\":");
        put_json_real(&p->text, output[class]);
    }
}

static void
put_json_classes(struct printer *p, const float *output)
{
    put_json_class(p, output, p->best[0]);
    if (p->top == 1)
        return;
    for (size_t i = 0; i < p->top; i++) {
        buf_adds(&p->text, i ? "},{" : ",\"top\":[{");
        put_json_class(p, output, p->best[i]);
    }
    buf_adds(&p->text, "}]");
}

static void
put_json_values(struct buf *to, const float *output, size_t n)
{
    buf_adds(to, n > 1 ? "\"values\":[" : "\"value\":");
    for (size_t i = 0; i < n; i++) {
        put_json_real(to, output[i]);
        if (n > 1)
            buf_adds(to, i + 1 < n ? "," : "]");
    }
}

static void
put_json(struct printer *p, const struct sample *s, const float *output)
{
    struct buf *to = &p->text;

    buf_adds(to, "{\"file\":");
    put_file(p, s->file);
    if (s->kind != PLACE_NONE) {
        buf_adds(to, s->kind == PLACE_LINE ? ",\"line\":" : ",\"index\":");
        buf_add_decimal(to, s->place, 0);
    }
    buf_adds(to, output ? "," : ",\"error\":");
    if (!output)
        put_string(to, PRINT_JSON, s->why);
    else if (p->m->are_classes)
        put_json_classes(p, output);
    else
        put_json_values(to, output, p->top);
    buf_adds(to, "}\n");
}

/* ---- CSV ----------------------------------------------------------------- */

static void
put_titles(struct printer *p)
{
    const struct model_signature *m = p->m;

    buf_adds(&p->text, "file,place");
    for (size_t i = 1; i <= p->top; i++) {
        char number[32] = "";

        if (i > 1)
            snprintf(number, sizeof number, "_%zu", i);
        if (!m->are_classes)
            buf_addf(&p->text, ",value%s", number);
        else
            buf_addf(&p->text, ",class%s", number);
        if (m->are_logits)
            buf_addf(&p->text, ",probability%s", number);
    }
    buf_adds(&p->text, ",error\n");
}

static void
put_csv(struct printer *p, const struct sample *s, const float *output)
{
    struct buf *to = &p->text;

    if (p->n == 1)
        put_titles(p);
    put_file(p, s->file);
    buf_adds(to, ",");
    if (s->kind != PLACE_NONE)
        buf_add_decimal(to, s->place, 0);
    for (size_t i = 0; i < p->top; i++) {
        buf_adds(to, ",");
        if (output && !p->m->are_classes)
            put_real(to, output[i], 9);
        else if (output)
            put_class(p, p->best[i]);
        if (p->m->are_logits)
            buf_adds(to, ",");
        if (output && p->m->are_logits)
            put_real(to, output[p->best[i]], 6);
    }
    buf_adds(to, ",");
    if (s->why)
        put_cell(to, s->why);
    buf_adds(to, "\n");
}

/* ---- all ----------------------------------------------------------------- */

int
printer_init(struct printer *p, const struct model_signature *m,
             enum print_form form, uint64_t top, struct err *err)
{
    size_t n = (size_t)m->n_outputs;

    *p = (struct printer){.m = m,
                          .form = form,
                          .top = m->are_classes && top < n ? top : n,
                          .file = BUF_INIT(MAX_TEXT),
                          .file_text = BUF_INIT(MAX_TEXT),
                          .text = BUF_INIT(MAX_TEXT)};
    p->best = mem_alloc(n, sizeof *p->best);
    p->class = mem_alloc(n, sizeof *p->class);
    return p->best && p->class ? 0 : err_nomem(err);
}

void
printer_release(struct printer *p)
{
    for (int64_t i = 0; p->class && i < p->m->n_outputs; i++)
        buf_release(&p->class[i]);
    mem_free(p->class);
    mem_free(p->best);
    buf_release(&p->file);
    buf_release(&p->file_text);
    buf_release(&p->text);
}

int
printer_answer(void *printer, const struct sample *s, const float *output,
               struct err *err)
{
    struct printer *p = printer;

    p->n++;
    p->bad += s->why != NULL;
    if (output && p->m->are_classes)
        choose_best(p, output);
    switch (p->form) {
    case PRINT_TEXT:
        put_text(p, s, output);
        break;
    case PRINT_JSON:
        put_json(p, s, output);
        break;
    case PRINT_CSV:
        put_csv(p, s, output);
        break;
    }
    return buf_ok(&p->text, err);
}

int
printer_flush(void *printer, struct err *err)
{
    struct printer *p = printer;
    int r = buf_ok(&p->text, err);

    if (r == 0)
        r = fs_write_all(STDOUT_FILENO, p->text.data, p->text.len, err) == 0
                ? 0
                : err_wrap(err, "standard output");
    buf_clear(&p->text);
    return r;
}
