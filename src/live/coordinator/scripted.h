/* SPDX-License-Identifier: Apache-2.0 */
/* The coordinator's part of base/os/test_hooks.h. */
#ifndef EBSP_LIVE_COORDINATOR_SCRIPTED_H
#define EBSP_LIVE_COORDINATOR_SCRIPTED_H

#include <stdint.h>

struct policy_host_push;
struct worker_slot;

/* A held worker is not late, and an end that needs the workers releases it. */
void scripted_check_hold(struct worker_slot *w, int64_t now_ns);
/* Puts the stated time, if there is one, in place of the measured ones. */
void scripted_amend_push(struct worker_slot *w, struct policy_host_push *push);
/* Marks the event of such a push, so that a replay treats it alike. */
void scripted_describe_stated(const struct worker_slot *w,
                              const struct policy_host_push *push);
/* The stated time of the worker's last share, or 0 if there is none. */
double scripted_get_share_seconds(const struct worker_slot *w);
/* Does a test state the times of its steps in lockstep? */
bool scripted_has_lockstep_times(const struct worker_slot *w);

#endif
