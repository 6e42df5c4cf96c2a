/* SPDX-License-Identifier: Apache-2.0 */
/* The share of a worker in the GPUs of its host. */
#ifndef EBSP_LIVE_WORKER_OWN_GPUS_H
#define EBSP_LIVE_WORKER_OWN_GPUS_H

struct err;
struct join;

/* Lets the worker's children see its GPUs or none, and tells the coordinator
 * which.  It changes the environment, so no thread may exist yet. */
int worker_choose_gpus(const struct join *j, struct err *err);

#endif
