/* SPDX-License-Identifier: Apache-2.0 */
/* Completion: the words that a shell offers for a command line. */
#ifndef EBSP_CMD_COMPLETE_COMPLETE_H
#define EBSP_CMD_COMPLETE_COMPLETE_H

#include "base/buf.h"

#include <stddef.h>

/* The word at the cursor, and what may replace it. */
struct completion {
    const char *word;  /* as typed so far, without quotes */
    const char *value; /* its end, which is completed: "ss" of "--policy=ss" */
    const char *files; /* files that the shell offers besides: "/" folders, "*"
                          all, ".json" this suffix; NULL: none; ".": none,
                          offers are files */
    struct buf offers; /* lines: replacement of the value, tab, description */
};

/* True if the text begins with the value. */
bool complete_fits(const struct completion *c, const char *text);
/* Offers a text that fits; about: one line, or NULL.  Skips a text that a
 * terminal would not show unchanged. */
void complete_offer(struct completion *c, const char *text, const char *about);
/* Completes only the part behind the last comma, or other separator. */
void complete_behind(struct completion *c, char separator);

/* kind.c: offers values of an option or argument that --help calls
 * `name`: "JOB", "off|quick|full", "SCENARIO,...". */
void complete_kind(struct completion *c, const char *name);
/* usage.c: offers values of the argument behind n others.  usage:
 * the forms of the subcommand's arguments, one a line. */
void complete_argument(struct completion *c, const char *usage,
                       const char *const *before, size_t n);
/* policy.c: offers "ssp", "ssp:staleness=3", "./my.so";
 * complete_policies takes a list with commas. */
void complete_policy(struct completion *c);
void complete_policies(struct completion *c);
/* set.c: offers "optimizer.lr=0.1". */
void complete_set(struct completion *c);

/* line.c: a command line of bash up to the cursor, split into
 * words. */
struct complete_line {
    char **word;
    size_t n;
    size_t head; /* bytes of the last word that bash keeps */
};
/* text: the end of the line that bash replaces.  False: out of memory. */
bool complete_line_read(struct complete_line *l, const char *line,
                        const char *text);
void complete_line_release(struct complete_line *l);

#endif
