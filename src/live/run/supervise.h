/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp train --supervise: a parent process that only starts the coordinator,
 * and restarts it after a crash. */
#ifndef EBSP_LIVE_RUN_SUPERVISE_H
#define EBSP_LIVE_RUN_SUPERVISE_H

#include <limits.h>
#include <stdint.h>

struct err;

/* What the coordinator knows of this parent. */
struct supervised {
    const char *command; /* for messages: "ebsp train" or "ebsp run" */
    int report_fd;       /* pipe to the parent; -1: no parent */
    char run[PATH_MAX];  /* run directory to resume; "": the first start */
};
#define SUPERVISED_INIT                                                        \
    {                                                                          \
        .report_fd = -1                                                        \
    }

/* Returns 0 in each coordinator that it starts, which continues as if it
 * were alone: it is a child in its own process group, gets the signals that
 * the parent gets, and SIGTERM when the parent dies.
 * The parent does not return: it ends with the exit status of the last
 * coordinator, or by the signal that ended a coordinator on purpose (SIGINT,
 * SIGTERM, SIGHUP, SIGQUIT).  It restarts a coordinator that ended by
 * another signal or with ERR_SYS after it had reported the begin of
 * training: max_restarts times in total, after 1, 2, 4 ... 60 seconds.  When
 * it gives up it returns -1 with the reason in err.
 * No other thread may exist. */
int supervise(uint32_t max_restarts, struct supervised *me, struct err *err);

/* The coordinator reports that training begins in this run directory.  At
 * most once; does nothing without a parent. */
void supervised_report_begin(const struct supervised *me, const char *run);

#endif
