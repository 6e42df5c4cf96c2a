/* SPDX-License-Identifier: Apache-2.0 */
/* The most samples of a mini-batch that each worker may get in lockstep:
 * "RANK:N;RANK:N;...", with ranks as in speed/ranked.h. */
#ifndef EBSP_CORE_JOB_MAX_BATCH_H
#define EBSP_CORE_JOB_MAX_BATCH_H

#include <stdint.h>

struct err;
struct ranked_index;

/* All zero: no worker has a limit. */
struct max_batch {
    char *text;
    struct ranked_index *index;
};

/* Adds limits that replace earlier ones of the same workers.  ERR_USAGE. */
int max_batch_add(struct max_batch *m, const char *text, struct err *err);
/* ERR_USAGE if a limit names a rank that n workers do not have. */
int max_batch_check_ranks(const struct max_batch *m, uint32_t n,
                          struct err *err);
/* *most is 0 for a worker without a limit. */
int max_batch_get(const struct max_batch *m, uint32_t rank, uint32_t *most,
                  struct err *err);
void max_batch_release(struct max_batch *m);

#endif
