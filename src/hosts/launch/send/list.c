/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the files of a folder that are sent. */
#include "hosts/launch/send/send.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/ticker.h"
#include "base/str.h"
#include "hosts/invite/invitation.h"
#include "hosts/launch/send/manifest.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define MAX_NAMES ((size_t)256 << 20) /* bytes that git may print */
#define N_LARGEST 3                   /* files that a refusal names */

struct listing {
    const struct send_paths *paths;
    const char *dir;  /* the one above them all */
    const char *path; /* the one whose turn it is */
    struct send_limit limit;
    struct send_manifest m; /* has room for one file above the limit */
    uint64_t n_bytes;
    struct send_outputs outputs;
    bool has_outputs;      /* that were left out */
    char folder[PATH_MAX]; /* that was looked at last */
    bool is_private;       /* that folder is a private one, or in one */
};

static bool
has_file(const char *dir, size_t len, const char *name)
{
    char path[PATH_MAX];

    return str_printf(path, sizeof path, "%.*s/%s", (int)len, dir, name) &&
           fs_exists(path);
}

/* Runs leave their checkpoints and secrets beside the script.  The name of a
 * folder says nothing, because other tools write to "runs", too. */
bool
send_is_private_folder(const char *path, size_t n)
{
    static const char *const marks[][4] = {
        {"events.jsonl", "job.json"},
        {"events.jsonl", "coordinator.json"}, /* a run that has not begun */
        {"settings.json", "cells", "lock"},   /* a benchmark */
        {"pyvenv.cfg"},
        {"conda-meta"},
    };

    for (size_t i = 0; i < ARRAY_LEN(marks); i++) {
        const char *const *name = marks[i];

        while (*name && has_file(path, n, *name))
            name++;
        if (!*name)
            return true;
    }
    return false;
}

/* Returns the innermost of the paths that has the file, or NULL.  So no file is
 * listed twice. */
static const char *
find_holder(const struct listing *l, const char *file)
{
    const char *holder = NULL;

    for (size_t i = 0; i < l->paths->n; i++)
        if (fs_is_below(l->paths->v[i], file) &&
            (!holder || strlen(l->paths->v[i]) > strlen(holder)))
            holder = l->paths->v[i];
    return holder;
}

static bool
is_private(struct listing *l, const char *path)
{
    size_t len = (size_t)(strrchr(path, '/') - path);

    if (strlen(l->folder) == len && strncmp(l->folder, path, len) == 0)
        return l->is_private;
    (void)str_printf(l->folder, sizeof l->folder, "%.*s", (int)len, path);
    l->is_private = false;
    for (size_t i = strlen(l->path) + 1; i <= len && !l->is_private; i++)
        l->is_private = path[i] == '/' && send_is_private_folder(path, i);
    return l->is_private;
}

/* Its secret is for those to whom the user gives it. */
static bool
is_invitation(const char *path, const struct stat *st)
{
    struct invitation v;
    bool is_one = S_ISREG(st->st_mode) && st->st_size < INVITATION_CAP &&
                  invitation_load(&v, path, NULL) == 0;

    explicit_bzero(&v, sizeof v);
    return is_one;
}

/* The cache of the Hugging Face hub keeps large files in a store beside the
 * folders of its models, as STORE/XX/HASH. */
static bool
is_in_hub_store(const char *real)
{
    const char *end = memrchr(real, '/', (size_t)(strrchr(real, '/') - real));

    return end &&
           has_file(real, (size_t)(end - real), ".huggingface-shared-blobs");
}

/* Such a link in a model's folder "blobs" is sent as the file itself. */
static bool
find_hub_blob(const char *path, char real[PATH_MAX])
{
    return strstr(path, "/blobs/") && realpath(path, real) &&
           is_in_hub_store(real);
}

char *
send_get_source(const char *dir, const char *name)
{
    char real[PATH_MAX], *path = mem_printf("%s/%s", dir, name);

    if (!path || !find_hub_blob(path, real))
        return path;
    mem_free(path);
    return mem_strdup(real);
}

/* An absolute link from one of several folders into another would lead nowhere
 * on a host. */
static void
make_relative(const struct listing *l, const char *link, char target[PATH_MAX])
{
    struct buf way = BUF_INIT(PATH_MAX - 1);
    size_t n = strlen(l->dir) + 1;
    char real[PATH_MAX];

    if (l->paths->n == 1 || *target != '/' || !realpath(link, real) ||
        !find_holder(l, real) || strlen(real) < n)
        return;
    for (const char *p = link + n; (p = strchr(p, '/')); p++)
        buf_adds(&way, "../");
    buf_adds(&way, real + n);
    if (!way.bad && way.len > 0)
        memcpy(target, way.data, way.len + 1);
    buf_release(&way);
}

static int
add_file(struct listing *l, const char *path, const struct stat *st,
         struct err *err)
{
    struct send_file *f = &l->m.v[l->m.n++];
    char target[PATH_MAX] = "";

