/* SPDX-License-Identifier: Apache-2.0 */
/* Live views of a training: metrics over HTTP, TensorBoard. */
#ifndef EBSP_LIVE_RUN_VIEWS_H
#define EBSP_LIVE_RUN_VIEWS_H

#include <stdint.h>

struct tensorboard;
struct err;
struct http;
struct log;
struct metrics_thread;

struct views_options {
    const char *metrics_address; /* NULL: loopback */
    bool metrics, tensorboard;
    uint16_t metrics_port; /* 0: any */
};

struct views {
    int fd;        /* listening socket for metrics; -1: none, or http owns it */
    uint16_t port; /* of that socket */
    struct http *http;
    struct metrics_thread *viewer;
    struct tensorboard *board;
};
#define VIEWS_INIT                                                             \
    {                                                                          \
        .fd = -1                                                               \
    }

/* Opens the port; call it before the run writes any file. */
int views_listen(struct views *v, const struct views_options *o,
                 struct err *err);
/* Call it before the session's first event is written.  start_ns: clock_now_ns
 * at t = 0 of the events.  Logs the address of the metrics, and prints it
 * unless quiet. */
int views_start(struct views *v, const struct views_options *o, const char *run,
                int64_t start_ns, bool quiet, struct log *log, struct err *err);
/* Call it when the event stream is closed.  Errors are logged as warnings. Also
 * accepts views that were never started. */
void views_stop(struct views *v, struct log *log);

#endif
