/* SPDX-License-Identifier: Apache-2.0 */
/* Measures a worker's link: each of its exchanges, and for a policy that needs
 * EBSP_CAN_BITS its rate and latency before it joins. */
#ifndef EBSP_LIVE_COORDINATOR_LINK_METER_H
#define EBSP_LIVE_COORDINATOR_LINK_METER_H

#include "core/policy/host.h"
#include "live/coordinator/ops.h"

enum link_meter_state {
    LINK_METER_UNUSED,
    LINK_METER_WAITING, /* for its turn */
    LINK_METER_RUNNING,
    LINK_METER_DONE
};

/* It belongs to one connection, and is zero at first. */
struct link_meter {
    enum link_meter_state state;
    bool delays_ready; /* slot_become_ready is due when it is done */
    uint32_t n_probes; /* that have been answered */
    uint32_t bytes;    /* of the probe that is under way */
    int64_t sent_ns;
    int64_t round_trip_ns; /* the shortest one */
    double rate;           /* bytes per second; 0: not known */
    bool was_long;         /* the last probe took long enough to be timed */
    uint64_t bytes_before; /* on the connection, before the last order */
};

/* Does the policy ask about links? */
bool link_meter_is_wanted(const struct coordinator *co);
/* Has the link measured, if that is wanted and it has not begun. */
void link_meter_begin(struct worker_slot *w);
/* Is a measurement under way, or waiting for its turn? */
bool link_meter_is_busy(const struct coordinator *co);
/* Starts the next measurement if it is its turn; call it now and then. */
void link_meter_advance(struct coordinator *co);
/* True: the worker cannot become ready before its link is known, and will then.
 */
bool link_meter_delays_ready(struct worker_slot *w);
/* What the policy is told when the worker joins. */
int link_meter_get(const struct worker_slot *w, struct policy_host_link *link,
                   struct err *err);

/* An order is about to be sent. */
void link_meter_on_order(struct worker_slot *w);
/* Adds the bytes and the time that the order and its push have taken. */
void link_meter_amend_push(const struct worker_slot *w,
                           struct policy_host_push *push);

/* The entries of the frame PROBE. */
bool link_meter_is_running(const struct worker_slot *w);
int link_meter_on_probe(struct worker_slot *w, const struct frame_head *h,
                        const void *body, struct err *err);

#endif
