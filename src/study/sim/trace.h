/* SPDX-License-Identifier: Apache-2.0 */
/* Reads speeds from a real run. */
#ifndef EBSP_STUDY_SIM_TRACE_H
#define EBSP_STUDY_SIM_TRACE_H

#include "core/rundir/event.h"
#include "core/speed/speed.h"

/* The event stream for a path given by a user: the file itself, or that of a
 * run directory; mem_free.  NULL when out of memory. */
char *trace_find(const char *path);

/* Called for each push of a stream; -1 with an error ends the reading. */
struct trace_listener {
    int (*push)(void *arg, const struct event *e, struct err *err);
    void *arg;
};

/* Reads the iteration times (data + compute) of all pushes from a run or its
 * event stream.  Worker i of n repeats those of rank i modulo the ranks found.
 * n 0: one worker per rank. */
int speeds_load_trace(struct speeds *s, uint32_t n, const char *path,
                      struct err *err);
/* Reads only the times of the pushes in the last n_bytes of the stream.  Sets
 * *n_times to their number of iterations, over all workers.  `listener` may be
 * NULL. */
int speeds_load_last(struct speeds *s, uint32_t n, const char *path,
                     uint64_t n_bytes, const struct trace_listener *listener,
                     uint64_t *n_times, struct err *err);
/* The bytes that a run reads for its last lines: about 10,000 pushes. */
#define TRACE_END ((uint64_t)8 << 20)

#endif
