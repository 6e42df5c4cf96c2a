/* SPDX-License-Identifier: Apache-2.0 */
/* The files that a program saves.  It does so where its lead runs, which may be
 * another machine, and may change.  So the run says when the lead moves, and at
 * its end it fetches the files or says where they are. */
#ifndef EBSP_LIVE_RUN_FILES_H
#define EBSP_LIVE_RUN_FILES_H

#include "net/io/loop.h"

struct coordinator;
struct err;
struct log;
struct run_files;
struct train;
struct workers;

/* Call it before the first worker starts.  Everything is borrowed. */
struct run_files *run_files_new(const struct train *t, const char *run,
                                const struct coordinator *co,
                                const struct workers *w, struct log *log,
                                struct err *err);
/* NULL is fine for all of these. */
void run_files_free(struct run_files *f);
/* Call it often. */
void run_files_watch_lead(struct run_files *f);
/* The rank's program has printed or has ended.  Call it before you report that.
 */
void run_files_note_program(struct run_files *f, uint32_t rank);
/* Runs the loop until the files are here; no worker may be left.  A run that a
 * signal has ended fetches nothing.  What fails is only a warning. */
void run_files_bring_home(struct run_files *f, uv_loop_t *loop,
                          bool has_failed);

#endif
