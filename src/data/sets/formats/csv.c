/* SPDX-License-Identifier: Apache-2.0 */
/* Reads tables as spreadsheets and programs save them, plain or compressed by
 * gzip. Each row is a sample, and one column is the label. The file is read
 * three times. Its beginning shows what the columns are. A pass over all of it
 * collects the words and the scale of the numbers. The last pass makes the
 * samples, so only they need memory. */
#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "data/sets/archive.h"
#include "data/sets/csv_encoding.h"
#include "data/sets/formats/columns.h"
#include "data/sets/formats/csv_impl.h"
#include "data/sets/test_share.h"
#include "data/table/separator.h"

#include <string.h>
#include <sys/stat.h>

/* Raise this number when a change makes other samples from the same table and
 * keys, so that cached samples are not used. */
#define MAKER    "csv 1"
#define MIN_KEPT (4 << 20) /* bytes; smaller ones are read in no time */

#define GUESS_NOTE                                                             \
    "read as %s, which is a guess (" CHARSET_ADVICE " names another)"

/* ---- keys ---------------------------------------------------------------- */

static int
parse_separator(const struct jcur *data, char *to, struct err *err)
{
    struct jcur at = jcur_key(data, "separator");
    const char *text = NULL;

    if (jcur_str_or(data, "separator", &text, err) != 0)
        return -1;
    if (!text)
        return 0;
    if (strcmp(text, "tab") == 0)
        text = "\t";
    if (strcmp(text, "space") == 0)
        text = (char[]){SEPARATOR_BLANKS, '\0'};
    if (strlen(text) != 1 || !strchr(",;|\t: ", *text))
        return jcur_fail(
            &at, err,
            "expected \",\", \";\", \"|\", \":\", \"tab\" or \"space\"");
    *to = *text;
    return 0;
}

static int
add_missing(struct words *to, const struct jcur *at, struct err *err)
{
    const char *word = json_string_value(at->v);
    char number[32];

    if (json_is_number(at->v)) {
        (void)str_printf(number, sizeof number, "%.15g",
                         json_number_value(at->v));
        word = number;
    }
    if (!word)
        return jcur_fail(at, err, "expected a word or a number");
    return to && words_add(to, word, strlen(word), err) < 0 ? -1 : 0;
}

/* Reads "missing": a word, a number, or a list of them.  `to` is NULL to check
 * the key only. */
static int
parse_missing(const struct jcur *data, struct words *to, struct err *err)
{
    struct jcur at = jcur_key(data, "missing");
    const char *typed;

    if (json_is_boolean(at.v) && /* --set data.missing=no is a word */
        jcur_str(data, "missing", &typed, err) != 0)
        return -1;
    at = jcur_key(data, "missing");
    if (at.v && !json_is_array(at.v))
        return add_missing(to, &at, err);
    for (size_t i = 0; i < json_array_size(at.v); i++) {
        struct jcur one = jcur_at(&at, i);

        if (add_missing(to, &one, err) != 0)
            return -1;
    }
    return 0;
}

static int
parse(struct csv_keys *k, const struct jcur *data, struct err *err)
{
    static const char *const known[] = {
        DATA_KEYS,   "path",  "label",     "columns",  "test",
        "test_path", "seed",  "separator", "decimal",  "header",
        "missing",   "rules", "groups",    "encoding", NULL};
    static const char *const decimals[] = {".", ",", NULL};
    bool header = false;
    int decimal = -1;
    enum data_rules rules;

    *k = (struct csv_keys){.test = TEST_SHARE_DEFAULT};
    if (jcur_object(data, known, err) != 0 ||
        jcur_str(data, "path", &k->path, err) != 0 ||
        jcur_num_or(data, "test", TEST_SHARE_MIN, TEST_SHARE_MAX, &k->test,
                    err) != 0 ||
        jcur_str_or(data, "test_path", &k->test_path, err) != 0 ||
        jcur_str_or(data, "groups", &k->groups, err) != 0 ||
        jcur_int_or(data, "seed", 0, INT64_MAX, &k->seed, err) != 0 ||
        parse_separator(data, &k->dialect.separator, err) != 0 ||
        jcur_enum_or(data, "decimal", decimals, &decimal, err) != 0 ||
        jcur_bool_or(data, "header", &header, err) != 0 ||
        parse_missing(data, NULL, err) != 0 ||
        charset_read_key(data, &k->dialect.encoding, err) != 0 ||
        data_rules_read(data, &rules, err) != 0)
        return -1;
    k->dialect.has_old_rules = rules == DATA_RULES_FIRST;
    k->ignores_case = rules >= DATA_RULES_SIXTH;
    k->has_label = jcur_has(data, "label");
    if (decimal >= 0)
        k->dialect.decimal = *decimals[decimal];
    if (jcur_has(data, "header"))
        k->dialect.header = header ? HEADER_FIRST : HEADER_NONE;
    return columns_check(data, err);
}

static int
csv_check(const struct jcur *data, struct err *err)
{
    struct csv_keys k;

    return parse(&k, data, err);
}

/* ---- files --------------------------------------------------------------- */

