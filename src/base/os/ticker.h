/* SPDX-License-Identifier: Apache-2.0 */
/* Says how far a long piece of work is.  A ticker does that for code that
 * blocks: a thread watches how many bytes the caller reads or writes. */
#ifndef EBSP_BASE_OS_TICKER_H
#define EBSP_BASE_OS_TICKER_H

#include <stdint.h>

/* A shorter wait is not shown. */
#define TICKER_SHORT_S 3
/* A host that the start has waited for so long is named, with the cause. */
#define TICKER_HOST_S 5
/* The time between two lines about one wait. */
#define TICKER_LINE_S 10

struct amount {
    uint64_t done, total; /* total 0: it is not known */
    bool is_bytes;
    double per_second; /* 0: it is not known */
};

/* "9.1 MB of 24.0 MB, 12s left", or "340 so far". */
#define AMOUNT_CAP 112
const char *amount_describe(char to[AMOUNT_CAP], const struct amount *a);

/* What /proc has counted for a process or thread; zeros where it has not. */
struct io_counts {
    uint64_t read, written;   /* by system calls, without send and recv */
    uint64_t fetched, stored; /* of storage, also mapped or within a call */
};
/* thread: 0 for the whole process, with the children that it has waited for. */
struct io_counts io_counts_read(long pid, long thread);

struct ticker_task {
    const char *what; /* "sending the folder"; borrowed */
    uint64_t total;   /* bytes; 0: it is not known */
    bool is_written;  /* else the bytes are read */
    bool is_idle;     /* no bytes pass, so the line tells the time */
    /* Gets a line each second, on another thread.  NULL: a note goes to stderr
     * now and then, if ticker_allow_notes was called. */
    void (*on_line)(const char *line, bool has_advanced);
};

void ticker_allow_notes(void);
/* NULL: there is no thread, and the work goes on unseen. */
struct ticker *ticker_start(const struct ticker_task *task);
void ticker_stop(struct ticker *t); /* NULL is fine */

#endif
