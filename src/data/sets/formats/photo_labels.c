/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/formats/photo_labels.h"

#include "base/compose.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "data/sets/archive.h"
#include "data/sets/formats/photo_folder.h"
#include "data/sets/kind.h"
#include "data/table/caseless.h"
#include "data/table/sheet.h"
#include "data/table/words.h"

#include <string.h>
#include <strings.h>

#define MAX_COLUMNS 64 /* that are searched for the names of photos */
#define FEW_CLASSES 20 /* so few different labels are always classes */
#define NO_FILE     SIZE_MAX
#define MANY_FILES  (SIZE_MAX - 1)

struct labels {
    struct photo_folder *f;
    const char *table;
    struct words names; /* by which a row may call a photo */
    size_t *file;       /* for each of these names */
    struct input *in;
    struct sheet *sheet;
    size_t n_columns, photo, label; /* columns */
    struct words classes;
    struct caseless caseless; /* finds them */
    size_t n_absent;          /* rows whose photo is not there */
    char absent[STR_SHOWN];   /* the first of these photos */
};

/* ---- finding the table --------------------------------------------------- */

/* How likely a file is the table of labels; 0: it is no table. */
static int
rate_name(const char *name)
{
    const char *dot = strrchr(name, '.');
    enum photo_split split = photo_split_find(name);

    if (*name == '.' || !dot ||
        (strcasecmp(dot, ".csv") != 0 && strcasecmp(dot, ".tsv") != 0))
        return 0;
    if (split == PHOTO_TEST || split == PHOTO_VALIDATION ||
        strcasestr(name, "submission"))
        return 1;
    return 2 + 2 * (split == PHOTO_TRAIN) + (strcasestr(name, "label") != NULL);
}

int
photo_labels_find(char **table, const char *folder, struct err *err)
{
    const char *best = "";
    char **names;
    size_t n;
    int r = 0;

    *table = NULL;
    if (fs_list(folder, &names, &n, err) != 0)
        return -1;
    for (size_t i = 0; i < n; i++)
        if (rate_name(names[i]) > rate_name(best))
            best = names[i];
    if (*best && !(*table = fs_join(folder, best)))
        r = err_nomem(err);
    fs_names_free(names, n);
    return r;
}

/* ---- the names of photos ------------------------------------------------- */

/* Folders for testing often repeat the names of the other photos. */
static bool
is_held_out(const struct photo_file *file)
{
    return file->split != PHOTO_TRAIN;
}

static int
add_name(struct labels *l, const char *name, size_t n, size_t file,
         struct err *err)
{
    size_t before = l->names.n, *to;
    int at = words_add(&l->names, name, n, err);

    if (at < 0)
        return -1;
    to = &l->file[at];
    if (l->names.n > before)
        *to = file;
    else if (*to != MANY_FILES && *to != file &&
             is_held_out(&l->f->file[*to]) == is_held_out(&l->f->file[file]))
        *to = MANY_FILES;
    return 0;
}

/* "a/b.jpg" is also called "a/b", "b.jpg" and "b". */
static int
add_names(struct labels *l, size_t file, struct err *err)
{
    char *name = compose_text(l->f->file[file].name);
    int r = name ? 0 : err_nomem(err);

    for (const char *at = name; at && r == 0;) {
        const char *slash = strchr(at, '/'), *dot = strrchr(at, '.');

        r = add_name(l, at, strlen(at), file, err);
        if (r == 0 && dot && !strchr(dot, '/'))
            r = add_name(l, at, (size_t)(dot - at), file, err);
        at = slash ? slash + 1 : NULL;
    }
    mem_free(name);
    return r;
}

/* The photos for training come first, and so keep their short names. */
static int
index_photos(struct labels *l, struct err *err)
{
    struct photo_folder *f = l->f;
    size_t n_parts = f->n;

    for (size_t i = 0; i < f->n; i++) {
        struct photo_file *file = &f->file[i];
        enum photo_split split = photo_split_find(file->name);

        file->label = -1;
        if (strchr(file->name, '/') && split != PHOTO_SPLITS)
            file->split = split;
        for (const char *c = file->name; *c; c++)
            n_parts += *c == '/';
    }
    l->file = mem_alloc(n_parts, 2 * sizeof *l->file);
    if (!l->file)
        return err_nomem(err);
    for (int held_out = 0; held_out < 2; held_out++)
        for (size_t i = 0; i < f->n; i++)
            if (is_held_out(&f->file[i]) == held_out &&
                add_names(l, i, err) != 0)
                return -1;
    return 0;
}

static char *
copy_cell(const struct table_cell *cell, struct err *err)
{
    char *plain = mem_printf("%.*s", (int)cell->n, cell->s);
    char *text = plain ? compose_text(plain) : NULL;

    mem_free(plain);
    if (!text)
        err_nomem(err);
    return text;
}

