/* SPDX-License-Identifier: Apache-2.0 */
/* What a copy of a folder knows about itself, in its file SEND_RECORD: what was
 * sent, to whom it belongs, and how each file was when the owner began.  No
 * time is compared with a clock: a file has changed if its stamp has. */
#ifndef EBSP_HOSTS_LAUNCH_SEND_RECORD_H
#define EBSP_HOSTS_LAUNCH_SEND_RECORD_H

#include "hosts/launch/send/manifest.h"
#include "hosts/launch/send/owner.h"

#define RECORD_MAX_BYTES ((size_t)2 << 30)

/* Where a file comes from.  Records store these numbers. */
enum record_origin {
    RECORD_FOUND,     /* not from ebsp, so further copies get it, too */
    RECORD_SPARE,     /* it was sent, or taken from another copy */
    RECORD_EARLIER,   /* an earlier run has made it, and it has come home */
    RECORD_IGNORED,   /* a run has made it, but no fetch takes its kind */
    RECORD_FETCHED,   /* the owner's run has made it, and it has come home */
    RECORD_UNFETCHED, /* likewise, but it is only here */
    RECORD_ORIGINS
};

struct record_file {
    uint64_t key;   /* a hash of its name */
    uint64_t stamp; /* a hash of its size and of both times of its inode */
    enum record_origin origin;
    /* These are not stored; copy_survey sets them. */
    char *name;
    uint64_t size;
    int64_t modified_ns, changed_ns;
    uint32_t mode;   /* with the type; a folder stands for all that is in it */
    bool is_private; /* such a folder is never fetched */
    bool has_changed;
};

struct record {
    struct send_manifest sent;
    struct send_owner owner;
    uint32_t number; /* of the copy, from 1 on; 0: the user has named it */
    bool is_fetched; /* so its run makes no further file */
    struct record_file *v; /* sorted by key */
    size_t n;
};

uint64_t record_get_key(const char *name);
struct record_file *record_find(const struct record *r, const char *name);
void record_sort(struct record *r);
void record_encode(const struct record *r, struct buf *to);
/* The bytes are hostile.  They may be a bare manifest, as earlier versions have
 * stored it.  Release the record also after a failure. */
int record_decode(struct record *r, const void *bytes, size_t n,
                  struct err *err);
/* Reads the record that a folder keeps under this name.  It is empty unless it
 * is valid.  Release it. */
void record_read(struct record *r, const char *dir, const char *name);
int record_write(const struct record *r, const char *dir, const char *name,
                 struct err *err);
void record_release_files(struct record *r);
void record_release(struct record *r);

#endif
