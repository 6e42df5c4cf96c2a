/* SPDX-License-Identifier: Apache-2.0 */
#include "base/os/installed.h"

#include "base/buf.h"
#include "base/fs.h"
#include "base/hint.h"
#include "base/mem.h"
#include "base/str.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define MAX_TEXT ((size_t)1 << 16) /* longest message; err_set cuts it */
#define MIN_PART 3                 /* letters needed to recognize a name */

static const struct part {
    const char *beside; /* folder in the build tree */
    const char *dir;    /* folder of `make install` */
    const char *suffix;
    const char *variable; /* environment: folders, separated by colons */
    const char *other;    /* a file in the folder to ignore */
    const char *intro;    /* precedes their names in a message */
} parts[] = {
    [INSTALLED_JOBS] = {"models", EBSP_JOB_DIR, ".json",
                        .other = "ebsp-job.schema.json",
                        .intro = " (installed jobs: "},
    [INSTALLED_SCENARIOS] = {"scenarios", EBSP_SCENARIO_DIR, ".json",
                             .intro = " (installed scenarios: "},
    [INSTALLED_POLICIES] = {"plugins", EBSP_POLICY_DIR, ".so",
                            .variable = "EBSP_POLICY_PATH",
                            .intro = " (installed policies: "},
    [INSTALLED_HEADERS] = {"include", EBSP_INCLUDE_DIR, ".h",
                           .intro = " (installed headers: "},
    [INSTALLED_PYTHON] = {"python", EBSP_JOB_DIR "/../python", .suffix = ".py"},
    [INSTALLED_LIBRARIES] = {".", EBSP_POLICY_DIR "/../..", .suffix = ".so.1"},
};

/* ---- folders ------------------------------------------------------------- */

struct paths {
    char **v;
    size_t n;
};

/* Takes over `path`; NULL means out of memory. */
static int
add_path(struct paths *p, char *path, struct err *err)
{
    char **v = path ? mem_resize(p->v, p->n, p->n + 1, sizeof *v) : NULL;

    if (!v) {
        mem_free(path);
        return err_nomem(err);
    }
    p->v = v;
    v[p->n++] = path;
    return 0;
}

/* Like add_path, for a folder. Skips one that does not exist or is already in
 * the list. */
static int
add_folder(struct paths *p, char *path, struct err *err)
{
    bool is_new = !path || fs_is_dir(path);

    for (size_t i = 0; is_new && path && i < p->n; i++)
        is_new = strcmp(p->v[i], path) != 0;
    if (is_new)
        return add_path(p, path, err);
    mem_free(path);
    return 0;
}

/* Adds the folders of a list that is separated by colons. */
static int
add_named(struct paths *p, const char *list, struct err *err)
{
    int r = 0;

    while (r == 0 && list && *list) {
        size_t n = strcspn(list, ":");
        char *name = mem_printf("%.*s", (int)n, list);

        if (n > 0)
            r = add_folder(p, name ? fs_home(name) : NULL, err);
        mem_free(name);
        list += n + (list[n] == ':');
    }
    return r;
}

/* Returns the length of the leading folders that two absolute paths share: 4
 * for "/usr/bin" and "/usr/share". */
static size_t
get_common(const char *a, const char *b)
{
    size_t n = 0, i = 0;

    for (; a[i] && a[i] == b[i]; i++)
        if (a[i] == '/')
            n = i;
    if ((!a[i] || a[i] == '/') && (!b[i] || b[i] == '/'))
        n = i;
    return n;
}

char *
installed_relocate(const char *exe_dir, const char *bin, const char *dir)
{
    size_t common = get_common(bin, dir), n = strlen(exe_dir);

    for (const char *c = bin + common; *c; c++)
        if (*c == '/')
            while (n > 0 && exe_dir[--n] != '/')
                ;
    return mem_printf("%.*s%s", (int)n, exe_dir, dir + common);
}

int
installed_folders(enum installed what, char ***folders, size_t *n,
                  struct err *err)
{
    const struct part *part = &parts[what];
    struct paths found = {0};
    char *exe = fs_exe_dir();
    int r = 0;

    if (part->variable)
        r = add_named(&found, getenv(part->variable), err);
    if (r == 0 && exe)
        r = add_folder(&found, fs_join(exe, part->beside), err);
    if (r == 0 && exe)
        r = add_folder(&found, installed_relocate(exe, EBSP_BIN_DIR, part->dir),
                       err);
    if (r == 0)
        r = add_folder(&found, mem_strdup(part->dir), err);
    mem_free(exe);
    if (r != 0) {
        fs_names_free(found.v, found.n);
        found = (struct paths){0};
    }
    *folders = found.v;
    *n = found.n;
    return r;
}

/* ---- files --------------------------------------------------------------- */

static const char *
get_base(const char *path)
{
    const char *slash = strrchr(path, '/');

    return slash ? slash + 1 : path;
}

static bool
has_base(const struct paths *p, const char *base)
{
    for (size_t i = 0; i < p->n; i++)
        if (!strcmp(get_base(p->v[i]), base))
            return true;
    return false;
}

static int
by_base(const void *a, const void *b)
{
    const char *x = get_base(*(char *const *)a),
               *y = get_base(*(char *const *)b);
    /* Without the suffix, which all have: "resnet50" comes before
     * "resnet50-cifar100". */
    size_t n = (size_t)(strrchr(x, '.') - x), m = (size_t)(strrchr(y, '.') - y);
    int order = strncmp(x, y, n < m ? n : m);

    return order ? order : (n > m) - (n < m);
}

