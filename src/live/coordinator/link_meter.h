/* SPDX-License-Identifier: Apache-2.0 */
/* Measures a worker's link: each of its exchanges, and for a policy that needs
 * EBSP_CAN_BITS its rate and latency before it joins.  It owns the gauge of the
 * worker's connection, which the survey uses, too. */
#ifndef EBSP_LIVE_COORDINATOR_LINK_METER_H
#define EBSP_LIVE_COORDINATOR_LINK_METER_H

#include "core/policy/host.h"
#include "live/coordinator/ops.h"
#include "net/wire/msg_links.h"

enum link_meter_state {
    LINK_METER_UNUSED,
    LINK_METER_WAITING, /* for its turn */
    LINK_METER_RUNNING,
    LINK_METER_DONE
};

typedef void link_meter_fn(struct worker_slot *w, const struct msg_path *path);

/* It belongs to one connection, and is zero at first. */
struct link_meter {
    enum link_meter_state state;
    bool delays_ready;    /* slot_become_ready is due when it is done */
    struct msg_path path; /* towards the worker; zero until it is done */
    struct gauge *gauge;  /* NULL: the connection is not being measured */
    link_meter_fn *on_gauged;
    int64_t heard_ns;      /* when the gauge began, or got its last ECHO */
    uint64_t bytes_before; /* on the connection, before the last order */
};

void link_meter_clear(struct link_meter *m);
/* Starts a gauge (io/gauge.h) on a connection that has none.  If the connection
 * ends first, on_gauged is not called. */
void link_meter_start_gauge(struct worker_slot *w, uint32_t out_bytes,
                            uint32_t in_bytes, link_meter_fn *on_gauged);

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

/* The entries of the frame ECHO. */
bool link_meter_awaits_echo(const struct worker_slot *w);
int link_meter_on_echo(struct worker_slot *w, const struct frame_head *h,
                       const void *body, struct err *err);

#endif
