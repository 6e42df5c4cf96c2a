/* SPDX-License-Identifier: Apache-2.0 */
/* The worker process: the main thread runs the loop (connections, heartbeats,
 * end of stdin), the other one computes. */
#ifndef EBSP_LIVE_WORKER_WORKER_H
#define EBSP_LIVE_WORKER_WORKER_H

struct err;

/* Reads its task from stdin (wire/join.h) and works until the coordinator sends
 * STOP. -1 after a failure, which is reported to the coordinator if possible.
 * *computing: the computing thread is in the middle of a long step and still
 * runs; the caller must leave with _exit. */
int worker_run(bool *computing, struct err *err);

#endif
