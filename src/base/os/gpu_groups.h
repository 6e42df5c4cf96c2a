/* SPDX-License-Identifier: Apache-2.0 */
/* Which GPUs of a host belong to one worker, as a text such as "0+1,2" or
 * "all".  The numbers are positions among the visible GPUs.  NULL stands for a
 * group for each GPU.  The workers of the host take the groups in turn. */
#ifndef EBSP_BASE_OS_GPU_GROUPS_H
#define EBSP_BASE_OS_GPU_GROUPS_H

#include <stddef.h>
#include <stdint.h>

struct err;

#define GPUS_MAX 256

struct gpu_group {
    size_t n;
    size_t position[GPUS_MAX];
};

/* ERR_CONFIG unless the text is valid, and a host with n_gpus has all that it
 * names.  The other functions need a text that has passed. */
int gpu_groups_check(const char *text, size_t n_gpus, struct err *err);
/* The text must not be NULL. */
uint32_t gpu_groups_count(const char *text);
/* Finds the group of worker k.  There must be a GPU. */
void gpu_groups_get(const char *text, size_t n_gpus, size_t k,
                    struct gpu_group *to);
/* Returns how many GPUs none of so many workers gets. */
size_t gpu_groups_count_idle(const char *text, size_t n_gpus, size_t workers);

#endif
