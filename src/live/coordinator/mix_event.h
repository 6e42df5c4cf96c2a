/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the event "mix" (ebsp-run(5)). */
#ifndef EBSP_LIVE_COORDINATOR_MIX_EVENT_H
#define EBSP_LIVE_COORDINATOR_MIX_EVENT_H

#include <stdint.h>

struct events;
struct exchange;
struct mix;

void mix_event(struct events *e, int64_t now_ns, const struct mix *m,
               uint64_t first_shared);
void mix_event_of_exchange(struct events *e, int64_t now_ns,
                           const struct exchange *x);

#endif
