/* SPDX-License-Identifier: Apache-2.0 */
/* The coordinator's steps on shared samples in a live run.  They are computed
 * on its step thread.  Meanwhile the policy hears nothing, as while a MIX waits
 * for models (mixing.c), so they are one point in the order of events. */
#ifndef EBSP_LIVE_COORDINATOR_SHARED_SHARED_H
#define EBSP_LIVE_COORDINATOR_SHARED_SHARED_H

#include "live/coordinator/network/step_thread.h"

struct mix;
struct trained_model;

struct run_shared {
    struct step_task task;
    struct coordinator *coordinator;
    bool is_submitted; /* for the action that waits */
};

/* policy_host_driver.add_shared; ctx: the coordinator. */
int shared_add(void *ctx, double weight, uint32_t steps, bool *waits,
               struct err *err);
/* Corrects the fetched models of a MIX with steps.  *waits: they are not ready
 * yet, and the MIX will be tried again when they are. */
int shared_correct(struct coordinator *co, const struct mix *m, bool *waits,
                   struct err *err);
/* At the end of the training: warns if the job has shared samples, but the
 * policy has never asked for a step on them. */
void shared_warn_if_unused(const struct trained_model *m);

#endif
