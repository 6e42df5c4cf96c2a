/* SPDX-License-Identifier: Apache-2.0 */
/* The photos in a folder, which has one folder for each class, or `train` and
 * `test` with the classes in them. */
#ifndef EBSP_DATA_FORMATS_PHOTO_FOLDER_H
#define EBSP_DATA_FORMATS_PHOTO_FOLDER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <time.h>

struct err;

struct photo_file {
    char *path;
    const char *name; /* the end of path, below the folder */
    uint64_t key;     /* hash of the name in any Unicode form */
    int32_t label;
    bool is_test; /* it lies in `test` */
    uint64_t n_bytes;
    struct timespec changed;
};

struct photo_folder {
    char **class; /* sorted */
    size_t n_classes;
    struct photo_file *file;
    size_t n;
    bool has_test;
    char note[120]; /* what was left out, or "" */
};

int photo_folder_read(struct photo_folder *f, const char *path,
                      struct err *err);
/* All photos in and below any folder, sorted by their names; no classes. */
int photo_folder_list(struct photo_folder *f, const char *path,
                      struct err *err);
void photo_folder_release(struct photo_folder *f);

#endif