static int
read_input(void *ctx, void *to, size_t n, size_t *got, struct err *err)
{
    return input_read_some(ctx, to, n, got, err);
}

void
csv_stop_reading(struct reading *r)
{
    sheet_close(r->sheet);
    input_close(r->in);
    *r = (struct reading){NULL, NULL};
}

int
csv_start_reading(struct reading *r, const char *path, const struct dialect *d,
                  struct err *err)
{
    *r = (struct reading){input_open(path, INPUT_GZIP, err), NULL};
    if (r->in)
        r->sheet = sheet_open(
            path, (struct sheet_source){.read = read_input, .ctx = r->in}, d,
            err);
    if (r->sheet)
        return 0;
    csv_stop_reading(r);
    return -1;
}

/* ---- all ----------------------------------------------------------------- */

/* Describes the dialect in which the table was saved. */
static int
describe(const struct sheet *s, json_t *to, struct err *err)
{
    static const char *const charsets[] = {[CHARSET_UNKNOWN] = "UTF-8",
                                           [CHARSET_UTF8] = "UTF-8",
                                           [CHARSET_UTF16] = "UTF-16",
                                           [CHARSET_WINDOWS] = "Windows-1252"};
    const struct dialect *d = sheet_get_dialect(s);
    const enum charset_kind charset = sheet_get_charset(s)->is;
    const char separator[] = {d->separator, '\0'};
    const char *name = *separator == '\t'               ? "tab"
                       : *separator == SEPARATOR_BLANKS ? "space"
                                                        : separator;

    return json_object_set_new(to, "separator", json_string(name)) == 0 &&
                   json_object_set_new(to, "charset",
                                       json_string(charset == CHARSET_NAMED
                                                       ? d->encoding
                                                       : charsets[charset])) ==
                       0 &&
                   json_object_set_new(to, "first_line",
                                       json_integer(d->n_lines + 1)) == 0
               ? 0
               : err_nomem(err);
}

/* Looks at the beginning, after which the dialect is known. */
static int
look(struct csv *c, struct dataset *d, const struct jcur *data,
     struct buf *note, struct err *err)
{
    const char *source = d->source;
    struct row_code *code = &c->code;
    struct columns_report report = {note, json_array(), &c->warnings};
    struct reading r;
    int result;

    if (json_object_set_new(d->found, "left_out", report.left_out) != 0)
        return err_nomem(err);
    code->has_old_rules = c->keys.dialect.has_old_rules;
    code->separator = c->keys.dialect.separator;
    if (c->keys.dialect.encoding)
        (void)str_printf(code->charset, sizeof code->charset, "%s",
                         c->keys.dialect.encoding);
    if (parse_missing(data, &code->missing, err) != 0 ||
        alike_init(&code->missing_alike, &code->missing, err) != 0)
        return -1;
    c->keys.dialect.missing = row_code_dialect(code).missing;
    if (csv_start_reading(&r, source, &c->keys.dialect, err) != 0)
        return -1;
    c->keys.dialect = *sheet_get_dialect(r.sheet);
    c->keys.dialect.is_decimal_assumed = false; /* it holds for this table */
    if (c->keys.dialect.may_have_header)
        csv_warn(&c->warnings, WARNING_ROWS,
                 "line %u counts as a sample, but is unlike the others; if it "
                 "names the columns: --set data.header=true",
                 c->keys.dialect.n_lines + 1);
    result = columns_find(code, r.sheet, source, data, &report, err);
    if (result == 0 && c->keys.ignores_case)
        row_code_ignore_case(code);
    if (result == 0)
        result = describe(r.sheet, d->found, err);
    if (sheet_get_charset(r.sheet)->is == CHARSET_WINDOWS)
        buf_adds(note, "; it is " CHARSET_NOTE);
    csv_stop_reading(&r);
    return result;
}

static int
find_files(struct csv *c, struct dataset *d, const struct data_request *r,
           struct err *err)
{
    d->source = data_find(r, c->keys.path, err);
    if (!d->source)
        return data_missing(r, "path", c->keys.path, err);
    if (!c->keys.test_path)
        return 0;
    c->test_source = data_find(r, c->keys.test_path, err);
    return c->test_source
               ? 0
               : data_missing(r, "test_path", c->keys.test_path, err);
}

static void
warn_of_case(struct csv *c, const char *column, const struct caseless *index)
{
    char text[CASELESS_NOTE_CHARS];

    if (caseless_tell(index, text))
        csv_warn(&c->warnings, WARNING_CASE, "column \"%s\": %s", column, text);
}

static void
warn_of_spellings(struct csv *c)
{
    const struct row_code *code = &c->code;

    warn_of_case(c, code->label.name, &code->label.caseless);
    for (size_t i = 0; i < code->n_columns; i++)
        warn_of_case(c, code->column[i].name, &code->column[i].caseless);
    warn_of_case(c, c->keys.groups, &c->caseless_groups);
}

