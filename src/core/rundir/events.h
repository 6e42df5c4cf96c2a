/* SPDX-License-Identifier: Apache-2.0 */
/* The event stream of a run: one JSON object per line, appended.  Progress,
 * metrics, report, timeline and replay read it; see ebsp-run(5).  A long
 * stream is compressed meanwhile (events_pack.h).
 *
 *   events_begin(e, now_ns, "push");
 *   events_int(e, "rank", 2);
 *   events_end(e);
 *
 * Writing never fails for the caller: events that the file has no room for wait
 * in memory and are written later.  events_check reports that events are
 * waiting, or were lost because memory ran out.  All calls are no-ops on
 * NULL. */
#ifndef EBSP_CORE_RUNDIR_EVENTS_H
#define EBSP_CORE_RUNDIR_EVENTS_H

#include <stdint.h>

struct err;
struct events;

/* start_ns is the zero of the "t" member (seconds).  Locks the file until it is
 * closed: a second process that opens it is refused.  Every process that writes
 * to the run directory holds the stream open meanwhile, so a process that can
 * open it has the directory to itself. */
struct events *events_open(const char *path, bool append, int64_t start_ns,
                           struct err *err);
/* Writes what is buffered, and syncs; -1 when anything was lost. */
int events_sync(struct events *e, struct err *err);
/* Like events_sync, and then frees the stream. */
int events_close(struct events *e, struct err *err);
/* Returns a writer whose events go into `stream` with the key "task".  It is
 * good for events_begin to events_end, and for events_flush. */
struct events *events_open_task(struct events *stream, uint32_t task,
                                struct err *err);
void events_close_task(struct events *e);

void events_flush(struct events *e);
int events_check(const struct events *e, struct err *err);

void events_begin(struct events *e, int64_t now_ns, const char *kind);
void events_int(struct events *e, const char *key, int64_t v);
void events_uint(struct events *e, const char *key, uint64_t v);
void events_num(struct events *e, const char *key, double v); /* NaN: null */
void events_seconds(struct events *e, const char *key, int64_t ns);
void events_str(struct events *e, const char *key, const char *v);
void events_hex(struct events *e, const char *key, uint64_t v);
/* Adds "task" unless it is 0, or the writer adds it. */
void events_task(struct events *e, uint32_t task);
/* v is JSON text */
void events_json(struct events *e, const char *key, const char *v);
void events_end(struct events *e);

#endif
