/* SPDX-License-Identifier: Apache-2.0 */
/* Where data sets lie that `ebsp data fetch` has fetched: each in a folder
 * with its name in $XDG_CACHE_HOME/ebsp/sets.  A folder appears there whole or
 * not at all. */
#ifndef EBSP_DATA_SETS_SETS_H
#define EBSP_DATA_SETS_SETS_H

struct err;

/* The folder of all, which may not exist yet; free with mem_free. */
char *sets_folder(struct err *err);
/* The path of a set, or of a file in it ("mnist/train-images-idx3-ubyte.gz");
 * free with mem_free.  A set that is a single file of the same name is that
 * file.  NULL without an error: it is not there. */
char *sets_find(const char *name, struct err *err);

#endif
