/* SPDX-License-Identifier: Apache-2.0 */
#include "data/fetch/sums.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "data/fetch/sha256.h"

#include <stdio.h>
#include <string.h>

#define MAX_LIST ((size_t)1 << 30)

/* path: below `folder`, "" for itself. */
static int
add_folder(struct buf *list, const char *folder, const char *path,
           struct err *err)
{
    char *full = *path ? fs_join(folder, path) : mem_strdup(folder);
    char **names = NULL, sum[SHA256_CHARS];
    size_t n = 0;
    int r = full ? 0 : err_nomem(err);

    if (r == 0 && !fs_is_dir(full)) {
        r = sha256_file(full, sum, err);
        buf_addf(list, "%s  %s\n", sum, path);
    } else if (r == 0) {
        r = fs_list(full, &names, &n, err);
    }
    for (size_t i = 0; r == 0 && i < n; i++) {
        char *inner = fs_join(path, names[i]);

        r = inner ? add_folder(list, folder, inner, err) : err_nomem(err);
        mem_free(inner);
    }
    fs_names_free(names, n);
    mem_free(full);
    return r;
}

int
sums_write(const char *folder, const char *from, struct err *err)
{
    struct buf list = BUF_INIT(MAX_LIST);
    char *path = fs_join(folder, SUMS_FILE);
    int r = path ? fs_remove(path, err) : err_nomem(err);

    buf_addf(&list, "# %s\n", from);
    if (r == 0 && add_folder(&list, folder, "", err) == 0 &&
        buf_ok(&list, err) == 0)
        r = fs_write(path, list.data, list.len, err);
    else
        r = -1;
    mem_free(path);
    buf_release(&list);
    return r;
}

char *
sums_from(const char *folder)
{
    char *path = fs_join(folder, SUMS_FILE), line[4096], *from = NULL;
    FILE *f = path ? fopen(path, "re") : NULL;

    if (f && fgets(line, sizeof line, f) && !strncmp(line, "# ", 2)) {
        line[strcspn(line, "\n")] = '\0';
        from = mem_strdup(line + 2);
    }
    if (f)
        fclose(f);
    mem_free(path);
    return from;
}

static int
check_line(const char *folder, char *line, struct err *err)
{
    char sum[SHA256_CHARS], *path;
    int r;

    if (strlen(line) < SHA256_CHARS + 2)
        return err_set(err, ERR_CONFIG, "damaged list of sums");
    line[SHA256_CHARS - 1] = '\0';
    path = fs_join(folder, line + SHA256_CHARS + 1);
    r = path ? sha256_file(path, sum, err) : err_nomem(err);
    if (r == 0 && !sha256_equal(sum, line))
        r = err_set(err, ERR_CONFIG, "%s: damaged: its SHA-256 is %s, not %s",
                    path, sum, line);
    mem_free(path);
    return r;
}

int
sums_check(const char *folder, size_t *n_files, struct err *err)
{
    struct buf list = BUF_INIT(MAX_LIST);
    char *path = fs_join(folder, SUMS_FILE), *rest = NULL;
    int r = path ? fs_read_regular(path, &list, err) : err_nomem(err);

    *n_files = 0;
    for (char *line = r == 0 && list.len ? strtok_r(list.data, "\n", &rest)
                                         : NULL;
         r == 0 && line; line = strtok_r(NULL, "\n", &rest)) {
        if (*line == '#')
            continue;
        r = check_line(folder, line, err);
        ++*n_files;
    }
    mem_free(path);
    buf_release(&list);
    return r;
}
