/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of a sum that have arrived before the result of their call.  The
 * program gets one packet with such parts for each time that it asks. */
#ifndef EBSP_LIVE_WORKER_AGENT_EARLY_SUMS_H
#define EBSP_LIVE_WORKER_AGENT_EARLY_SUMS_H

#include "core/sum/prefixes.h"

struct early_sums {
    int fd; /* of the program; borrowed */
    struct prefixes arrived, told;
    uint32_t region; /* PACKET_FD_* of their vector */
    bool is_asked;
};

/* Call early_sums_release also after a failure. */
int early_sums_init(struct early_sums *e, const struct segtab *t, int fd,
                    struct err *err);
void early_sums_release(struct early_sums *e);
/* Their call has ended. */
void early_sums_clear(struct early_sums *e);

/* Takes the body of the coordinator's EARLY, whose parts are in shared memory.
 */
int early_sums_add_shared(struct early_sums *e, const void *body, size_t n,
                          struct err *err);
/* These floats have come over the connection. */
void early_sums_add_pulled(struct early_sums *e, size_t first, size_t count);
/* The program asks for the next parts. */
void early_sums_ask(struct early_sums *e);

#endif
