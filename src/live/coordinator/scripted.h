/* SPDX-License-Identifier: Apache-2.0 */
/* The coordinator's part of base/os/test_hooks.h. */
#ifndef EBSP_LIVE_COORDINATOR_SCRIPTED_H
#define EBSP_LIVE_COORDINATOR_SCRIPTED_H

#include <stdint.h>

struct coordinator;
struct gain_part;
struct gain_step;
struct policy_host_push;
struct worker_slot;

/* A held worker is not late, and an end that needs the workers releases it. */
void scripted_check_hold(struct worker_slot *w, int64_t now_ns);
/* Puts the stated time, if there is one, in place of the measured ones. */
void scripted_amend_push(struct worker_slot *w, struct policy_host_push *push);
/* Marks the event of such a push, so that a replay treats it alike. */
void scripted_describe_stated(const struct worker_slot *w,
                              const struct policy_host_push *push);
/* Under stated times a step in lockstep lasts as long as its slowest member
 * computes, and the others wait for that one.  Nothing else takes any time. */
void scripted_amend_step(const struct coordinator *co, struct gain_step *step);
void scripted_amend_part(const struct worker_slot *w,
                         const struct gain_step *step, struct gain_part *part);

#endif
