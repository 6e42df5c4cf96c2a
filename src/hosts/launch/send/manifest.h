/* SPDX-License-Identifier: Apache-2.0 */
/* The list of the files that --send copies to a host, and its bytes. */
#ifndef EBSP_HOSTS_LAUNCH_SEND_MANIFEST_H
#define EBSP_HOSTS_LAUNCH_SEND_MANIFEST_H

#include <stddef.h>
#include <stdint.h>

struct buf;
struct err;

#define SEND_MAX_MANIFEST ((size_t)256 << 20)
/* A copy keeps its record (launch/send/record.h) under this name. */
#define SEND_RECORD ".ebsp-sent"

struct send_file {
    char *name;    /* relative to the folder: "models/net.py" */
    char *target;  /* of a symbolic link; NULL: a regular file */
    uint32_t mode; /* permissions, at most 0777 */
    uint64_t size, hash;
};

struct send_manifest {
    struct send_file *v; /* sorted by name, none twice */
    size_t n;
    /* By these a host recognizes the sender's own folder on a shared file
     * system. */
    uint64_t inode;
    int64_t changed_ns;
};

/* Returns whether the name stays inside the folder, and does not begin with
 * SEND_RECORD, as the receiver's own files do. */
bool send_is_name(const char *name);
void send_manifest_sort(struct send_manifest *m);
void send_manifest_encode(const struct send_manifest *m, struct buf *to);
/* The bytes are hostile.  ERR_PROTO.  Release it also after a failure. */
int send_manifest_decode(struct send_manifest *m, const void *bytes, size_t n,
                         struct err *err);
const struct send_file *send_manifest_find(const struct send_manifest *m,
                                           const char *name);
void send_manifest_release(struct send_manifest *m);

#endif
