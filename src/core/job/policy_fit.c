/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/policy_fit.h"

#include "base/err.h"
#include "core/job/job.h"
#include "core/job/liars/defence.h"
#include "core/job/refusals/refusals.h"
#include "core/policy/exchange.h"
#include "core/policy/host.h"

#include <ebsp/policy.h>

#include <string.h>

#define EXACT_BITS 32

/* ---- facts ---- */

/* Every order is checked against these, so none of them parses a text. */
static struct facts
get_settings(const struct job *j)
{
    const struct optim_config *o = &j->optim;

    return (struct facts){{
        [HAS_ADAPTIVE_MIX] = o->adaptive_mix != 0,
        [HAS_AGGREGATE] = j->aggregate.type != AGGREGATE_MEAN,
        [HAS_CLIPPING] = o->clip_norm > 0 || o->clip_value > 0,
        [HAS_COMMAND] = job_is_program(j),
        [HAS_COMPRESS] = j->compress.kind != CODEC_NONE,
        [HAS_COMPRESS_BACK] = j->compress_back.kind != CODEC_NONE,
        [HAS_DEFENCE] = liars_get_defence(j) != NULL,
        [HAS_FEEDBACK] = j->compress.feedback,
        [HAS_FINITE_SHARDS] =
            j->assign.kind != ASSIGN_DYNAMIC && !j->assign.repeat,
        [HAS_LIES] = j->lies != NULL,
        [HAS_MODELS] = j->models != NULL,
        [HAS_MOMENTUM_OF] = o->movement > 0 || o->mix_momentum > 0,
        [HAS_OUTER] = j->outer.lr > 0,
        [HAS_PEER_KEY] = optim_config_find_peer_key(o) != NULL,
        [HAS_PIPELINE] = j->pipeline.n_stages > 0,
        [HAS_ROBUST_TENSORS] = robust_has_tensors(&j->robust),
        [HAS_SERVERS] = j->servers > 0 || j->servers == JOB_PER_HOST,
        [HAS_SHARDS] = j->assign.kind != ASSIGN_DYNAMIC,
        [HAS_SHARED] = j->shared.n > 0,
        [HAS_TRACKING] = o->tracking,
        [HAS_VERIFY] = j->faults.verify > 0,
        [LACKS_COMPRESS] = j->compress.kind == CODEC_NONE,
    }};
}

static void
add_release(struct facts *f, const struct policy_host_release *how)
{
    bool is_gradient = how->contribution == EBSP_PUSH_GRADIENT;

    f->is[ORDERS_ANCHORS] = how->anchors;
    f->is[ORDERS_BATCH_SIZE] = how->batch > 0;
    f->is[ORDERS_FEW_BITS] = how->bits > 0 && how->bits < EXACT_BITS;
    f->is[ORDERS_GRADIENT_SUM] = is_gradient && how->steps > 1;
    f->is[ORDERS_LOCAL_WORK] = how->contribution == EBSP_PUSH_LOCAL;
    f->is[ORDERS_MODEL] = how->contribution == EBSP_PUSH_MODEL;
    f->is[ORDERS_NO_GRADIENT] = !is_gradient;
    f->is[ORDERS_PARTS] = how->partial || how->end > 0;
    f->is[ORDERS_PASS] = how->contribution == EBSP_PUSH_PASS;
    f->is[ORDERS_RATE] = how->lr_factor != 1;
    f->is[ORDERS_STEPS] = how->steps > 1;
    f->is[ORDERS_STEPS_OR_RATE] =
        !is_gradient || how->steps > 1 || how->lr_factor != 1;
    f->is[ORDERS_SUBNET] = how->end > 0;
}

static int
check_job(const struct job *j, unsigned ways, struct err *err)
{
    struct jcur root = jcur_root(&j->doc);
    struct facts f = get_settings(j);

    f.is[HAS_DISTILL] = jcur_has(&root, "distill");
    f.is[HAS_ROBUST] = jcur_has(&root, "robust");
    f.is[HAS_LABEL_LIES] = lie_has_kind(j->lies, LIE_LABELS);
    return refusals_check(j, ways, &f, err);
}

/* ---- while a job is read ---- */

int
policy_fit_check_stages(const struct job *j, struct err *err)
{
    return check_job(j, RUN_STAGES, err);
}

int
policy_fit_check_models(const struct job *j, struct err *err)
{
    return check_job(j, RUN_MODELS, err);
}

int
policy_fit_check_own_faults(const struct job *model, struct err *err)
{
    const json_t *faults = json_object_get(model->doc.root, "faults");
    const json_t *verify = json_object_get(faults, "verify");
    const struct facts f = {{[HAS_VERIFY] = json_number_value(verify) > 0}};

    return refusals_check(model, RUN_MODELS, &f, err);
}

