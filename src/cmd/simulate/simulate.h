/* SPDX-License-Identifier: Apache-2.0 */
/* Shared by simulate.c (options) and run.c. */
#ifndef EBSP_CMD_SIMULATE_SIMULATE_H
#define EBSP_CMD_SIMULATE_SIMULATE_H

#include "cmd/options/overrides.h"
#include "core/job/job.h"

#include <stddef.h>
#include <stdint.h>

struct err;

#define SIMULATE_MAX_WORKERS 1000000

struct simulate_options {
    uint32_t n;    /* 0: not given */
    char **policy; /* specs as given */
    size_t n_policies;
    const char *speeds, *trace, *train, *data_dir;
    const char *batch_text, *seed_text; /* as given, or NULL */
    uint64_t iterations, seed, bytes;
    bool json, quiet;
    uint32_t batch;
    double latency_ms, gbit_per_s, apply_ms, fixed;
    struct overrides overrides;
};

int simulate(const struct simulate_options *o, struct err *err);

#endif
