/* SPDX-License-Identifier: Apache-2.0 */
#include "live/worker/network/device.h"

#include "base/clock.h"
#include "base/os/device.h"
#include "base/os/gpus.h"
#include "core/job/program_env.h"
#include "live/worker/own_gpus.h"
#include "net/wire/join.h"
#include "net/wire/work_times.h"

#include <stdio.h>

/* Loading is worth a note when it has cost so much time, and such a share. */
#define LEAST_LOADING_NS NS_PER_S
#define LEAST_LOADING    0.15

int
worker_device_prepare(const struct join *j, struct err *err)
{
    if (j->suggests_device && gpus_count("", NULL) > 0)
        fputs(JOIN_NOTE
              "its machine has a GPU, which --device cuda would use "
              "(xpu for Intel's); --device native keeps the processors\n",
              stderr);
    if (j->device)
        program_env_hide_bundled_libraries();
    return device_is_any_gpu(j->device) ? worker_choose_gpus(j, err) : 0;
}

bool
worker_device_tell_of_loading(const struct join *j,
                              const struct work_times *total)
{
    double busy_ns = (double)(total->data_ns + total->compute_ns);

    if (!j->device || total->data_ns < LEAST_LOADING_NS ||
        (double)total->data_ns < LEAST_LOADING * busy_ns)
        return false;
    fprintf(stderr,
            JOIN_NOTE "its device waits %.0f %% of the time for the loading of "
                      "mini-batches: two workers on one GPU (-n, slots=) load "
                      "side by side\n",
            100 * (double)total->data_ns / busy_ns);
    return true;
}
