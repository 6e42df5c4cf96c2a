/* SPDX-License-Identifier: Apache-2.0 */
/* Memory shared by processes of this machine: anonymous, so that nothing is
 * left behind however they end, and never shrinking, so that no access can fail
 * later (memfd_create(2), fcntl(2) F_ADD_SEALS).
 *
 * Pages are allocated on the first write. */
#ifndef EBSP_BASE_OS_SHM_H
#define EBSP_BASE_OS_SHM_H

#include <stddef.h>
#include <stdint.h>

struct err;

enum shm_peers {
    SHM_PEERS_READ, /* other processes can only map it for reading */
    SHM_PEERS_WRITE
};

struct shm {
    char *base; /* NULL: none */
    size_t n_bytes;
    int fd; /* close-on-exec; -1 after shm_attach */
};
#define SHM_NONE ((struct shm){.fd = -1})

/* The distance between vectors of n_bytes in an array of them: a multiple of
 * the page size, of huge pages if they are long enough. */
size_t shm_stride(size_t n_bytes);

/* Makes n_bytes > 0 zeros, mapped for writing.  `name` is visible in /proc
 * only. */
int shm_new(struct shm *m, const char *name, size_t n_bytes,
            enum shm_peers peers, struct err *err);
/* These do the work of shm_new in two steps, for memory that a process inherits
 * before its size is known. shm_reserve returns a descriptor or -1; shm_new_in
 * takes it over. */
int shm_reserve(const char *name);
int shm_new_in(struct shm *m, int fd, size_t n_bytes, enum shm_peers peers,
               struct err *err);
/* Maps the memory of another process through an inherited descriptor, and
 * closes the descriptor.  Fails if the memory could shrink. */
int shm_attach(struct shm *m, int fd, enum shm_peers peers, struct err *err);

/* Maps for reading what process `pid` has as descriptor `fd`, if that is memory
 * of this name; false otherwise.  Processes of one user on one machine can do
 * this without being related.  It keeps a descriptor, which only reads. */
bool shm_attach_named(struct shm *m, uint32_t pid, uint32_t fd,
                      const char *name);

/* Like shm_new, but backed by a file, which keeps what is written: n_bytes > 0
 * zeros on disk, mapped for writing. A full disk is an error here, not a signal
 * during the writes. Takes over the descriptor. */
int shm_new_file(struct shm *m, int fd, size_t n_bytes, struct err *err);
/* Maps a whole file for reading.  No process may change it in place. */
int shm_map_file(struct shm *m, int fd, struct err *err);

/* Gives the pages of SHM_PEERS_WRITE back, which then are zeros in all
 * processes.  A device that has pinned them would keep the old ones. */
bool shm_shed(void *first_page, size_t n_bytes);
/* Makes such memory at least n_bytes zeros without pages, perhaps at another
 * address.  The others map their descriptors again. */
int shm_renew(struct shm *m, size_t n_bytes, struct err *err);

void shm_release(struct shm *m); /* an all-zero struct is fine */

#endif
