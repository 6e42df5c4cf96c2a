/* SPDX-License-Identifier: Apache-2.0 */
/* fedbuff with several models (FedAST; Askin et al. 2024).  Each model has a
 * quota of the workers, and a buffer whose size follows its quota.
 *
 * Every call takes O(models), and one after a change of the quotas
 * O(workers * models). */
#ifndef EBSP_PLUGINS_FEDBUFF_QUOTAS_H
#define EBSP_PLUGINS_FEDBUFF_QUOTAS_H

#include <ebsp/policy.h>

struct quotas;

/* Reads the options "allocate" and "ratio".  NULL: out of memory.  free()
 * releases it. */
struct quotas *quotas_new(const struct ebsp_host *host);

/* Sets the number of workers that the models share. */
void quotas_set_workers(struct quotas *q, uint32_t n);

/* A worker begins to compute.  Returns its model: the ready one that is
 * farthest below its quota. */
uint32_t quotas_begin(struct quotas *q);
/* A worker no longer computes for this model. */
void quotas_end(struct quotas *q, uint32_t model);

/* The push has been ADDed: makes an update if the buffer is full. */
int32_t quotas_add(struct quotas *q, const struct ebsp_event *push);
/* Makes an update of each buffer that no push will fill any more.  is_alone: no
 * worker is left. */
int32_t quotas_flush(struct quotas *q, bool is_alone);

#endif
