/* SPDX-License-Identifier: Apache-2.0 */
/* What a worker spends its time on, as PUSH and BYE report it. */
#ifndef EBSP_NET_WIRE_WORK_TIMES_H
#define EBSP_NET_WIRE_WORK_TIMES_H

#include <stdint.h>

struct work_times {
    int64_t data_ns, compute_ns;
    /* The exchange of contribution and parameters while the worker was idle:
     * sending, waiting for the policy, receiving. */
    int64_t push_ns, wait_ns, pull_ns;
    /* Sending and receiving while it computed. */
    int64_t push_hidden_ns, pull_hidden_ns;
};

/* Limits a duration to the range from 0 to most_ns. */
static inline int64_t
clamp_ns(int64_t ns, int64_t most_ns)
{
    return ns < 0 ? 0 : ns < most_ns ? ns : most_ns;
}

void work_times_add(struct work_times *sum, const struct work_times *t);
/* Limits each of them to most_ns. */
void work_times_clamp(struct work_times *t, int64_t most_ns);

#endif
