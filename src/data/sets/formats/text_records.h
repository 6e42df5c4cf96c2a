/* SPDX-License-Identifier: Apache-2.0 */
/* Documents as JSON: a record for each, with the text in one of its fields.
 * The records are objects that follow each other, as in JSON Lines, or that are
 * the elements of a list.  Only one of them is in memory at a time. */
#ifndef EBSP_DATA_SETS_FORMATS_TEXT_RECORDS_H
#define EBSP_DATA_SETS_FORMATS_TEXT_RECORDS_H

#include "data/sets/formats/text_files.h"

struct text_records {
    const char *name; /* of the file, for messages */
    const struct text_options *options;
    text_take *take; /* gets each text in one piece */
    void *ctx;
    /* If it begins with something else than a chat or a record that has the
     * field, the file is not refused, but `is_stray` is set and the reading
     * should end. */
    bool may_be_stray, is_stray;

    size_t n_lines, n_records; /* that are done */
    bool is_in_list;
};

/* True if a text that begins like this has records. */
bool text_has_records(const char *head, size_t n);
/* True if the name of the file says that it is JSON, or with `only_lines` JSON
 * Lines. */
bool text_is_named_json(const char *path, bool only_lines);

/* A text_take for a struct text_records, which begins with zeros in its state.
 * It uses whole records. */
int text_records_take(void *records, const char *text, size_t n, bool is_last,
                      size_t *used, struct err *err);

#endif
