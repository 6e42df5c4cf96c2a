/* SPDX-License-Identifier: Apache-2.0 */
/* How long the orders of a worker take that emulates another machine.
 * job/emulation.h defines the settings. */
#ifndef EBSP_LIVE_WORKER_EMULATOR_H
#define EBSP_LIVE_WORKER_EMULATOR_H

#include "core/speed/speed.h"

#include <stdint.h>

struct err;

struct emulator {
    uint32_t rank;
    uint64_t seed;
    int64_t zero_ns; /* start of the run by this machine's clock */
    struct speeds slow;
    bool is_slow; /* `slow` is set */
    double pace_ms;
};

/* Starts without emulation. */
void emulator_init(struct emulator *e, uint32_t rank, uint64_t seed,
                   int64_t zero_ns);
/* slow: a SPEED, or NULL.  A failure changes nothing. */
int emulator_set(struct emulator *e, const char *slow, double pace_ms,
                 struct err *err);
void emulator_release(struct emulator *e);

/* An order that has been computed. */
struct emulator_order {
    uint64_t iteration; /* from 1 */
    uint32_t n_steps;
    double
        size; /* time of a step, as a share of that for the job's mini-batch */
    int64_t start_ns, computed_ns; /* first and last moment of computing */
    int64_t compute_ns;            /* time spent computing, without waiting */
};

/* Returns when the order ends.  *factor: mean slow-down of its steps; 1 without
 * emulation. */
int64_t emulator_get_end(const struct emulator *e,
                         const struct emulator_order *o, double *factor);
/* Converts a factor to the unit of PUSH: thousandths, 0 for 1. */
uint32_t emulator_round(double factor);

#endif
