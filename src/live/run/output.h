/* SPDX-License-Identifier: Apache-2.0 */
/* What the programs of a run print.  Every line goes into the log with its
 * rank; those of one rank also appear as if that program ran alone.  Colours
 * and progress bars pass, other control characters do not. */
#ifndef EBSP_LIVE_RUN_OUTPUT_H
#define EBSP_LIVE_RUN_OUTPUT_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

struct buf;
struct log;
struct output;
struct progress;

/* `out` shows their stdout.  Everything is borrowed.  NULL: out of memory. */
struct output *output_new(uint32_t n_ranks, FILE *out, struct log *log,
                          struct progress *progress);
void output_free(struct output *o);
/* From now on this function gets what follows JOIN_FOUND (wire/join.h). */
typedef void output_finding_fn(void *ctx, uint32_t rank, const char *line);
void output_pass_findings(struct output *o, output_finding_fn *fn, void *ctx);

void output_add(struct output *o, uint32_t rank, bool is_stderr, bool is_shown,
                const char *bytes, size_t n);
/* The process of a rank has ended.  If its agent has said why, returns that
 * (until the next call) and appends the program's last lines to `last`; else
 * NULL.  Of lines that the user has read, only the very last is appended. */
const char *output_end(struct output *o, uint32_t rank, struct buf *last);
/* Cuts such lines down to the last one, which names the error. */
void output_keep_last_line(struct buf *lines);

#endif
