/* SPDX-License-Identifier: Apache-2.0 */
/* Public data sets that have a name: what `ebsp data fetch NAME` fetches. */
#ifndef EBSP_DATA_SETS_CATALOGUE_H
#define EBSP_DATA_SETS_CATALOGUE_H

#include <stddef.h>
#include <stdint.h>

#define SET_MAX_FILES 4

struct set_file {
    const char *name;
    uint64_t n_bytes;   /* 0: unknown */
    const char *sha256; /* in hexadecimal digits; NULL: unknown */
    const char *url; /* NULL: an address of the set, and the name behind it */
};

/* Where a member of an archive goes: false if it is left out. */
typedef bool set_place_fn(const char *member, char *to, size_t cap);

struct data_set {
    const char *name, *about, *samples, *licence;
    const char *address[SET_MAX_FILES]; /* the official one first */
    struct set_file file[SET_MAX_FILES];
    bool is_packed;      /* the file is an archive, to be unpacked */
    set_place_fn *place; /* NULL: members keep their names */
};

/* Ended by a set without a name. */
extern const struct data_set catalogue[];

/* NULL: there is none of that name. */
const struct data_set *catalogue_find(const char *name);
/* The one whose folder a path begins with: that of "mnist/train.gz". */
const struct data_set *catalogue_of_path(const char *path);
uint64_t catalogue_bytes(const struct data_set *set);

#endif
