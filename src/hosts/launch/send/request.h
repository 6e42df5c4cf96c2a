/* SPDX-License-Identifier: Apache-2.0 */
/* What a command that sends a folder tells a host about itself. */
#ifndef EBSP_HOSTS_LAUNCH_SEND_REQUEST_H
#define EBSP_HOSTS_LAUNCH_SEND_REQUEST_H

#include "hosts/launch/send/owner.h"

#include <stddef.h>

#define SEND_MAX_SESSIONS 256
#define SEND_MAX_REQUEST  ((size_t)16 << 10)

/* The run that asks. */
struct send_run {
    struct send_owner owner;
    /* The owners that it has had, by their ids; the present one is the last. */
    uint64_t session[SEND_MAX_SESSIONS];
    uint32_t n_sessions;
    /* When it began, by clock_real_ns, if it has sent a folder without being
     * its owner, as earlier versions did; else -1. */
    int64_t begun_ns;
};

struct send_request {
    struct send_run run;
    int64_t now_ns;       /* by the clock of run.begun_ns */
    uint64_t host;        /* a hash of the name by which it knows the host */
    bool is_fixed;        /* the user has named `there`, so no other will do */
    char there[PATH_MAX]; /* the first copy */
    char files[PATH_MAX]; /* here: what it has fetched from the host; or "" */
};

void send_request_encode(const struct send_request *q, struct buf *to);
/* ERR_PROTO. */
int send_request_decode(struct send_request *q, const void *bytes, size_t n,
                        struct err *err);
/* Returns the position of an owner among the sessions, from 1 on; 0: it belongs
 * to another run. */
uint32_t send_run_find(const struct send_run *run, const struct send_owner *o);

#endif
