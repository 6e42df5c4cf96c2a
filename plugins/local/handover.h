/* SPDX-License-Identifier: Apache-2.0 */
/* local:via=worker, after Plexus (Dhasade et al. 2025): one member takes the
 * mean of a round and hands it to the members of the next one.
 *
 * The model of the run is the newest that any worker has.  The members of a
 * round keep their results until they are handed a mean.  So when the only mean
 * is lost, these results are the newest, and another member averages them. */
#ifndef EBSP_PLUGINS_LOCAL_HANDOVER_H
#define EBSP_PLUGINS_LOCAL_HANDOVER_H

#include <ebsp/policy.h>

struct handover;

/* NULL: out of memory. */
struct handover *handover_new(const struct ebsp_host *host);
void handover_free(struct handover *h);

/* To be called first at every event; answers SNAPSHOT. */
int32_t handover_on_event(struct handover *h, const struct ebsp_event *e);
/* At the end of a round: `rate` times a push is part of its mean. */
int32_t handover_add(struct handover *h, uint32_t worker, double weight,
                     double rate);
/* Keeps the order of a member of the next round. */
void handover_order(struct handover *h, uint32_t worker,
                    struct ebsp_action how);
/* To be called last: brings the newest model to these members, and gives them
 * their orders when it has arrived. */
int32_t handover_advance(struct handover *h);

#endif
