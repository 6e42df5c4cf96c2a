/* SPDX-License-Identifier: Apache-2.0 */
#include "study/report/atomic_file.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* True for a device, a pipe or a dangling link, which are written to and never
 * replaced. */
static bool
is_special(const char *path)
{
    struct stat st;

    return (stat(path, &st) == 0 || lstat(path, &st) == 0) &&
           !S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode);
}

static int
open_special(struct atomic_file *d, struct err *err)
{
    d->f = fopen(d->path, "we");
    if (d->f)
        return 0;
    err_errno(err, "%s", d->path);
    atomic_file_drop(d);
    return -1;
}

int
atomic_file_open(struct atomic_file *d, const char *path, struct err *err)
{
    mode_t mask = umask(0);
    char *real = realpath(path, NULL); /* the target of a symbolic link */
    int fd;

    umask(mask);
    memset(d, 0, sizeof *d);
    d->path = mem_strdup(real ? real : path);
    free(real);
    if (d->path && is_special(d->path))
        return open_special(d, err);
    d->temp = d->path ? mem_printf("%s.XXXXXX", d->path) : NULL;
    if (!d->path || !d->temp) {
        atomic_file_drop(d);
        return err_nomem(err);
    }
    fd = mkostemp(d->temp, O_CLOEXEC);
    if (fd < 0) {
        err_errno(err, "%s", path);
        mem_free(d->temp);
        d->temp = NULL; /* no file to remove */
        atomic_file_drop(d);
        return -1;
    }
    /* mkostemp makes the file private; others may read a report. */
    (void)fchmod(fd, 0666 & ~mask);
    d->f = fdopen(fd, "w");
    if (!d->f) {
        err_errno(err, "%s", path);
        /* cppcheck-suppress doubleFree ; a failed fdopen leaves it open */
        close(fd);
        atomic_file_drop(d);
        return -1;
    }
    return 0;
}

int
atomic_file_keep(struct atomic_file *d, struct err *err)
{
    int r = 0;

    if (fflush(d->f) != 0 || ferror(d->f) ||
        (d->temp && fsync(fileno(d->f)) != 0))
        r = err_errno(err, "%s", d->path);
    if (fclose(d->f) != 0 && r == 0)
        r = err_errno(err, "%s", d->path);
    d->f = NULL;
    if (r == 0 && d->temp && rename(d->temp, d->path) != 0)
        r = err_errno(err, "%s", d->path);
    if (r == 0) {
        mem_free(d->temp);
        d->temp = NULL;
    }
    atomic_file_drop(d);
    return r;
}

void
atomic_file_drop(struct atomic_file *d)
{
    if (d->f)
        fclose(d->f);
    if (d->temp)
        unlink(d->temp);
    mem_free(d->temp);
    mem_free(d->path);
    memset(d, 0, sizeof *d);
}

void
atomic_file_put_cell(FILE *f, const char *s)
{
    const char *guard = str_is_formula(s) ? "'" : "";

    if (!strpbrk(s, ",\"\r\n")) {
        fprintf(f, "%s%s", guard, s);
        return;
    }
    fprintf(f, "\"%s", guard);
    for (; *s; s++) {
        if (*s == '"')
            fputc('"', f);
        fputc(*s, f);
    }
    fputc('"', f);
}
