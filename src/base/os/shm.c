/* SPDX-License-Identifier: Apache-2.0 */
#include "base/os/shm.h"

#include "base/err.h"
#include "base/os/kernel.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define PAGE      ((size_t)1 << 16) /* the largest, which some Arm kernels have */
#define HUGE_PAGE ((size_t)1 << 21)
#define MAX_AHEAD ((size_t)1 << 30)

size_t
shm_stride(size_t n_bytes)
{
    size_t page = n_bytes < HUGE_PAGE ? PAGE : HUGE_PAGE;

    return (n_bytes + page - 1) / page * page;
}

static int
map(struct shm *m, bool write)
{
    int prot = write ? PROT_READ | PROT_WRITE : PROT_READ;
    void *p = mmap(NULL, m->n_bytes, prot, MAP_SHARED, m->fd, 0);

    if (p == MAP_FAILED)
        return -1;
    m->base = p;
    return 0;
}

static void
drop(struct shm *m)
{
    if (m->base)
        munmap(m->base, m->n_bytes);
    if (m->fd >= 0)
        close(m->fd);
    *m = SHM_NONE;
}

int
shm_reserve(const char *name)
{
    return memfd_create(name, MFD_CLOEXEC | MFD_ALLOW_SEALING);
}

int
shm_new(struct shm *m, const char *name, size_t n_bytes, enum shm_peers peers,
        struct err *err)
{
    return shm_new_in(m, shm_reserve(name), n_bytes, peers, err);
}

int
shm_new_in(struct shm *m, int fd, size_t n_bytes, enum shm_peers peers,
           struct err *err)
{
    *m = (struct shm){.fd = fd, .n_bytes = n_bytes};
    if (m->fd < 0 || ftruncate(m->fd, (off_t)n_bytes) != 0 || map(m, true) != 0)
        goto fail;
    /* Our own mapping stays writable.  Linux before 5.1 lacks this seal, and
     * there only their own mappings keep the peers from writing. */
    if (peers == SHM_PEERS_READ &&
        fcntl(m->fd, F_ADD_SEALS, F_SEAL_FUTURE_WRITE) != 0 && errno != EINVAL)
        goto fail;
    if (fcntl(m->fd, F_ADD_SEALS,
              F_SEAL_SHRINK | F_SEAL_SEAL |
                  (peers == SHM_PEERS_READ ? F_SEAL_GROW : 0)) != 0)
        goto fail;
    return 0;
fail:
    err_set(err, ERR_SYS, "shared memory of %zu bytes: %s", n_bytes,
            strerror(errno));
    drop(m);
    return -1;
}

int
shm_attach(struct shm *m, int fd, enum shm_peers peers, struct err *err)
{
    struct stat st;
    int seals = fcntl(fd, F_GET_SEALS);

    *m = (struct shm){.fd = fd};
    if (seals < 0 || !(seals & F_SEAL_SHRINK) || fstat(fd, &st) != 0 ||
        st.st_size <= 0) {
        err_set(err, ERR_PROTO, "descriptor %d is no shared memory of ours",
                fd);
    } else {
        m->n_bytes = (size_t)st.st_size;
        if (map(m, peers == SHM_PEERS_WRITE) == 0) {
            close(fd); /* the mapping is enough */
            m->fd = -1;
            return 0;
        }
        err_set(err, ERR_SYS, "shared memory: %s", strerror(errno));
    }
    drop(m);
    return -1;
}

bool
shm_attach_named(struct shm *m, uint32_t pid, uint32_t fd, const char *name)
{
    char path[48], is[128] = "", wanted[128];
    int own;

    snprintf(path, sizeof path, "/proc/%u/fd/%u", pid, fd);
    snprintf(wanted, sizeof wanted, "/memfd:%s (deleted)", name);
    if (readlink(path, is, sizeof is - 1) < 0 || strcmp(is, wanted) != 0)
        return false;
    own = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    if (own < 0)
        return false;
    if (shm_attach(m, fcntl(own, F_DUPFD_CLOEXEC, 0), SHM_PEERS_READ, NULL) ==
        0)
        m->fd = own;
    else
        close(own);
    return m->base != NULL;
}

bool
shm_shed(void *first_page, size_t n_bytes)
{
    return madvise(first_page, n_bytes, MADV_REMOVE) == 0;
}

int
shm_renew(struct shm *m, size_t n_bytes, struct err *err)
{
    void *p = MAP_FAILED;

    if (!shm_shed(m->base, m->n_bytes))
        memset(m->base, 0, m->n_bytes);
    if (n_bytes <= m->n_bytes)
        return 0;
    if (ftruncate(m->fd, (off_t)n_bytes) == 0)
        p = mremap(m->base, m->n_bytes, n_bytes, MREMAP_MAYMOVE);
    if (p == MAP_FAILED)
        return err_errno(err, "shared memory of %zu bytes", n_bytes);
    m->base = p;
    m->n_bytes = n_bytes;
    return 0;
}

/* Allocates the pages in one call, which is much faster than one page fault
 * after the other. It stops at MAX_AHEAD, because more pages might be written
 * to the disk while they are still empty. */
static void
make_pages(const struct shm *m)
{
    (void)madvise(m->base, m->n_bytes < MAX_AHEAD ? m->n_bytes : MAX_AHEAD,
                  MADV_POPULATE_WRITE);
}

int
shm_new_file(struct shm *m, int fd, size_t n_bytes, struct err *err)
{
    int failed = posix_fallocate(fd, 0, (off_t)n_bytes);

    *m = (struct shm){.fd = fd, .n_bytes = n_bytes};
    if (failed)
        errno = failed;
    if (!failed && map(m, true) == 0) {
        make_pages(m);
        return 0;
    }
    err_errno(err, "file of %zu bytes", n_bytes);
    drop(m);
    return -1;
}

int
shm_map_file(struct shm *m, int fd, struct err *err)
{
    struct stat st;

    *m = (struct shm){.fd = fd};
    if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode) || st.st_size <= 0) {
        err_set(err, ERR_PROTO, "descriptor %d is no file with data", fd);
    } else {
        m->n_bytes = (size_t)st.st_size;
        if (map(m, false) == 0)
            return 0;
        err_errno(err, "file of %zu bytes", m->n_bytes);
    }
    drop(m);
    return -1;
}

void
shm_release(struct shm *m)
{
    if (m->base)
        drop(m);
}