    f->name = mem_strdup(path + strlen(l->dir) + 1);
    if (!f->name)
        return err_nomem(err);
    if (S_ISREG(st->st_mode)) {
        f->mode = st->st_mode & 0777;
        f->size = (uint64_t)st->st_size;
        l->n_bytes += f->size;
        return 0;
    }
    if (readlink(path, target, sizeof target - 1) < 0)
        return err_errno(err, "%s", path);
    make_relative(l, path, target);
    f->target = mem_strdup(target);
    return f->target ? 0 : err_nomem(err);
}

/* NOLINTBEGIN(misc-no-recursion): folders nest, up to PATH_MAX. */
static int add_folder(struct listing *l, const char *dir, struct err *err);
static int add_whole(struct listing *l, const char *dir, struct err *err);

static int
add_name(struct listing *l, const char *dir, const char *name, bool is_whole,
         struct err *err)
{
    int len = (int)strlen(name) - (name[strlen(name) - 1] == '/');
    char path[PATH_MAX], real[PATH_MAX];
    struct stat st;

    if (!str_printf(path, sizeof path, "%s/%.*s", dir, len, name))
        return err_set(err, ERR_CONFIG, "a name is too long: %.100s...", name);
    if (!send_is_name(path + strlen(l->dir) + 1) || is_private(l, path) ||
        find_holder(l, path) != l->path)
        return 0;
    if (lstat(path, &st) != 0) /* git lists tracked files that were deleted */
        return errno == ENOENT || errno == ENOTDIR ? 0
                                                   : err_errno(err, "%s", path);
    if (S_ISLNK(st.st_mode) && find_hub_blob(path, real) &&
        !find_holder(l, real) && stat(real, &st) != 0)
        return err_errno(err, "%s", real);
    if (S_ISDIR(st.st_mode) && fs_has(path, ".git"))
        return add_folder(l, path, err);
    if (S_ISDIR(st.st_mode))
        return is_whole ? add_whole(l, path, err) : 0;
    if ((!S_ISREG(st.st_mode) && !S_ISLNK(st.st_mode)) ||
        is_invitation(path, &st))
        return 0;
    if (is_whole || !send_outputs_have(&l->outputs, path, &st))
        return add_file(l, path, &st, err);
    l->has_outputs = true;
    return 0;
}

/* git names a file with a conflict several times in a row. */
static int
add_folder(struct listing *l, const char *dir, struct err *err)
{
    struct buf names = BUF_INIT(MAX_NAMES);
    int r = send_ask_git(dir, &names, err);
    const char *last = "";

    for (size_t at = 0; r == 0 && at < names.len && l->m.n <= l->limit.files;
         at += strlen(last) + 1) {
        const char *name = names.data + at;

        if (*name && strcmp(name, last) != 0)
            r = add_name(l, dir, name, false, err);
        last = name;
    }
    buf_release(&names);
    return r;
}

static int
add_whole(struct listing *l, const char *dir, struct err *err)
{
    char **names = NULL;
    size_t n = 0;
    int r = fs_list(dir, &names, &n, err);

    for (size_t i = 0; r == 0 && i < n && l->m.n <= l->limit.files; i++)
        if (strcmp(names[i], "__pycache__") != 0)
            r = add_name(l, dir, names[i], true, err);
    fs_names_free(names, n);
    return r;
}
/* NOLINTEND(misc-no-recursion) */

/* If the path is a link, what it leads to is sent in its place. */
static int
add_path(struct listing *l, size_t i, struct err *err)
{
    struct stat st;

    l->path = l->paths->v[i];
    *l->folder = '\0';
    l->is_private = false;
    if (find_holder(l, l->path) != l->path || l->m.n > l->limit.files)
        return 0;
    if (stat(l->path, &st) != 0)
        return err_errno(err, "%s", l->path);
    if (S_ISREG(st.st_mode))
        return add_file(l, l->path, &st, err);
    return i == 0 || fs_has(l->path, ".git") ? add_folder(l, l->path, err)
                                             : add_whole(l, l->path, err);
}

/* ---- limits -------------------------------------------------------------- */

static int
by_size(const void *a, const void *b)
{
    const struct send_file *x = a, *y = b;

    return x->size == y->size  ? strcmp(x->name, y->name)
           : x->size < y->size ? 1
                               : -1;
}

static int
refuse_size(struct listing *l, struct err *err)
{
    struct buf names = BUF_INIT(1024);
    char size[32], limit[32];

    qsort(l->m.v, l->m.n, sizeof *l->m.v, by_size);
    for (size_t i = 0; i < l->m.n && i < N_LARGEST; i++)
        buf_addf(&names, "%s%.80s (%s)", i ? ", " : "", l->m.v[i].name,
                 str_bytes(size, (double)l->m.v[i].size));
    if (buf_ok(&names, err) == 0)
        err_set(
            err, ERR_CONFIG,
            "%s, but at most %s are sent; the largest files are %s; name "
            "in .gitignore what the hosts do not need, or raise --send-limit",
            str_bytes(size, (double)l->n_bytes),
            str_bytes(limit, (double)l->limit.bytes), names.data);
    buf_release(&names);
    return -1;
}

