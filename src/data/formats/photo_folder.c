/* SPDX-License-Identifier: Apache-2.0 */
#include "data/formats/photo_folder.h"

#include "base/compose.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "data/kind.h"
#include "image/image.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#define MAX_DEPTH 32

static const char *const trains[] = {"train", "training", NULL};
static const char *const tests[] = {"test",  "testing",    "val",
                                    "valid", "validation", NULL};

/* ---- names --------------------------------------------------------------- */

static bool
is_one_of(const char *name, const char *const *words)
{
    for (; *words; words++)
        if (!strcasecmp(name, *words))
            return true;
    return false;
}

/* True for files that operating systems leave in folders. */
static bool
is_hidden(const char *name)
{
    static const char *const left[] = {"Thumbs.db", "desktop.ini", "__MACOSX",
                                       "@eaDir", NULL};

    return name[0] == '.' || is_one_of(name, left);
}

/* Decides by the name, or else by the first bytes. So a list of labels is not a
 * photo, but a broken photo is one. */
static bool
is_photo(const char *path, const char *name)
{
    static const char *const endings[] = {
        "jpg", "jpeg", "jpe",  "jfif", "png",  "webp", "gif", "bmp",
        "tif", "tiff", "heic", "heif", "avif", "jxl",  "jp2", NULL};
    const char *dot = strrchr(name, '.');
    char head[IMAGE_HEAD];
    ssize_t n;
    int fd;

    if (dot && is_one_of(dot + 1, endings))
        return true;
    fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return false;
    n = read(fd, head, sizeof head);
    close(fd);
    return n > 0 && image_is_one(head, (size_t)n);
}

/* ---- reading folders ----------------------------------------------------- */

/* The folders that enclose the one being read. A link may lead back into
 * them. */
struct around {
    const struct around *up;
    dev_t dev;
    ino_t ino;
    int depth;
};

/* What the files that are found next belong to. */
struct reading {
    struct photo_folder *f;
    struct around top;
    size_t room, root; /* files there is room for; bytes of the path to `top` */
    bool is_test;
    int32_t label;
};

static bool
is_around(const struct around *a, const struct stat *st)
{
    for (; a; a = a->up)
        if (a->dev == st->st_dev && a->ino == st->st_ino)
            return true;
    return false;
}

/* Takes the path over. */
static int
add_file(struct reading *r, char *path, const struct stat *st, struct err *err)
{
    struct photo_folder *f = r->f;
    uint64_t key;
    char *name;

    if (f->n == r->room) {
        size_t room = 2 * f->n + 64;
        struct photo_file *more = mem_resize(f->file, f->n, room, sizeof *more);

        if (!more) {
            mem_free(path);
            return err_nomem(err);
        }
        f->file = more;
        r->room = room;
    }
    name = compose_text(path + r->root);
    if (!name) {
        mem_free(path);
        return err_nomem(err);
    }
    key = data_hash_bytes(0, name, strlen(name));
    mem_free(name);
    f->file[f->n++] = (struct photo_file){.path = path,
                                          .name = path + r->root,
                                          .key = key,
                                          .label = r->label,
                                          .is_test = r->is_test,
                                          .n_bytes = (uint64_t)st->st_size,
                                          .changed = st->st_mtim};
    return 0;
}

static int read_folder(struct reading *r, const char *path,
                       const struct around *up, struct err *err);

/* Reads one entry of a folder. A dangling link is added as a photo, so that it
 * is reported as missing. */
static int
look_at(struct reading *r, const char *folder, const char *name,
        const struct around *around, struct err *err)
{
    char *path = fs_join(folder, name);
    struct stat st = {0};
    int result = 0;

    if (!path)
        return err_nomem(err);
    if (stat(path, &st) == 0 && S_ISDIR(st.st_mode))
        result = read_folder(r, path, around, err);
    else if ((S_ISREG(st.st_mode) || st.st_mode == 0) && is_photo(path, name))
        return add_file(r, path, &st, err);
    mem_free(path);
    return result;
}

static int
read_folder(struct reading *r, const char *path, const struct around *up,
            struct err *err)
{
    struct around around = {.up = up, .depth = up ? up->depth + 1 : 0};
    char **names = NULL;
    struct stat st;
    size_t n = 0;
    int result = 0;

    if (stat(path, &st) != 0)
        return err_errno(err, "%s", path);
    if (is_around(up, &st) || around.depth > MAX_DEPTH)
        return 0;
    around.dev = st.st_dev;
    around.ino = st.st_ino;
    if (fs_list(path, &names, &n, err) != 0)
        return -1;
    for (size_t i = 0; i < n && result == 0; i++)
        if (!is_hidden(names[i]))
            result = look_at(r, path, names[i], &around, err);
    fs_names_free(names, n);
    return result;
}

/* The folders in a folder that may be classes. */
static int
list_folders(const char *path, char ***names, size_t *n, struct err *err)
{
    size_t all, kept = 0;
    int result = 0;

    if (fs_list(path, names, &all, err) != 0)
        return -1;
    for (size_t i = 0; i < all; i++) {
        char *name = (*names)[i], *at = fs_join(path, name);

        if (!at)
            result = err_nomem(err);
        if (at && !is_hidden(name) && fs_is_dir(at))
            (*names)[kept++] = name;
        else
            mem_free(name);
        mem_free(at);
    }
    *n = kept;
    return result;
}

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