/* Sets *file to the photo that a cell names. The cell may have more folders in
 * front, those of the machine where the table was made. */
static int
find_photo(const struct labels *l, const struct table_cell *cell, size_t *file,
           struct err *err)
{
    char *name = copy_cell(cell, err);

    *file = NO_FILE;
    if (!name)
        return -1;
    for (char *c = name; *c; c++)
        if (*c == '\\')
            *c = '/';
    for (const char *at = name; at && *file == NO_FILE;) {
        const char *slash = strchr(at, '/');
        int found = words_find(&l->names, at, strlen(at));

        if (found >= 0)
            *file = l->file[found];
        at = slash ? slash + 1 : NULL;
    }
    mem_free(name);
    return 0;
}

/* ---- the columns --------------------------------------------------------- */

static int
read_input(void *ctx, void *to, size_t n, size_t *got, struct err *err)
{
    return input_read_some(ctx, to, n, got, err);
}

/* Opens the table anew. A header is read as a row: it names no photo. */
static int
open_table(struct labels *l, struct err *err)
{
    const struct dialect d = {.header = HEADER_NONE, .decimal = '.'};

    sheet_close(l->sheet);
    input_close(l->in);
    l->sheet = NULL;
    l->in = input_open(l->table, INPUT_GZIP, err);
    if (l->in)
        l->sheet = sheet_open(
            l->table, (struct sheet_source){.read = read_input, .ctx = l->in},
            &d, err);
    if (!l->sheet)
        return -1;
    l->n_columns = sheet_get_dialect(l->sheet)->width;
    return 0;
}

/* Counts for each column how many different photos it names. A name with an
 * ending counts twice, for a column that counts the rows also names the photos
 * "0.jpg", "1.jpg" and so on. */
static int
count_photos(struct labels *l, size_t *count, struct err *err)
{
    uint64_t *seen =
        mem_alloc(l->f->n + 1, sizeof *seen); /* a bit for each column */
    const struct table_cell *row;
    uint32_t line;
    int r = seen ? 1 : err_nomem(err);

    while (r > 0 && (r = sheet_next(l->sheet, &row, &line, err)) > 0) {
        for (size_t k = 0; r > 0 && k < data_min(l->n_columns, MAX_COLUMNS);
             k++) {
            size_t file;

            if (find_photo(l, &row[k], &file, err) != 0)
                r = -1;
            if (file == NO_FILE)
                continue;
            file = data_min(file, l->f->n);
            if (!(seen[file] >> k & 1))
                count[k] += memchr(row[k].s, '.', row[k].n) ? 2 : 1;
            seen[file] |= (uint64_t)1 << k;
        }
    }
    mem_free(seen);
    return r;
}

static int
choose_photo_column(struct labels *l, struct err *err)
{
    size_t count[MAX_COLUMNS] = {0};

    if (open_table(l, err) != 0 || count_photos(l, count, err) != 0)
        return -1;
    for (size_t k = 0; k < MAX_COLUMNS; k++)
        if (count[k] >= count[l->photo])
            l->photo = k;
    if (count[l->photo] > 0)
        return 0;
    return err_set(err, ERR_CONFIG,
                   "%s: no column names one of the %zu photos; name the table "
                   "of their labels by --set data.labels=FILE",
                   l->table, l->f->n);
}

static bool
is_called(const struct table_cell *cell, size_t column, const char *name)
{
    char place[32];

    (void)str_printf(place, sizeof place, "column %zu", column + 1);
    return !strcmp(name, place) ||
           (strlen(name) == cell->n && !strncasecmp(name, cell->s, cell->n));
}

static bool
is_usual_label(const struct table_cell *cell)
{
    static const char *const usual[] = {"label",      "labels",   "class",
                                        "class_name", "category", "target"};

    for (size_t i = 0; i < ARRAY_LEN(usual); i++)
        if (table_cell_names(cell, usual[i]))
            return true;
    return false;
}

/* `first` is the first row. A column without a name there holds row numbers. */
static int
choose_label_column(struct labels *l, const struct table_cell *first,
                    const char *name, struct err *err)
{
    size_t n_others = 0, n_found = 0, other = l->photo;
    char shown[STR_SHOWN];

    for (size_t k = 0; k < l->n_columns; k++) {
        if (k != l->photo && first[k].n > 0) {
            n_others++;
            other = k;
        }
        if (k != l->photo && (name ? is_called(&first[k], k, name)
                                   : is_usual_label(&first[k]))) {
            n_found++;
            l->label = k;
        }
    }
    if (n_found == 0 && !name && n_others == 1)
        l->label = other;
    else if (n_found == 0 && name)
        return err_set(err, ERR_CONFIG, "%s: no column \"%s\"", l->table,
                       str_show(shown, name));
    else if (n_found != 1)
        return err_set(
            err, ERR_CONFIG,
            "%s: say which column has the classes, for example by --set "
            "'data.label=%s'",
            l->table,
            str_escape(shown, sizeof shown, first[other].s, first[other].n));
    return 0;
}

