/* SPDX-License-Identifier: Apache-2.0 */
/* Rows of tables, of a file or as they come. */
#include "apply/predict/source.h"
#include "apply/predict/stream.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "data/sets/archive.h"
#include "data/table/sheet.h"

struct rows {
    struct source base;
    const char *name;
    struct row_code *code;
    struct input *in; /* NULL: a live table */
    struct sheet *sheet;
};

static int
refuse_cell(const struct rows *r, struct samples *to,
            const struct code_column *column, const struct table_cell *row,
            struct err *err)
{
    char name[STR_SHOWN], text[WHY_CHARS];
    struct err why = ERR_INIT;

    err_set(&why, ERR_CONFIG, "column \"%s\": %s", str_show(name, column->name),
            row_code_why_not(r->code, column, &row[column->at], text));
    return samples_refuse(to, &why, err);
}

static int
next_of_rows(struct source *s, struct samples *to, struct err *err)
{
    struct rows *r = (struct rows *)s;

    while (!samples_are_full(to) && (to->n == 0 || sheet_is_ready(r->sheet))) {
        const struct code_column *bad;
        const struct table_cell *row;
        struct err why = ERR_INIT;
        uint32_t line;
        int more = sheet_next(r->sheet, &row, &line, &why);
        void *x;

        if (more == 0)
            return 0;
        if (more < 0 && !sheet_goes_on(r->sheet))
            return err_set(err, why.code, "%s", why.text);
        x = samples_add(to, r->name, PLACE_LINE, line, err);
        if (!x)
            return -1;
        bad = more < 0 ? NULL : row_code_sample(r->code, row, x);
        if ((more < 0 && samples_refuse(to, &why, err) != 0) ||
            (bad && refuse_cell(r, to, bad, row, err) != 0))
            return -1;
    }
    return 1;
}

static void
close_rows(struct source *s)
{
    struct rows *r = (struct rows *)s;

    sheet_close(r->sheet);
    input_close(r->in);
    mem_free(r);
}

static int
read_input(void *ctx, void *to, size_t n, size_t *got, struct err *err)
{
    return input_read_some(ctx, to, n, got, err);
}

static int
open_sheet(struct rows *r, struct sheet_source from, struct err *err)
{
    struct dialect d = row_code_dialect(r->code);

    r->sheet = sheet_open(r->name, from, &d, err);
    return r->sheet ? row_code_bind(r->code, r->sheet, r->name, err) : -1;
}

static struct source *
open_rows(struct rows *r, struct sheet_source from, struct err *err)
{
    if (open_sheet(r, from, err) == 0)
        return &r->base;
    close_rows(&r->base);
    return NULL;
}

static struct rows *
new_rows(const char *name, struct model_signature *m, struct err *err)
{
    struct rows *r = mem_alloc(1, sizeof *r);

    if (!r) {
        err_nomem(err);
        return NULL;
    }
    r->base = (struct source){next_of_rows, close_rows};
    r->name = name;
    r->code = &m->row;
    return r;
}

struct source *
source_rows(const char *name, const char *path, struct model_signature *m,
            struct err *err)
{
    struct rows *r = new_rows(name, m, err);

    if (!r)
        return NULL;
    r->in = input_open_as(name, path, INPUT_GZIP, err);
    if (!r->in) {
        close_rows(&r->base);
        return NULL;
    }
    return open_rows(r, (struct sheet_source){.read = read_input, .ctx = r->in},
                     err);
}

struct source *
source_live_rows(const char *name, struct stream *from,
                 struct model_signature *m, struct err *err)
{
    struct rows *r = new_rows(name, m, err);
    struct sheet_source live = {
        .read = stream_read, .ctx = from, .is_live = true};

    return r ? open_rows(r, live, err) : NULL;
}
