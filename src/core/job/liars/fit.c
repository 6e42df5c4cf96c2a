/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/liars/fit.h"

#include "base/err.h"
#include "core/job/job.h"
#include "core/policy/host.h"

#include <ebsp/policy.h>

#define EXACT_BITS 32

const char *
liars_get_defence(const struct job *j)
{
    if (j->aggregate.type != AGGREGATE_MEAN)
        return "aggregate";
    return j->faults.verify > 0 ? "faults.verify" : NULL;
}

const char *
liars_refuse_lockstep(const struct job *j)
{
    if (j->aggregate.type != AGGREGATE_MEAN)
        return "aggregate needs the pushes apart, but in lockstep they are "
               "added up while they arrive: use -p bsp";
    return j->lies ? "emulate.lie changes pushes, but in lockstep the "
                     "program's tensors are added up as they are: use -p bsp"
                   : NULL;
}

static int
refuse_feedback(struct err *err)
{
    return err_set(err, ERR_CONFIG,
                   "faults.verify cannot repeat a compressed push that depends "
                   "on earlier ones: set error_feedback to false");
}

int
liars_check_job(const struct job *j, struct err *err)
{
    struct err why = ERR_INIT;

    if (ranked_check(j->lies, j->workers, &why) != 0)
        return err_set(err, ERR_CONFIG, "emulate.lie: %s", why.text);
    if (job_is_program(j) && lie_has_kind(j->lies, LIE_LABELS))
        return err_set(err, ERR_CONFIG,
                       "emulate.lie cannot change the labels of a program, "
                       "which reads them itself: use flip or noise");
    if (j->shared.n > 0 && liars_get_defence(j))
        return err_set(err, ERR_CONFIG,
                       "%s is for updates that consist of pushes, but with "
                       "\"shared\" the coordinator trains, too",
                       liars_get_defence(j));
    if (j->faults.verify == 0)
        return 0;
    if (job_is_program(j))
        return err_set(err, ERR_CONFIG,
                       "faults.verify computes orders again, but the "
                       "coordinator cannot run a program: use aggregate");
    return j->compress.kind != CODEC_NONE && j->compress.feedback
               ? refuse_feedback(err)
               : 0;
}

int
liars_check_mix(const struct job *j, struct err *err)
{
    const char *key = liars_get_defence(j);

    if (!key)
        return 0;
    return err_set(err, ERR_CONFIG,
                   "%s acts on pushes to the coordinator, but the policy mixes "
                   "models: use a policy such as bsp",
                   key);
}

int
liars_check_order(const struct job *j, const struct policy_host_release *how,
                  struct err *err)
{
    if (j->aggregate.type != AGGREGATE_MEAN && (how->end > 0 || how->partial))
        return err_set(err, ERR_CONFIG,
                       "aggregate compares whole pushes, but the policy orders "
                       "parts of the network");
    if (j->faults.verify == 0)
        return 0;
    if (how->contribution != EBSP_PUSH_GRADIENT || how->end > 0)
        return err_set(err, ERR_CONFIG,
                       "faults.verify repeats only gradients of the whole "
                       "network, but the policy orders %s",
                       how->end > 0 ? "subnets" : "local steps: use aggregate");
    return how->bits > 0 && how->bits < EXACT_BITS && j->compress.feedback
               ? refuse_feedback(err)
               : 0;
}
