/* SPDX-License-Identifier: Apache-2.0 */
/* The keys "device", "eval_device" and "bfloat16" of a job, and what a live run
 * makes of them together with its hosts. */
#ifndef EBSP_CORE_JOB_DEVICES_H
#define EBSP_CORE_JOB_DEVICES_H

#include "base/os/device.h"

struct jcur;

struct job_devices {
    /* These are words as for device_check_word; "": the user has given none. */
    char of_workers[DEVICE_CAP], of_evaluations[DEVICE_CAP];
    bool has_bfloat16;
    /* A live run sets these, and its replay sets the first. */
    bool are_used;      /* a worker computes with PyTorch */
    bool are_exclusive; /* no worker computes natively */
};

int job_devices_read(struct job_devices *d, const struct jcur *root,
                     struct err *err);

#endif
