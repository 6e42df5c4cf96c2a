/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/policy_fit.h"

#include "base/err.h"
#include "core/job/job.h"
#include "core/job/liars/fit.h"
#include "core/policy/exchange.h"
#include "core/policy/host.h"

#include <ebsp/policy.h>

/* ---- engines and placements ---- */

/* What an engine or a placement can do for a policy.  A run can do what both of
 * its own can. */
struct abilities {
    uint64_t can;     /* EBSP_CAN_* */
    const char *name; /* in refusals, if `can` lacks something */
    /* Says what the policy does with this release that cannot be carried out,
     * or returns NULL.  Without the function every release can be. */
    const char *(*refuse)(const struct policy_host_release *how);
    const char *way_out; /* follows that text */
    /* Says why a key of the job would have no effect, or returns NULL. */
    const char *(*refuse_job)(const struct job *j);
};

static const char *
program_refuses(const struct policy_host_release *how)
{
    if (how->batch)
        return "chooses the size of mini-batches, but they are the program's";
    if (how->partial || how->end > 0)
        return "trains parts of the network, but that is inside the program";
    if (how->contribution == EBSP_PUSH_MODEL)
        return "asks for whole models, but a program pushes what has moved";
    if (how->contribution == EBSP_PUSH_GRADIENT && how->steps > 1)
        return "adds up gradients, but a program decides that itself";
    return NULL;
}

static const char *
lockstep_refuses(const struct policy_host_release *how)
{
    if (how->lr_factor != 1)
        return "sets rates, but in lockstep they are the program's";
    if (how->contribution == EBSP_PUSH_GRADIENT && how->steps > 1)
        return "adds up gradients, but a program decides that itself";
    return how->contribution == EBSP_PUSH_LOCAL
               ? "leaves work with the workers, but in lockstep all is shared"
               : NULL;
}

static const char *
ddp_refuses(const struct policy_host_release *how)
{
    return how->contribution != EBSP_PUSH_GRADIENT || how->steps > 1 ||
                   how->lr_factor != 1
               ? "orders steps or rates, but with --ddp they are the program's"
               : NULL;
}

static const char *
lockstep_refuses_job(const struct job *j)
{
    if (j->optim.clip_norm > 0 || j->optim.clip_value > 0)
        return "optimizer.clip_norm and clip_value have no effect in lockstep, "
               "where the program's own optimizer steps: clip in the program";
    return j->outer.lr > 0 ? "outer has no effect in lockstep, where programs "
                             "keep their parameters: use -p local"
                           : liars_refuse_lockstep(j);
}

static const char *
ddp_refuses_job(const struct job *j)
{
    if (j->compress.kind != CODEC_NONE || j->compress_back.kind != CODEC_NONE)
        return "compress and compress_back have no effect with --ddp, where "
               "PyTorch carries the gradients: use a communication hook of DDP";
    return j->outer.lr > 0 ? "outer has no effect with --ddp"
                           : lockstep_refuses_job(j);
}

static const char *
servers_refuse(const struct policy_host_release *how)
{
    return how->contribution == EBSP_PUSH_LOCAL
               ? "leaves work with the workers, which parameter servers cannot "
                 "do"
               : NULL;
}

/* Some releases that these bits allow are refused all the same: see `refuse`.
 */
#define CAN_STEP (EBSP_CAN_LOCAL_STEPS | EBSP_CAN_ELASTIC | EBSP_CAN_STAY)
#define CAN_ALL                                                                \
    (CAN_STEP | EBSP_CAN_MIX | EBSP_CAN_PEERS | EBSP_CAN_PARTS |               \
     EBSP_CAN_RANKED | EBSP_CAN_BITS | EBSP_CAN_OVERLAP)

static const struct abilities engines[] = {
    [ENGINE_NETWORK] = {.can = CAN_ALL},
    [ENGINE_PROGRAM] = {.can = CAN_STEP | EBSP_CAN_MIX | EBSP_CAN_PEERS |
                               EBSP_CAN_PARTS | EBSP_CAN_BITS |
                               EBSP_CAN_OVERLAP,
                        .name = "a program",
                        .refuse = program_refuses,
                        .way_out = "; for unequal machines try -p balance"},
    [ENGINE_LOCKSTEP] = {.can = CAN_STEP | EBSP_CAN_BITS | EBSP_CAN_OVERLAP,
                         .name = "a program",
                         .refuse = lockstep_refuses,
                         .way_out = "",
                         .refuse_job = lockstep_refuses_job},
    [ENGINE_DDP] = {.can = CAN_STEP,
                    .name = "--ddp",
                    .refuse = ddp_refuses,
                    .way_out = "",
                    .refuse_job = ddp_refuses_job},
    [ENGINE_MODELS] = {.can = CAN_ALL}, /* the policy's host limits it */
};

static const struct abilities placements[] = {
    [PLACEMENT_CENTRAL] = {.can = CAN_ALL},
    [PLACEMENT_SERVERS] = {.can = CAN_STEP | EBSP_CAN_BITS,
                           .name = "parameter servers (--servers)",
                           .refuse = servers_refuse,
                           .way_out = ": use --servers 0"},
    [PLACEMENT_PEERS] = {.can = CAN_ALL},
    [PLACEMENT_PROGRAMS] = {.can = CAN_ALL},
    [PLACEMENT_SUMS] = {.can = CAN_ALL},
    [PLACEMENT_STAGES] = {.can = CAN_ALL}, /* but see policy/passes.c */
    [PLACEMENT_DDP] = {.can = CAN_ALL},
    [PLACEMENT_MODELS] = {.can = CAN_ALL},
};

