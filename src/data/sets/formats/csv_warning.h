/* SPDX-License-Identifier: Apache-2.0 */
/* Warnings about a table, and the options that they advise. */
#ifndef EBSP_DATA_SETS_FORMATS_CSV_WARNING_H
#define EBSP_DATA_SETS_FORMATS_CSV_WARNING_H

#include "base/json.h"

struct words;

/* Only the first few warnings of each kind are kept, because a table may have
 * thousands of columns that are alike. */
enum warning_kind {
    WARNING_ROWS,
    WARNING_GUESS,
    WARNING_ONE_VALUE,
    WARNING_CONSTANT,
    WARNING_UNKNOWN,
    WARNING_CASE,
    WARNING_KINDS
};

struct csv_warnings {
    json_t *list; /* of strings; borrowed */
    size_t n[WARNING_KINDS];
};

void csv_warn(struct csv_warnings *w, enum warning_kind kind, const char *fmt,
              ...) __attribute__((format(printf, 3, 4)));

/* These return "--set data.missing=..." and "--set data.columns.NAME=VALUE",
 * quoted so that they can be pasted into a shell.  The first one adds a word to
 * those that are `known`, because the option replaces them. */
#define OPTION_CHARS 400
const char *csv_missing_option(char to[OPTION_CHARS], const struct words *known,
                               const char *word);
const char *csv_column_option(char to[OPTION_CHARS], const char *name,
                              const char *value);

#endif
