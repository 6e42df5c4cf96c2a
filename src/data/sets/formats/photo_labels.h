/* SPDX-License-Identifier: Apache-2.0 */
/* A table that gives photos their classes: one column names the photo, with or
 * without its folders and its ending, and another one its class. */
#ifndef EBSP_DATA_SETS_FORMATS_PHOTO_LABELS_H
#define EBSP_DATA_SETS_FORMATS_PHOTO_LABELS_H

#include "data/sets/rules.h"

struct err;
struct photo_folder;

/* Sets *table (mem_free) to the path of the table in `folder` whose name is the
 * most likely one for labels, or to NULL if there is no table. */
int photo_labels_find(char **table, const char *folder, struct err *err);
/* Gives the photos of f, which has no classes yet, their classes and splits.
 * Photos without a class are dropped, with a note. `label` names the column of
 * the classes; NULL: it is found out. */
int photo_labels_read(struct photo_folder *f, const char *table,
                      const char *label, enum data_rules rules,
                      struct err *err);

#endif
