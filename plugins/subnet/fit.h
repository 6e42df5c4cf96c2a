/* SPDX-License-Identifier: Apache-2.0 */
/* subnet:fit=1, pruning and recovery (PR-FL, Ma 2024): slow workers train only
 * the most important units, as many as let them keep up, and more when learning
 * stalls.  Each push is an update: the mean of the last pushes of all workers.
 */
#ifndef EBSP_PLUGINS_SUBNET_FIT_H
#define EBSP_PLUGINS_SUBNET_FIT_H

#include <ebsp/policy.h>

struct fit;

/* NULL: out of memory.  free() ends it. */
struct fit *fit_new(const struct ebsp_host *host);
/* Takes O(workers). */
int32_t fit_on_event(struct fit *s, const struct ebsp_event *e);

#endif
