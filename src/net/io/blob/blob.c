/* SPDX-License-Identifier: Apache-2.0 */
#include "net/io/blob/blob.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/kernel.h"
#include "base/os/machine.h"
#include "base/rng.h"
#include "base/str.h"

#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <unistd.h>

/* The kernel takes some milliseconds to free so much. */
#define LARGE_BYTES ((uint64_t)64 << 20)
#define NAME_CAP    32
/* A look at the memory takes longer than a copy of so much. */
#define TINY_BYTES ((uint64_t)1 << 20)
/* The kernel may find this part of all memory beyond what it calls free. */
#define DOUBT 32

static atomic_uint n_being_freed;

static const char *
name_blob(char to[NAME_CAP], uint64_t id)
{
    str_printf(to, NAME_CAP, "ebsp-state-%016" PRIx64, id);
    return to;
}

int
blob_draw_id(uint64_t *id, struct err *err)
{
    if (rng_secret(id, sizeof *id) != 0)
        return err_errno(err, "random numbers");
    *id += *id == WIRE_BLOB_OF_ZEROS;
    return 0;
}

struct blob *
blob_new(uint64_t id, uint64_t n_bytes, struct err *err)
{
    struct blob *b = mem_alloc(1, sizeof *b);
    void *base = MAP_FAILED;
    char name[NAME_CAP];
    int fd;

    if (!b) {
        err_nomem(err);
        return NULL;
    }
    fd = shm_reserve(name_blob(name, id));
    if (fd >= 0 && ftruncate(fd, (off_t)n_bytes) == 0 &&
        fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW) == 0)
        base = mmap(NULL, n_bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (base != MAP_FAILED) {
        *b = (struct blob){.refs = 1,
                           .id = id,
                           .shm = {.base = base, .n_bytes = n_bytes, .fd = fd}};
        return b;
    }
    err_errno(err, "shared memory of %" PRIu64 " bytes", n_bytes);
    if (fd >= 0)
        close(fd);
    mem_free(b);
    return NULL;
}

struct blob *
blob_attach(const struct msg_blob_place *place)
{
    struct blob *b = place->pid ? mem_alloc(1, sizeof *b) : NULL;
    char name[NAME_CAP];

    if (!b)
        return NULL;
    *b = (struct blob){.refs = 1, .id = place->id};
    if (shm_attach_named(&b->shm, place->pid, place->fd,
                         name_blob(name, place->id)) &&
        b->shm.n_bytes == place->n_bytes)
        b->n_filled = place->n_bytes;
    else
        blob_drop(&b);
    return b;
}

struct blob *
blob_ref(struct blob *b)
{
    if (b)
        b->refs++;
    return b;
}

/* munmap would block this process's other page faults while it works. */
static void *
free_blob(void *blob)
{
    struct blob *b = blob;

    for (size_t at = 0; at + LARGE_BYTES < b->shm.n_bytes; at += LARGE_BYTES)
        (void)madvise(b->shm.base + at, LARGE_BYTES, MADV_DONTNEED);
    shm_release(&b->shm);
    mem_free(b);
    n_being_freed--;
    return NULL;
}

void
blob_drop(struct blob **b)
{
    struct blob *last = *b;
    pthread_t thread;

    *b = NULL;
    if (!last || --last->refs > 0)
        return;
    n_being_freed++;
    if (last->n_filled > LARGE_BYTES &&
        pthread_create(&thread, NULL, free_blob, last) == 0)
        (void)pthread_detach(thread);
    else
        (void)free_blob(last);
}

/* A write costs no page faults, and can report a lack of memory. */
int
blob_append(struct blob *b, const void *bytes, size_t n, struct err *err)
{
    if (lseek(b->shm.fd, (off_t)b->n_filled, SEEK_SET) < 0 ||
        fs_write_all(b->shm.fd, bytes, n, NULL) != 0)
        return err_errno(err, "memory for the state");
    b->n_filled += n;
    if (blob_is_whole(b))
        blob_seal(b);
    return 0;
}

/* Linux before 5.1 lacks this seal. */
void
blob_seal(struct blob *b)
{
    b->n_filled = b->shm.n_bytes;
    (void)fcntl(b->shm.fd, F_ADD_SEALS, F_SEAL_FUTURE_WRITE);
}

bool
blob_is_whole(const struct blob *b)
{
    return b->n_filled == b->shm.n_bytes;
}

struct msg_blob_place
blob_get_place(const struct blob *b)
{
    return (struct msg_blob_place){b->id, b->shm.n_bytes, (uint32_t)getpid(),
                                   (uint32_t)b->shm.fd};
}

/* The cache of ZFS gives way, but counts as used. */
static uint64_t
count_most_room(const struct machine_memory *m)
{
    bool has_zfs = access("/proc/spl/kstat/zfs", F_OK) == 0;

    return m->with_swap +
           (has_zfs ? m->total - m->available : m->total / DOUBT);
}

int
blob_check_room(uint64_t n_bytes, enum blob_need need, struct err *err)
{
    struct machine_memory m;
    char needed[32], left[32];

    if (n_bytes <= TINY_BYTES || blob_is_any_being_freed() ||
        machine_get_memory(&m, NULL) != 0 || n_bytes <= m.with_swap ||
        (need == BLOB_REQUIRED && n_bytes <= count_most_room(&m)))
        return 0;
    return err_set(err, ERR_NOMEM,
                   "the state needs %s of main memory, but only %s are free",
                   str_bytes(needed, (double)n_bytes),
                   str_bytes(left, (double)m.with_swap));
}

bool
blob_is_any_being_freed(void)
{
    return n_being_freed > 0;
}
