/* SPDX-License-Identifier: Apache-2.0 */
/* The text of a table as UTF-8, piece by piece, whatever it was saved by. */
#ifndef EBSP_DATA_TABLE_FEED_H
#define EBSP_DATA_TABLE_FEED_H

#include "base/buf.h"
#include "data/table/charset.h"
#include "data/table/sheet.h"

struct feed {
    const char *name; /* for messages */
    struct sheet_source source;
    struct charset charset;
    char *piece;   /* bytes as they were read */
    size_t n_left; /* of them, those that come before the next ones */
    struct buf text;
    size_t at;         /* in the text: what is still needed */
    bool is_all;       /* nothing follows the text */
    bool has_old_ends; /* lines end with "\r" */
};

void feed_init(struct feed *f, const char *name, struct sheet_source source);
void feed_release(struct feed *f);
/* Appends a piece to the text, which begins at f->at then; `line`: which one
 * that is.  ERR_CONFIG for what is no text. */
int feed_more(struct feed *f, uint32_t line, struct err *err);
/* At the beginning of the table: line ends of old Macs, and remarks. */
void feed_mend(struct feed *f);

#endif
