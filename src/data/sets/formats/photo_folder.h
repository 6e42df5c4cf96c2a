/* SPDX-License-Identifier: Apache-2.0 */
/* The photos in a folder, with their classes. These are the names of its
 * folders, or of those in `train` and `test`, or they come from a table. */
#ifndef EBSP_DATA_SETS_FORMATS_PHOTO_FOLDER_H
#define EBSP_DATA_SETS_FORMATS_PHOTO_FOLDER_H

#include "data/sets/formats/photo_split.h"
#include "data/sets/rules.h"

#include <stddef.h>
#include <stdint.h>
#include <time.h>

struct err;

struct photo_file {
    char *path;
    const char *name; /* the end of path, below the folder */
    uint64_t key;     /* hash of the name in any Unicode form */
    int32_t label;
    enum photo_split split; /* by the folder that it lies in */
    uint64_t n_bytes;
    struct timespec changed;
};

struct photo_folder {
    char **class; /* sorted */
    size_t n_classes;
    struct photo_file *file;
    size_t n;
    bool has_test;
    char note[400]; /* what was left out, or "" */
};

struct photo_folder_options {
    enum data_rules rules;
    bool takes_validation; /* a folder for validation is used as that */
    const char *table;     /* path of the table of labels; NULL: found out */
    const char *label;     /* its column with the classes; NULL: found out */
};

int photo_folder_read(struct photo_folder *f, const char *path,
                      const struct photo_folder_options *o, struct err *err);
/* All photos in and below any folder, sorted by their names; no classes. */
int photo_folder_list(struct photo_folder *f, const char *path,
                      struct err *err);
void photo_folder_release(struct photo_folder *f);

/* Adds a sentence to the note. */
void photo_folder_note(struct photo_folder *f, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

#endif
