/* SPDX-License-Identifier: Apache-2.0 */
#include "job/policy_fit.h"

#include "base/clock.h"
#include "base/err.h"
#include "job/job.h"
#include "policy/exchange.h"
#include "policy/host.h"

#include <string.h>

#define REHEARSED_WORKERS 4
#define REHEARSED_STEPS   3

uint64_t
policy_fit_get_lacks(const struct job *j, bool has_servers)
{
    return has_servers || job_is_program(j)
               ? EBSP_CAN_MIX | EBSP_CAN_PEERS | EBSP_CAN_PARTS
               : 0;
}

bool
policy_fit_chooses_sizes(const char *spec)
{
    return !strcmp(spec, "balance") || !strncmp(spec, "balance:", 8) ||
           (!strncmp(spec, "elasticbsp:", 11) && strstr(spec, "balance=1"));
}

/* ---- actions ---- */

int
policy_fit_check_central(const struct job *j, struct err *err)
{
    if (!j->optim.tracking && j->optim.movement == 0)
        return 0;
    return err_set(err, ERR_CONFIG,
                   "optimizer.%s needs a policy whose workers exchange their "
                   "models, such as gossip",
                   j->optim.tracking ? "tracking" : "momentum_of");
}

int
policy_fit_check_order(const struct job *j,
                       const struct policy_host_release *how, struct err *err)
{
    if (!j->optim.tracking || how->steps <= 1)
        return 0;
    return err_set(err, ERR_CONFIG,
                   "optimizer.tracking needs a mix after each step: steps=1");
}

int
policy_fit_check_exchange(const struct job *j, const struct exchange *x,
                          const struct exchange_member *m, bool is_computing,
                          struct err *err)
{
    bool is_packed = x->flags & EBSP_MIX_PACKED;

    if (is_packed && j->compress.kind == CODEC_NONE)
        return err_set(err, ERR_CONFIG,
                       "the policy packs models, but the job does not say how: "
                       "set \"compress\", for example to topk:0.1");
    if (j->optim.movement > 0 && !m->keeps && !m->is_blank)
        return err_set(err, ERR_CONFIG,
                       "optimizer.momentum_of follows a worker's own model, "
                       "which this policy replaces: use gossip or adpsgd");
    if (j->optim.tracking && !x->keeps_mean && !x->is_snapshot)
        return err_set(err, ERR_CONFIG,
                       "optimizer.tracking needs mixes that keep the mean: "
                       "gossip without loss and share");
    if (j->optim.tracking &&
        (is_packed || !exchange_is_whole(x) || (m->takes && is_computing)))
        return err_set(
            err, ERR_CONFIG,
            "optimizer.tracking needs whole models that are mixed "
            "between two steps: gossip without overlap, late and packed");
    return 0;
}

/* ---- the rehearsal ---- */

/* Equal workers that compute nothing; an exchange takes no time. */
struct rehearsal {
    const struct job *job;
    struct policy_host *host;
    bool is_computing[REHEARSED_WORKERS];
};

static int
on_release(void *ctx, uint32_t worker, const struct policy_host_release *how,
           bool *finished, struct err *err)
{
    struct rehearsal *r = ctx;

    *finished = false;
    r->is_computing[worker] = true;
    return policy_fit_check_order(r->job, how, err);
}

static int
on_exchange(void *ctx, struct exchange *x, struct err *err)
{
    const struct rehearsal *r = ctx;

    for (const struct exchange_member *m = x->member; m < x->member + x->n; m++)
        if (policy_fit_check_exchange(r->job, x, m, r->is_computing[m->worker],
                                      err) != 0)
            return -1;
    return 0;
}

/* The oldest exchange waits for no other, so it is under way. */
static int
take_turn(struct rehearsal *r, uint32_t worker, int64_t now_ns, struct err *err)
{
    static const struct policy_host_push push = {.samples = 1, .steps = 1};
    struct exchange *x;

    while ((x = policy_host_get_exchanges(r->host)))
        if (policy_host_exchanged(r->host, now_ns, x, err) != 0)
            return -1;
    if (!r->is_computing[worker])
        return 0;
    r->is_computing[worker] = false;
    return policy_host_push(r->host, now_ns, worker, &push, err);
}

/* Only conflicts with the job count: the policy itself may fail at so few
 * workers. */
static int
take_steps(struct rehearsal *r, struct err *err)
{
    uint32_t n = r->job->workers < REHEARSED_WORKERS ? r->job->workers
                                                     : REHEARSED_WORKERS;
    struct err why = ERR_INIT;

    for (uint32_t i = 0; i < n; i++)
        (void)policy_host_join(r->host, 0, i, &why);
    (void)policy_host_start(r->host, 0, &why);
    for (uint32_t t = 0; why.code == ERR_OK && t < REHEARSED_STEPS * n; t++)
        (void)take_turn(r, t % n, (t + 1) * NS_PER_S, &why);
    return why.code == ERR_CONFIG ? err_set(err, why.code, "%s", why.text) : 0;
}

int
policy_fit_rehearse(const struct job *j, const struct policy_lib *lib,
                    bool has_servers, bool *has_peers, struct err *err)
{
    static const struct policy_host_driver driver = {.release = on_release,
                                                     .exchange = on_exchange};
    struct rehearsal r = {.job = j};
    struct policy_host_config config = {
        .lib = lib,
        .driver = &driver,
        .ctx = &r,
        .max_workers = faults_max_workers(&j->faults, j->workers),
        .lacks = policy_fit_get_lacks(j, has_servers),
        .seed = j->seed};
    int result;

    r.host = policy_host_new(&config, err);
    if (!r.host)
        return -1;
    *has_peers = policy_host_has_peers(r.host);
    result =
        *has_peers ? take_steps(&r, err) : policy_fit_check_central(j, err);
    policy_host_free(r.host);
    return result;
}
