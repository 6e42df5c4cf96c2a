/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/send/bundle.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/installed.h"
#include "base/rng.h"
#include "base/str.h"
#include "hosts/launch/send/glibc_names.h"
#include "net/wire/frame.h"
#include "net/wire/join.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <link.h>
#include <string.h>
#include <sys/stat.h>

#define HWCAPS "/glibc-hwcaps/"

static const char *
get_base(const char *path)
{
    const char *slash = strrchr(path, '/');

    return slash ? slash + 1 : path;
}

static int
add_as(struct bundle *b, const char *folder, const char *base,
       const char *source, struct err *err)
{
    struct bundle_file *v = mem_resize(b->v, b->n, b->n + 1, sizeof *v), *f;

    if (!v)
        return err_nomem(err);
    b->v = v;
    f = &v[b->n++];
    f->name = fs_join(folder, base);
    f->source = mem_strdup(source);
    return f->name && f->source ? 0 : err_nomem(err);
}

static int
add(struct bundle *b, const char *folder, const char *source, struct err *err)
{
    return add_as(b, folder, get_base(source), source, err);
}

/* ---- libraries ----------------------------------------------------------- */

struct search {
    struct bundle *b;
    struct err *err;
};

static bool
is_of_glibc(const char *base)
{
    for (size_t i = 0; i < ARRAY_LEN(glibc_names); i++)
        if (fnmatch(glibc_names[i], base, 0) == 0)
            return true;
    return false;
}

/* What the loader has chosen for this processor is replaced by what all can
 * run. */
static int
add_library(struct dl_phdr_info *info, size_t size, void *ctx)
{
    const struct search *s = ctx;
    const char *path = info->dlpi_name, *base = get_base(path);
    const char *special = strstr(path, HWCAPS);
    char *plain;
    int r;

    (void)size;
    if (base == path || is_of_glibc(base))
        return 0;
    plain = special ? mem_printf("%.*s/%s", (int)(special - path), path, base)
                    : mem_strdup(path);
    r = plain ? add(s->b, "lib", plain, s->err) : err_nomem(s->err);
    mem_free(plain);
    return r;
}

/* ---- installed files ----------------------------------------------------- */

static int
add_installed(struct bundle *b, const char *folder, enum installed what,
              struct err *err)
{
    char **paths;
    size_t n;
    int r = installed_list(what, &paths, &n, err);

    for (size_t i = 0; r == 0 && i < n; i++)
        r = add(b, folder, paths[i], err);
    fs_names_free(paths, n);
    return r;
}

/* NOLINTBEGIN(misc-no-recursion): a package has a few levels. */
static int
add_modules(struct bundle *b, const char *folder, const char *dir,
            struct err *err)
{
    char **names = NULL;
    size_t n = 0;
    int r = fs_list(dir, &names, &n, err);

    for (size_t i = 0; r == 0 && i < n; i++) {
        char *path = fs_join(dir, names[i]), *sub = fs_join(folder, names[i]);

        if (!path || !sub)
            r = err_nomem(err);
        else if (fs_is_dir(path))
            r = add_modules(b, sub, path, err);
        else if (fnmatch("*.py", names[i], 0) == 0)
            r = add(b, folder, path, err);
        mem_free(path);
        mem_free(sub);
    }
    fs_names_free(names, n);
    return r;
}
/* NOLINTEND(misc-no-recursion) */

/* Debian has the client library in a package of its own, without which the
 * bundle serves only "ebsp train". */
static int
add_client(struct bundle *b, struct err *err)
{
    char *library = NULL, *folder = NULL, *package = NULL;
    int r = installed_find(INSTALLED_LIBRARIES, "libebsp", &library, err);

    if (r == 0 && library &&
        (add(b, "tree", library, err) != 0 ||
         add(b, "tree/python/ebsp", library, err) != 0))
        r = -1;
    if (r == 0)
        r = installed_find_folder(INSTALLED_PYTHON, "ebsp/__init__", &folder,
                                  err);
    if (r == 0 && folder) {
        package = fs_join(folder, "ebsp");
        r = package ? add_modules(b, "tree/python/ebsp", package, err)
                    : err_nomem(err);
    }
    mem_free(library);
    mem_free(folder);
    mem_free(package);
    return r;
}

bool
bundle_has_client(void)
{
    char *library = NULL, *package = NULL;
    bool has =
        installed_find(INSTALLED_LIBRARIES, "libebsp", &library, NULL) == 0 &&
        installed_find(INSTALLED_PYTHON, "ebsp/__init__", &package, NULL) ==
            0 &&
        library && package;

    mem_free(library);
    mem_free(package);
    return has;
}

/* ---- the whole ----------------------------------------------------------- */

static uint64_t
hash_files(const struct bundle *b, const char *pattern)
{
    struct buf bytes = BUF_INIT(BUNDLE_MAX_FILE);
    uint64_t hash = 0;

    for (const struct bundle_file *f = b->v; f < b->v + b->n; f++) {
        buf_clear(&bytes);
        if (fnmatch(pattern, f->name, 0) == 0 &&
            fs_read_regular(f->source, &bytes, NULL) == 0)
            hash += rng_hash(wire_hash(f->name, strlen(f->name)),
                             wire_hash(bytes.data, bytes.len), 0);
    }
    buf_release(&bytes);
    return hash;
}

uint32_t
bundle_hash_package(void)
{
    struct bundle b = {0};
    uint64_t hash = add_client(&b, NULL) == 0 ? hash_files(&b, "*.py") : 0;

    bundle_release(&b);
    return (uint32_t)hash;
}

/* Sizes and times tell a change of a library: to read these would delay every
 * run. */
static int
choose_name(struct bundle *b, struct err *err)
{
    uint64_t hash = b->whole;
    struct stat st;

    for (const struct bundle_file *f = b->v; f < b->v + b->n; f++) {
        if (stat(f->source, &st) != 0)
            return err_errno(err, "%s", f->source);
        b->n_bytes += (uint64_t)st.st_size;
        hash += rng_hash(wire_hash(f->name, strlen(f->name)),
                         (uint64_t)st.st_size, (uint64_t)st.st_mtime);
    }
    (void)str_printf(b->name, sizeof b->name, "%s-%016" PRIx64, join_version(),
                     hash);
    return 0;
}

int
bundle_init(struct bundle *b, struct err *err)
{
    struct search s = {b, err};

    *b = (struct bundle){0};
    if (add_as(b, "tree", "ebsp", "/proc/self/exe", err) != 0 ||
        dl_iterate_phdr(add_library, &s) != 0 ||
        add_installed(b, "tree/plugins", INSTALLED_POLICIES, err) != 0 ||
        add_installed(b, "tree/models", INSTALLED_JOBS, err) != 0 ||
        add_client(b, err) != 0)
        return -1;
    b->program = hash_files(b, "tree/ebsp") + hash_files(b, "tree/plugins/*");
    b->whole = b->program + hash_files(b, "tree/python/*");
    return choose_name(b, err);
}

void
bundle_release(struct bundle *b)
{
    for (size_t i = 0; i < b->n; i++) {
        mem_free(b->v[i].name);
        mem_free(b->v[i].source);
    }
    mem_free(b->v);
    *b = (struct bundle){0};
}
