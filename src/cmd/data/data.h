/* SPDX-License-Identifier: Apache-2.0 */
/* Actions of `ebsp data`, one file each. */
#ifndef EBSP_CMD_DATA_DATA_H
#define EBSP_CMD_DATA_DATA_H

#include "cmd/options/overrides.h"
#include "data/fetch/fetch.h"

#include <stddef.h>

struct err;

struct data_args {
    const char *action;
    char **name; /* its arguments */
    size_t n_names;
    struct fetch_options fetch;
    /* show */
    struct overrides set;
    const char *sheet; /* file for a picture of samples, or NULL */
    bool json;
};

/* Return 0, or -1 with err filled. */
int cmd_data_fetch(const struct data_args *args, struct err *err);
int cmd_data_list(const struct data_args *args, struct err *err);
int cmd_data_verify(const struct data_args *args, struct err *err);
int cmd_data_show(const struct data_args *args, struct err *err);
int cmd_data_where(const struct data_args *args, struct err *err);

#endif
