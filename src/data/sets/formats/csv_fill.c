/* SPDX-License-Identifier: Apache-2.0 */
#include "base/err.h"
#include "base/str.h"
#include "data/sets/formats/csv_impl.h"

/* Where the rows of one file go. */
struct filling {
    struct csv *c;
    const char *source;
    bool is_test;         /* all rows of the file are for testing */
    struct data_room *to; /* of both splits; NULL: they are only counted */
    size_t done[2];
    bool is_other; /* a trained model reads the file */
    size_t group;  /* the column of "groups", or NO_COLUMN */
};

static int
refuse_cell(const struct filling *f, const struct code_column *column,
            const struct table_cell *c, uint32_t line, struct err *err)
{
    struct bad_cells bad = {.n = 0};
    bool has_options = !f->is_other && !f->c->code.doubtful_mark;

    csv_add_bad(f->c, column, &bad, c, line);
    return csv_refuse_cells(f->source, column, &bad,
                            has_options ? &f->c->code.missing : NULL, err);
}

static int
refuse_class(const struct filling *f, const struct table_cell *c, uint32_t line,
             struct err *err)
{
    char shown[CELL_SHOWN];

    return err_set(
        err, ERR_CONFIG, "%s:%u: the label \"%s\" is in no row for training",
        f->source, line, str_escape(shown, sizeof shown, c->s, c->n));
}

/* A trained model can be evaluated on a table without that column. */
static int
find_groups(struct filling *f, const struct sheet *s, struct err *err)
{
    const char *name = f->c->keys.groups;
    char shown[STR_SHOWN];

    f->group = name ? sheet_find(s, name) : NO_COLUMN;
    if (f->group < sheet_get_dialect(s)->width)
        return 0;
    f->group = NO_COLUMN;
    if (!name || f->is_other)
        return 0;
    return err_set(err, ERR_CONFIG, "%s: no column \"%s\" with the groups",
                   f->source, str_show(shown, name));
}

/* Each text of the column is a group. */
static int
fill_group(struct filling *f, const struct table_cell *c, int32_t *to,
           uint32_t line, struct err *err)
{
    char shown[STR_SHOWN];

    *to = caseless_add(&f->c->caseless_groups, &f->c->groups, c, err);
    if (*to >= DATA_MAX_GROUPS)
        return err_set(err, ERR_CONFIG,
                       "%s:%u: column \"%s\" has more than %d groups",
                       f->source, line, str_show(shown, f->c->keys.groups),
                       DATA_MAX_GROUPS);
    return *to < 0 ? -1 : 0;
}

static int
fill_row(struct filling *f, const struct table_cell *row, uint32_t line,
         struct err *err)
{
    struct row_code *code = &f->c->code;
    const struct code_column *bad;
    int32_t id = 0;
    float target = 0;
    int split = f->is_test;
    size_t at;

    switch (row_code_label(code, row, &id, &target)) {
    case LABEL_ABSENT:
        f->c->n_unlabeled += f->is_test && !f->to;
        return 0;
    case LABEL_NEW:
        return refuse_class(f, &row[code->label.at], line, err);
    case LABEL_BAD:
        return refuse_cell(f, &code->label, &row[code->label.at], line, err);
    case LABEL_READ:
        break;
    }
    if (!f->is_test &&
        csv_choose_split(f->c, (size_t)id,
                         code->is_target ? "" : code->label.words.text[id],
                         &split, err) != 0)
        return -1;
    at = f->done[split];
    if (at == (f->to ? f->c->n[split] : f->c->limit[split]))
        return 0;
    f->done[split]++;
    if (!f->to)
        return 0;
    bad = row_code_sample(code, row,
                          (float *)f->to[split].x + at * code->n_numbers);
    if (bad)
        return refuse_cell(f, bad, &row[bad->at], line, err);
    if (code->is_target)
        f->to[split].target[at] = target;
    else
        f->to[split].label[at] = id;
    if (f->group == NO_COLUMN || !f->to[split].group)
        return 0;
    return fill_group(f, &row[f->group], &f->to[split].group[at], line, err);
}

static bool
is_full(const struct filling *f)
{
    const struct csv *c = f->c;

    if (!f->to)
        return f->done[1] == c->limit[1];
    return (f->is_test || f->done[0] == c->n[0]) &&
           (f->done[1] == c->n[1] || (!f->is_test && c->test_source));
}

static int
fill(struct filling *f, struct err *err)
{
    struct csv *c = f->c;
    struct dialect other = row_code_dialect(&c->code);
    struct reading r;
    const struct table_cell *row;
    uint32_t line;
    int more = -1;

    if (other.has_old_rules)
        other.names = NULL;
    if (csv_start_reading(&r, f->source, f->is_test ? &other : &c->keys.dialect,
                          err) != 0)
        return -1;
    if (row_code_bind(&c->code, r.sheet, f->source, err) != 0 ||
        find_groups(f, r.sheet, err) != 0)
        goto out;
    if (c->code.label.at == NO_COLUMN) {
        err_set(err, ERR_CONFIG, "%s: no column with the label", f->source);
        goto out;
    }
    more = 0;
    while (!is_full(f) && (more = sheet_next(r.sheet, &row, &line, err)) == 1)
        if ((more = fill_row(f, row, line, err)) != 0)
            break;
    if (more == 0 && f->to && !is_full(f))
        more = err_set(err, ERR_CONFIG, "%s: it changed while it was read",
                       f->source);
out:
    csv_stop_reading(&r);
    return more < 0 ? -1 : 0;
}

/* Fills in the table for testing, and warns of its unknown words.  Those in the
 * test share of the training table are just rare, and are not counted. */
static int
fill_test(struct filling *f, struct err *err)
{
    struct row_code *code = &f->c->code;
    char text[WHY_CHARS];

    for (size_t i = 0; i < code->n_columns; i++)
        code->column[i].unknown.n = code->column[i].far.n = 0;
    if (fill(f, err) != 0)
        return -1;
    for (size_t i = 0; i < code->n_columns; i++)
        if (row_code_tell_unknown(&code->column[i], text))
            csv_warn(&f->c->warnings, WARNING_UNKNOWN, "%s%s",
                     f->is_other ? "" : "in the table for testing, ", text);
    return 0;
}

/* A file for testing is counted before there is room for its samples. */
int
csv_make_samples(struct csv *c, struct dataset *d, struct err *err)
{
    struct data_room to[2];
    struct filling test = {.c = c,
                           .source = c->test_source,
                           .is_test = true,
                           .is_other = d->is_other};
    struct filling train = {
        .c = c, .source = d->source, .to = to, .is_other = d->is_other};

    c->caseless_groups.is_on = c->code.ignores_case;
    if (c->test_source) {
        if (fill(&test, err) != 0)
            return -1;
        c->n[1] = test.done[1];
        test.done[1] = 0;
        test.to = to;
    }
    /* The number of groups is known only when all rows are read. */
    d->n_groups =
        d->is_other ? test.group != NO_COLUMN : c->keys.groups != NULL;
    if ((c->kept ? prepared_alloc(c->kept, d, c->n[0], c->n[1], to, err)
                 : data_alloc(d, c->n[0], c->n[1], to, err)) != 0)
        return -1;
    csv_restart_split(c);
    if (fill(&train, err) != 0 ||
        (c->test_source && fill_test(&test, err) != 0))
        return -1;
    d->n_groups = (int64_t)c->groups.n;
    return 0;
}
