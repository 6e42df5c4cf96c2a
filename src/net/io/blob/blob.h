/* SPDX-License-Identifier: Apache-2.0 */
/* A blob is a block of shared memory that is filled once, from its start, and
 * never changes after that.  It has a random number, by which the processes of
 * a machine map the same pages.  These are allocated as they are filled, and
 * freed with the last reference of the last process. */
#ifndef EBSP_NET_IO_BLOB_BLOB_H
#define EBSP_NET_IO_BLOB_BLOB_H

#include "base/os/shm.h"
#include "net/wire/msg_blob.h"

/* The memory of such a blob does not count, nor does the time to hash it. */
#define BLOB_SMALL_BYTES ((uint64_t)16 << 20)

struct blob {
    unsigned refs;
    uint64_t id;
    struct shm shm;
    uint64_t n_filled;
};

int blob_draw_id(uint64_t *id, struct err *err);
/* Returns an empty blob that is mapped for writing, or NULL. */
struct blob *blob_new(uint64_t id, uint64_t n_bytes, struct err *err);
/* Maps the whole blob of another process.  NULL: that is not possible. */
struct blob *blob_attach(const struct msg_blob_place *place);
struct blob *blob_ref(struct blob *b); /* NULL is fine for both */
void blob_drop(struct blob **b);

/* Seals the blob with its last bytes. */
int blob_append(struct blob *b, const void *bytes, size_t n, struct err *err);
/* The blob was filled through a mapping. */
void blob_seal(struct blob *b);
bool blob_is_whole(const struct blob *b);
struct msg_blob_place blob_get_place(const struct blob *b);

/* A blob without which a run or a worker ends gets the benefit of the doubt. */
enum blob_need { BLOB_OPTIONAL, BLOB_REQUIRED };
/* ERR_NOMEM if this machine is known to lack the memory for such a blob. */
int blob_check_room(uint64_t n_bytes, enum blob_need need, struct err *err);
/* True while a thread gives the pages of a large blob back. */
bool blob_is_any_being_freed(void);

#endif