struct run_mode
policy_fit_get_mode(const struct job *j, bool has_servers)
{
    if (j->models)
        return (struct run_mode){ENGINE_MODELS, PLACEMENT_MODELS};
    if (j->program.is_ddp)
        return (struct run_mode){ENGINE_DDP, PLACEMENT_DDP};
    if (j->pipeline.n_stages > 0)
        return (struct run_mode){ENGINE_NETWORK, PLACEMENT_STAGES};
    if (j->program.is_lockstep)
        return (struct run_mode){
            ENGINE_LOCKSTEP, has_servers ? PLACEMENT_SUMS : PLACEMENT_PROGRAMS};
    return (struct run_mode){
        .engine = job_is_program(j) ? ENGINE_PROGRAM : ENGINE_NETWORK,
        .placement = has_servers ? PLACEMENT_SERVERS : PLACEMENT_CENTRAL};
}

uint64_t
policy_fit_get_lacks(struct run_mode mode)
{
    return CAN_ALL &
           ~(engines[mode.engine].can & placements[mode.placement].can);
}

const char *
policy_fit_get_lacking(struct run_mode mode)
{
    const struct abilities *placement = &placements[mode.placement];

    return placement->name ? placement->name : engines[mode.engine].name;
}

bool
policy_fit_limits_releases(struct run_mode mode)
{
    return engines[mode.engine].refuse || placements[mode.placement].refuse;
}

static int
check_release(const struct abilities *a, const struct job *j,
              const struct policy_host_release *how, struct err *err)
{
    const char *why = a->refuse ? a->refuse(how) : NULL;

    if (!why)
        return 0;
    return err_set(err, ERR_POLICY, "policy \"%s\" %s%s", j->policy, why,
                   a->way_out);
}

int
policy_fit_check_release(const struct job *j, struct run_mode mode,
                         const struct policy_host_release *how, struct err *err)
{
    if (check_release(&engines[mode.engine], j, how, err) != 0)
        return -1;
    return check_release(&placements[mode.placement], j, how, err);
}

/* ---- settings of the job ---- */

int
policy_fit_check_engine(const struct job *j, struct run_mode mode,
                        struct err *err)
{
    const struct abilities *engine = &engines[mode.engine];
    const char *why = engine->refuse_job ? engine->refuse_job(j) : NULL;

    return why ? err_set(err, ERR_CONFIG, "%s", why) : 0;
}

int
policy_fit_check_central(const struct job *j, struct err *err)
{
    const char *key = optim_config_find_peer_key(&j->optim);

    if (!key)
        return liars_check_job(j, err);
    return err_set(err, ERR_CONFIG,
                   "optimizer.%s needs a policy whose workers exchange their "
                   "models, such as gossip",
                   key);
}

int
policy_fit_check_peers(const struct job *j, struct err *err)
{
    if (j->compress.kind == CODEC_NONE &&
        policy_fit_check_unpacked(j, err) != 0)
        return -1;
    if (j->shared.n > 0)
        return err_set(err, ERR_CONFIG,
                       "shared needs a server that trains, but the policy's "
                       "workers exchange their models");
    if (j->compress_back.kind == CODEC_NONE)
        return liars_check_mix(j, err) == 0 ? liars_check_job(j, err) : -1;
    return err_set(err, ERR_CONFIG,
                   "compress_back needs a server that sends parameters, but "
                   "the policy's workers exchange their models");
}

int
policy_fit_check_order(const struct job *j,
                       const struct policy_host_release *how, struct err *err)
{
    if (how->contribution == EBSP_PUSH_PASS)
        return err_set(err, ERR_CONFIG, "a pass needs a job with \"pipeline\"");
    if (j->compress_back.kind != CODEC_NONE && how->end > 0)
        return err_set(err, ERR_CONFIG,
                       "compress_back needs a copy of all parameters in each "
                       "worker, but the policy sends subnets");
    if (how->anchors && j->outer.lr > 0)
        return err_set(
            err, ERR_CONFIG,
            "outer needs rounds that all workers begin with the same "
            "model, but the policy averages subsets of them");
    if (robust_has_tensors(&j->robust) && how->end > 0)
        return err_set(err, ERR_CONFIG,
                       "robust learns tensors of its own, which the policy's "
                       "subnets lack: use the type kl");
    if (!j->optim.tracking || how->steps <= 1)
        return liars_check_order(j, how, err);
    return err_set(err, ERR_CONFIG,
                   "optimizer.tracking needs a mix after each step: steps=1");
}

int
policy_fit_check_unpacked(const struct job *j, struct err *err)
{
    if (j->optim.adaptive_mix == 0)
        return 0;
    return err_set(err, ERR_CONFIG,
                   "optimizer.adaptive_mix acts on mixes of compressed models: "
                   "use gossip:packed=0.001, and set \"compress\"");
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
    if ((j->optim.movement > 0 || j->optim.mix_momentum > 0) && !m->keeps &&
        !m->is_blank)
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
