/* SPDX-License-Identifier: Apache-2.0 */
#include "data/sets/formats/photo_folder.h"

#include "base/compose.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "data/sets/formats/photo_labels.h"
#include "data/sets/formats/photo_walk.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#define MAX_SPLITS                                                             \
    6 /* more folders are classes, unless one is called "train" */

static const char *const trains[] = {"train", "training", NULL};
static const char *const tests[] = {"test",  "testing",    "val",
                                    "valid", "validation", NULL};

/* ---- classes ------------------------------------------------------------- */

/* The number of the class, which may be new; -1: out of memory. */
static int32_t
find_class(struct photo_folder *f, const char *name)
{
    char *composed = compose_text(name), **more;

    if (!composed)
        return -1;
    for (size_t i = 0; i < f->n_classes; i++) {
        if (!strcmp(f->class[i], composed)) {
            mem_free(composed);
            return (int32_t)i;
        }
    }
    more = mem_resize(f->class, f->n_classes, f->n_classes + 1, sizeof *more);
    if (!more) {
        mem_free(composed);
        return -1;
    }
    f->class = more;
    more[f->n_classes] = composed;
    return (int32_t)f->n_classes++;
}

/* Reads the folder `name` in `path`, all of whose photos are of one class. */
static int
read_class(struct photo_walk *r, const char *path, const char *name,
           const char *class, struct err *err)
{
    char *at = fs_join(path, name);
    int result;

    r->label = find_class(r->f, class);
    result =
        at && r->label >= 0 ? photo_walk(r, at, &r->top, err) : err_nomem(err);
    mem_free(at);
    return result;
}

/* Reads a folder that has a subfolder for each class. */
static int
read_classes(struct photo_walk *r, const struct subfolders *in, struct err *err)
{
    for (size_t i = 0; i < in->n; i++)
        if (read_class(r, in->path, in->name[i], in->name[i], err) != 0)
            return -1;
    return in->n > 0 ? photo_walk_note_loose(r, in->path, err) : 0;
}

