/* SPDX-License-Identifier: Apache-2.0 */
/* What waits.c has noted, for list.c. */
#ifndef EBSP_LIVE_COORDINATOR_WAITS_TABLE_H
#define EBSP_LIVE_COORDINATOR_WAITS_TABLE_H

#include "base/os/ticker.h"
#include "base/rate.h"
#include "live/coordinator/waits/waits.h"

/* These kinds have no owner.  The worker tells of the first two in its
 * heartbeats, and the coordinator sees the third on the connection. */
enum { WAIT_TOLD = WAIT_KINDS, WAIT_SERVED, WAIT_SEEN, WAIT_ALL_KINDS };

struct wait {
    char what[160];
    struct amount amount;
    struct rate_window recent;
    int64_t since_ns; /* 0: there is no such wait */
    int64_t moved_ns;
    int64_t told_ns; /* when a heartbeat has last renewed it */
};

struct rank_waits {
    struct wait of[WAIT_ALL_KINDS];
    bool is_told_of_sum;
    bool is_path_blamed; /* by a warning */
    int64_t worked_ns;   /* see waits_get_idle */
    int64_t counted_ns;  /* when its program last advanced a task */
    int64_t active_ns;   /* when its agent last saw its own program work */
    uint64_t n_bytes;    /* that this program had read and written then */
    uint64_t n_written;  /* the written ones among these */
    int64_t saved_ns;    /* when it last wrote more than a log does */
    int64_t excused_ns;  /* the wait whose length a warning has excused */
};

struct waits {
    struct wait own;
    int64_t supplied_ns;
    int64_t blocked_ns; /* see waits_note_blocked */
    struct rank_waits rank[];
};

#endif
