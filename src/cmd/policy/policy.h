/* SPDX-License-Identifier: Apache-2.0 */
/* Actions of `ebsp policy` that have their own file. */
#ifndef EBSP_CMD_POLICY_POLICY_H
#define EBSP_CMD_POLICY_POLICY_H

#include <stdint.h>

struct err;

struct policy_args {
    const char *action, *name;
    uint64_t seed;
    uint64_t first, n_schedules;
    unsigned limit_s;   /* seconds for one schedule */
    const char *folder; /* for `new`; NULL: the current one */
    bool json;
};

/* Return 0, or -1 with err filled. */
int policy_list(const struct policy_args *args, struct err *err);
int policy_show(const struct policy_args *args, struct err *err);
int policy_check(const struct policy_args *args, struct err *err);
int policy_new(const struct policy_args *args, struct err *err);

/* The lines of a new plugin, ended by NULL, with the placeholders of
 * new.c. */
extern const char *const policy_template[];
extern const char *const policy_readme[];

#endif