static int
by_text(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

void
photo_folder_note(struct photo_folder *f, const char *format, ...)
{
    size_t n = strlen(f->note);
    char text[sizeof f->note];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    (void)str_printf(f->note + n, sizeof f->note - n, "%s%s", n ? "; " : "",
                     text);
}

/* Adds a note that says what is wrong with a folder. */
static void
add_note(struct photo_folder *f, const char *name, const char *what)
{
    char shown[STR_SHOWN];

    photo_folder_note(f, "\"%s\" %s", str_show(shown, name), what);
}

/* Drops the classes that have no training photos, and sorts the others. */
static int
settle_classes(struct photo_folder *f, struct err *err)
{
    size_t *n_train = mem_alloc(f->n_classes, sizeof *n_train);
    char **old = mem_alloc(f->n_classes, sizeof *old);
    size_t n_old = f->n_classes, n = 0;
    int result = 0;

    if (!n_train || !old) {
        mem_free(n_train);
        mem_free(old);
        return err_nomem(err);
    }
    memcpy(old, f->class, n_old * sizeof *old);
    for (size_t i = 0; i < f->n; i++)
        n_train[f->file[i].label] += f->file[i].split == PHOTO_TRAIN;
    for (size_t i = 0; i < n_old; i++) {
        if (n_train[i] > 0)
            f->class[n++] = old[i];
        else
            add_note(f, old[i], "has no photos and is no class");
    }
    f->n_classes = n;
    if (n > 0)
        qsort(f->class, n, sizeof *f->class, by_text);
    for (size_t i = 0; i < f->n && result == 0; i++) {
        struct photo_file *file = &f->file[i];
        char **at = n_train[file->label] > 0
                        ? bsearch(&old[file->label], f->class, n,
                                  sizeof *f->class, by_text)
                        : NULL;

        if (at)
            file->label = (int32_t)(at - f->class);
        else
            result = err_set(err, ERR_CONFIG,
                             "%s: there are no photos of this class to "
                             "train with",
                             file->path);
    }
    for (size_t i = 0; i < n_old; i++)
        if (n_train[i] == 0)
            mem_free(old[i]);
    mem_free(n_train);
    mem_free(old);
    return result;
}

/* ---- train and test ------------------------------------------------------ */

static const char *
find_name(const struct subfolders *in, const char *const *words)
{
    for (; *words; words++)
        for (size_t i = 0; i < in->n; i++)
            if (!strcasecmp(in->name[i], *words))
                return in->name[i];
    return NULL;
}

/* Lists the classes in the folder `name`. Archives often unpack to a folder
 * within a folder, as in "seg_train/seg_train/forest". */
static int
list_split(const struct photo_walk *r, struct subfolders *to,
           const struct subfolders *top, const char *name, struct err *err)
{
    struct subfolders inner;
    int result = subfolders_list(to, top->path, name, r->rules, err);

    if (result != 0 || to->n != 1 || r->rules == DATA_RULES_FIRST)
        return result;
    for (size_t i = 0; i < r->f->n_classes; i++)
        if (!strcmp(r->f->class[i], to -> name[0]))
            return 0;
    result = subfolders_list(&inner, to->path, to->name[0], r->rules, err);
    if (inner.n < 2) {
        subfolders_release(&inner);
        return result;
    }
    subfolders_release(to);
    *to = inner;
    return result;
}

static bool
share_folder(const struct subfolders *a, const struct subfolders *b)
{
    for (size_t i = 0; i < a->n; i++)
        if (find_name(b, (const char *const[]){a->name[i], NULL}))
            return true;
    return false;
}

/* Returns 1 if a folder for testing or validation belongs to `train`, which has
 * these classes: their names are alike, or it has one of the classes, or no
 * folders at all. */
static int
has_counterpart(const struct photo_walk *r, const struct subfolders *top,
                const char *train, const struct subfolders *classes,
                struct err *err)
{
    int result = 0;

    for (size_t i = 0; i < top->n && result == 0; i++) {
        enum photo_split split = photo_split_find(top->name[i]);
        struct subfolders other;

        if (split != PHOTO_TEST && split != PHOTO_VALIDATION)
            continue;
        if (photo_split_are_alike(train, top->name[i]))
            return 1;
        result = list_split(r, &other, top, top->name[i], err);
        if (result == 0)
            result = other.n == 0 || share_folder(classes, &other);
        subfolders_release(&other);
    }
    return result;
}

/* Sets *train to the folder for training, or to NULL if the folders are
 * classes. "train" is a class beside "car", and so is "bullet_train". */
static int
find_train(const struct photo_walk *r, const struct subfolders *top,
           const char **train, struct err *err)
{
    size_t n[PHOTO_SPLITS + 1] = {0};
    const char *found = NULL;
    struct subfolders classes;
    int result;

    *train = find_name(top, trains);
    if (*train && (top->n == 1 || find_name(top, tests)))
        return 0;
    for (size_t i = 0; i < top->n; i++) {
        enum photo_split split = photo_split_find(top->name[i]);

        if (n[split]++ == 0 && split == PHOTO_TRAIN)
            found = *train ? *train : top->name[i];
    }
    *train = NULL;
    if (r->rules == DATA_RULES_FIRST || !found || top->n > MAX_SPLITS ||
        (top->n > 1 && n[PHOTO_TEST] + n[PHOTO_VALIDATION] == 0))
        return 0;
    result = list_split(r, &classes, top, found, err);
    if (result == 0 && classes.n > 1 && r->rules == DATA_RULES_SECOND)
        result = 1;
    else if (result == 0 && classes.n > 1 && top->n > 1)
        result = has_counterpart(r, top, found, &classes, err);
    else if (result == 0)
        result = n[PHOTO_SPLITS] == 0;
    if (result > 0)
        *train = found;
    subfolders_release(&classes);
    return result < 0 ? -1 : 0;
}

/* Forgets all photos and classes but the first ones. */
static void
keep_first(struct photo_folder *f, size_t n_files, size_t n_classes)
{
    while (f->n > n_files)
        mem_free(f->file[--f->n].path);
    while (f->n_classes > n_classes)
        mem_free(f->class[--f->n_classes]);
}

/* Reads the folder `name` as the split r->split. Returns 1, or 0 if its photos
 * are not sorted into the classes, as those for testing often are not. */
static int
read_split(struct photo_walk *r, const struct subfolders *top, const char *name,
           struct err *err)
{
    struct photo_folder *f = r->f;
    size_t n_files = f->n, n_classes = f->n_classes;
    bool is_sorted = r->split == PHOTO_TRAIN || r->rules == DATA_RULES_FIRST;
    struct subfolders classes;
    int result = list_split(r, &classes, top, name, err);

    if (result == 0)
        result = read_classes(r, &classes, err);
    subfolders_release(&classes);
    for (size_t i = n_files; i < f->n; i++)
        is_sorted |= (size_t)f->file[i].label < n_classes;
    if (!is_sorted)
        keep_first(f, n_files, n_classes);
    return result == 0 ? f->n > n_files : -1;
}

/* Reads the first folder with classes whose name says `named`, and sets *used
 * to it. The plain names come first. */
static int
read_held_out(struct photo_walk *r, const struct subfolders *top,
              enum photo_split named, const char **used, struct err *err)
{
    const size_t n_plain = ARRAY_LEN(tests) - 1;
    size_t n = n_plain + (r->rules == DATA_RULES_FIRST ? 0 : top->n);
    int result = 0;

    for (size_t i = 0; i < n && result == 0; i++) {
        const char *const word[] = {i < n_plain ? tests[i] : NULL, NULL};
        const char *name =
            *word ? find_name(top, word) : top->name[i - n_plain];

        if (name && photo_split_find(name) == named)
            result = read_split(r, top, name, err);
        if (result > 0)
            *used = name;
    }
    return result < 0 ? -1 : 0;
}

/* Without a folder for testing, that for validation takes its place. */
static int
read_splits(struct photo_walk *r, const struct subfolders *top,
            const char *train, bool takes_validation, struct err *err)
{
    const char *test = NULL, *validation = NULL;

    if (read_split(r, top, train, err) < 0)
        return -1;
    r->split = PHOTO_TEST;
    if (read_held_out(r, top, PHOTO_TEST, &test, err) != 0)
        return -1;
    r->split = test ? PHOTO_VALIDATION : PHOTO_TEST;
    if ((!test || takes_validation) &&
        read_held_out(r, top, PHOTO_VALIDATION, &validation, err) != 0)
        return -1;
    for (size_t i = 0; i < top->n; i++)
        if (top->name[i] != train && top->name[i] != test &&
            top->name[i] != validation)
            add_note(r->f, top->name[i], "is not used");
    return 0;
}

/* ---- the same folders in each class -------------------------------------- */

/* Lists the folders that each class has; none if they differ. */
static int
list_shared(const struct photo_walk *r, struct subfolders *to,
            const struct subfolders *top, struct err *err)
{
    int result = subfolders_list(to, top->path, top->name[0], r->rules, err);

    for (size_t i = 1; i < top->n && to->n > 1 && result == 0; i++) {
        struct subfolders other;
        size_t k = 0;

        result =
            subfolders_list(&other, top->path, top->name[i], r->rules, err);
        while (k < to->n && k < other.n && !strcmp(to->name[k], other.name[k]))
            k++;
        if (k < to->n || k < other.n)
            subfolders_release(to);
        subfolders_release(&other);
    }
    return result;
}

/* Reads "cats/train", "cats/test", "dogs/train" and so on. */
static int
read_splits_in_classes(struct photo_walk *r, const struct subfolders *top,
                       const struct subfolders *shared, struct err *err)
{
    int result = 0;

    for (size_t i = 0; i < top->n && result == 0; i++) {
        char *class = fs_join(top->path, top->name[i]);

        for (size_t k = 0; k < shared->n && result == 0; k++) {
            r->split = photo_split_find(shared->name[k]);
            result =
                class ? read_class(r, class, shared->name[k], top->name[i], err)
                      : err_nomem(err);
        }
        mem_free(class);
    }
    return result;
}

static bool
are_splits(const struct subfolders *in)
{
    for (size_t i = 0; i < in->n; i++)
        if (photo_split_find(in->name[i]) == PHOTO_SPLITS)
            return false;
    return in->n > 1 && find_name(in, trains);
}

/* A class with a name such as "train" may as well be the folder for training,
 * beside one such as "unlabelled". */
static int
note_train(struct photo_walk *r, const struct subfolders *top, struct err *err)
{
    char a[STR_SHOWN], b[STR_SHOWN], c[STR_SHOWN];
    int result = 0;

    for (size_t i = 0; i < top->n && top->n <= MAX_SPLITS && result == 0; i++) {
        struct subfolders inner;

        if (photo_split_find(top->name[i]) != PHOTO_TRAIN)
            continue;
        result =
            subfolders_list(&inner, top->path, top->name[i], r->rules, err);
        if (inner.n > 1)
            photo_folder_note(
                r->f,
                "\"%s\" is taken for a class: if its folders "
                "(\"%s\", \"%s\"%s) are the classes, name that "
                "folder as the data",
                str_show(a, top->name[i]), str_show(b, inner.name[0]),
                str_show(c, inner.name[1]), inner.n > 2 ? " ..." : "");
        subfolders_release(&inner);
    }
    return result;
}

/* Reads folders that are taken for classes. */
static int
read_top(struct photo_walk *r, const struct subfolders *top, struct err *err)
{
    struct subfolders shared = {.n = 0};
    char a[STR_SHOWN], b[STR_SHOWN], c[STR_SHOWN];
    int result = 0;

    if (top->n > 1 && r->rules > DATA_RULES_FIRST)
        result = list_shared(r, &shared, top, err);
    if (result == 0 && are_splits(&shared)) {
        result = read_splits_in_classes(r, top, &shared, err);
    } else if (result == 0) {
        result = read_classes(r, top, err);
        if (shared.n > 1)
            photo_folder_note(
                r->f,
                "folders such as \"%s\" are taken for classes, but all have "
                "the same folders in them (\"%s\", \"%s\"%s): if these are the "
                "classes, call the outer folders \"train\" and \"test\"",
                str_show(a, top->name[0]), str_show(b, shared.name[0]),
                str_show(c, shared.name[1]), shared.n > 2 ? " ..." : "");
        else if (result == 0)
            result = note_train(r, top, err);
    }
    subfolders_release(&shared);
    return result;
}

/* ---- all of it ----------------------------------------------------------- */

static int
read_by_folders(struct photo_walk *r, const char *path, bool takes_validation,
                struct err *err)
{
    const char *train = NULL;
    struct subfolders top;
    int result = subfolders_list(&top, path, NULL, r->rules, err);

    if (result == 0)
        result = find_train(r, &top, &train, err);
    if (result == 0)
        result = train ? read_splits(r, &top, train, takes_validation, err)
                       : read_top(r, &top, err);
    subfolders_release(&top);
    return result;
}

static int
read_by_table(struct photo_walk *r, const char *path, const char *table,
              const char *label, struct err *err)
{
    photo_folder_release(r->f);
    *r = (struct photo_walk){.f = r->f, .root = r->root, .rules = r->rules};
    if (photo_walk(r, path, NULL, err) != 0)
        return -1;
    return photo_labels_read(r->f, table, label, r->rules, err);
}

/* Photos for validation are for testing where no others are. Otherwise they
 * are left out if the job holds out its own. */
static void
settle_splits(struct photo_folder *f, bool takes_validation)
{
    size_t n[PHOTO_SPLITS] = {0}, kept = 0;

    for (size_t i = 0; i < f->n; i++)
        n[f->file[i].split]++;
    for (size_t i = 0; i < f->n; i++) {
        struct photo_file *file = &f->file[i];

        if (file->split == PHOTO_VALIDATION && n[PHOTO_TEST] == 0)
            file->split = PHOTO_TEST;
        if (file->split == PHOTO_VALIDATION && !takes_validation)
            mem_free(file->path);
        else
            f->file[kept++] = *file;
    }
    if (kept < f->n)
        photo_folder_note(f, "%zu photos for validation are not used",
                          f->n - kept);
    f->n = kept;
    f->has_test = n[PHOTO_TEST] + n[PHOTO_VALIDATION] > 0;
}

/* Does more than one class have photos? */
static bool
has_classes(const struct photo_folder *f)
{
    for (size_t i = 1; i < f->n; i++)
        if (f->file[i].label != f->file[0].label)
            return true;
    return false;
}

/* A table gives the classes where the folders do not. */
static int
read_photos(struct photo_walk *r, const char *path,
            const struct photo_folder_options *o, struct err *err)
{
    char *table = NULL, shown[STR_SHOWN];
    int result;

    if (o->table)
        return read_by_table(r, path, o->table, o->label, err);
    result = read_by_folders(r, path, o->takes_validation, err);
    if (result == 0 && o->rules > DATA_RULES_FIRST)
        result = photo_labels_find(&table, path, err);
    if (table && (o->label || !has_classes(r->f)))
        result = read_by_table(r, path, table, o->label, err);
    else if (table)
        photo_folder_note(r->f,
                          "the classes are folders; --set data.labels=%s takes "
                          "them from that table",
                          str_show(shown, table + r->root));
    mem_free(table);
    return result;
}

/* A class such as "training_manual" may have been taken for the folder for
 * training, so the message names that folder. */
static int
refuse_no_class(const struct photo_walk *r, const char *path, struct err *err)
{
    const char *train = NULL;
    char shown[STR_SHOWN], where[2 * STR_SHOWN] = "";
    struct subfolders top;

    if (subfolders_list(&top, path, NULL, r->rules, NULL) == 0 &&
        find_train(r, &top, &train, NULL) == 0 && train)
        (void)str_printf(where, sizeof where,
                         " in \"%s\", whose name says that it is for "
                         "training; rename it if it is a class",
                         str_show(shown, train));
    subfolders_release(&top);
    return err_set(
        err, ERR_CONFIG,
        "%s: expected a folder with photos for each class, found "
        "none%s; or name a table of labels by --set data.labels=FILE",
        path, where);
}

/* Fails for a folder without usable classes. A common cause is an archive that
 * has unpacked to a folder within a folder. */
static int
refuse(const struct photo_walk *r, const char *path, struct err *err)
{
    const struct photo_folder *f = r->f;
    struct subfolders inner;
    bool is_meant;

    if (f->n_classes == 0 && r->n_passed > 0)
        return err_set(
            err, ERR_CONFIG,
            "%s: expected a folder with photos for each class, found none: "
            "files such as \"%s\" are no JPEG, PNG or WebP",
            path, r->passed);
    if (f->n_classes == 0)
        return refuse_no_class(r, path, err);
    is_meant =
        subfolders_list(&inner, path, f->class[0], r -> rules, NULL) == 0 &&
        inner.n > 1;
    err_set(err, ERR_CONFIG,
            "%s: expected a folder with photos for each class, found only "
            "\"%s\"%s%s%s",
            path, f->class[0], is_meant ? "; is \"" : "",
            is_meant ? inner.path : "",
            is_meant ? "\" the folder of them all?" : "");
    subfolders_release(&inner);
    return -1;
}

/* Returns where the name of a photo begins in its path. Earlier rules cut off
 * a character too many if the folder ends with a slash, and the names decide
 * which photos a stored run has held out. */
static size_t
find_root(const char *path, enum data_rules rules)
{
    size_t n = strlen(path);

    return n + (rules < DATA_RULES_THIRD || n == 0 || path[n - 1] != '/');
}

int
photo_folder_read(struct photo_folder *f, const char *path,
                  const struct photo_folder_options *o, struct err *err)
{
    struct photo_walk r = {
        .f = f, .root = find_root(path, o->rules), .rules = o->rules};
    struct stat st;

    memset(f, 0, sizeof *f);
    if (stat(path, &st) != 0)
        return err_errno(err, "%s", path);
    if (!S_ISDIR(st.st_mode))
        return err_set(err, ERR_CONFIG,
                       "%s: expected a folder with a folder for each class",
                       path);
    r.top = (struct photo_around){.dev = st.st_dev, .ino = st.st_ino};
    if (read_photos(&r, path, o, err) != 0)
        return -1;
    settle_splits(f, o->takes_validation);
    if (f->n_classes > 0 && settle_classes(f, err) != 0)
        return -1;
    if (r.n_passed > 0)
        photo_folder_note(f,
                          "files that are no JPEG, PNG or WebP are passed "
                          "over: %zu, such as \"%s\"",
                          r.n_passed, r.passed);
    return f->n_classes < 2 ? refuse(&r, path, err) : 0;
}

int
photo_folder_list(struct photo_folder *f, const char *path, struct err *err)
{
    struct photo_walk r = {.f = f,
                           .root = find_root(path, DATA_RULES_NEWEST),
                           .rules = DATA_RULES_NEWEST};

    memset(f, 0, sizeof *f);
    return photo_walk(&r, path, NULL, err);
}

void
photo_folder_release(struct photo_folder *f)
{
    keep_first(f, 0, 0);
    mem_free(f->file);
    mem_free(f->class);
    memset(f, 0, sizeof *f);
}
