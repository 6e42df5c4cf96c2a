/* SPDX-License-Identifier: Apache-2.0 */
/* What a worker of the built-in network does about GPUs, beside computing. */
#ifndef EBSP_LIVE_WORKER_NETWORK_DEVICE_H
#define EBSP_LIVE_WORKER_NETWORK_DEVICE_H

struct err;
struct join;
struct work_times;

/* Sets the environment for the process of a device, before any thread exists.
 * A native worker may tell the user of an unused GPU instead. */
int worker_device_prepare(const struct join *j, struct err *err);
/* Tells the user if the device has waited much for mini-batches, by the times
 * of all orders so far.  Returns whether it has told. */
bool worker_device_tell_of_loading(const struct join *j,
                                   const struct work_times *total);

#endif
