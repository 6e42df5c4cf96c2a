/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of a sum that have arrived before the result of their call.  The
 * program gets one packet with such parts for each time that it asks. */
#ifndef EBSP_LIVE_WORKER_AGENT_EARLY_SUMS_H
#define EBSP_LIVE_WORKER_AGENT_EARLY_SUMS_H

#include "live/worker/routes/hosts.h"

struct early_sums {
    int fd; /* of the program; borrowed */
    struct prefixes told;
    bool is_asked;
    uint64_t mapped; /* the serial of the sum_place that the program has */
};

int early_sums_init(struct early_sums *e, const struct segtab *t, int fd,
                    struct err *err);
void early_sums_release(struct early_sums *e);
/* Their call has ended. */
void early_sums_clear(struct early_sums *e);
/* Returns the region of a packet that has this sum, early or not.  It first
 * sends the program that memory if need be. */
uint32_t early_sums_locate(struct early_sums *e, const struct route_status *s);
/* Answers the program if it has asked, and if there are new parts. */
void early_sums_tell(struct early_sums *e, const struct route_status *s);

#endif
