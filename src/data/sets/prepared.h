/* SPDX-License-Identifier: Apache-2.0 */
/* What was made of a user's files is kept, so that the next run need not decode
 * them.  The folder is that of worker/network/dataset_fetch.h; in it are
 *
 *   HASH              a data set (sets/serialized.h), mapped and never read
 *                     whole: memory need not hold it
 *   KEY.json          its hash, note, encoding and what was found; KEY is made
 *                     of what the data set was made from
 *   KEY.part-NUMBER   one that is being made, where files need names for that
 *
 * Each file appears whole or not at all, and two processes that make the same
 * one write the same, so there are no locks.  Above 32 GiB those that were not
 * used for the longest time are removed; a mapping stays valid.
 *
 *   p = prepared_new("csv 1", r->data, err);
 *   prepared_add_file(p, "", st.st_size, &st.st_mtim);
 *   if (!prepared_find(p, d)) {
 *       ... sets d->shape and so on ...
 *       prepared_alloc(p, d, n_train, n_test, to, err);
 *       ... fills `to`, sets d->note and d->encoding ...
 *       prepared_finish(p, d, err);
 *   }
 *   prepared_free(p);
 */
#ifndef EBSP_DATA_SETS_PREPARED_H
#define EBSP_DATA_SETS_PREPARED_H

#include "data/sets/kind.h"

#include <time.h>

struct prepared;

/* $XDG_CACHE_HOME/ebsp/data or ~/.cache/ebsp/data, which may not exist yet;
 * free with mem_free. */
char *prepared_folder(struct err *err);

/* The key begins with the keys of `data` but for "path" and "validation", and
 * with `maker`: a name and a number that grows when the same files give another
 * data set. */
struct prepared *prepared_new(const char *maker, const struct jcur *data,
                              struct err *err);
/* Whatever else decides about the result. */
void prepared_add(struct prepared *p, const void *bytes, size_t n);
/* A file by its name, size and the time of its last change (stat(2)). */
void prepared_add_file(struct prepared *p, const char *name, uint64_t n_bytes,
                       const struct timespec *changed);

/* Fills all of d but kind and source, if the data set is there. */
bool prepared_find(struct prepared *p, struct dataset *d);
/* data_alloc in a new file, or in memory where there can be none. */
int prepared_alloc(struct prepared *p, struct dataset *d, size_t n_train,
                   size_t n_test, struct data_room to[2], struct err *err);
/* When there are fewer samples than there is room for: those at the beginning
 * of each split stay.  ERR_CONFIG when none are left. */
int prepared_trim(struct prepared *p, struct dataset *d, size_t n_train,
                  size_t n_test, struct err *err);
/* Keeps the data set; `to` is no longer valid.  Where that fails, the data set
 * is as good, and its note says why. */
int prepared_finish(struct prepared *p, struct dataset *d, struct err *err);
void prepared_free(struct prepared *p);

#endif