/* Names the folder at the top that has most of the files, which are sorted. */
static int
refuse_count(const struct send_manifest *m, uint64_t limit, struct err *err)
{
    size_t first = 0, most = 0;
    const char *fullest = "";

    for (size_t i = 0; i < m->n; i++) {
        const char *name = m->v[first].name;

        if (strncmp(name, m->v[i].name, strcspn(name, "/") + 1) != 0)
            first = i;
        if (i - first > most) {
            most = i - first;
            fullest = m->v[first].name;
        }
    }
    return err_set(err, ERR_CONFIG,
                   "more than %" PRIu64
                   " files%s%.*s; name in .gitignore what the "
                   "hosts do not need, %s",
                   limit, most ? ", many of them in " : "",
                   (int)strcspn(fullest, "/"), fullest,
                   limit < SEND_MAX_FILES ? "or raise --send-limit SIZE:FILES"
                                          : "or pack them into an archive");
}

/* ---- what a program may miss --------------------------------------------- */

static void
name_ignored(struct listing *l, struct send_names *to)
{
    struct buf names = BUF_INIT(MAX_NAMES);
    char path[PATH_MAX];

    l->path = l->paths->v[0];
    if (send_ask_ignored(l->path, &names, NULL) != 0)
        buf_clear(&names);
    for (size_t at = 0; at < names.len; at += strlen(names.data + at) + 1) {
        const char *name = names.data + at;

        if (*name != '.' && !strstr(name, "__pycache__/") &&
            str_printf(path, sizeof path, "%s/%s", l->path, name) &&
            !is_private(l, path) && find_holder(l, path) == l->path)
            send_names_add(to, name);
    }
    buf_release(&names);
}

static void
name_outer_targets(const struct listing *l, struct send_names *to)
{
    char link[PATH_MAX], target[PATH_MAX];

    for (const struct send_file *f = l->m.v; f < l->m.v + l->m.n; f++) {
        if (!f->target ||
            !str_printf(link, sizeof link, "%s/%s", l->dir, f->name) ||
            !realpath(link, target) ||
            (*f->target != '/' &&
             (find_holder(l, target) ||
              (is_in_hub_store(target) &&
               !strstr(find_holder(l, link), "/snapshots")))))
            continue;
        (void)str_printf(link, sizeof link, "the target of the link %s",
                         f->name);
        send_names_add(to, link);
    }
}

/* ---- the manifest -------------------------------------------------------- */

static int
hash_file(const char *dir, struct send_file *f, struct err *err)
{
    char *path = send_get_source(dir, f->name);
    int r = path ? send_hash_content(AT_FDCWD, path, f, err) : err_nomem(err);

    mem_free(path);
    return r;
}

static int
fill(struct listing *l, struct err *err)
{
    struct stat st;

    if (stat(*l->dir ? l->dir : "/", &st) != 0 || !S_ISDIR(st.st_mode))
        return err_set(err, ERR_CONFIG, "no such folder");
    l->m.inode = st.st_ino;
    l->m.changed_ns = st.st_ctim.tv_sec * NS_PER_S + st.st_ctim.tv_nsec;
    for (size_t i = 0; i < l->paths->n; i++)
        if (add_path(l, i, err) != 0)
            return -1;
    if (l->n_bytes > l->limit.bytes)
        return refuse_size(l, err);
    send_manifest_sort(&l->m);
    if (l->m.n > l->limit.files)
        return refuse_count(&l->m, l->limit.files, err);
    for (size_t i = 0; i < l->m.n; i++)
        if (!l->m.v[i].target && hash_file(l->dir, &l->m.v[i], err) != 0)
            return -1;
    return 0;
}

int
send_list(const struct send_paths *paths, const struct send_outputs *outputs,
          struct send_limit limit, struct buf *to, struct send_names *left_out,
          struct err *err)
{
    struct buf bytes = BUF_INIT(SEND_MAX_MANIFEST);
    struct listing l = {
        .paths = paths, .dir = paths->top, .limit = limit, .outputs = *outputs};
    struct ticker *ticker = ticker_start(
        &(struct ticker_task){.what = "reading the files to send"});
    int r;

    l.m.v = mem_alloc(limit.files + 1, sizeof *l.m.v);
    r = l.m.v ? send_outputs_load(&l.outputs, err) : err_nomem(err);
    if (r == 0)
        r = fill(&l, err);
    ticker_stop(ticker);
    if (r == 0) {
        if (l.has_outputs)
            send_names_add(
                left_out,
                "the outputs in runs/ that the command does not name");
        name_outer_targets(&l, left_out);
        name_ignored(&l, left_out);
        send_manifest_encode(&l.m, &bytes);
        buf_u32(to, (uint32_t)bytes.len);
        buf_add(to, bytes.data, bytes.len);
        r = buf_ok(&bytes, err) == 0 ? buf_ok(to, err) : -1;
    }
    buf_release(&bytes);
    send_outputs_release(&l.outputs);
    send_manifest_release(&l.m);
    return r;
}
