/* SPDX-License-Identifier: Apache-2.0 */
/* Decides how far ahead the receiver of a blob asks for bytes.  It uses no
 * sockets and no clocks.
 *
 * Sockets, tunnels and routers all have queues, and other connections may share
 * the cable.  Only the time from a request to its answer shows them all.  In
 * the background the window is what the path holds, plus a few milliseconds of
 * queue (as in BBR), and it shrinks while others queue (as in LEDBAT).  The
 * transfer still keeps a sixteenth of the best rate that it has seen. */
#ifndef EBSP_NET_IO_BLOB_PACE_H
#define EBSP_NET_IO_BLOB_PACE_H

#include <stdint.h>

#define BLOB_PACE_REQUESTS 256 /* that may be open */

/* All zeros is the start of a transfer. */
struct blob_pace {
    uint64_t n_asked, n_got;
    struct {
        uint64_t end;
        int64_t asked_ns;
    } open[BLOB_PACE_REQUESTS]; /* a ring */
    unsigned oldest, n_open;

    /* A round lasts until a request of its own is answered. */
    struct {
        uint64_t n_asked, n_got; /* when it began */
        int64_t began_ns, least_ns;
    } round;
    int64_t base_ns; /* the shortest round trip; 0: there was none */
    double peak;     /* the best rate of a round, in bytes per nanosecond */
    unsigned n_flat; /* rounds since that has clearly risen */
    int64_t calm_ns; /* when the queue was last as short as wanted */
    double window;
    uint64_t n_due; /* by the least share of the link */
};

/* Returns how many more of `total` bytes to ask for, and counts them.  An
 * urgent transfer gives way to nobody. */
uint64_t blob_pace_ask(struct blob_pace *p, uint64_t total, bool is_urgent,
                       int64_t now_ns);
void blob_pace_take(struct blob_pace *p, uint64_t n_bytes, int64_t now_ns);
/* The open requests will not be answered. */
void blob_pace_restart(struct blob_pace *p);

#endif
