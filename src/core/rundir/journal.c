/* SPDX-License-Identifier: Apache-2.0 */
#include "core/rundir/journal.h"

#include "base/err.h"
#include "base/fs.h"

#include <ebsp/client.h>

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define NAME "journal"

/* A run directory may come from somebody else, so no link is followed, and no
 * pipe is waited for. */
static int
open_file(const char *run, int flags)
{
    int folder = open(run, O_PATH | O_DIRECTORY | O_CLOEXEC);
    int fd, reason;

    if (folder < 0)
        return -1;
    fd =
        openat(folder, NAME, flags | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0666);
    reason = errno;
    close(folder);
    errno = reason;
    return fd;
}

static int
fail(const struct journal *j, struct err *err)
{
    return err_errno(err, "%s/" NAME, j->run);
}

/* Without `makes`, an absent file is no error, and stays closed. */
static int
open_journal(struct journal *j, bool makes, struct err *err)
{
    struct stat st;

    if (j->is_open)
        return 0;
    j->fd = open_file(j->run, O_RDWR | O_APPEND | (makes ? O_CREAT : 0));
    if (j->fd < 0)
        return errno == ENOENT && !makes ? 0 : fail(j, err);
    if (fstat(j->fd, &st) != 0 || !S_ISREG(st.st_mode)) {
        close(j->fd);
        return err_set(err, ERR_SYS, "%s/" NAME ": not a regular file", j->run);
    }
    j->size = (uint64_t)st.st_size;
    j->is_open = true;
    return 0;
}

int
journal_write(struct journal *j, uint64_t offset, const void *bytes, size_t n,
              struct err *err)
{
    if (offset > EBSP_JOURNAL_LIMIT || n > EBSP_JOURNAL_LIMIT - offset)
        return 0;
    if (open_journal(j, offset == 0 && n > 0, err) != 0)
        return -1;
    if (!j->is_open || offset > j->size)
        return 0;
    if (offset < j->size && ftruncate(j->fd, (off_t)offset) != 0)
        return fail(j, err);
    j->size = offset + n;
    if (fs_write_all(j->fd, bytes, n, err) == 0)
        return 0;
    if (ftruncate(j->fd, (off_t)offset) == 0)
        j->size = offset;
    else /* the next call asks for the size */
        journal_close(j);
    return err_wrap(err, "%s/" NAME, j->run);
}

int
journal_read(struct journal *j, uint64_t offset, void *to, size_t *n,
             struct err *err)
{
    size_t room = *n;
    uint64_t end;
    ssize_t got;

    *n = 0;
    if (open_journal(j, false, err) != 0)
        return -1;
    end = j->size < EBSP_JOURNAL_LIMIT ? j->size : EBSP_JOURNAL_LIMIT;
    if (offset >= end)
        return 0;
    if (room > end - offset)
        room = (size_t)(end - offset);
    got = TEMP_FAILURE_RETRY(pread(j->fd, to, room, (off_t)offset));
    if (got < 0)
        return fail(j, err);
    *n = (size_t)got;
    return 0;
}

void
journal_close(struct journal *j)
{
    if (j->is_open)
        close(j->fd);
    *j = (struct journal){.run = j->run};
}

void
journal_sync(const char *run)
{
    int fd = open_file(run, O_RDONLY);

    if (fd < 0)
        return;
    (void)fsync(fd);
    close(fd);
}