static bool
is_ours(const struct part *part, const char *file)
{
    size_t n = strlen(file), suffix = strlen(part->suffix);

    return n > suffix && !strcmp(file + n - suffix, part->suffix) &&
           !(part->other && !strcmp(file, part->other));
}

static int
add_files(struct paths *found, const struct part *part, const char *folder,
          struct err *err)
{
    char **names = NULL;
    size_t n = 0;
    int r = fs_list(folder, &names, &n, err);

    for (size_t i = 0; i < n && r == 0; i++)
        if (is_ours(part, names[i]) && !has_base(found, names[i]))
            r = add_path(found, fs_join(folder, names[i]), err);
    fs_names_free(names, n);
    return r;
}

int
installed_list(enum installed what, char ***paths, size_t *n, struct err *err)
{
    struct paths found = {0};
    char **folders;
    size_t n_folders;
    int r = installed_folders(what, &folders, &n_folders, err);

    for (size_t i = 0; r == 0 && i < n_folders; i++)
        r = add_files(&found, &parts[what], folders[i], err);
    fs_names_free(folders, n_folders);
    if (r != 0) {
        fs_names_free(found.v, found.n);
        found = (struct paths){0};
    } else if (found.n > 0) {
        qsort(found.v, found.n, sizeof *found.v, by_base);
    }
    *paths = found.v;
    *n = found.n;
    return r;
}

int
installed_names(enum installed what, char ***names, size_t *n, struct err *err)
{
    size_t suffix = strlen(parts[what].suffix);
    char **v;

    if (installed_list(what, names, n, err) != 0)
        return -1;
    v = mem_resize(*names, *n, *n + 1, sizeof *v);
    if (!v) {
        fs_names_free(*names, *n);
        *names = NULL;
        *n = 0;
        return err_nomem(err);
    }
    for (size_t i = 0; i < *n; i++) {
        const char *base = get_base(v[i]);
        size_t len = strlen(base) - suffix;

        memmove(v[i], base, len);
        v[i][len] = '\0';
    }
    *names = v;
    return 0;
}

int
installed_find_folder(enum installed what, const char *name, char **folder,
                      struct err *err)
{
    const struct part *part = &parts[what];
    char *file = mem_printf("%s%s", name, part->suffix), **folders = NULL;
    size_t n = 0;
    int r = file ? installed_folders(what, &folders, &n, err) : err_nomem(err);

    *folder = NULL;
    for (size_t i = 0; r == 0 && is_ours(part, file) && i < n && !*folder;
         i++) {
        char *path = fs_join(folders[i], file);

        if (!path || (fs_exists(path) && !(*folder = mem_strdup(folders[i]))))
            r = err_nomem(err);
        mem_free(path);
    }
    fs_names_free(folders, n);
    mem_free(file);
    return r;
}

int
installed_find(enum installed what, const char *name, char **path,
               struct err *err)
{
    char *folder;

    *path = NULL;
    if (installed_find_folder(what, name, &folder, err) != 0)
        return -1;
    if (!folder)
        return 0;
    *path = mem_printf("%s/%s%s", folder, name, parts[what].suffix);
    mem_free(folder);
    return *path ? 0 : err_nomem(err);
}

/* ---- what users type ----------------------------------------------------- */

char *
installed_resolve(enum installed what, const char *arg, struct err *err)
{
    bool is_file = fs_exists(arg) && !fs_is_dir(arg);
    char *path = NULL;

    if (!is_file && !strchr(arg, '/') &&
        installed_find(what, arg, &path, err) != 0)
        return NULL;
    if (path)
        return path;
    if (!fs_exists(arg) && errno == ENOENT) {
        installed_missing(what, arg, ERR_CONFIG, err);
        return NULL;
    }
    path = mem_strdup(arg); /* reading it reports other problems */
    if (!path)
        err_nomem(err);
    return path;
}

/* Returns the name that is most similar to `arg`: "lenet5-mnist" for
 * "models/mnist.json", "vgg16" for "vgg-16". */
static const char *
get_nearest(const struct part *part, const char *arg, char **names)
{
    const char *base = get_base(arg);
    size_t n = strlen(base), suffix = strlen(part->suffix);
    char stem[64];

    if (n > suffix && !strcmp(base + n - suffix, part->suffix))
        n -= suffix;
    (void)str_printf(stem, sizeof stem, "%.*s", (int)n, base);
    for (size_t i = 0; n >= MIN_PART && names[i]; i++)
        if (strstr(names[i], stem))
            return names[i];
    return hint_find(stem, (const char *const *)names);
}

int
installed_missing(enum installed what, const char *arg, enum err_code code,
                  struct err *err)
{
    struct buf text = BUF_INIT(MAX_TEXT);
    const char *near;
    char **names;
    size_t n;

    if (installed_names(what, &names, &n, err) != 0)
        return -1;
    near = get_nearest(&parts[what], arg, names);
    if (what == INSTALLED_SCENARIOS) /* given by an option */
        buf_addf(&text, "scenario \"%s\": no such file", arg);
    else
        buf_addf(&text, "%s: %s", arg, strerror(ENOENT));
    if (near)
        buf_addf(&text, ", did you mean \"%s\"?", near);
    for (size_t i = 0; i < n; i++)
        buf_addf(&text, "%s%s", i > 0 ? ", " : parts[what].intro, names[i]);
    if (n > 0)
        buf_adds(&text, ")");
    if (buf_ok(&text, err) == 0)
        err_set(err, code, "%s", text.data);
    buf_release(&text);
    fs_names_free(names, n);
    return -1;
}
