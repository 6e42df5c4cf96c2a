/* SPDX-License-Identifier: Apache-2.0 */
/* What the readers of normalizers, pre-tokenizers and decoders share. */
#ifndef EBSP_DATA_TEXT_PIPELINE_READER_H
#define EBSP_DATA_TEXT_PIPELINE_READER_H

#include "base/json.h"

struct pattern;

/* A type of step.  `read` appends it to the struct that the table is for. */
struct step_reader {
    const char *type;
    int (*read)(void *to, const struct jcur *at, struct err *err);
};

/* Reads a step, or nothing for null, or the steps of a "Sequence", which has
 * them under `list_key`.  The table ends with a row of zeros.  The error for
 * another type lists those of the table. */
int reader_read_steps(const struct step_reader *table, const char *list_key,
                      void *to, const struct jcur *at, struct err *err);

/* These return NULL with an error at the cursor.  The first reads the key
 * "pattern" of a step. */
struct pattern *reader_read_pattern(const struct jcur *step, struct err *err);
struct pattern *reader_compile(const char *regex, const struct jcur *at,
                               struct err *err);
struct pattern *reader_compile_literals(const char *const *literal, size_t n,
                                        const struct jcur *at, struct err *err);

/* Reads a string that may be empty.  *text is the default, or NULL if the key
 * must be there. */
int reader_read_text(const struct jcur *step, const char *key,
                     const char **text, struct err *err);
/* Reads a string of one character. */
int reader_read_character(const struct jcur *step, const char *key,
                          const char **text, struct err *err);
/* Does this Metaspace put a space before a text? */
bool reader_prepends(const struct jcur *metaspace);

#endif