static void
tell(struct dataset *d, const struct csv *c, struct buf *note)
{
    const char *text;

    if (c->n_unlabeled > 0)
        buf_addf(note, "; rows without a label: %zu", c->n_unlabeled);
    if (csv_ends_with_sums(c))
        buf_addf(note,
                 "; line %u has the sum of the rows above, and counts as a "
                 "sample: remove it",
                 c->last_line);
    buf_add(note, "", 0);
    text = note->data ? note->data : "";
    text += strncmp(text, "; ", 2) == 0 ? 2 : 0;
    str_escape(d->note, sizeof d->note, text, strlen(text));
}

/* Sets c->kept, the cache of prepared samples, if the tables are large enough
 * to be worth caching. */
static int
look_for_kept(struct csv *c, const struct dataset *d, const struct jcur *data,
              struct err *err)
{
    const char *path[] = {d->source, c->test_source};
    struct stat st[2] = {{0}, {0}};

    for (int i = 0; i < 2; i++)
        if (path[i] && stat(path[i], &st[i]) != 0)
            return err_errno(err, "%s", path[i]);
    if (st[0].st_size + st[1].st_size < MIN_KEPT)
        return 0;
    c->kept = prepared_new(MAKER, data, err);
    for (int i = 0; c->kept && i < 2; i++)
        prepared_add_file(c->kept, "", (uint64_t)st[i].st_size, &st[i].st_mtim);
    return c->kept ? 0 : -1;
}

static int
begin_found(struct csv *c, struct dataset *d, struct err *err)
{
    c->warnings.list = json_array();
    d->found = json_pack("{s:o}", "warnings", c->warnings.list);
    return d->found ? 0 : err_nomem(err);
}

static void
set_shape(struct dataset *d, const struct row_code *code)
{
    d->type = DATA_F32;
    d->shape = (struct shape){1, {(int64_t)code->n_numbers, 0, 0}};
    d->n_classes = code->is_target ? 0 : (int64_t)code->label.words.n;
    d->n_targets = code->is_target;
}

/* Opens a table other than the one that a model has learned from. All its rows
 * are for testing. */
static int
make_other(struct csv *c, struct dataset *d, const json_t *learned,
           struct err *err)
{
    if (begin_found(c, d, err) != 0 ||
        row_code_read(&c->code, learned, err) != 0)
        return -1;
    if (c->keys.dialect.encoding)
        (void)str_printf(c->code.charset, sizeof c->code.charset, "%s",
                         c->keys.dialect.encoding);
    mem_free(c->test_source);
    c->test_source = mem_strdup(d->source);
    d->encoding = json_deep_copy(learned);
    if (!c->test_source || !d->encoding)
        return err_nomem(err);
    set_shape(d, &c->code);
    d->is_other = true;
    if (csv_make_samples(c, d, err) != 0)
        return -1;
    if (c->n_unlabeled > 0)
        (void)str_printf(d->note, sizeof d->note, "rows without a label: %zu",
                         c->n_unlabeled);
    return 0;
}

static int
make(struct csv *c, struct dataset *d, const struct data_request *r,
     struct buf *note, struct err *err)
{
    if (begin_found(c, d, err) != 0 || look(c, d, r->data, note, err) != 0 ||
        csv_survey(c, d->source, err) != 0)
        return -1;
    set_shape(d, &c->code);
    if (csv_make_samples(c, d, err) != 0)
        return -1;
    warn_of_spellings(c);
    tell(d, c, note);
    d->encoding = row_code_write(&c->code);
    if (!d->encoding)
        return err_nomem(err);
    return c->kept ? prepared_finish(c->kept, d, err) : 0;
}

static int
open_table(struct dataset *d, const struct data_request *r, struct err *err)
{
    struct csv c = {.limit = {r->limit[0], r->limit[1]}};
    struct buf note = BUF_INIT((size_t)1 << 20);
    int result = -1;

    if (parse(&c.keys, r->data, err) != 0 || find_files(&c, d, r, err) != 0)
        result = -1;
    else if (r->learned)
        result = make_other(&c, d, r->learned, err);
    else if (look_for_kept(&c, d, r->data, err) == 0)
        result =
            c.kept && prepared_find(c.kept, d) ? 0 : make(&c, d, r, &note, err);
    prepared_free(c.kept);
    row_code_release(&c.code);
    mem_free(c.test_source);
    mem_free(c.scale);
    mem_free(c.class);
    words_release(&c.groups);
    caseless_release(&c.caseless_groups);
    buf_release(&note);
    return result;
}

/* A wrong guess may be the cause of any error in the table.  The cache does not
 * keep the warning, because it also serves jobs that name that encoding. */
static int
csv_open(struct dataset *d, const struct data_request *r, struct err *err)
{
    const char *guess = csv_encoding_find_guess(r->data);
    struct csv_warnings warnings = {0};

    if (open_table(d, r, err) != 0)
        return guess && err->code == ERR_CONFIG
                   ? err_wrap(err, GUESS_NOTE, guess)
                   : -1;
    warnings.list = json_object_get(d->found, "warnings");
    if (guess)
        csv_warn(&warnings, WARNING_GUESS, "no UTF-8: " GUESS_NOTE, guess);
    return 0;
}

const struct data_kind data_csv = {"csv", csv_check, csv_open};