/* ---- the rows ------------------------------------------------------------ */

static int
take_row(struct labels *l, const struct table_cell *row, uint32_t line,
         bool may_be_header, struct err *err)
{
    const struct table_cell *photo = &row[l->photo];
    char shown[STR_SHOWN], *name;
    size_t file;
    int class;

    if (find_photo(l, photo, &file, err) != 0)
        return -1;
    str_escape(shown, sizeof shown, photo->s, photo->n);
    if (file == MANY_FILES)
        return err_set(err, ERR_CONFIG,
                       "%s:%u: several photos are called \"%s\": name its "
                       "folder and ending, too",
                       l->table, line, shown);
    if (file == NO_FILE && !may_be_header && l->n_absent++ == 0)
        memcpy(l->absent, shown, sizeof shown);
    if (file == NO_FILE || row[l->label].n == 0)
        return 0;
    name = copy_cell(&row[l->label], err);
    class = name ? caseless_add(&l->caseless, &l->classes,
                                &(struct table_cell){name, strlen(name)}, err)
                 : -1;
    mem_free(name);
    if (class < 0)
        return -1;
    if (l->f->file[file].label >= 0 && l->f->file[file].label != class)
        return err_set(err, ERR_CONFIG,
                       "%s:%u: an earlier row gives \"%s\" another class; "
                       "expected one class for each photo",
                       l->table, line, shown);
    l->f->file[file].label = class;
    return 0;
}

static int
take_rows(struct labels *l, const char *label, struct err *err)
{
    const struct table_cell *row;
    uint32_t line;
    int r = open_table(l, err) == 0 ? 1 : -1;

    for (bool is_first = true;
         r > 0 && (r = sheet_next(l->sheet, &row, &line, err)) > 0;
         is_first = false)
        if ((is_first && choose_label_column(l, row, label, err) != 0) ||
            take_row(l, row, line, is_first, err) != 0)
            return -1;
    return r;
}

/* ---- all ----------------------------------------------------------------- */

static void
drop_unlabelled(struct labels *l)
{
    struct photo_folder *f = l->f;
    char first[STR_SHOWN], table[STR_SHOWN];
    const char *slash = strrchr(l->table, '/');
    size_t kept = 0;

    for (size_t i = 0; i < f->n; i++) {
        if (f->file[i].label >= 0) {
            f->file[kept++] = f->file[i];
            continue;
        }
        if (kept == i)
            str_show(first, f->file[i].name);
        mem_free(f->file[i].path);
    }
    str_show(table, slash ? slash + 1 : l->table);
    if (kept < f->n)
        photo_folder_note(
            f, "photos without a class in %s are not used: %zu, such as \"%s\"",
            table, f->n - kept, first);
    if (l->n_absent > 0)
        photo_folder_note(f, "photos of %s are absent: %zu, such as \"%s\"",
                          table, l->n_absent, l->absent);
    f->n = kept;
}

static int
give_classes(const struct labels *l, struct err *err)
{
    struct photo_folder *f = l->f;
    size_t n = l->classes.n;

    if (n < 2 || (n > FEW_CLASSES && 2 * n > f->n))
        return err_set(
            err, ERR_CONFIG,
            "%s: column %zu has %zu different values for %zu photos, so it "
            "holds no classes: name another one by --set data.label=NAME",
            l->table, l->label + 1, n, f->n);
    f->class = mem_alloc(n, sizeof *f->class);
    for (; f->class && f->n_classes < n; f->n_classes++)
        if (!(f->class[f->n_classes] =
                  mem_strdup(l->classes.text[f->n_classes])))
            break;
    return f->n_classes == n ? 0 : err_nomem(err);
}

int
photo_labels_read(struct photo_folder *f, const char *table, const char *label,
                  enum data_rules rules, struct err *err)
{
    struct labels l = {
        .f = f, .table = table, .caseless.is_on = rules >= DATA_RULES_SIXTH};
    char note[CASELESS_NOTE_CHARS];
    int r = -1;

    if (index_photos(&l, err) == 0 && choose_photo_column(&l, err) == 0 &&
        take_rows(&l, label, err) == 0) {
        drop_unlabelled(&l);
        if (caseless_tell(&l.caseless, note))
            photo_folder_note(f, "%s", note);
        r = give_classes(&l, err);
    }
    sheet_close(l.sheet);
    input_close(l.in);
    words_release(&l.names);
    words_release(&l.classes);
    caseless_release(&l.caseless);
    mem_free(l.file);
    return r;
}
