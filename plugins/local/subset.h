/* SPDX-License-Identifier: Apache-2.0 */
/* local:threshold=D,subset=1, dynamic averaging (Kamp et al. 2018): after every
 * order the workers that are too far from the last mean of all average their
 * models among themselves.  While that mean is too far, too, others join them.
 *
 * The workers exchange their models without the server.  Nobody has to measure
 * the distance of a mean m from the last mean of all, r, because over the
 * members
 *
 *   mean |x - r|^2 = |m - r|^2 + mean |x - m|^2
 *
 * and pushes tell the left side, and the mix tells the last term. */
#ifndef EBSP_PLUGINS_LOCAL_SUBSET_H
#define EBSP_PLUGINS_LOCAL_SUBSET_H

#include <ebsp/policy.h>

struct subset;

/* Reads the options steps, threshold and state.  NULL: out of memory. */
struct subset *subset_new(const struct ebsp_host *host);
void subset_free(struct subset *s);
/* Takes O(workers) at the end of a round and of a mix, else O(1). */
int32_t subset_on_event(struct subset *s, const struct ebsp_event *e);

#endif