int
policy_fit_check_program(const struct job *j, bool divides, struct err *err)
{
    const struct program *p = &j->program;
    bool is_resumed = p->model.t.n > 0;
    const struct facts f = {{
        [CHOSEN_POLICY_DEALS] = !divides && strcmp(j->policy, "bsp") != 0,
        [CHOSEN_MAX_BATCH] = program_has_limits(p),
        [CHOSEN_MINI_BATCHES] = p->mini_batches != PROGRAM_AUTO,
        [CHOSEN_MOVEMENTS] = p->movements != PROGRAM_MOVEMENTS_AUTO,
        [CHOSEN_SYNC_NORM] = p->batch_norm == PROGRAM_NORM_SYNC,
        [CHOSEN_NO_CHECKS] = !p->has_checks,
        [CHOSEN_NO_GUARD] = !p->has_checks || !p->protects_files,
        [RESUMES_DEALT] = is_resumed && !p->is_lockstep,
        [RESUMES_LOCKSTEP] = is_resumed && p->is_lockstep,
    }};

    if (p->is_ddp)
        return refusals_check(j, RUN_DDP, &f, err);
    return refusals_check(j, divides ? RUN_LOCKSTEP : RUN_DEALT, &f, err);
}

/* ---- engines and placements ---- */

struct run_mode
policy_fit_get_mode(const struct job *j, bool has_servers)
{
    bool has_devices = j->devices.are_used;

    if (j->models)
        return (struct run_mode){ENGINE_MODELS, PLACEMENT_MODELS, has_devices};
    if (j->program.is_ddp)
        return (struct run_mode){ENGINE_DDP, PLACEMENT_DDP, false};
    if (j->pipeline.n_stages > 0)
        return (struct run_mode){ENGINE_NETWORK, PLACEMENT_STAGES, has_devices};
    if (j->program.is_lockstep)
        return (struct run_mode){
            ENGINE_LOCKSTEP, has_servers ? PLACEMENT_SUMS : PLACEMENT_PROGRAMS,
            false};
    return (struct run_mode){
        job_is_program(j) ? ENGINE_PROGRAM : ENGINE_NETWORK,
        has_servers ? PLACEMENT_SERVERS : PLACEMENT_CENTRAL, has_devices};
}

static unsigned
get_ways(struct run_mode mode)
{
    return (mode.engine == ENGINE_PROGRAM ? RUN_DEALT : 0) |
           (mode.engine == ENGINE_LOCKSTEP ? RUN_LOCKSTEP : 0) |
           (mode.engine == ENGINE_DDP ? RUN_DDP : 0) |
           (mode.has_devices ? RUN_DEVICES : 0) |
           (mode.placement == PLACEMENT_SERVERS ? RUN_SERVERS : 0);
}

uint64_t
policy_fit_get_lacks(struct run_mode mode)
{
    return refusals_get_lacks(get_ways(mode));
}

const char *
policy_fit_get_lacking(struct run_mode mode)
{
    return refusals_get_lacking(get_ways(mode));
}

bool
policy_fit_limits_releases(struct run_mode mode)
{
    return refusals_limit_releases(get_ways(mode));
}

int
policy_fit_check_release(const struct job *j, struct run_mode mode,
                         const struct policy_host_release *how, struct err *err)
{
    struct facts f = {0};

    add_release(&f, how);
    return refusals_check(j, get_ways(mode), &f, err);
}

int
policy_fit_check_engine(const struct job *j, struct run_mode mode,
                        struct err *err)
{
    return check_job(j, get_ways(mode), err);
}

/* ---- kinds of policies, and their actions ---- */

/* These are the checks that hold for every policy, after those of its kind. */
static int
check_policy(const struct job *j, unsigned ways, struct err *err)
{
    struct err why = ERR_INIT;

    if (check_job(j, ways, err) != 0)
        return -1;
    if (ranked_check(j->lies, j->workers, &why) != 0)
        return err_set(err, ERR_CONFIG, "emulate.lie: %s", why.text);
    return check_job(j, ANY_JOB, err);
}

int
policy_fit_check_central(const struct job *j, struct err *err)
{
    return check_policy(j, RUN_CENTRAL, err);
}

int
policy_fit_check_peers(const struct job *j, struct err *err)
{
    unsigned unpacked = j->compress.kind == CODEC_NONE ? RUN_UNPACKED : 0;

    return check_policy(j, RUN_PEERS | RUN_MIXES | unpacked, err);
}

int
policy_fit_check_unpacked(const struct job *j, struct err *err)
{
    return check_job(j, RUN_UNPACKED, err);
}

int
policy_fit_check_mix(const struct job *j, struct err *err)
{
    struct facts f = get_settings(j);

    return refusals_check(j, RUN_MIXES, &f, err);
}

int
policy_fit_check_order(const struct job *j,
                       const struct policy_host_release *how, struct err *err)
{
    struct facts f = get_settings(j);

    add_release(&f, how);
    return refusals_check(j, ANY_ORDER, &f, err);
}

int
policy_fit_check_exchange(const struct job *j, const struct exchange *x,
                          const struct exchange_member *m, bool is_computing,
                          struct err *err)
{
    bool is_packed = x->flags & EBSP_MIX_PACKED;
    struct facts f = get_settings(j);

    f.is[EXCHANGE_IS_PACKED] = is_packed;
    f.is[EXCHANGE_IS_INEXACT] =
        is_packed || !exchange_is_whole(x) || (m->takes && is_computing);
    f.is[EXCHANGE_MOVES_MEAN] = !x->keeps_mean && !x->is_snapshot;
    f.is[EXCHANGE_REPLACES_MODEL] = !m->keeps && !m->is_blank;
    return refusals_check(j, ANY_EXCHANGE, &f, err);
}