/* Reads a folder that has a subfolder for each class. */
static int
read_classes(struct reading *r, const char *path, struct err *err)
{
    char **names = NULL;
    size_t n = 0;
    int result = list_folders(path, &names, &n, err);

    for (size_t i = 0; i < n && result == 0; i++) {
        char *at = fs_join(path, names[i]);

        r->label = find_class(r->f, names[i]);
        result = at && r->label >= 0 ? read_folder(r, at, &r->top, err)
                                     : err_nomem(err);
        mem_free(at);
    }
    fs_names_free(names, n);
    return result;
}

static int
by_text(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* Adds a note that says what is wrong with a folder. */
static void
add_note(struct photo_folder *f, const char *name, const char *what)
{
    size_t n = strlen(f->note);
    char shown[STR_SHOWN];

    (void)str_printf(f->note + n, sizeof f->note - n, "%s\"%s\" %s",
                     n ? "; " : "", str_show(shown, name), what);
}

/* Drops the classes that have no training photos, and sorts the others. */
static int
settle_classes(struct photo_folder *f, const char *path, struct err *err)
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
        n_train[f->file[i].label] += !f->file[i].is_test;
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
                             "%s/%s: there are no photos of this class to "
                             "train with",
                             path, file->name);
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
find_name(char **names, size_t n, const char *const *words)
{
    for (; *words; words++)
        for (size_t i = 0; i < n; i++)
            if (!strcasecmp(names[i], *words))
                return names[i];
    return NULL;
}

static int
read_below(struct reading *r, const char *path, const char *name,
           struct err *err)
{
    char *below = fs_join(path, name);
    int result = below ? read_classes(r, below, err) : err_nomem(err);

    mem_free(below);
    return result;
}

/* "train" alone is a class beside "car", and a train set when it stands alone
 * or beside "test". */
static bool
has_splits(char **names, size_t n)
{
    return find_name(names, n, trains) &&
           (n == 1 || find_name(names, n, tests));
}

/* Reads the training folder, and the first test folder whose photos are sorted
 * into classes. Other test folders often have no classes. */
static int
read_splits(struct reading *r, const char *path, char **names, size_t n,
            struct err *err)
{
    const char *train = find_name(names, n, trains), *test = NULL;
    struct photo_folder *f = r->f;
    size_t n_train;

    if (read_below(r, path, train, err) != 0)
        return -1;
    n_train = f->n;
    r->is_test = true;
    for (size_t i = 0; tests[i] && f->n == n_train; i++) {
        const char *const word[] = {tests[i], NULL};

        test = find_name(names, n, word);
        if (test && read_below(r, path, test, err) != 0)
            return -1;
    }
    f->has_test = f->n > n_train;
    for (size_t i = 0; i < n; i++)
        if (names[i] != train && !(f->has_test && names[i] == test))
            add_note(f, names[i], "is not used");
    return 0;
}

/* ---- all of it ----------------------------------------------------------- */

/* Fails for a folder without usable classes. A common cause is an archive that
 * has unpacked to a folder within a folder. */
static int
refuse(const struct photo_folder *f, const char *path, struct err *err)
{
    char **names = NULL, *inner;
    bool is_meant;
    size_t n = 0;

    if (f->n_classes == 0)
        return err_set(err, ERR_CONFIG,
                       "%s: expected a folder with photos for each class, "
                       "found none",
                       path);
    inner = fs_join(path, f->class[0]);
    if (!inner)
        return err_nomem(err);
    is_meant = list_folders(inner, &names, &n, NULL) == 0 && n > 1;
    fs_names_free(names, n);
    err_set(err, ERR_CONFIG,
            "%s: expected a folder with photos for each class, found only "
            "\"%s\"%s%s%s",
            path, f->class[0], is_meant ? "; is \"" : "", is_meant ? inner : "",
            is_meant ? "\" the folder of them all?" : "");
    mem_free(inner);
    return -1;
}

int
photo_folder_read(struct photo_folder *f, const char *path, struct err *err)
{
    struct reading r = {.f = f, .root = strlen(path) + 1};
    char **names = NULL;
    struct stat st;
    size_t n = 0;
    int result;

    memset(f, 0, sizeof *f);
    if (stat(path, &st) != 0)
        return err_errno(err, "%s", path);
    if (!S_ISDIR(st.st_mode))
        return err_set(err, ERR_CONFIG,
                       "%s: expected a folder with a folder for each class",
                       path);
    r.top = (struct around){.dev = st.st_dev, .ino = st.st_ino};
    result = list_folders(path, &names, &n, err);
    if (result == 0)
        result = has_splits(names, n) ? read_splits(&r, path, names, n, err)
                                      : read_classes(&r, path, err);
    fs_names_free(names, n);
    if (result == 0 && f->n_classes > 0)
        result = settle_classes(f, path, err);
    if (result == 0 && f->n_classes < 2)
        result = refuse(f, path, err);
    return result;
}

int
photo_folder_list(struct photo_folder *f, const char *path, struct err *err)
{
    struct reading r = {.f = f, .root = strlen(path) + 1};

    memset(f, 0, sizeof *f);
    return read_folder(&r, path, NULL, err);
}

void
photo_folder_release(struct photo_folder *f)
{
    for (size_t i = 0; i < f->n; i++)
        mem_free(f->file[i].path);
    for (size_t i = 0; i < f->n_classes; i++)
        mem_free(f->class[i]);
    mem_free(f->file);
    mem_free(f->class);
    memset(f, 0, sizeof *f);
}
