/* SPDX-License-Identifier: Apache-2.0 */
#include "study/sim/whatif.h"

#include "base/err.h"
#include "core/policy/lib.h"
#include "study/sim/trace.h"

static int
simulate(const struct sim_config *c, const char *spec,
         struct sim_result *result, struct err *err)
{
    struct sim_config config = *c;
    struct policy_lib lib;
    int r;

    if (policy_lib_open(&lib, spec, err) != 0)
        return -1;
    config.policy = &lib;
    r = sim_run(&config, result, err);
    policy_lib_close(&lib);
    return r;
}

int
whatif(const char *run, const char *const *spec, size_t n, uint32_t workers,
       uint64_t iterations, uint32_t batch, struct sim_result *result,
       struct err *err)
{
    struct speeds speeds;
    struct sim_config c = {.n = workers,
                           .speeds = &speeds,
                           .iterations = iterations,
                           .batch = batch,
                           .fixed = SPEED_FIXED,
                           .seed = 1};
    uint64_t recorded;
    int r = speeds_load_last(&speeds, workers, run, TRACE_END, NULL, &recorded,
                             err);

    if (r != 0)
        return -1;
    if (c.iterations > recorded)
        c.iterations = recorded;
    for (size_t i = 0; r == 0 && i < n; i++) {
        r = simulate(&c, spec[i], &result[i], err);
        result[i].seconds *= (double)iterations / (double)c.iterations;
    }
    speeds_release(&speeds);
    return r;
}
