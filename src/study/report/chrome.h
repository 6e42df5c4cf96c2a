/* SPDX-License-Identifier: Apache-2.0 */
/* The timeline of a run in the trace event format, for Perfetto and Chromium's
 * chrome://tracing. */
#ifndef EBSP_STUDY_REPORT_CHROME_H
#define EBSP_STUDY_REPORT_CHROME_H

#include <stdint.h>
#include <stdio.h>

struct err;

/* Reads RUN/events.jsonl and writes JSON to f in one pass.  The caller checks f
 * for errors (ferror).  *n_events: events written; may be NULL. */
int chrome_write(const char *run, FILE *f, uint64_t *n_events, struct err *err);

#endif
