/* SPDX-License-Identifier: Apache-2.0 */
#include "data/fetch/unpack.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/str.h"
#include "data/sets/archive.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define BLOCK       ((size_t)1 << 18)
#define MAX_MEMBERS 10000000

bool
unpack_is_archive(const char *name, size_t *stem)
{
    static const char *const ends[] = {".zip", ".tar", ".tar.gz", ".tgz"};
    size_t n = strlen(name);

    for (size_t i = 0; i < ARRAY_LEN(ends); i++) {
        size_t end = strlen(ends[i]);

        if (n > end && !strcasecmp(name + n - end, ends[i])) {
            *stem = n - end;
            return true;
        }
    }
    return false;
}

/* Is it a path below a folder, whatever is there?  Control characters would
 * break the list of sums. */
static bool
is_inside(const char *path)
{
    for (const char *p = path; *p; p++)
        if ((unsigned char)*p < ' ')
            return false;
    if (*path == '/' || !*path)
        return false;
    for (const char *part = path; part; part = strchr(part, '/')) {
        part += *part == '/';
        if (!strncmp(part, "..", 2) && (!part[2] || part[2] == '/'))
            return false;
    }
    return true;
}

static int
make_parent(char *path, struct err *err)
{
    char *slash = strrchr(path, '/');
    int r;

    *slash = '\0';
    r = fs_mkdir(path, true, err);
    *slash = '/';
    return r;
}

/* n_bytes: the size that the archive states, which may be a lie. */
static int
write_member(struct input *in, char *path, uint64_t n_bytes, void *block,
             struct err *err)
{
    int fd, r = 0;
    size_t got = BLOCK;

    if (make_parent(path, err) != 0)
        return -1;
    fd =
        open(path, O_CREAT | O_TRUNC | O_WRONLY | O_NOFOLLOW | O_CLOEXEC, 0666);
    if (fd < 0)
        return err_errno(err, "%s", path);
    while (r == 0 && got == BLOCK) {
        r = input_read_some(in, block, BLOCK, &got, err);
        if (r == 0 && input_tell(in) > n_bytes)
            r = err_set(err, ERR_CONFIG,
                        "%s: larger than the %llu bytes stated", input_name(in),
                        (unsigned long long)n_bytes);
        if (r == 0 && got > 0)
            r = fs_write_all(fd, block, got, err);
    }
    if (close(fd) != 0 && r == 0)
        r = err_errno(err, "%s", path);
    return r;
}

/* macOS keeps the attributes of a file NAME in a member "._NAME", which its zip
 * puts below "__MACOSX". Its Finder leaves ".DS_Store" in folders. */
static bool
is_litter(const char *member)
{
    const char *slash = strrchr(member, '/'),
               *name = slash ? slash + 1 : member;

    return !strncmp(member, "__MACOSX/", 9) || !strncmp(name, "._", 2) ||
           !strcmp(name, ".DS_Store");
}

static int
unpack_members(struct input *in, const char *folder, set_place_fn *place,
               uint64_t max_bytes, struct err *err)
{
    void *block = mem_alloc(BLOCK, 1);
    char path[PATH_MAX], to[PATH_MAX];
    uint64_t n_bytes, sum = 0;
    const char *member;
    int r = block ? 1 : err_nomem(err);

    input_allow(in, max_bytes);
    for (size_t n = 0; r > 0; n++) {
        r = input_next(in, &member, &n_bytes, err);
        if (r <= 0)
            break;
        if (is_litter(member))
            continue;
        if (!is_inside(member))
            r = err_set(err, ERR_CONFIG, "%s: would lie outside its folder",
                        input_name(in));
        else if (n >= MAX_MEMBERS)
            r = err_set(err, ERR_CONFIG,
                        "%s: the archive has more than %d files",
                        input_name(in), MAX_MEMBERS);
        else if (n_bytes > max_bytes - sum)
            r = err_set(err, ERR_CONFIG,
                        "%s: with this file the archive unpacks to %llu bytes, "
                        "more than the %llu bytes allowed (see --max-size)",
                        input_name(in), (unsigned long long)(sum + n_bytes),
                        (unsigned long long)max_bytes);
        else if (place && !place(member, to, sizeof to))
            continue;
        else if (!str_printf(path, sizeof path, "%s/%s", folder,
                             place ? to : member))
            r = err_set(err, ERR_CONFIG, "%s: path too long", input_name(in));
        else if (write_member(in, path, n_bytes, block, err) != 0)
            r = -1;
        sum += n_bytes;
    }
    mem_free(block);
    return r;
}

/* When all files are in one folder, its contents take its place. */
static int
lift(const char *folder, struct err *err)
{
    char **names = NULL, *inner = NULL, *aside = mem_printf("%s.whole", folder);
    size_t n = 0;
    int r = aside ? fs_list(folder, &names, &n, err) : err_nomem(err);

    if (r == 0 && n == 0)
        r = err_set(err, ERR_CONFIG, "there are no files in the archive");
    if (r == 0 && n == 1 && !(inner = fs_join(folder, names[0])))
        r = err_nomem(err);
    if (inner && fs_is_dir(inner) &&
        (rename(inner, aside) != 0 || rmdir(folder) != 0 ||
         rename(aside, folder) != 0))
        r = err_errno(err, "%s", folder);
    fs_names_free(names, n);
    mem_free(inner);
    mem_free(aside);
    return r;
}

int
unpack(const char *name, const char *archive, const char *folder,
       set_place_fn *place, uint64_t max_bytes, struct err *err)
{
    size_t n = strlen(name);
    bool is_zip = n > 4 && !strcasecmp(name + n - 4, ".zip");
    struct input *in =
        input_open_as(name, archive, is_zip ? INPUT_ZIP : INPUT_TAR, err);
    int r = -1;

    if (in && fs_mkdir(folder, true, err) == 0)
        r = unpack_members(in, folder, place, max_bytes, err);
    input_close(in);
    return r == 0 && !place ? lift(folder, err) : r;
}
