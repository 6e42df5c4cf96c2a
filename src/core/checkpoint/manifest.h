/* SPDX-License-Identifier: Apache-2.0 */
/* manifest.json of a checkpoint: names, sizes and checksums (XXH3-64) of its
 * files. It is written last, so a folder that matches its manifest is whole. */
#ifndef EBSP_CORE_CHECKPOINT_MANIFEST_H
#define EBSP_CORE_CHECKPOINT_MANIFEST_H

#include "base/buf.h"

#include <stddef.h>
#include <stdint.h>

struct err;
struct fs_part;

#define MANIFEST_NAME "manifest.json"

struct manifest {
    struct buf files;            /* JSON of the files added so far */
    _Atomic uint64_t *n_written; /* counts their bytes; may be NULL */
};

void manifest_init(struct manifest *m);
void manifest_release(struct manifest *m);
/* Writes dir/name from its parts, synced.  The checksum is computed from
 * memory, so reading the file reveals errors of the disk or the file system. */
int manifest_add_file(struct manifest *m, const char *dir, const char *name,
                      const struct fs_part *part, size_t n, struct err *err);
/* Writes dir/manifest.json, synced with its folder. */
int manifest_write(const struct manifest *m, const char *dir, uint64_t version,
                   struct err *err);

/* Reads all files that dir/manifest.json names and compares sizes and
 * checksums; the files in `must` have to be among them.  Reports the first
 * difference, damage as ERR_CONFIG.  The files are untrusted. */
int manifest_check(const char *dir, const char *const *must, size_t n_must,
                   uint64_t *version, struct err *err);

#endif
