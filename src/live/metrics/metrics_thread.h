/* SPDX-License-Identifier: Apache-2.0 */
/* A thread that follows the event stream of a run in the process that writes
 * it, for metrics, for TensorBoard and for run_stats_file.h.
 *
 * It reads the file, as any other program could, and shares no state with the
 * training: it can neither slow it down nor see an inconsistent state.  It is
 * at most METRICS_LAG_MS behind the file. */
#ifndef EBSP_LIVE_METRICS_METRICS_THREAD_H
#define EBSP_LIVE_METRICS_METRICS_THREAD_H

#include <stdint.h>

struct tensorboard;
struct buf;
struct err;
struct metrics_thread;

#define METRICS_LAG_MS 250

/* Follows the events that the run writes from now on.  start_ns: clock_now_ns
 * at their t = 0.  The thread owns the board, which may be NULL, until
 * metrics_thread_stop.  Unless it `is_watched`, it lags as far as it may for
 * saving the sums, and so reads nothing of a short run. */
struct metrics_thread *metrics_thread_new(const char *run, int64_t start_ns,
                                          bool is_watched,
                                          struct tensorboard *board,
                                          struct err *err);
/* Appends the current metrics; from any thread. */
void metrics_thread_put_metrics(struct metrics_thread *v, struct buf *to);
/* When the stream has ended: reads it to its end, then ends the thread. -1 when
 * the stream could not be read.  NULL is fine. */
int metrics_thread_stop(struct metrics_thread *v, struct err *err);
void metrics_thread_free(struct metrics_thread *v);

#endif
