/* SPDX-License-Identifier: Apache-2.0 */
/* Archives of strangers: .zip, .tar, .tar.gz and .tgz. */
#ifndef EBSP_DATA_FETCH_UNPACK_H
#define EBSP_DATA_FETCH_UNPACK_H

#include "data/sets/catalogue.h"

struct err;

/* Does a name end like that of an archive?  *stem: length of what is in front
 * of it. */
bool unpack_is_archive(const char *name, size_t *stem);

/* Writes the regular files of an archive into a new folder, without a folder
 * that contains all of them; links are left out.  A damaged archive, a member
 * that would lie elsewhere, and more than max_bytes are ERR_CONFIG.  After an
 * error some of the files are there.  `name` is for messages; `place` may be
 * NULL. */
int unpack(const char *name, const char *archive, const char *folder,
           set_place_fn *place, uint64_t max_bytes, struct err *err);

#endif
